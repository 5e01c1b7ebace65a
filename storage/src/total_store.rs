//! The contract for totals: bounded counters shared by all customers, such as a stock, a budget or a sender's quota.
//!
//! Nodes lease units in batches and consume them locally. Units that a node loses are gone, so a total may be undershot but never
//! overshot. Totals are never reset: a new period uses a new name.
//!
//! A total whose name ends in `@FROM-TO`, in milliseconds since 1970, counts in that window. It expires [`TOTAL_KEPT_MS`] after
//! `TO`.

use crate::StoreError;
use async_trait::async_trait;

/// How long a total outlives its window, for late receipts and wrong clocks: 14 days.
pub const TOTAL_KEPT_MS: i64 = 14 * 86_400_000;

/// A request for units of a total.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TotalLease {
    pub name: String,
    /// Units asked for.
    pub units: u64,
    /// Units that may be granted in all. Given with each lease: it may change while the total is in use.
    pub limit: u64,
}

/// Counts what was granted.
#[async_trait]
pub trait TotalStore: Send + Sync {
    /// Grants as many of the units as the limit leaves, in one step that no other lease can come between, and says how many:
    /// perhaps none. An answer of `Ok` survives the loss of the process and of power.
    ///
    /// Errors: after any of them the caller takes nothing. What [`MaybeApplied`](crate::StoreError::MaybeApplied) may have
    /// granted is lost, which is the safe side.
    async fn lease_total(&self, lease: TotalLease) -> Result<u64, StoreError>;

    /// Takes units back that were granted and not used.
    ///
    /// Errors: the caller does not repeat it after [`MaybeApplied`](crate::StoreError::MaybeApplied): a unit given back twice
    /// would be granted twice.
    async fn give_back_total(&self, name: &str, units: u64) -> Result<(), StoreError>;

    /// Units granted and not returned; 0 for an unknown total.
    async fn granted_total(&self, name: &str) -> Result<u64, StoreError>;

    /// All totals ever granted of, by name, with the units granted and not given back. For a transfer: it reads them all.
    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError>;
}

/// How many of the units can be granted: the one rule, for every store that compares before it sets.
pub fn grantable(granted: u64, lease: &TotalLease) -> u64 {
    lease.units.min(lease.limit.saturating_sub(granted))
}

/// When the window of a total ends; `None` if it has none.
pub(crate) fn window_end_ms(name: &str) -> Option<i64> {
    name.rsplit_once('@')?.1.rsplit_once('-')?.1.parse().ok()
}
