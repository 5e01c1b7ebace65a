//! The imported purchases that outcomes have counted. They are kept also once they are undone, so that a refund can be set against the same
//! reports, and no later file counts either again.

use super::ReportMembership;
use crate::state::encoding::records::record;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// About 40 bytes each. Beyond it the oldest is forgotten, and its refund does not count.
pub const COUNTED_PURCHASES_MAX: usize = 1_000;

/// Since `ClusterVersion::V6`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CountedPurchase {
    /// That of its line, or else from [`CountedPurchase::key`].
    pub key: u64,
    /// The time at which outcomes have counted it.
    pub at: Timestamp,
    /// From then on its row is history, which counts nowhere.
    pub expires_at: Timestamp,
    pub amount: Option<f64>,
    /// The [keys](ReportMembership::key) of the memberships that were credited, apart from those of universal holdouts.
    pub reports: Vec<u32>,
    pub is_refunded: bool,
    /// The start of its line, as it was counted. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<Timestamp>,
    /// The same for its product. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub product: Option<Name>,
    /// What its refund has counted, unless that is all of `amount`. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial_refund: Option<f64>,
}

record!(CountedPurchase { key, at, expires_at } optional { amount, reports, is_refunded, start, product, partial_refund });

impl CountedPurchase {
    pub fn key(product: &str, start: Timestamp) -> u64 {
        xxh3_64(format!("{product}\n{}", start.ms()).as_bytes())
    }
}

impl ReportMembership {
    /// Identifies it among its customer's memberships. It is stored, so it must not change.
    pub fn key(&self) -> u32 {
        xxh3_64(format!("{}\n{}\n{}", self.kind.as_str(), self.id, self.round).as_bytes()) as u32
    }
}

impl super::ReportMemberships {
    pub fn counted_purchase(&self, key: u64) -> Option<&CountedPurchase> {
        self.purchases.iter().find(|purchase| purchase.key == key)
    }

    pub(crate) fn counted_purchases(&self) -> &[CountedPurchase] {
        &self.purchases
    }

    pub(crate) fn forget_purchase(&mut self, key: u64) {
        self.purchases.retain(|other| other.key != key);
    }

    /// Replaces one with the same key, and forgets those that have expired.
    pub(crate) fn keep_purchase(&mut self, purchase: CountedPurchase, now: Timestamp) {
        self.purchases.retain(|other| other.key != purchase.key && now <= other.expires_at);
        self.purchases.insert(self.purchases.partition_point(|other| other.at <= purchase.at), purchase);
        self.purchases.drain(..self.purchases.len().saturating_sub(COUNTED_PURCHASES_MAX));
    }
}
