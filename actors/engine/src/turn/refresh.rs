//! Advances the state to the time of a turn: the daily sweep of expired data, and the tags that change with time.

use crate::inputs::Turn;
use crate::state::encoding::log_chain;
use crate::state::{Customer, Revision, contact_retention_ms};
use crate::turn::command::Command;
use playbook::Playbook;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::timestamp::{DAY_MS, Timestamp};

impl Customer {
    /// Advances all time-dependent state to `now`. Idempotent.
    pub fn refresh(&mut self, playbook: &Playbook, now: Timestamp) {
        self.as_profile().widen_tags(playbook);
        self.sweep_once_a_day(playbook, now);
        self.as_profile().refresh_consents_and_tags(playbook, now);
    }

    /// Like [`Customer::refresh`], for the replay of a decision of this revision.
    pub(crate) fn refresh_under(&mut self, revision: Revision, playbook: &Playbook, now: Timestamp) {
        if revision >= Revision::R2 {
            self.as_profile().widen_tags(playbook);
        }
        self.notice_future_contacts(revision, now);
        self.sweep_once_a_day(playbook, now);
        self.as_profile().refresh_consents_and_tags(playbook, now);
    }

    /// Like [`Customer::refresh`], for a scan that only evaluates rules or looks up recent ids. Other expired data stays in place, so
    /// that its sections are not decoded.
    pub fn refresh_tags(&mut self, playbook: &Playbook, now: Timestamp) {
        self.as_profile().widen_tags(playbook);
        if self.swept_on != now.ms().div_euclid(DAY_MS) {
            self.recent.remove_expired(now);
        }
        self.as_profile().refresh_consents_and_tags(playbook, now);
    }

    pub(crate) fn sweep_once_a_day(&mut self, playbook: &Playbook, now: Timestamp) {
        let today = now.ms().div_euclid(DAY_MS);
        if self.swept_on != today {
            self.sweep(playbook, now);
            self.as_profile().purge_location_data(playbook, now);
            self.as_profile().purge_tags_without_basis(playbook, now);
            *self.swept_on = today;
        }
    }

    /// Call it before the sweep, which is due after a step of the clock too.
    fn notice_future_contacts(&mut self, revision: Revision, now: Timestamp) {
        if revision < Revision::R3 || self.swept_on == i64::from(now.utc_day()) {
            return;
        }

        let updated = self.future_contacts.updated(&self.contacts, now);
        if updated != *self.future_contacts {
            *self.future_contacts = updated;
        }
    }

    /// Removes expired data. Readers ignore it anyway, so once a day is enough and most turns skip the work.
    fn sweep(&mut self, playbook: &Playbook, now: Timestamp) {
        self.recent.remove_expired(now);
        if self.refusals.has_expired(now) {
            self.refusals.remove_expired(now);
        }
        if self.contacts.has_expired(contact_retention_ms(playbook), now) {
            self.contacts.remove_expired(contact_retention_ms(playbook), now);
        }
        self.as_policy().remove_unneeded_impressions(playbook, now);
        self.recommendations.remove_expired(now);
        self.remove_expired_inputs(playbook, now);
        if self.round_moves.has_expired(now) {
            self.round_moves.remove_expired(now);
        }
        if !self.first_places.is_empty() {
            self.first_places.remove_expired(now);
        }
        if !self.impressions.is_empty() {
            self.impressions.remove_expired(now);
        }
        if self.overrides.in_effect(now).count() < self.overrides.all().len() {
            self.overrides.remove_expired(now);
        }
        if self.targets.has_expired(now) {
            self.targets.remove_expired(now);
        }
        if self.log_chain.frames > 0 && now.ms() > self.log_chain.first_ms + log_chain::CHAIN_SPAN_MS {
            self.end_log_chain();
        }
        if self.plans.has_expired(now) {
            self.plans.remove_expired(now);
        }
        if self.journeys.has_expired_exits(now) {
            self.journeys.remove_expired_exits(now);
        }
        if self.outbox.has_expired(now) {
            self.outbox.remove_expired(now);
        }
        if self.orders().has_expired(now) {
            self.billing.orders.remove_expired(now);
        }
        self.as_orders().prune_sales_ledger(playbook, now);
    }

    /// A daily round evaluates its rules for an earlier time, so their windows keep their inputs for longer.
    fn remove_expired_inputs(&mut self, playbook: &Playbook, now: Timestamp) {
        let round_tags = playbook.stage_rounds().map_or(&[][..], |(_, inputs)| &inputs.tags);
        let declared = |number, is_of_rounds| {
            let tag = playbook.tags.get(&playbook.current_number(number))?;
            (round_tags.contains(&tag.number) == is_of_rounds).then_some(tag.derived.as_ref())
        };

        let local_now = self.local_now(playbook, now);
        self.derivations.remove_expired(|number| declared(number, false), &local_now);
        if !round_tags.is_empty() {
            let earlier = self.local_now(playbook, now.plus_ms(-LATE_MAX_MS));
            self.derivations.remove_expired(|number| declared(number, true), &earlier);
        }
    }

    /// Refreshes as much as the command may read.
    pub(super) fn refresh_for(&mut self, command: &Command, turn: Turn<'_>) {
        let playbook = &turn.active.playbook;
        let revision = Revision::for_version(turn.version);
        if self.swept_on != i64::from(turn.now.utc_day()) {
            self.as_profile().keep_product_tombstones();
        }

        // An event refreshes only the tags that it reads. Models may read any tag, so they need a full refresh.
        if !matches!(command, Command::Events(_) | Command::ImportHistory(..)) || !playbook.models.is_empty()
        {
            return self.refresh_under(revision, playbook, turn.now);
        }

        self.as_profile().widen_tags(playbook);
        self.notice_future_contacts(revision, turn.now);
        self.sweep_once_a_day(playbook, turn.now);
        if self.may_have_location_data(playbook) {
            self.as_profile().purge_location_data(playbook, turn.now);
        }
    }
}
