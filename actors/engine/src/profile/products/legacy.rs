//! Writes ownership and purchases as the previous release does, until the upgrade is finalised, and converts them afterwards.

use super::ImportedPurchase;
use crate::inputs::Turn;
use crate::profile::ProfileMut;
use crate::state::Section;
use crate::state::profile::holdings::Holdings;
use crate::state::profile::ownership_times::{ChangeTime, Precedence, REMOVALS_MAX};
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use std::mem::take;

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
    /// Whether changes go to the holdings. If so, converts the customer.
    pub(crate) fn adopt_holdings(&mut self, turn: Turn<'_>) -> bool {
        let is_adopted = turn.version >= ClusterVersion::V4 || !self.holdings.is_empty();
        if is_adopted {
            self.convert_to_holdings();
        }
        is_adopted
    }

    pub(crate) fn convert_to_holdings(&mut self) {
        if self.holdings.is_empty() {
            self.keep_product_tombstones();
            let holdings = Holdings::from_legacy(
                &take(self.products_mut()),
                &take(self.purchases_mut()),
                &take(self.ownership_times_mut()),
            );
            *self.holdings_mut() = holdings.into();
        }
    }

    /// Returns whether anything changed.
    pub(super) fn import_legacy_row(&mut self, purchase: &ImportedPurchase, turn: Turn<'_>) -> bool {
        let product = &purchase.product;
        let (owned, time) = purchase.ownership(turn.now);
        self.forget_future_ownership(product, turn.now);
        let is_latest = self.ownership_times.is_new(product, time) && self.record_change_time(product, time);
        if is_latest {
            self.set_owned(product, owned);
        }

        let is_new_day = self.record_purchase(product, purchase.at);
        is_latest || is_new_day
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
    pub(super) fn record_purchase(&mut self, product: &Name, at: Timestamp) -> bool {
        let changed = self.purchases_mut().record(product, at.utc_day());
        if changed {
            self.invalidate_recommendations();
        }
        changed
    }

    /// Keeps the times that earlier cluster versions recorded as tombstones, before those expire.
    pub(crate) fn keep_product_tombstones(&mut self) {
        let tombstones = Section::clone(&self.derivations.tombstones);
        if tombstones.products().is_empty() || !self.holdings.is_empty() {
            return;
        }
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
