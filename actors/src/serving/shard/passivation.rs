//! The cache of idle customers, held as encoded snapshots, with S3-FIFO-style eviction.
//!
//! New entries go to a probationary queue and are promoted to the main queue if reused. While the probationary queue holds its
//! share of the memory, only it is evicted from, so a bulk import cannot displace the working set.

mod compact_id;
mod slots;
#[cfg(test)]
mod tests;

use compact_id::CompactId;
use engine::state::snapshot::Snapshot;
use hashbrown::HashTable;
use playbook::base::customer_id::CustomerId;
use slots::{IdleQueue, IdleSlots};
use std::collections::VecDeque;

/// Memory per entry beyond its snapshot: 66 for the slot (including the id and a share of free slots), 14 in the id table, 16
/// each for reference counts and allocator overhead, and 4 of per-shard overhead. `benches/micro/residency.rs` measures it.
const OVERHEAD_BYTES: usize = 116;
/// The use counter saturates here.
const USES_MAX: u8 = 3;
/// The probationary queue is evicted first while it holds at least 1/N of a shard's bytes.
const PROBATION_SHARE: u64 = 10;
/// Maximum length of the ghost queue: recently evicted probationary entries, which count as reused if they return. Also limited
/// to half the shard's customers. At 4 KiB, a linear search is fast.
const GHOSTS_MAX: usize = 1_024;

/// A shard's idle customers.
#[derive(Default)]
pub struct CustomerCache {
    slots: IdleSlots,
    /// Slot indexes by customer. The id is stored only in the slot.
    by_id: HashTable<u32>,
    /// Free slots. One that is still queued passes its position to its next customer.
    free_slots: Vec<u32>,
    /// The ghost queue, as 32-bit hashes.
    ghosts: VecDeque<u32>,
    probation_bytes: u64,
    bytes: u64,
}

#[derive(Clone)]
pub struct IdleCustomer {
    pub snapshot: Snapshot,
    /// The number of saved turns.
    pub revision: u64,
}

impl CustomerCache {
    /// Looks a customer up and counts the use.
    pub fn touch(&mut self, customer: &CustomerId) -> Option<IdleCustomer> {
        let ix = self.find(customer)?;
        let slot = &mut self.slots[ix];
        slot.uses = (slot.uses + 1).min(USES_MAX);
        slot.idle.as_ref().map(|(_, idle)| idle.clone())
    }

    /// Caches a customer's state, replacing any earlier state.
    pub fn insert(&mut self, customer: &CustomerId, snapshot: Snapshot, revision: u64) {
        let idle = IdleCustomer { snapshot, revision };
        match self.find(customer) {
            Some(ix) => self.fill(ix, customer, idle),
            None => {
                let ix = self.free_slots.pop().unwrap_or_else(|| self.slots.add());
                self.slots[ix].uses = 0;
                if self.slots[ix].queue.is_none() {
                    let was_ghost = self.take_ghost(customer.hash64());
                    self.enqueue(ix, if was_ghost { IdleQueue::Main } else { IdleQueue::Probation });
                }
                self.fill(ix, customer, idle);
                let slots = &self.slots;
                self.by_id.insert_unique(customer.hash64(), ix, |ix| slot_hash(slots, *ix));
            }
        }
    }

    /// Evicts a customer, so that the next call reloads it.
    pub fn remove(&mut self, customer: &CustomerId) {
        if let Some(ix) = self.find(customer) {
            self.clear(ix);
        }
    }

    /// The number of cached customers, and their size in bytes.
    pub fn size(&self) -> (u64, u64) {
        (self.by_id.len() as u64, self.bytes)
    }

    /// Frees `bytes`, skipping customers that are being served.
    pub(super) fn free_bytes(&mut self, bytes: u64, is_active: impl Fn(&str) -> bool) {
        let target = self.bytes.saturating_sub(bytes);
        let steps_max = self.slots.len() * (usize::from(USES_MAX) + 2);
        for _ in 0..steps_max {
            if self.bytes <= target {
                return;
            }
            let queue = self.next_queue();
            let Some(ix) = self.slots.pop_front(queue) else { return };
            let slot = &mut self.slots[ix];
            let Some((customer, _)) = &slot.idle else {
                slot.queue = None;
                continue;
            };
            if is_active(customer.as_str()) {
                self.slots.push_back(queue, ix);
            } else if slot.uses == 0 {
                self.evict(ix, queue);
            } else {
                self.reinsert(ix, queue);
            }
        }
    }

