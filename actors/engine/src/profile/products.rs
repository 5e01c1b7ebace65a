//! What a customer owns and has bought, from events, acceptances and imports.
//!
//! An imported purchase is history: it enters no journey, places no order and counts as no outcome.

use crate::effects::Effects;
use crate::inputs::event::check_timestamp;
use crate::inputs::{EventOutcome, Turn};
use crate::profile::ProfileMut;
use crate::state::Section;
use crate::state::profile::ownership_times::{ChangeTime, Precedence, REMOVALS_MAX};
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::{Name, Timestamp};

/// The maximum length of a product name.
pub const PRODUCT_BYTES_MAX: usize = 256;

/// Since `ClusterVersion::V3`.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ImportedPurchase {
    pub product: Name,
    pub at: Timestamp,
    /// Not before `at`. An end that is still to come is ignored.
    pub ended_at: Option<Timestamp>,
}

impl ImportedPurchase {
    /// Whether the product is owned at `now` according to this row, and since when that is so.
    fn ownership(&self, now: Timestamp) -> (bool, ChangeTime) {
        match self.ended_at.filter(|ended_at| ended_at.since_ms(now) <= FUTURE_MAX_MS) {
            None => (true, ChangeTime { at: self.at, precedence: Precedence::Start }),
            Some(at) if at > self.at => (false, ChangeTime { at, precedence: Precedence::End }),
            Some(at) => (false, ChangeTime { at, precedence: Precedence::Last }),
        }
    }
}

impl ProfileMut<'_> {
    /// Returns an outcome for each purchase. One that changes nothing is a duplicate.
    pub(crate) fn on_imported_purchases(
        &mut self,
        purchases: &[ImportedPurchase],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<EventOutcome> {
        let outcomes = Vec::from_iter(purchases.iter().map(|purchase| self.import_purchase(purchase, turn)));
        effects.changed |= outcomes.contains(&EventOutcome::Accepted);
        outcomes
    }

    fn import_purchase(&mut self, purchase: &ImportedPurchase, turn: Turn<'_>) -> EventOutcome {
        // A product may have been bought any number of years ago.
        if let Err(refusal) = check_timestamp("at", purchase.at.max(turn.now), turn.now) {
            return EventOutcome::Rejected(refusal);
        }

        let product = &purchase.product;
        let (owned, time) = purchase.ownership(turn.now);
        self.forget_future_ownership(product, turn.now);
        let is_latest = self.ownership_times.is_new(product, time) && self.record_change_time(product, time);
        if is_latest {
            self.set_owned(product, owned);
        }

        let is_new_day = self.record_purchase(product, purchase.at);
        if is_latest || is_new_day { EventOutcome::Accepted } else { EventOutcome::Duplicate }
    }

    /// Applies an event's `own` or `disown`. The latest timestamp wins, regardless of arrival order.
    pub(super) fn record_ownership(&mut self, product: &Name, owned: bool, at: Timestamp) {
        let is_latest = self.record_change_time(product, ChangeTime::from_event(at));
        if is_latest && self.set_owned(product, owned) {
            self.pending_changes_mut().products = true;
        }
    }

    /// Lets the next change of the product's ownership count as newer than a future-dated one.
    pub(super) fn forget_future_ownership(&mut self, product: &Name, now: Timestamp) {
        if self.ownership_times.products.get(product).is_some_and(|time| time.at.is_future_dated(now)) {
            self.ownership_times_mut().products.remove(product);
        }
        if self.derivations.tombstones.products().get(product).is_some_and(|at| at.is_future_dated(now)) {
            self.derivations_mut().tombstones.remove_product(product);
        }
    }

    /// Adds a product to the latest purchases. Returns whether they changed.
    pub(crate) fn record_purchase(&mut self, product: &Name, at: Timestamp) -> bool {
        let changed = self.purchases_mut().record(product, at.utc_day());
        if changed {
            self.invalidate_recommendations();
        }
        changed
    }

    /// Keeps the times that earlier cluster versions recorded as tombstones, before those expire.
    pub(crate) fn keep_product_tombstones(&mut self) {
        let tombstones = Section::clone(&self.derivations.tombstones);
        for (product, at) in tombstones.products() {
            self.record_change_time(product, ChangeTime::from_event(*at));
        }
    }

    /// Returns `false` if a later change is known.
    fn record_change_time(&mut self, product: &Name, time: ChangeTime) -> bool {
        let tombstone =
            self.derivations.tombstones.products().get(product).copied().map(ChangeTime::from_event);
        if tombstone > Some(time) || self.ownership_times.supersedes(product, time) {
            return false;
        }
        self.ownership_times_mut().record(product, time);
        true
    }

    /// Returns whether ownership changed.
    fn set_owned(&mut self, product: &Name, owned: bool) -> bool {
        let changed = if owned {
            self.products_mut().insert(Name::clone(product))
        } else {
            self.products_mut().remove(product)
        };
        if changed {
            self.invalidate_recommendations();
        }

        if self.ownership_times.products.len() > self.products.len() + REMOVALS_MAX {
            let owned = self.products.clone();
            self.ownership_times_mut().evict(&owned);
        }
        changed
    }
}
