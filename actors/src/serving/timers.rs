//! The node's timers for the next hour, fed by the due index and by turns.
//!
//! Each [class](TimerClass) has its own queue, and its own part of the index. For reading the index and firing timers, see
//! [`crate::serving::region::timers`].

pub(crate) mod queue;

use crate::serving::call::CallPriority;
use engine::state::schedule::TimerClass;
use parking_lot::{Mutex, MutexGuard};
use queue::TimerQueue;
use storage::BULK_TIMERS_OFFSET;

pub(crate) const CLASSES: [TimerClass; 2] = [TimerClass::Service, TimerClass::Bulk];

pub(crate) struct Timers {
    queues: [Mutex<TimerQueue>; CLASSES.len()],
}

impl Timers {
    pub fn new(shard_count: u32) -> Self {
        Timers { queues: CLASSES.map(|_| Mutex::new(TimerQueue::new(shard_count))) }
    }

    pub fn queue(&self, class: TimerClass) -> MutexGuard<'_, TimerQueue> {
        self.queues[class as usize].lock()
    }
}

/// The number under which the index stores a shard's timers of this class.
pub(crate) fn stored_shard(shard: u32, class: TimerClass) -> u32 {
    match class {
        TimerClass::Service => shard,
        TimerClass::Bulk => shard + BULK_TIMERS_OFFSET,
    }
}

/// The priority at which timers of this class fire.
pub(crate) fn priority(class: TimerClass) -> CallPriority {
    match class {
        TimerClass::Service => CallPriority::Interactive,
        TimerClass::Bulk => CallPriority::Bulk,
    }
}

/// The class of the timers that fire at this priority.
pub(crate) fn class(priority: CallPriority) -> TimerClass {
    match priority {
        CallPriority::Interactive => TimerClass::Service,
        CallPriority::Bulk => TimerClass::Bulk,
    }
}
