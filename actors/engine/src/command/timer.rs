//! Customer timers.
//!
//! Timers have no state of their own: each section reports its next due time. The store holds one row per customer, at the
//! earliest of them, and [`DueMoves`] describes how a turn moves it. For the scheduler, see `actors::serving::timers`.

use crate::command::Reply;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use playbook::base::timestamp::Timestamp;

/// How a turn moves its customer's row in the due index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DueMoves {
    /// To be written before the save.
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

    /// Also deletes the row that fired, unless the same time is due again.
    #[must_use]
    pub fn fired_by(mut self, row: Timestamp, after: Option<Timestamp>) -> Self {
        if after != Some(row) && !self.done.contains(&row) {
            self.done.push(row);
        }
        self
    }

    pub fn is_empty(&self) -> bool {
        self.noted.is_none() && self.done.is_empty()
    }
}

impl Customer {
    /// Runs all due work. Idempotent.
    pub(super) fn on_timer(&mut self, turn: Turn<'_>) -> Outcome {
        let mut outcome = Outcome::unchanged(Reply::TimerFired { next_at: None });
        self.process_due_orders(turn, &mut outcome);
        self.advance_due_journeys(turn, &mut outcome);
        self.settle_due_requests(turn, &mut outcome);
        self.send_due_messages(turn, &mut outcome);
        self.send_due_billing(turn, &mut outcome);
        outcome.reply = Reply::TimerFired { next_at: self.next_due() };
        outcome
    }
}
