//! The log as the raft-rs core reads it: the last snapshot and all entries since, in memory. The disk holds the same.

use super::disk::{DiskError, LogItem};
use crate::id::PeerId;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};
use std::cell::Cell;

pub(super) struct Log {
    hard: HardState,
    /// Empty (index 0) until the member receives one.
    snapshot: Snapshot,
    /// Those right behind the snapshot.
    entries: Vec<Entry>,
    /// Somebody needs a newer snapshot than there is.
    wanted: Cell<bool>,
}

impl Log {
    /// The first member's log: a snapshot of the initial state at index 1.
    pub fn born(peer: PeerId, state: Vec<u8>) -> Log {
        let mut snapshot = Snapshot { data: state.into(), ..Snapshot::default() };
        let meta = snapshot.mut_metadata();
        (meta.index, meta.term) = (1, 1);
        meta.mut_conf_state().voters = vec![peer.0];
        let hard = HardState { term: 1, commit: 1, ..HardState::default() };
        Log { hard, snapshot, entries: Vec::new(), wanted: Cell::new(false) }
    }

    /// The log made of what a disk held.
    pub fn of(items: Vec<LogItem>) -> std::result::Result<Log, DiskError> {
        let mut log = Log {
            hard: HardState::default(),
            snapshot: Snapshot::default(),
            entries: Vec::new(),
            wanted: Cell::new(false),
        };
        for item in items {
            match item {
                LogItem::HardState(hard) => log.hard = hard,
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
        if log.hard.commit > last {
            return Err(DiskError::Damaged(format!(
                "committed up to {}, but the log ends at {last}",
                log.hard.commit
            )));
        }
        log.hard.commit = log.hard.commit.max(log.snapshot_index());
        Ok(log)
    }

    /// All items, for rewriting the log file.
    pub fn all_items(&self) -> Vec<LogItem> {
        let mut items = Vec::with_capacity(self.entries.len() + 2);
        if self.snapshot_index() > 0 {
            items.push(LogItem::Snapshot(self.snapshot.clone()));
        }
        items.extend(self.entries.iter().cloned().map(LogItem::Entry));
        items.push(LogItem::HardState(self.hard.clone()));
        items
    }

    pub fn restored(&self) -> Option<super::Snapshot> {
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

    /// Whether somebody has needed a newer snapshot since this was asked.
    pub fn take_wanted(&self) -> bool {
        self.wanted.take()
    }

    pub fn set_hard(&mut self, hard: HardState) {
        self.hard = hard;
    }

    pub fn set_commit(&mut self, commit: u64) {
        self.hard.commit = commit;
    }

    pub fn restore(&mut self, snapshot: Snapshot) {
        let meta = snapshot.get_metadata();
        self.hard.commit = self.hard.commit.max(meta.index);
        self.hard.term = self.hard.term.max(meta.term);
        self.entries.clear();
        self.snapshot = snapshot;
    }

    /// Puts an entry at its index; whatever was there and behind it was never agreed.
    pub fn append(&mut self, entry: Entry) {
        let at =
            entry.index.checked_sub(self.snapshot_index() + 1).expect("the core never rewrites a snapshot")
                as usize;
        self.entries.truncate(at);
        assert_eq!(self.entries.len(), at, "the core leaves no gap");
        self.entries.push(entry);
    }

    pub fn compact(&mut self, index: u64, roles: ConfState, state: Vec<u8>) {
        let Ok(term) = self.term(index) else { return };
        let gone = (index - self.snapshot_index()) as usize;
        self.entries.drain(..gone);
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
        Ok(RaftState::new(self.hard.clone(), roles))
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
        let at = |index: u64| (index - self.snapshot_index() - 1) as usize;
        let Some(found) = self.entries.get(at(low)..at(high)) else {
            return Err(Error::Store(StorageError::Unavailable));
        };
        let mut entries = found.to_vec();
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
        let named = [&roles.voters, &roles.learners, &roles.voters_outgoing, &roles.learners_next];
        // A member takes only a snapshot that knows it; a newer one will.
        if self.snapshot_index() < request_index.max(1) || !named.iter().any(|ids| ids.contains(&to)) {
            self.wanted.set(true);
            return Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        Ok(self.snapshot.clone())
    }
}
