//! Bounds the number of contacts in a customer's state.
//!
//! A contact is needed while an active cap may count it, a response may arrive, or an offer or journey depends on it. At
//! capacity, unneeded contacts are evicted; their rows stay in the store. If all are needed, the new one is refused.

use crate::command::outcome::Turn;
use crate::customer::contact_history::ContactEntry;
use crate::customer::journey::Journeys;
use crate::customer::standing::StandingOffer;
use crate::customer::{Customer, kept_for_ms};
use crate::decision::contact_policy::counts;
use crate::decision::totals::is_total;
use learning::active::Active;
use playbook::Playbook;
use playbook::base::limits::{CONTACT_ANSWERED_MS, ITEMS_MAX};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::contact_rules::{CalendarUnit, CapWindow};

impl Customer {
    /// Whether a decision may take contacts, however many it shows.
    pub(crate) fn has_contact_room(&self, active: &Active) -> bool {
        self.contacts.len() + ITEMS_MAX <= active.contacts_max
    }

    /// Evicts unneeded contacts when at capacity.
    pub(crate) fn free_contact_capacity(&mut self, turn: Turn<'_>) {
        if self.has_contact_room(turn.active) {
            return;
        }
        let playbook = &*turn.active.playbook;
        let need =
            ContactNeed { playbook, standing: &self.standing, journeys: &self.journeys, now: turn.now };
        if !self.contacts.entries().all(|one| need.is_there(&one)) {
            self.contacts.retain(|one| need.is_there(one));
        }
    }
}

/// What contacts may be needed for.
struct ContactNeed<'a> {
    playbook: &'a Playbook,
    standing: &'a [StandingOffer],
    journeys: &'a Journeys,
    now: Timestamp,
}

impl ContactNeed<'_> {
    fn is_there(&self, one: &ContactEntry<'_>) -> bool {
        let age_ms = self.now.since_ms(one.progress.span().1);
        let offer = &one.about.offer;
        let off_limits = self.playbook.off_limits.as_ref();
        age_ms <= one.about.answer_within_ms.unwrap_or(0).max(CONTACT_ANSWERED_MS)
            || one.progress.accepted()
            || off_limits.is_some_and(|rule| age_ms <= kept_for_ms(rule.for_ms.max(rule.engaged_for_ms)))
            || self.standing.iter().any(|standing| standing.offer == *offer)
            || self.journeys.offers(offer)
            || self.playbook.caps.iter().any(|cap| {
                !is_total(cap)
                    && age_ms <= kept_for_ms(longest_ms(cap.window))
                    && counts(cap, one, &self.playbook.vocabulary)
            })
    }
}

/// The longest time from one end of a window to the other.
fn longest_ms(window: CapWindow) -> i64 {
    let days = match window {
        CapWindow::Rolling { length_ms } => return length_ms,
        CapWindow::Calendar(CalendarUnit::Day) => 1,
        CapWindow::Calendar(CalendarUnit::Week) => 7,
        CapWindow::Calendar(CalendarUnit::Month) => 31,
        CapWindow::Calendar(CalendarUnit::Quarter) => 92,
        // Totals are not counted here.
        CapWindow::Life => 0,
    };
    days * DAY_MS
}
