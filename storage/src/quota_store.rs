//! The contract for quotas: bounded counters shared by all customers, such as a stock, a budget or a sending limit.
//!
//! Nodes lease units in batches and consume them locally. Units that a node loses are gone, so a quota may be undershot but never
//! overshot. Quotas are never reset: a new period uses a new name.
//!
//! A quota whose name ends in `@FROM-TO`, in milliseconds since 1970, counts in that window. It expires [`QUOTA_RETENTION_MS`] after
//! `TO`.

use crate::StoreError;
use async_trait::async_trait;

/// How long a quota outlives its window, for late receipts and wrong clocks: 14 days.
pub const QUOTA_RETENTION_MS: i64 = 14 * 86_400_000;

/// A request for units of a quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuotaLease {
    pub name: String,
    /// The number of units requested.
    pub units: u64,
    /// The quota's limit. Passed with each lease, because it may change while the quota is in use.
    pub limit: u64,
}

/// Tracks the units granted from each quota.
#[async_trait]
pub trait QuotaStore: Send + Sync {
    /// Atomically grants as many of the requested units as the limit allows, and returns their number, which may be zero. The grant
    /// survives a crash or power loss.
    ///
    /// Errors: the caller must use no units after any error. Units granted despite [`MaybeApplied`](crate::StoreError::MaybeApplied) are
    /// lost, so the limit still holds.
    async fn lease_quota(&self, lease: QuotaLease) -> Result<u64, StoreError>;

    /// Releases units that were granted but not used.
    ///
    /// Errors: do not retry after [`MaybeApplied`](crate::StoreError::MaybeApplied), since a unit released twice would be granted twice.
    async fn release_quota(&self, name: &str, units: u64) -> Result<(), StoreError>;

    /// Units granted and not returned; 0 for an unknown quota.
    async fn granted_quota(&self, name: &str) -> Result<u64, StoreError>;

    /// Lists all quotas by name with their outstanding units. A full scan, meant for transfers.
    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError>;
}

/// Returns how many of the requested units fit under the limit. Shared by all stores.
pub fn grantable(granted: u64, lease: &QuotaLease) -> u64 {
    lease.units.min(lease.limit.saturating_sub(granted))
}

/// When the window of a quota ends; `None` if it has none.
pub(crate) fn window_end_ms(name: &str) -> Option<i64> {
    name.rsplit_once('@')?.1.rsplit_once('-')?.1.parse().ok()
}
