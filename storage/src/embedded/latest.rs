//! The latest states of customers with uncompacted deltas (`changes`), shared by the writer and the readers.
//!
//! Readers check here before the file. An entry is removed only after its row is committed.

use crate::StoredCustomer;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The approximate memory use of a state, excluding its snapshot.
const OVERHEAD_BYTES: usize = 180;

/// A customer's row with all its deltas applied.
#[derive(Clone)]
pub(super) struct LatestState {
    pub id: Arc<str>,
    pub stored: StoredCustomer,
    /// The number of the first delta not yet compacted into the row.
    pub first_delta: i64,
}

impl LatestState {
    fn bytes(&self) -> usize {
        self.stored.snapshot.len() + OVERHEAD_BYTES
    }
}

/// The latest states by row key.
#[derive(Default)]
pub(super) struct LatestStates {
    states: Mutex<StatesByKey>,
    transaction_ended: Condvar,
}

#[derive(Default)]
struct StatesByKey {
    committed: HashMap<i64, LatestState>,
    /// The keys of `committed`, sorted. Kept separately because most saves do not change them.
    keys: BTreeSet<i64>,
    /// The open transaction's updates. `None` means that the row is up to date.
    staged: BTreeMap<i64, Option<LatestState>>,
    committed_bytes: usize,
    transaction_count: u64,
    has_waiters: bool,
}

impl StatesByKey {
    fn put(&mut self, key: i64, state: LatestState) -> Option<LatestState> {
        let previous = self.committed.insert(key, state);
        if previous.is_none() {
            self.keys.insert(key);
        }
        previous
    }

    fn remove(&mut self, key: i64) -> Option<LatestState> {
        self.keys.remove(&key);
        self.committed.remove(&key)
    }
}

impl LatestStates {
    /// Returns up to `count_max` committed states in a key range, for readers. Waits for an open transaction that touches the range, since
    /// its other rows may already be visible.
    pub fn committed(&self, keys: RangeInclusive<i64>, count_max: usize) -> Vec<(i64, LatestState)> {
        let mut states = self.states();
        if states.staged.range(keys.clone()).next().is_some() {
            let open_transaction = states.transaction_count;
            states.has_waiters = true;
            self.transaction_ended
                .wait_while(&mut states, |states| states.transaction_count == open_transaction);
        }
        states.keys.range(keys).take(count_max).map(|key| (*key, states.committed[key].clone())).collect()
    }

    /// Returns a state including staged updates, for the writer.
    pub fn get(&self, key: i64) -> Option<LatestState> {
        let states = self.states();
        states.staged.get(&key).map_or_else(|| states.committed.get(&key).cloned(), Clone::clone)
    }

    /// Stages an update, which takes effect on commit.
    pub fn stage(&self, key: i64, state: Option<LatestState>) {
        self.states().staged.insert(key, state);
    }

    /// Stages the removal of all states.
    pub fn stage_clear(&self) {
        let mut states = self.states();
        states.staged = states.keys.iter().map(|key| (*key, None)).collect();
    }

    pub fn commit(&self) {
        let mut states = self.states();
        for (key, state) in std::mem::take(&mut states.staged) {
            states.committed_bytes += state.as_ref().map_or(0, LatestState::bytes);
            let previous = match state {
                Some(state) => states.put(key, state),
                None => states.remove(key),
            };
            states.committed_bytes -= previous.as_ref().map_or(0, LatestState::bytes);
        }
        self.end_transaction(states);
    }

    pub fn roll_back(&self) {
        let mut states = self.states();
        states.staged.clear();
        self.end_transaction(states);
    }

    pub fn bytes(&self) -> usize {
        self.states().committed_bytes
    }

    fn end_transaction(&self, mut states: MutexGuard<'_, StatesByKey>) {
        states.transaction_count += 1;
        if std::mem::take(&mut states.has_waiters) {
            self.transaction_ended.notify_all();
        }
    }

    fn states(&self) -> MutexGuard<'_, StatesByKey> {
        self.states.lock()
    }
}
