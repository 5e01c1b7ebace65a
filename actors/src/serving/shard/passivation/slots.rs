//! A slab of cache slots, with intrusive FIFO queues.
//!
//! Slots are allocated in small chunks. With one growing array per shard, reallocation left holes that no other shard could
//! reuse; measured, they exceeded the slots themselves.

use super::IdleCustomer;
use super::compact_id::CompactId;
use std::ops::{Index, IndexMut};

/// Slots per chunk: half a kilobyte.
const CHUNK_SLOTS: usize = 8;

/// The null index.
const NO_SLOT: u32 = u32::MAX;

pub(super) struct IdleSlot {
    pub idle: Option<(CompactId, IdleCustomer)>,
    /// The next slot in its queue.
    next: u32,
    pub uses: u8,
    pub queue: Option<IdleQueue>,
}

/// The eviction queues.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IdleQueue {
    Probation,
    Main,
}

/// The head and tail of a queue, which is a linked list through the slots.
struct QueueEnds {
    first: u32,
    last: u32,
}

/// The slots, indexed from 0, and their eviction queues.
#[derive(Default)]
pub(super) struct IdleSlots {
    #[expect(clippy::vec_box, reason = "chunks must not move when the vector grows")]
    chunks: Vec<Box<[IdleSlot; CHUNK_SLOTS]>>,
    count: usize,
    queues: [QueueEnds; 2],
}

impl IdleSlots {
    pub fn len(&self) -> usize {
        self.count
    }

    /// Adds an empty slot and returns its index.
    pub fn add(&mut self) -> u32 {
        if self.count == self.chunks.len() * CHUNK_SLOTS {
            self.chunks.push(Box::default());
        }
        self.count += 1;
        (self.count - 1) as u32
    }

    pub fn is_queue_empty(&self, queue: IdleQueue) -> bool {
        self.queues[queue as usize].first == NO_SLOT
    }

    /// Appends a slot to a queue. The slot must not be queued already.
    pub fn push_back(&mut self, queue: IdleQueue, ix: u32) {
        let last = std::mem::replace(&mut self.queues[queue as usize].last, ix);
        match last {
            NO_SLOT => self.queues[queue as usize].first = ix,
            last => self[last].next = ix,
        }
    }

    /// Takes the first slot out of a queue.
    pub fn pop_front(&mut self, queue: IdleQueue) -> Option<u32> {
        let first = Some(self.queues[queue as usize].first).filter(|first| *first != NO_SLOT)?;
        let next = std::mem::replace(&mut self[first].next, NO_SLOT);
        self.queues[queue as usize].first = next;
        if next == NO_SLOT {
            self.queues[queue as usize].last = NO_SLOT;
        }
        Some(first)
    }
}

impl Default for IdleSlot {
    fn default() -> Self {
        IdleSlot { idle: None, next: NO_SLOT, uses: 0, queue: None }
    }
}

impl Default for QueueEnds {
    fn default() -> Self {
        QueueEnds { first: NO_SLOT, last: NO_SLOT }
    }
}

impl Index<u32> for IdleSlots {
    type Output = IdleSlot;

    fn index(&self, ix: u32) -> &IdleSlot {
        &self.chunks[ix as usize / CHUNK_SLOTS][ix as usize % CHUNK_SLOTS]
    }
}

impl IndexMut<u32> for IdleSlots {
    fn index_mut(&mut self, ix: u32) -> &mut IdleSlot {
        &mut self.chunks[ix as usize / CHUNK_SLOTS][ix as usize % CHUNK_SLOTS]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::VecDeque;

    proptest! {
        /// The intrusive queues behave like `VecDeque`.
        #[test]
        fn slot_queues_are_fifo(steps in proptest::collection::vec(any::<(bool, bool)>(), 0..200)) {
            let mut slots = IdleSlots::default();
            let mut model = [VecDeque::new(), VecDeque::new()];
            for (is_main, is_push) in steps {
                let queue = if is_main { IdleQueue::Main } else { IdleQueue::Probation };
                if is_push {
                    let ix = slots.add();
                    slots.push_back(queue, ix);
                    model[queue as usize].push_back(ix);
                } else {
                    prop_assert_eq!(slots.pop_front(queue), model[queue as usize].pop_front());
                }
                prop_assert_eq!(slots.is_queue_empty(queue), model[queue as usize].is_empty());
            }
        }
    }
}
