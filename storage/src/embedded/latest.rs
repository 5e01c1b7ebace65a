//! The latest states of customers with unfolded deltas (`changes`), shared by the writer and the readers.
//!
//! Readers check here before the file. An entry is removed only after its row is committed.

use crate::StoredCustomer;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// What a state takes beside its snapshot, about.
const BESIDE_BYTES: usize = 180;

/// A customer's row with all its changes.
#[derive(Clone)]
pub(super) struct LatestState {
    pub id: Arc<str>,
    pub stored: StoredCustomer,
    /// The number of the first change that the row lacks.
    pub since: i64,
}

impl LatestState {
    fn bytes(&self) -> usize {
        self.stored.snapshot.len() + BESIDE_BYTES
    }
}

/// By the keys of their rows.
#[derive(Default)]
pub(super) struct LatestStates {
    states: Mutex<StatesByKey>,
    ended: Condvar,
}

#[derive(Default)]
struct StatesByKey {
    committed: HashMap<i64, LatestState>,
    /// The keys of the committed, in order. Most saves leave them as they are.
    keys: BTreeSet<i64>,
    /// Of the open transaction. `None`: the row says it all.
    staged: BTreeMap<i64, Option<LatestState>>,
    committed_bytes: usize,
    transaction_count: u64,
    is_awaited: bool,
}

impl StatesByKey {
    fn put(&mut self, key: i64, state: LatestState) -> Option<LatestState> {
        let before = self.committed.insert(key, state);
        if before.is_none() {
            self.keys.insert(key);
        }
        before
    }

    fn remove(&mut self, key: i64) -> Option<LatestState> {
        self.keys.remove(&key);
        self.committed.remove(&key)
    }
}

impl LatestStates {
    /// For readers: the first committed states among these keys. A transaction that changes one is waited for, since its other rows
    /// may be seen already.
    pub fn committed(&self, keys: RangeInclusive<i64>, count_max: usize) -> Vec<(i64, LatestState)> {
        let mut states = self.states();
        if states.staged.range(keys.clone()).next().is_some() {
            let open = states.transaction_count;
            states.is_awaited = true;
            self.ended.wait_while(&mut states, |states| states.transaction_count == open);
        }
        states.keys.range(keys).take(count_max).map(|key| (*key, states.committed[key].clone())).collect()
    }

    /// For the writer: as its transaction has left it.
    pub fn get(&self, key: i64) -> Option<LatestState> {
        let states = self.states();
        states.staged.get(&key).map_or_else(|| states.committed.get(&key).cloned(), Clone::clone)
    }

    /// What will hold once the transaction is committed.
    pub fn stage(&self, key: i64, state: Option<LatestState>) {
        self.states().staged.insert(key, state);
    }

    /// Stages that every row says it all.
    pub fn stage_none(&self) {
        let mut states = self.states();
        states.staged = states.keys.iter().map(|key| (*key, None)).collect();
    }

    pub fn commit(&self) {
        let mut states = self.states();
        for (key, state) in std::mem::take(&mut states.staged) {
            states.committed_bytes += state.as_ref().map_or(0, LatestState::bytes);
            let before = match state {
                Some(state) => states.put(key, state),
                None => states.remove(key),
            };
            states.committed_bytes -= before.as_ref().map_or(0, LatestState::bytes);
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
        if std::mem::take(&mut states.is_awaited) {
            self.ended.notify_all();
        }
    }

    /// Nothing that can panic runs under the lock, so a poisoned state is still whole.
    fn states(&self) -> MutexGuard<'_, StatesByKey> {
        self.states.lock()
    }
}
