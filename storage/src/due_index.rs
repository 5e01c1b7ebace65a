//! The contract for the timer index: rows by shard and due time.
//!
//! A row is written before the save that needs it and removed after its work is done, so duplicate and spurious timers must be
//! harmless.

use crate::{Fence, StoreError};
use async_trait::async_trait;
use std::sync::Arc;

/// Bulk timers are stored under their shard's number plus this, which exceeds every shard's.
pub const BULK_TIMERS_OFFSET: u32 = 1 << 16;
/// The same for the places of parked messages, whose key names a channel's backlog. Since `ClusterVersion::V4`.
pub const PARKED_OFFSET: u32 = 2 << 16;

/// A timer. All fields form the primary key, so inserts are idempotent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimerRow {
    /// The customer's shard, perhaps plus [`BULK_TIMERS_OFFSET`] or [`PARKED_OFFSET`].
    pub shard: u32,
    /// When it is due, milliseconds since 1970 in UTC.
    pub at_ms: i64,
    pub customer: Arc<str>,
    /// Distinguishes a customer's timers with the same due time.
    pub key: String,
}

#[async_trait]
pub trait TimerIndex: Send + Sync {
    /// Inserts rows of one shard.
    async fn put_timers(&self, fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError>;

    /// Removes rows, ignoring missing ones. A former owner cannot remove a later owner's rows.
    async fn remove_timers(&self, fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError>;

    /// Lets the store piggyback the removal of one shard's rows on a later request, at the latest the next read of the shard. The rows may
    /// survive a crash. Returns the rows that the caller must remove itself.
    fn defer_timer_removal(&self, _fence: Fence, rows: Vec<TimerRow>) -> Vec<TimerRow> {
        rows
    }

    /// Returns up to `rows_max` timers of a shard that are due before `until_ms`, oldest first. A shorter result means that there are no
    /// more.
    async fn due(&self, shard: u32, until_ms: i64, rows_max: usize) -> Result<Vec<TimerRow>, StoreError>;

    /// Reads all rows of a shard without owning it. Only the owner may call [`due`](Self::due), which may also write to clean up.
    async fn peek_due(&self, shard: u32) -> Result<Vec<TimerRow>, StoreError> {
        self.due(shard, i64::MAX, usize::MAX).await
    }

    /// Lists up to `limit` shards after `after` that may have rows, in a store-specific order. An empty page marks the end.
    async fn due_shards(&self, after: Option<u32>, limit: usize) -> Result<Vec<u32>, StoreError>;
}
