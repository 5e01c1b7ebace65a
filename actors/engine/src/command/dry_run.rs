//! A dry run: previews the customer's next decision without storing anything.
//!
//! It runs on a copy of the customer. The decision's inputs are returned to the caller instead of logged, so it can still be
//! explained.

use crate::command::Reply;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::decision::totals::UnitMoves;
use playbook::base::decision_request::DecisionRequest;

/// The id prefix of dry runs. Decisions use `d-`.
pub const DRY_RUN_ID_PREFIX: &str = "look-";

impl Customer {
    /// Checks global caps as a decision does, so that exhausted offers are hidden. The units are released at once.
    pub(super) fn on_preview(&self, question: &DecisionRequest, turn: Turn<'_>) -> Outcome {
        // A request id would return an earlier decision.
        let question = DecisionRequest { request_id: None, ..question.clone() };
        let mut decided = self.clone().on_decide(&question, turn);
        let Some(logged) = decided.decisions.pop() else { return Outcome::unchanged(decided.reply) };
        let UnitMoves { taken, required, .. } = decided.units;
        let given_back = taken.iter().map(|one| one.unit.clone()).collect();
        Outcome {
            units: UnitMoves { taken, required, given_back, owed: Vec::new() },
            ..Outcome::unchanged(Reply::DryRun(Box::new(logged)))
        }
    }
}
