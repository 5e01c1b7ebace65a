//! A dry run: previews the customer's next decision without storing anything.
//!
//! It runs on a copy of the customer. The decision's inputs are returned to the caller instead of logged, so it can still be
//! explained.

use crate::effects::units::UnitChanges;
use crate::inputs::Turn;
use crate::state::Customer;
use crate::turn::Reply;
use crate::turn::outcome::Outcome;
use playbook::base::decision_request::DecisionRequest;

/// The id prefix of dry runs. Decisions use `d-`.
pub const DRY_RUN_ID_PREFIX: &str = "look-";

impl Customer {
    /// Checks global caps as a decision does, so that exhausted offers are hidden. The units are released at once.
    pub(crate) fn on_dry_run(&self, request: &DecisionRequest, turn: Turn<'_>) -> Outcome {
        // A request id would return an earlier decision.
        let request = DecisionRequest { request_id: None, ..request.clone() };
        let mut outcome = self.clone().on_decide(&request, turn);
        let Some(logged) = outcome.decisions.pop() else { return Outcome::unchanged(outcome.reply) };
        let UnitChanges { taken, required, .. } = outcome.units;
        let released = taken.iter().map(|taken| taken.unit.clone()).collect();
        Outcome {
            units: UnitChanges { taken, required, released, ..UnitChanges::default() },
            ..Outcome::unchanged(Reply::DryRun(Box::new(logged)))
        }
    }
}
