//! The contract for totals: bounded counters shared by all customers, such as a stock, a budget or a sender's quota.
//!
//! Nodes lease units in batches and consume them locally. Units that a node loses are gone, so a total may be undershot but never
//! overshot. Totals are never reset: a new period uses a new name.
//!
//! A total whose name ends in `@FROM-TO`, in milliseconds since 1970, counts in that window. It expires [`TOTAL_RETENTION_MS`] after
//! `TO`.

use crate::StoreError;
use async_trait::async_trait;

/// How long a total outlives its window, for late receipts and wrong clocks: 14 days.
pub const TOTAL_RETENTION_MS: i64 = 14 * 86_400_000;

/// A request for units of a total.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TotalLease {
    pub name: String,
    /// The number of units requested.
    pub units: u64,
    /// The total's limit. Passed with each lease, because it may change while the total is in use.
    pub limit: u64,
}

/// Tracks the units granted from each total.
#[async_trait]
pub trait TotalStore: Send + Sync {
    /// Atomically grants as many of the requested units as the limit allows, and returns their number, which may be zero. The grant
    /// survives a crash or power loss.
    ///
    /// Errors: the caller must use no units after any error. Units granted despite [`MaybeApplied`](crate::StoreError::MaybeApplied) are
    /// lost, so the limit still holds.
    async fn lease_total(&self, lease: TotalLease) -> Result<u64, StoreError>;

    /// Releases units that were granted but not used.
    ///
    /// Errors: do not retry after [`MaybeApplied`](crate::StoreError::MaybeApplied), since a unit released twice would be granted twice.
    async fn release_total(&self, name: &str, units: u64) -> Result<(), StoreError>;

    /// Units granted and not returned; 0 for an unknown total.
    async fn granted_total(&self, name: &str) -> Result<u64, StoreError>;

    /// Lists all totals by name with their outstanding units. A full scan, meant for transfers.
    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError>;
}

/// Returns how many of the requested units fit under the limit. Shared by all stores.
pub fn grantable(granted: u64, lease: &TotalLease) -> u64 {
    lease.units.min(lease.limit.saturating_sub(granted))
}

/// When the window of a total ends; `None` if it has none.
pub(crate) fn window_end_ms(name: &str) -> Option<i64> {
    name.rsplit_once('@')?.1.rsplit_once('-')?.1.parse().ok()
}
