//! Customer timers.
//!
//! Timers have no state of their own: each section reports its next due time. The store holds one row per customer, at the
//! earliest of them, and [`TimerChanges`] describes how a turn moves it. For the scheduler, see `actors::serving::timers`.

use crate::inputs::Turn;
use crate::state::Customer;
use crate::state::schedule::{Timer, TimerClass};
use crate::turn::Reply;
use crate::turn::outcome::Outcome;
use playbook::base::timestamp::Timestamp;

/// How a turn moves its customer's row in the due index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimerChanges {
    /// The timer to insert before the save.
    pub to_insert: Option<Timer>,
    /// The timers to remove after the save.
    pub to_remove: Vec<Timer>,
    /// Whether the turn is that of the customer's current timer, rather than a spurious one.
    pub has_fired: bool,
}

impl TimerChanges {
    /// The changes that move the timer from `before` to `after`.
    pub fn between(before: Option<Timer>, after: Option<Timer>) -> Self {
        if before == after {
            return TimerChanges::default();
        }
        TimerChanges { to_insert: after, to_remove: before.into_iter().collect(), has_fired: false }
    }

    /// Also deletes the row that fired, unless the same time is due again. Only the caller knows that row's class.
    #[must_use]
    pub fn with_fired(mut self, fired_at: Timestamp, after: Option<Timestamp>) -> Self {
        self.has_fired = self.to_remove.iter().any(|timer| timer.at == fired_at);
        if after != Some(fired_at) && !self.has_fired {
            self.to_remove.push(Timer { at: fired_at, class: TimerClass::Service });
        }
        self
    }

    pub fn is_empty(&self) -> bool {
        self.to_insert.is_none() && self.to_remove.is_empty()
    }
}

impl Customer {
    /// Runs all due work. Idempotent.
    pub(crate) fn on_timer(&mut self, turn: Turn<'_>) -> Outcome {
        let mut outcome = Outcome::unchanged(Reply::TimerFired { next_at: None });
        self.process_due_orders(turn, &mut outcome);
        self.advance_due_journeys(turn, &mut outcome);
        self.settle_due_requests(turn, &mut outcome);
        self.send_and_resume_journeys(turn, &mut outcome);
        self.send_due_billing(turn, &mut outcome);
        outcome.reply = Reply::TimerFired { next_at: self.next_due() };
        outcome
    }
}
