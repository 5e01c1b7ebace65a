//! How likely a customer is to accept the most promising offer that they would get now.

use crate::decision::decide;
use crate::forecast::coverage::is_relevant;
use crate::forecast::offer_screen::simulated_env;
use crate::forecast::preflight::channels;
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::{Name, Timestamp};

/// Evaluates customers with the active playbook and its learned models.
pub struct BestPropensity {
    active: PlaybookState,
    revision: Revision,
    requests: Vec<DecisionRequest>,
}

impl BestPropensity {
    /// Without a `channel`, customers are evaluated in all of them.
    pub fn new(active: PlaybookState, channel: Option<Name>, revision: Revision) -> BestPropensity {
        let channels = channel.map_or_else(|| channels(&active.playbook), |channel| vec![channel]);
        let requests = channels.into_iter().map(|channel| DecisionRequest::new(channel, Direction::Inbound));
        BestPropensity { active, revision, requests: requests.collect() }
    }

    /// The highest propensity of a sales or retention offer in the customer's decisions; 0 if there is none. The customer must be refreshed
    /// to `now`.
    pub fn evaluate(&self, customer: &Customer, now: Timestamp) -> f64 {
        let playbook = &self.active.playbook;
        let env = simulated_env(&self.active, now, self.revision);

        let items =
            self.requests.iter().flat_map(|request| decide(customer, playbook, request, &env).decision.items);
        let relevant = items.filter(|item| playbook.offer(&item.offer).is_some_and(is_relevant));
        relevant.map(|item| item.propensity).fold(0.0, f64::max)
    }
}
