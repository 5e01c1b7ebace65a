//! Converts the ownership and purchases that earlier releases stored.

use crate::profile::ProfileMut;
use crate::state::Section;
use crate::state::profile::holdings::Holdings;
use crate::state::profile::ownership_times::ChangeTime;
use std::mem::take;

impl ProfileMut<'_> {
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

    /// Keeps the times that earlier cluster versions recorded as tombstones, before those expire.
    pub(crate) fn keep_product_tombstones(&mut self) {
        let tombstones = Section::clone(&self.derivations.tombstones);
        if tombstones.products().is_empty() || !self.holdings.is_empty() {
            return;
        }
        for (product, at) in tombstones.products() {
            let time = ChangeTime::from_event(*at);
            if !self.ownership_times.supersedes(product, time) {
                self.ownership_times_mut().record(product, time);
            }
        }
    }
}
