//! Customer timers.
//!
//! Timers have no state of their own: each section reports its next due time. The store holds one row per customer, at the
//! earliest of them, and [`TimerChanges`] describes how a turn moves it. For the scheduler, see `actors::serving::timers`.

use crate::effects::Effects;
use crate::inputs::{Response, Turn};
use crate::state::schedule::{Timer, TimerClass};
use crate::state::sending::parking::{Place, Places};
use crate::state::{Customer, OpenResponseWindow};
use playbook::Timestamp;
use playbook::base::response::ResponseKind;

/// How a turn moves its customer's rows in the due index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimerChanges {
    /// The timer to insert before the save.
    pub to_insert: Option<Timer>,
    /// The timers to remove after the save.
    pub to_remove: Vec<Timer>,
    /// The places in backlogs to insert before the save.
    pub parked: Places,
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
    pub(super) fn move_places(&mut self, before: &Places, after: &Places, called: Option<&Place>) {
        self.parked.clone_from(after);
        self.parked.retain(|place, _| !before.contains_key(place) || called == Some(place));

        let stored = before.keys().chain(called.filter(|place| !before.contains_key(*place)));
        self.unparked = stored.filter(|place| !after.contains_key(*place)).cloned().collect();
    }
}

impl Customer {
    /// Runs all due work. Idempotent.
    pub(super) fn on_timer(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        // The end of the turn releases the reservation.
        effects.changed |= self.promises.next_at().is_some_and(|at| at <= turn.now);
        self.start_upcoming_rows(turn, effects);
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
