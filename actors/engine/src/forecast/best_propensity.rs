//! How likely a customer is to accept the most promising offer that they would get now.

use crate::decision::reasons::main_reason::main_reason;
use crate::decision::{Arm, decide};
use crate::effects::Decision;
use crate::forecast::coverage::is_relevant;
use crate::forecast::offer_screen::simulated_env;
use crate::forecast::preflight::channels;
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::{Name, Timestamp};

/// The reasons for which no better catalogue would help. A former customer's offers are paused.
const BARS: [&str; 3] = ["holdout", "consent", "paused"];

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

    /// The highest propensity of a sales or retention offer in the customer's decisions; 0 if there is none. `None` for a customer who
    /// may get no such offer, whatever the catalogue has. The customer must be refreshed to `now`.
    pub fn evaluate(&self, customer: &Customer, now: Timestamp) -> Option<f64> {
        let playbook = &self.active.playbook;
        let env = simulated_env(&self.active, now, self.revision);

        let decisions = Vec::from_iter(
            self.requests.iter().map(|request| decide(customer, playbook, request, &env).decision),
        );
        let items = decisions.iter().flat_map(|decision| &decision.items);
        let relevant = items.filter(|item| playbook.offer(&item.offer).is_some_and(is_relevant));

        let is_barred = |decision: &Decision| {
            decision.arm == Arm::Control || BARS.contains(&main_reason(&decision.withheld, decision.basis))
        };
        relevant
            .map(|item| item.propensity)
            .reduce(f64::max)
            .or_else(|| (!decisions.iter().any(is_barred)).then_some(0.0))
    }
}
