//! The cache of idle customers, held as encoded snapshots, with S3-FIFO-style eviction.
//!
//! New entries go to a probationary queue and are promoted to the main queue if reused. While the probationary queue holds its
//! share of the memory, only it is evicted from, so a bulk import cannot displace the working set.

mod kept_id;
mod slots;
#[cfg(test)]
mod tests;

use crate::serving::shard::Shard;
use engine::customer::snapshot::Snapshot;
use hashbrown::HashTable;
use kept_id::KeptId;
use playbook::base::customer_id::CustomerId;
use slots::{IdleQueue, IdleSlots};
use std::collections::VecDeque;
use std::sync::atomic::Ordering;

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
pub struct Resident {
    slots: IdleSlots,
    /// Slot indexes by customer. The id is stored only in the slot.
    by_id: HashTable<u32>,
    /// Free slots. One that is still queued passes its position to its next customer.
    empty: Vec<u32>,
    /// The ghost queue, as 32-bit hashes.
    ghosts: VecDeque<u32>,
    probation_bytes: u64,
    bytes: u64,
}

#[derive(Clone)]
pub struct IdleCustomer {
    pub snapshot: Snapshot,
    /// How many turns of it were saved.
    pub revision: u64,
}

impl Resident {
    /// Looks a customer up and counts the use.
    pub fn touch(&mut self, customer: &CustomerId) -> Option<IdleCustomer> {
        let ix = self.find(customer)?;
        let slot = &mut self.slots[ix];
        slot.uses = (slot.uses + 1).min(USES_MAX);
        slot.idle.as_ref().map(|(_, idle)| idle.clone())
    }

    /// Keeps a customer's state; it replaces the one before.
    pub fn keep(&mut self, customer: &CustomerId, snapshot: Snapshot, revision: u64) {
        let idle = IdleCustomer { snapshot, revision };
        match self.find(customer) {
            Some(ix) => self.fill(ix, customer, idle),
            None => {
                let ix = self.empty.pop().unwrap_or_else(|| self.slots.add());
                self.slots[ix].uses = 0;
                if self.slots[ix].queue.is_none() {
                    let take_ghost = self.take_ghost(customer.hash64());
                    self.enqueue(ix, if take_ghost { IdleQueue::Main } else { IdleQueue::Probation });
                }
                self.fill(ix, customer, idle);
                let slots = &self.slots;
                self.by_id.insert_unique(customer.hash64(), ix, |ix| hash_in(slots, *ix));
            }
        }
    }

    /// Forgets a customer: the next call reads again.
    pub fn forget(&mut self, customer: &CustomerId) {
        if let Some(ix) = self.find(customer) {
            self.clear(ix);
        }
    }

    /// How many customers there are, and their bytes.
    pub fn size(&self) -> (u64, u64) {
        (self.by_id.len() as u64, self.bytes)
    }

    /// Frees `bytes`, skipping customers that are being served.
    fn free_bytes(&mut self, bytes: u64, is_served: impl Fn(&str) -> bool) {
        let target = self.bytes.saturating_sub(bytes);
        let looks_max = self.slots.len() * (usize::from(USES_MAX) + 2);
        for _ in 0..looks_max {
            if self.bytes <= target {
                return;
            }
            let from = self.next_queue();
            let Some(ix) = self.slots.pop_front(from) else { return };
            let slot = &mut self.slots[ix];
            let Some((customer, _)) = &slot.idle else {
                slot.queue = None;
                continue;
            };
            if is_served(customer.as_str()) {
                self.slots.push_back(from, ix);
            } else if slot.uses == 0 {
                self.evict(ix, from);
            } else {
                self.stay(ix, from);
            }
        }
    }

    /// The queue to evict from: the probationary one, unless it is below its share.
    fn next_queue(&self) -> IdleQueue {
        let many = self.probation_bytes.saturating_mul(PROBATION_SHARE) >= self.bytes;
        if self.slots.is_queue_empty(IdleQueue::Main)
            || (many && !self.slots.is_queue_empty(IdleQueue::Probation))
        {
            IdleQueue::Probation
        } else {
            IdleQueue::Main
        }
    }

    /// Promotes a reused probationary entry, or reinserts a main entry at the cost of one use.
    fn stay(&mut self, ix: u32, from: IdleQueue) {
        let slot = &mut self.slots[ix];
        slot.uses -= 1;
        if from == IdleQueue::Probation {
            self.probation_bytes -= self.weight(ix);
        }
        self.enqueue(ix, IdleQueue::Main);
    }

    fn evict(&mut self, ix: u32, from: IdleQueue) {
        if let Some((customer, _)) = &self.slots[ix].idle
            && from == IdleQueue::Probation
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
        let place = self.ghosts.iter().position(|ghosts| *ghosts == hash as u32);
        place.and_then(|ix| self.ghosts.remove(ix)).is_some()
    }

    fn find(&self, customer: &CustomerId) -> Option<u32> {
        let is_there = |ix: &u32| {
            let idle = self.slots[*ix].idle.as_ref();
            idle.is_some_and(|(there, _)| there.as_str() == customer.as_str())
        };
        self.by_id.find(customer.hash64(), is_there).copied()
    }

    /// Puts a slot at the end of a queue. Its bytes are counted when it is filled, unless they were before.
    fn enqueue(&mut self, ix: u32, queue: IdleQueue) {
        self.slots[ix].queue = Some(queue);
        self.slots.push_back(queue, ix);
    }

    fn fill(&mut self, ix: u32, customer: &CustomerId, idle: IdleCustomer) {
        self.uncount(ix);
        self.slots[ix].idle = Some((KeptId::new(customer), idle));
        self.count(ix);
    }

    fn clear(&mut self, ix: u32) {
        let hash = hash_in(&self.slots, ix);
        if let Ok(place) = self.by_id.find_entry(hash, |other| *other == ix) {
            place.remove();
        }
        self.uncount(ix);
        self.slots[ix].idle = None;
        self.empty.push(ix);
    }

    fn count(&mut self, ix: u32) {
        let weight = self.weight(ix);
        self.bytes += weight;
        if self.slots[ix].queue == Some(IdleQueue::Probation) {
            self.probation_bytes += weight;
        }
    }

    fn uncount(&mut self, ix: u32) {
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
fn hash_in(slots: &IdleSlots, ix: u32) -> u64 {
    slots[ix].idle.as_ref().map_or(0, |(customer, _)| customer.hash64())
}

impl Shard {
    /// Enforces the node's memory budget. The shard that exceeded it evicts its own customers.
    pub(super) fn passivate(&self) {
        let over = self
            .shared
            .resident_bytes
            .load(Ordering::Relaxed)
            .saturating_sub(self.shared.options.resident_bytes_max);
        if over > 0 {
            let activations = self.activations();
            self.counted(|resident| resident.free_bytes(over, |customer| activations.is_served(customer)));
        }
    }

    /// Modifies the cache and updates the node's totals.
    pub(super) fn counted<T>(&self, change: impl FnOnce(&mut Resident) -> T) -> T {
        let mut resident = self.resident();
        let (customers, bytes) = resident.size();
        let changed = change(&mut resident);
        let (customers_now, bytes_now) = resident.size();
        self.shared.resident_customers.fetch_add(customers_now.wrapping_sub(customers), Ordering::Relaxed);
        self.shared.resident_bytes.fetch_add(bytes_now.wrapping_sub(bytes), Ordering::Relaxed);
        changed
    }
}
