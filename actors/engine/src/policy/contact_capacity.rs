//! Bounds the number of contacts in a customer's state.
//!
//! A contact is needed while an active cap may count it, a response may arrive, or an offer or journey depends on it. At
//! capacity, unneeded contacts are evicted; their rows stay in the store. If all are needed, the new one is refused. Impressions are far more
//! numerous than messages, so unneeded ones are dropped every day.

use crate::inputs::Turn;
use crate::policy::PolicyMut;
use crate::policy::caps::counts_against;
use crate::policy::totals::is_quota;
use crate::state::{ContactEntry, Customer, Journeys, TopRecommendation, window_retention_ms};
use learning::active::PlaybookState;
use playbook::Playbook;
use playbook::base::decision_request::Direction;
use playbook::base::limits::{CONTACT_RESPONSE_PERIOD_MS, ITEMS_MAX};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::contact_rules::{CalendarUnit, CapWindow};
use std::collections::BTreeSet;

impl PolicyMut<'_> {
    /// Evicts unneeded contacts when at capacity.
    pub(crate) fn free_contact_capacity(&mut self, turn: Turn<'_>) {
        if self.has_contact_capacity(turn.active) {
            return;
        }
        let playbook = &*turn.active.playbook;
        let recommendations = self.recommendations.clone();
        let journeys = self.journeys.clone();
        let retention = ContactRetention {
            playbook,
            recommendations: &recommendations,
            journeys: &journeys,
            now: turn.now,
        };
        if !self.contacts.entries().all(|contact| retention.is_needed(&contact)) {
            self.contacts_mut().retain(|contact| retention.is_needed(contact));
        }
    }

    /// Drops the impressions of each decision once none of them is needed. They go together, because the first marks the top recommendation.
    pub(crate) fn remove_unneeded_impressions(&mut self, playbook: &Playbook, now: Timestamp) {
        let is_old_impression = |contact: &ContactEntry<'_>| {
            contact.subject.direction == Direction::Inbound
                && now.since_ms(contact.progress.span().1) > window_retention_ms(response_period_ms(contact))
        };
        if !self.contacts.entries().any(|contact| is_old_impression(&contact)) {
            return;
        }
        // A top recommendation refers to outbound contacts only.
        let retention = ContactRetention { playbook, recommendations: &[], journeys: &self.journeys, now };
        let is_needed = |contact: &ContactEntry<'_>| {
            !is_old_impression(contact)
                || retention.is_needed(contact)
                || self.targets.0.iter().any(|target| contact.has_decision_id(&target.decision_id))
                || self.plans.presenting_decisions().any(|decision_id| contact.has_decision_id(decision_id))
        };
        let needed_times: BTreeSet<Timestamp> =
            self.contacts.entries().filter(is_needed).map(|contact| contact.progress.reserved_at).collect();
        let is_retained = |contact: &ContactEntry<'_>| needed_times.contains(&contact.progress.reserved_at);
        if !self.contacts.entries().all(|contact| is_retained(&contact)) {
            self.contacts_mut().retain(is_retained);
        }
    }
}

impl Customer {
    /// Whether there is capacity for the most contacts that one decision can create.
    pub(crate) fn has_contact_capacity(&self, active: &PlaybookState) -> bool {
        self.contacts.len() + ITEMS_MAX <= active.contacts_max
    }
}

/// The state that determines which contacts are still needed.
struct ContactRetention<'a> {
    playbook: &'a Playbook,
    recommendations: &'a [TopRecommendation],
    journeys: &'a Journeys,
    now: Timestamp,
}

impl ContactRetention<'_> {
    fn is_needed(&self, contact: &ContactEntry<'_>) -> bool {
        let age_ms = self.now.since_ms(contact.progress.span().1);
        let offer = &contact.subject.offer;
        let off_limits = self.playbook.off_limits.as_ref();
        age_ms <= response_period_ms(contact)
            || contact.progress.is_accepted()
            || off_limits
                .is_some_and(|rule| age_ms <= window_retention_ms(rule.duration_ms.max(rule.engaged_for_ms)))
            || self.recommendations.iter().any(|recommendation| recommendation.offer == *offer)
            || self.journeys.offers(offer)
            || self.journeys.running().flat_map(|instance| &instance.question).any(|id| contact.has_id(id))
            || self.playbook.caps.iter().any(|cap| {
                !is_quota(cap)
                    && age_ms <= window_retention_ms(max_window_ms(cap.window))
                    && counts_against(cap, contact, &self.playbook.vocabulary)
            })
    }
}

/// How long a response to the contact may arrive.
fn response_period_ms(contact: &ContactEntry<'_>) -> i64 {
    contact.subject.response_window_ms.unwrap_or(0).max(CONTACT_RESPONSE_PERIOD_MS)
}

/// The maximum length of a cap's window.
fn max_window_ms(window: CapWindow) -> i64 {
    let days = match window {
        CapWindow::Rolling { length_ms } => return length_ms,
        CapWindow::Calendar(CalendarUnit::Day) => 1,
        CapWindow::Calendar(CalendarUnit::Week) => 7,
        CapWindow::Calendar(CalendarUnit::Month) => 31,
        CapWindow::Calendar(CalendarUnit::Quarter) => 92,
        // Quotas are not counted here.
        CapWindow::Lifetime => 0,
    };
    days * DAY_MS
}
