//! A replica of the store: partitions whose cells are each won by the highest timestamp, as in `storage::scylla`.

use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{StoredCustomer, TimerRow};

/// Replicas of every partition.
pub const REPLICAS: usize = 3;
/// Replicas that have to answer.
pub const QUORUM: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartitionKey {
    /// By the hash of the id.
    Customer(u64),
    /// By stored shard number.
    Timers(u32),
}

/// Cells with their write timestamps.
pub type Cells<K, V> = BTreeMap<K, (u64, V)>;

/// A partition, or a write to one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Partition {
    /// Rows and spans up to this timestamp are deleted.
    pub deleted_at: u64,
    /// Revision 0 is a tombstone.
    pub state: Cells<(), StoredCustomer>,
    /// By the start of the span. The timestamp is its end.
    pub dead_spans: Cells<i64, ()>,
    /// By time and id.
    pub contacts: Cells<(i64, String), Arc<[u8]>>,
    /// A row of each save's own, like a fact's marker or a decision. By its timestamp.
    pub turns: Cells<u64, TurnRow>,
    /// `false` for a deleted row.
    pub timers: Cells<TimerRow, bool>,
}

/// The hashes of the snapshots before and after a save.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TurnRow {
    pub before: Option<u64>,
    pub after: u64,
}

impl Partition {
    pub fn merge(&mut self, write: &Partition) {
        merge_cells(&mut self.state, &write.state);
        merge_cells(&mut self.dead_spans, &write.dead_spans);
        merge_cells(&mut self.contacts, &write.contacts);
        merge_cells(&mut self.turns, &write.turns);
        merge_cells(&mut self.timers, &write.timers);

        self.deleted_at = self.deleted_at.max(write.deleted_at);
        let deleted_at = self.deleted_at;
        if deleted_at > 0 {
            self.dead_spans.retain(|_, cell| cell.0 > deleted_at);
            self.contacts.retain(|_, cell| cell.0 > deleted_at);
            self.turns.retain(|_, cell| cell.0 > deleted_at);
        }
    }

    pub fn stored_customer(&self) -> Option<&StoredCustomer> {
        self.state.get(&()).map(|(_, stored)| stored).filter(|stored| stored.revision > 0)
    }
}

fn merge_cells<K: Ord + Clone, V: Clone>(cells: &mut Cells<K, V>, written: &Cells<K, V>) {
    for (key, cell) in written {
        if cells.get(key).is_none_or(|(timestamp, _)| *timestamp < cell.0) {
            cells.insert(key.clone(), cell.clone());
        }
    }
}

/// What a process asks of all replicas.
#[derive(Clone, Debug)]
pub enum StoreRequest {
    Read(PartitionKey),
    Write(PartitionKey, Arc<Partition>),
}

#[derive(Default)]
pub struct Replica {
    partitions: BTreeMap<PartitionKey, Arc<Partition>>,
}

impl Replica {
    /// A write that loses is acknowledged like one that wins.
    pub fn write(&mut self, key: PartitionKey, write: &Partition) {
        Arc::make_mut(self.partitions.entry(key).or_default()).merge(write);
    }

    pub fn read(&self, key: PartitionKey) -> Arc<Partition> {
        self.partitions.get(&key).cloned().unwrap_or_default()
    }
}

/// A partition as it is once the replicas have been repaired.
pub fn read_all(replicas: &[Replica], key: PartitionKey) -> Partition {
    let mut partition = Partition::default();
    replicas.iter().for_each(|replica| partition.merge(&replica.read(key)));
    partition
}
