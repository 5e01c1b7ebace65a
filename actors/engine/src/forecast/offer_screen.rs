//! Takes single offers through the stages of a decision, for the figures that a preflight reports per offer.
//!
//! A turn for each offer and channel would cost too much, so these figures ignore blocklists, the best hour and the central policy.

use crate::decision::DecisionEnv;
use crate::decision::context::DecisionContext;
use crate::decision::ranking::arbitration::value;
use crate::decision::ranking::presented;
use crate::decision::reasons::reason::ExclusionReason;
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use playbook::base::decision_request::DecisionRequest;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;

/// The stages of one request for one customer.
pub(super) struct OfferScreen<'a> {
    cx: DecisionContext<'a>,
    /// The presented offer that leads, regardless of why it was chosen.
    presented_ix: Option<usize>,
}

impl<'a> OfferScreen<'a> {
    /// One screen for each request.
    pub fn for_requests(
        customer: &'a Customer,
        playbook: &'a Playbook,
        requests: &'a [DecisionRequest],
        env: &DecisionEnv,
    ) -> Vec<Self> {
        let mut screens = Vec::new();
        for request in requests {
            let cx = DecisionContext::new(customer, playbook, request, env);
            let presented_ix = presented::find_all(&cx).next().map(|(_, scored)| scored.ix);
            screens.push(OfferScreen { cx, presented_ix });
        }
        screens
    }

    /// Checks the offer with this index.
    pub fn check(&self, ix: usize) -> Result<(), ExclusionReason> {
        if self.presented_ix == Some(ix) {
            return Ok(());
        }

        let offer = &self.cx.inputs.playbook.offers[ix];
        self.cx.screen(offer)?;
        if value(&self.cx, offer)? > 0.0 { Ok(()) } else { Err(ExclusionReason::NoValue) }
    }
}

/// The environment of a simulated decision.
pub(super) fn simulated_env(active: &PlaybookState, now: Timestamp, revision: Revision) -> DecisionEnv {
    DecisionEnv {
        units_left: Vec::new(),
        now,
        decision_id: "reach".to_owned(),
        learning_since: active.learning_since,
        priors: Arc::clone(&active.priors),
        holds: Arc::clone(&active.holds),
        address: None,
        assumes_full_rollout: false,
        revision,
    }
}
