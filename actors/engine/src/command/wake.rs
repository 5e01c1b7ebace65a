//! What is due when for a customer, and what a wake does.
//!
//! Nothing is kept for it: each section that waits for a time says itself when it wants its next turn. The store holds one row
//! for each customer, at the earliest of those moments, and [`DueMoves`] says how a turn moves it. Leaves out who reads the
//! rows (`actors::serving::timers`).

use crate::command::Reply;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use playbook::base::timestamp::Timestamp;

/// How a turn moves its customer's row in the due index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DueMoves {
    /// To be noted before the save.
    pub noted: Option<Timestamp>,
    /// To be removed after it.
    pub done: Vec<Timestamp>,
}

impl DueMoves {
    /// From what was due before a turn to what is due after it.
    pub fn between(before: Option<Timestamp>, after: Option<Timestamp>) -> Self {
        if before == after {
            return DueMoves::default();
        }
        DueMoves { noted: after, done: before.into_iter().collect() }
    }

    /// The row that woke the customer goes too, whatever it was for, unless the same moment is due (again).
    #[must_use]
    pub fn woken_by(mut self, row: Timestamp, after: Option<Timestamp>) -> Self {
        if after != Some(row) && !self.done.contains(&row) {
            self.done.push(row);
        }
        self
    }

    /// Whether nothing moves.
    pub fn is_empty(&self) -> bool {
        self.noted.is_none() && self.done.is_empty()
    }
}

impl Customer {
    /// Does all that is due by now. Repeated, or with nothing due, it changes nothing.
    pub(super) fn on_wake(&mut self, turn: Turn<'_>) -> Outcome {
        let mut outcome = Outcome::unchanged(Reply::Woken { next_at: None });
        self.orders_due(turn, &mut outcome);
        self.journeys_due(turn, &mut outcome);
        self.settle_due_requests(turn, &mut outcome);
        self.send_due_messages(turn, &mut outcome);
        self.billing_due(turn, &mut outcome);
        outcome.reply = Reply::Woken { next_at: self.next_due() };
        outcome
    }
}
