//! Customer timers.
//!
//! Timers have no state of their own: each section reports its next due time. The store holds one row per customer, at the
//! earliest of them, and [`TimerChanges`] describes how a turn moves it. For the scheduler, see `actors::serving::timers`.

use crate::effects::Effects;
use crate::inputs::{Response, Turn};
use crate::state::schedule::{Timer, TimerClass};
use crate::state::sending::parking::Place;
use crate::state::{Customer, OpenResponseWindow};
use playbook::Timestamp;
use playbook::base::response::ResponseKind;
use std::collections::BTreeSet;

/// How a turn moves its customer's rows in the due index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimerChanges {
    /// The timer to insert before the save.
    pub to_insert: Option<Timer>,
    /// The timers to remove after the save.
    pub to_remove: Vec<Timer>,
    /// The places in backlogs to insert before the save.
    pub parked: Vec<Place>,
    /// The places to remove after it.
    pub unparked: Vec<Place>,
}

impl TimerChanges {
    /// The changes that move the timer from `before` to `after`.
    pub fn between(before: Option<Timer>, after: Option<Timer>) -> Self {
        if before == after {
            return TimerChanges::default();
        }
        TimerChanges { to_insert: after, to_remove: before.into_iter().collect(), ..TimerChanges::default() }
    }

    /// Also deletes the row that fired, unless the same time is due again. Only the caller knows that row's class.
    #[must_use]
    pub fn with_fired(mut self, fired_at: Timestamp, after: Option<Timestamp>) -> Self {
        let is_removed = self.to_remove.iter().any(|timer| timer.at == fired_at);
        if after != Some(fired_at) && !is_removed {
            self.to_remove.push(Timer { at: fired_at, class: TimerClass::Service });
        }
        self
    }

    /// A place that was just `called` has left the node's memory, so it is inserted again if it is still taken.
    pub(super) fn move_places(
        &mut self,
        before: &BTreeSet<Place>,
        after: &BTreeSet<Place>,
        called: Option<&Place>,
    ) {
        let is_new = |place: &&Place| !before.contains(*place) || called == Some(*place);
        self.parked = after.iter().filter(is_new).cloned().collect();

        let stored = before.iter().chain(called.filter(|place| !before.contains(*place)));
        self.unparked = stored.filter(|place| !after.contains(*place)).cloned().collect();
    }

    pub fn is_empty(&self) -> bool {
        self.to_insert.is_none() && self.to_remove.is_empty()
    }
}

impl Customer {
    /// Runs all due work. Idempotent.
    pub(super) fn on_timer(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        self.process_due_orders(turn, effects);
        self.as_journeys().advance_due_journeys(turn, effects);

        for OpenResponseWindow { contact_id, until } in self.as_sending().settle_due_requests(turn, effects) {
            // A contact that has left the state needs no response.
            let _ = self.as_conversation().respond(
                &Response::to_contact(&contact_id, ResponseKind::Ignored, until),
                None,
                turn,
                effects,
            );
        }

        self.send_and_resume_journeys(turn, effects);
        self.as_orders().send_due_billing(turn, effects);
    }
}