    /// The queue to evict from: the probationary one, unless it is below its share.
    fn next_queue(&self) -> IdleQueue {
        let has_its_share = self.probation_bytes.saturating_mul(PROBATION_SHARE) >= self.bytes;
        if self.slots.is_queue_empty(IdleQueue::Main)
            || (has_its_share && !self.slots.is_queue_empty(IdleQueue::Probation))
        {
            IdleQueue::Probation
        } else {
            IdleQueue::Main
        }
    }

    /// Promotes a reused probationary entry, or reinserts a main entry at the cost of one use.
    fn reinsert(&mut self, ix: u32, queue: IdleQueue) {
        let slot = &mut self.slots[ix];
        slot.uses -= 1;
        if queue == IdleQueue::Probation {
            self.probation_bytes -= self.weight(ix);
        }
        self.enqueue(ix, IdleQueue::Main);
    }

    fn evict(&mut self, ix: u32, queue: IdleQueue) {
        if let Some((customer, _)) = &self.slots[ix].idle
            && queue == IdleQueue::Probation
        {
            self.ghosts.push_back(customer.hash64() as u32);
            while self.ghosts.len() > GHOSTS_MAX.min(self.slots.len() / 2 + 1) {
                self.ghosts.pop_front();
            }
        }
        self.clear(ix);
        self.slots[ix].queue = None;
    }

    fn take_ghost(&mut self, hash: u64) -> bool {
        let position = self.ghosts.iter().position(|ghost| *ghost == hash as u32);
        position.and_then(|ix| self.ghosts.remove(ix)).is_some()
    }

    fn find(&self, customer: &CustomerId) -> Option<u32> {
        let is_match = |ix: &u32| {
            let idle = self.slots[*ix].idle.as_ref();
            idle.is_some_and(|(id, _)| id.as_str() == customer.as_str())
        };
        self.by_id.find(customer.hash64(), is_match).copied()
    }

    /// Appends a slot to a queue. Does not update the byte counts.
    fn enqueue(&mut self, ix: u32, queue: IdleQueue) {
        self.slots[ix].queue = Some(queue);
        self.slots.push_back(queue, ix);
    }

    fn fill(&mut self, ix: u32, customer: &CustomerId, idle: IdleCustomer) {
        self.subtract_weight(ix);
        self.slots[ix].idle = Some((CompactId::new(customer), idle));
        self.add_weight(ix);
    }

    fn clear(&mut self, ix: u32) {
        let hash = slot_hash(&self.slots, ix);
        if let Ok(entry) = self.by_id.find_entry(hash, |other| *other == ix) {
            entry.remove();
        }
        self.subtract_weight(ix);
        self.slots[ix].idle = None;
        self.free_slots.push(ix);
    }

    fn add_weight(&mut self, ix: u32) {
        let weight = self.weight(ix);
        self.bytes += weight;
        if self.slots[ix].queue == Some(IdleQueue::Probation) {
            self.probation_bytes += weight;
        }
    }

    fn subtract_weight(&mut self, ix: u32) {
        let weight = self.weight(ix);
        self.bytes -= weight;
        if self.slots[ix].queue == Some(IdleQueue::Probation) {
            self.probation_bytes -= weight;
        }
    }

    /// A slot's size in bytes; zero if it is empty.
    fn weight(&self, ix: u32) -> u64 {
        let idle = self.slots[ix].idle.as_ref();
        idle.map_or(0, |(customer, idle)| {
            (OVERHEAD_BYTES + customer.heap_bytes() + idle.snapshot.len()) as u64
        })
    }
}

/// The hash of a slot's customer.
fn slot_hash(slots: &IdleSlots, ix: u32) -> u64 {
    slots[ix].idle.as_ref().map_or(0, |(customer, _)| customer.hash64())
}
