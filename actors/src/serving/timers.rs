//! The node's timers for the next hour, fed by the due index and by turns.
//!
//! For reading the index and firing timers, see [`crate::serving::region::timers`].

pub(crate) mod queue;

use cluster::{Epoch, ShardId};
use parking_lot::{Mutex, MutexGuard};
use queue::{Row, TimerQueue};
use std::sync::Arc;

pub(crate) struct Timers {
    queue: Mutex<TimerQueue>,
}

impl Timers {
    pub fn new(shard_count: u32) -> Self {
        Timers { queue: Mutex::new(TimerQueue::new(shard_count)) }
    }

    /// Schedules a row that was just stored.
    pub fn schedule(&self, shard: ShardId, epoch: Epoch, customer: Arc<str>, at_ms: i64) {
        self.queue().schedule(epoch, &Row { shard: shard.0, at_ms, customer });
    }

    pub(crate) fn queue(&self) -> MutexGuard<'_, TimerQueue> {
        self.queue.lock()
    }
}
