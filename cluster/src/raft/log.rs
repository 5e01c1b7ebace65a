//! The in-memory log that raft-rs reads: the last snapshot and all later entries. It mirrors the disk.

use super::disk::{DiskError, LogItem};
use crate::id::PeerId;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};
use std::cell::Cell;

pub(super) struct Log {
    hard_state: HardState,
    /// Empty (index 0) until the member receives one.
    snapshot: Snapshot,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
    /// Set when a peer needs a newer snapshot.
    snapshot_requested: Cell<bool>,
}

impl Log {
    /// The first member's log: a snapshot of the initial state at index 1.
    pub fn initial(peer: PeerId, state: Vec<u8>) -> Log {
        let mut snapshot = Snapshot { data: state.into(), ..Snapshot::default() };
        let meta = snapshot.mut_metadata();
        (meta.index, meta.term) = (1, 1);
        meta.mut_conf_state().voters = vec![peer.0];
        let hard_state = HardState { term: 1, commit: 1, ..HardState::default() };
        Log { hard_state, snapshot, entries: Vec::new(), snapshot_requested: Cell::new(false) }
    }

    /// Rebuilds the log from the items read from disk.
    pub fn from_items(items: Vec<LogItem>) -> std::result::Result<Log, DiskError> {
        let mut log = Log {
            hard_state: HardState::default(),
            snapshot: Snapshot::default(),
            entries: Vec::new(),
            snapshot_requested: Cell::new(false),
        };
        for item in items {
            match item {
                LogItem::HardState(hard_state) => log.hard_state = hard_state,
                LogItem::Snapshot(snapshot) => log.restore(snapshot),
                LogItem::Entry(entry) => {
                    let next = log.snapshot_index() + log.entries.len() as u64 + 1;
                    if !(log.snapshot_index() + 1..=next).contains(&entry.index) {
                        return Err(DiskError::Damaged(format!("entry {} after {}", entry.index, next - 1)));
                    }
                    log.append(entry);
                }
            }
        }
        let last = log.snapshot_index() + log.entries.len() as u64;
        if log.hard_state.commit > last {
            return Err(DiskError::Damaged(format!(
                "committed up to {}, but the log ends at {last}",
                log.hard_state.commit
            )));
        }
        log.hard_state.commit = log.hard_state.commit.max(log.snapshot_index());
        Ok(log)
    }

    /// All items, for rewriting the log file.
    pub fn all_items(&self) -> Vec<LogItem> {
        let mut items = Vec::with_capacity(self.entries.len() + 2);
        if self.snapshot_index() > 0 {
            items.push(LogItem::Snapshot(self.snapshot.clone()));
        }
        items.extend(self.entries.iter().cloned().map(LogItem::Entry));
        items.push(LogItem::HardState(self.hard_state.clone()));
        items
    }

    pub fn last_snapshot(&self) -> Option<super::Snapshot> {
        let state = self.snapshot.get_metadata().get_conf_state();
        let voters = state.voters.iter().chain(&state.voters_outgoing).copied().map(PeerId).collect();
        (self.snapshot_index() > 0).then(|| super::Snapshot { state: self.snapshot.data.to_vec(), voters })
    }

    pub fn snapshot_index(&self) -> u64 {
        self.snapshot.get_metadata().index
    }

    pub fn entry_count(&self) -> usize {
        self.entries.len()
    }

    /// Returns and clears the flag that a peer needs a newer snapshot.
    pub fn take_snapshot_request(&self) -> bool {
        self.snapshot_requested.take()
    }

    pub fn set_hard_state(&mut self, hard_state: HardState) {
        self.hard_state = hard_state;
    }

    pub fn set_commit(&mut self, commit: u64) {
        self.hard_state.commit = commit;
    }

    pub fn restore(&mut self, snapshot: Snapshot) {
        let meta = snapshot.get_metadata();
        self.hard_state.commit = self.hard_state.commit.max(meta.index);
        self.hard_state.term = self.hard_state.term.max(meta.term);
        self.entries.clear();
        self.snapshot = snapshot;
    }

    /// Appends an entry, first truncating any entries from its index on. Those were never committed.
    pub fn append(&mut self, entry: Entry) {
        let position =
            entry.index.checked_sub(self.snapshot_index() + 1).expect("raft-rs never rewrites a snapshot")
                as usize;
        self.entries.truncate(position);
        assert_eq!(self.entries.len(), position, "raft-rs leaves no gap");
        self.entries.push(entry);
    }

    pub fn compact(&mut self, index: u64, roles: ConfState, state: Vec<u8>) {
        let Ok(term) = self.term(index) else { return };
        let compacted_count = (index - self.snapshot_index()) as usize;
        self.entries.drain(..compacted_count);
        self.snapshot = Snapshot { data: state.into(), ..Snapshot::default() };
        let meta = self.snapshot.mut_metadata();
        (meta.index, meta.term) = (index, term);
        meta.set_conf_state(roles);
    }

    fn entry(&self, index: u64) -> Option<&Entry> {
        self.entries.get(index.checked_sub(self.snapshot_index() + 1)? as usize)
    }
}

impl Storage for Log {
    fn initial_state(&self) -> Result<RaftState> {
        let roles = self.snapshot.get_metadata().get_conf_state().clone();
        Ok(RaftState::new(self.hard_state.clone(), roles))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        if low <= self.snapshot_index() {
            return Err(Error::Store(StorageError::Compacted));
        }
        let position = |index: u64| (index - self.snapshot_index() - 1) as usize;
        let Some(slice) = self.entries.get(position(low)..position(high)) else {
            return Err(Error::Store(StorageError::Unavailable));
        };
        let mut entries = slice.to_vec();
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        let meta = self.snapshot.get_metadata();
        match self.entry(index) {
            Some(entry) => Ok(entry.term),
            None if index == meta.index => Ok(meta.term),
            None if index < meta.index => Err(Error::Store(StorageError::Compacted)),
            None => Err(Error::Store(StorageError::Unavailable)),
        }
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.snapshot_index() + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.snapshot_index() + self.entries.len() as u64)
    }

    fn snapshot(&self, request_index: u64, to: u64) -> Result<Snapshot> {
        let roles = self.snapshot.get_metadata().get_conf_state();
        let peer_lists = [&roles.voters, &roles.learners, &roles.voters_outgoing, &roles.learners_next];
        // A peer accepts only a snapshot whose configuration includes it, as a newer one will.
        if self.snapshot_index() < request_index.max(1) || !peer_lists.iter().any(|ids| ids.contains(&to)) {
            self.snapshot_requested.set(true);
            return Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        Ok(self.snapshot.clone())
    }
}
