//! A look: what the customer's next decision would be, with nobody taking it.
//!
//! A copy of the customer decides, with all that the customer knows, and is forgotten. What led to the decision goes to
//! whoever asked instead of into the log, so that it can be explained all the same.

use crate::command::Reply;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::decision::totals::UnitMoves;
use playbook::base::question::DecisionRequest;

/// How the id of a look begins; those of decisions begin with `d-`.
pub const LOOK_ID_PREFIX: &str = "look-";

impl Customer {
    /// Totals are asked as for a decision, or a look would show what has run out; their units are given back at once.
    pub(super) fn on_preview(&self, question: &DecisionRequest, turn: Turn<'_>) -> Outcome {
        // By its id the question would get the answer of another time.
        let question = DecisionRequest { request_id: None, ..question.clone() };
        let mut decided = self.clone().on_decide(&question, turn);
        let Some(logged) = decided.decisions.pop() else { return Outcome::unchanged(decided.reply) };
        let UnitMoves { taken, required, .. } = decided.units;
        let given_back = taken.iter().map(|one| one.unit.clone()).collect();
        Outcome {
            units: UnitMoves { taken, required, given_back, owed: Vec::new() },
            ..Outcome::unchanged(Reply::Looked(Box::new(logged)))
        }
    }
}
