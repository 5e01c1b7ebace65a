//! Keeps the caches of all shards within the node's limit, of which each running shard has an equal share.
//!
//! A shard below its share grows at the expense of the others. Otherwise one that moves to a full node would never cache anybody.

use super::Shard;
use super::passivation::CustomerCache;
use cluster::ShardId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

/// How many other shards a turn examines. Usually about half of them are over their share.
const CANDIDATES_MAX: usize = 16;

/// The node's running shards, which take turns at being evicted from.
#[derive(Default)]
pub(crate) struct RunningShards(Mutex<Ring>);

#[derive(Default)]
struct Ring {
    shards: BTreeMap<ShardId, Weak<Shard>>,
    next_id: u32,
}

impl RunningShards {
    pub(super) fn insert(&self, shard: &Arc<Shard>) {
        self.0.lock().shards.insert(shard.id, Arc::downgrade(shard));
    }

    /// Keeps the shard if it is running under a later epoch.
    pub(super) fn remove_if_stopped(&self, id: ShardId) {
        let mut ring = self.0.lock();
        if ring.shards.get(&id).is_some_and(|shard| shard.strong_count() == 0) {
            ring.shards.remove(&id);
        }
    }

    fn count(&self) -> u64 {
        self.0.lock().shards.len() as u64
    }

    fn next(&self) -> Option<Arc<Shard>> {
        let Ring { shards, next_id } = &mut *self.0.lock();
        let (id, shard) = shards.range(ShardId(*next_id)..).next().or(shards.first_key_value())?;
        *next_id = id.0 + 1;
        shard.upgrade()
    }
}

impl Shard {
    /// Evicts what exceeds the node's limit. Holds the locks of one shard at a time.
    pub(super) fn passivate(&self) {
        let limit = self.shared.options.resident_bytes_max;
        let excess_bytes = self.shared.resident_bytes.load(Ordering::Relaxed).saturating_sub(limit);
        if excess_bytes == 0 {
            return;
        }

        let running = &self.shared.running_shards;
        let share = limit / running.count().max(1);
        let is_over_share = |shard: &Shard| shard.cache().size().1 > share;
        let candidate_count = if is_over_share(self) { 0 } else { CANDIDATES_MAX };
        let other = (0..candidate_count).filter_map(|_| running.next()).find(|shard| is_over_share(shard));

        let victim = other.as_deref().unwrap_or(self);
        let activations = victim.activations();
        victim
            .update_cache(|cache| cache.free_bytes(excess_bytes, |customer| activations.is_active(customer)));
    }

    /// Modifies the cache and updates the node's totals.
    pub(super) fn update_cache<T>(&self, change: impl FnOnce(&mut CustomerCache) -> T) -> T {
        let mut cache = self.cache();
        let (customers, bytes) = cache.size();
        let result = change(&mut cache);
        let (customers_now, bytes_now) = cache.size();
        self.shared.resident_customers.fetch_add(customers_now.wrapping_sub(customers), Ordering::Relaxed);
        self.shared.resident_bytes.fetch_add(bytes_now.wrapping_sub(bytes), Ordering::Relaxed);
        result
    }
}
