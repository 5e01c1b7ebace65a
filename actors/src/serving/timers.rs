//! What the shards of a node know of their next timers: an hour ahead, from the due index and from the turns that note rows.
//!
//! Leaves out who reads the index and wakes customers ([`crate::serving::region::wakes`]).

pub(crate) mod queue;

use cluster::{Epoch, ShardId};
use parking_lot::{Mutex, MutexGuard};
use queue::{Row, TimerQueue};
use std::sync::Arc;

/// What the shards of a node know of their next rows.
pub(crate) struct Timers {
    queue: Mutex<TimerQueue>,
}

impl Timers {
    pub fn new(shard_count: u32) -> Self {
        Timers { queue: Mutex::new(TimerQueue::new(shard_count)) }
    }

    /// Hears of a row that was just stored.
    pub fn note(&self, shard: ShardId, epoch: Epoch, customer: Arc<str>, at_ms: i64) {
        self.queue().note(epoch, &Row { shard: shard.0, at_ms, customer });
    }

    /// A panic elsewhere can lose what is in memory of a row, never the row.
    pub(crate) fn queue(&self) -> MutexGuard<'_, TimerQueue> {
        self.queue.lock()
    }
}
