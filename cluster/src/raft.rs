//! A Raft replica: the only module that uses raft-rs. Commands are opaque bytes.
//!
//! [`Replica::drain`] returns all effects in order, and persists state before returning messages that depend on it. Election
//! timeouts are derived from seed, member and term, so simulations are deterministic.

pub mod disk;
mod log;

pub use disk::{Disk, DiskError};

use crate::id::PeerId;
use disk::{LogContent, LogItem};
use log::Log;
use protobuf::Message as _;
use raft::eraftpb::{ConfChangeSingle, ConfChangeType, ConfChangeV2, Entry, EntryType, Message, MessageType};
use raft::{Config, ProgressState, RawNode, SnapshotStatus, StateRole};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// Ticks between a leader's heartbeats.
const HEARTBEAT_TICKS: usize = 2;
/// The maximum size of the entries in one message, far below the frame limit.
const MESSAGE_BYTES_MAX: u64 = 1 << 20;
/// The maximum number of in-flight append messages per member.
const IN_FLIGHT_MAX: usize = 64;
/// The limit on uncommitted proposals. Further ones are rejected as overload.
const UNCOMMITTED_BYTES_MAX: u64 = 16 << 20;
/// The number of log entries that triggers a snapshot. Replaying this many at start-up takes milliseconds.
const ENTRIES_MAX: usize = 1_000;
/// Ticks after which a snapshot that was sent counts as lost.
const SNAPSHOT_TICKS_MAX: u64 = 40;

/// A replica's configuration.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaOptions {
    /// This member.
    pub peer: PeerId,
    /// The minimum election timeout in ticks. The actual timeout is randomised up to twice this.
    pub election_ticks: usize,
    /// The seed for election timeouts.
    pub seed: u64,
}

pub struct Replica {
    node: RawNode<Log>,
    options: ReplicaOptions,
    ticks: u64,
    snapshots_sent: BTreeMap<u64, u64>,
}

/// Effects to perform, in field order.
#[derive(Debug, Default)]
pub struct ReplicaOutput {
    /// Replaces the whole state, before anything below is applied.
    pub restored: Option<Snapshot>,
    /// Newly committed entries, in order.
    pub committed: Vec<CommittedEntry>,
    /// Confirmed ReadIndex requests. Each index covers everything committed before its request.
    pub reads: Vec<ConfirmedRead>,
    /// Outgoing messages, with their recipients.
    pub messages: Vec<(PeerId, Vec<u8>)>,
}

/// A state received from the leader, or loaded from disk at start-up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The state, as it was given to [`Replica::compact`].
    pub state: Vec<u8>,
    /// The voters at the time of the snapshot.
    pub voters: BTreeSet<PeerId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommittedEntry {
    Command {
        /// The proposer's correlation id.
        context: Vec<u8>,
        bytes: Vec<u8>,
    },
    /// A new voter set.
    Voters(BTreeSet<PeerId>),
}

/// A read that was confirmed by a majority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmedRead {
    /// The requester's correlation id.
    pub context: Vec<u8>,
    /// The index that must be applied before replying.
    pub index: u64,
}

/// The Raft configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    /// The voters, including both sides of a joint configuration.
    pub voters: BTreeSet<PeerId>,
    pub learners: BTreeSet<PeerId>,
}

/// The error for a proposal that was not appended to the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalRefused;

impl Replica {
    /// Creates the first member's log from the initial state.
    pub fn bootstrap(disk: &mut dyn Disk, peer: PeerId, state: Vec<u8>) -> Result<(), DiskError> {
        let log = Log::initial(peer, state);
        disk.replace_log(&disk::encode(&log.all_items()))
    }

    /// Opens the log on disk, and also returns its last snapshot. With an empty log, the replica starts as a learner waiting for a leader.
    pub fn open(
        disk: &mut dyn Disk,
        options: ReplicaOptions,
    ) -> Result<(Replica, Option<Snapshot>), DiskError> {
        let bytes = disk.read_log()?;
        let LogContent { items, torn } = disk::decode(&bytes)?;
        let log = Log::from_items(items)?;
        if torn {
            disk.replace_log(&disk::encode(&log.all_items()))?;
        } else if !bytes.is_empty() {
            // After a failed flush, the last record may exist only in the page cache, where no later flush would write it.
            disk.replace_log(&bytes)?;
        }
        let restored = log.last_snapshot();
        let config = Config {
            id: options.peer.0,
            election_tick: options.election_ticks,
            heartbeat_tick: HEARTBEAT_TICKS,
            applied: log.snapshot_index(),
            max_size_per_msg: MESSAGE_BYTES_MAX,
            max_inflight_msgs: IN_FLIGHT_MAX,
            check_quorum: true,
            pre_vote: true,
            max_uncommitted_size: UNCOMMITTED_BYTES_MAX,
            ..Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let node = RawNode::new(&config, log, &logger)
            .map_err(|error| DiskError::Damaged(format!("the Raft log is inconsistent: {error}")))?;
        let mut replica = Replica { node, options, ticks: 0, snapshots_sent: BTreeMap::new() };
        replica.randomize_timeout();
        Ok((replica, restored))
    }

    pub fn tick(&mut self) {
        self.ticks += 1;
        self.node.tick();
        self.randomize_timeout();
        let overdue = |(_, at): &(&u64, &u64)| self.ticks.saturating_sub(**at) > SNAPSHOT_TICKS_MAX;
        let overdue: Vec<u64> = self.snapshots_sent.iter().filter(overdue).map(|(peer, _)| *peer).collect();
        for peer in overdue {
            self.snapshots_sent.remove(&peer);
            let awaits_snapshot = |progress: &raft::Progress| progress.state == ProgressState::Snapshot;
            if self.is_leader() && self.node.raft.prs().get(peer).is_some_and(awaits_snapshot) {
                self.node.report_snapshot(peer, SnapshotStatus::Failure);
            }
        }
    }

    /// Handles a peer's message, ignoring malformed or misaddressed ones.
    pub fn receive(&mut self, bytes: &[u8]) {
        let Ok(message) = Message::parse_from_bytes(bytes) else { return };
        if message.to != self.options.peer.0 || is_local(message.get_msg_type()) {
            return;
        }
        // An error only means that the message is stale or from an unknown peer.
        let _ = self.node.step(message);
        self.randomize_timeout();
    }

    /// Proposes a command.
    ///
    /// # Errors
    /// [`ProposalRefused`] if this member is not the leader, is transferring leadership, or has too much uncommitted data.
    pub fn propose(&mut self, context: Vec<u8>, bytes: Vec<u8>) -> Result<(), ProposalRefused> {
        if !self.is_leader() {
            return Err(ProposalRefused);
        }
        self.node.propose(context, bytes).map_err(|_| ProposalRefused)
    }

    /// Proposes a configuration change to `desired`. Does nothing if the roles already match or another change is pending.
    pub fn propose_roles(&mut self, desired: &Roles) {
        let current = self.roles();
        let joint = !self.node.raft.prs().conf().to_conf_state().voters_outgoing.is_empty();
        if !self.is_leader() || joint || self.node.raft.has_pending_conf() || current == *desired {
            return;
        }
        let current_peers = || current.voters.iter().chain(&current.learners);
        let removed =
            current_peers().filter(|peer| !desired.voters.contains(peer) && !desired.learners.contains(peer));
        let changes = [
            (
                ConfChangeType::AddNode,
                desired.voters.difference(&current.voters).copied().collect::<Vec<_>>(),
            ),
            (
                ConfChangeType::AddLearnerNode,
                desired.learners.difference(&current.learners).copied().collect(),
            ),
            (ConfChangeType::RemoveNode, removed.copied().collect()),
        ];
        let mut change = ConfChangeV2::default();
        for (kind, peers) in changes {
            for peer in peers {
                let mut single_change = ConfChangeSingle { node_id: peer.0, ..ConfChangeSingle::default() };
                single_change.set_change_type(kind);
                change.mut_changes().push(single_change);
            }
        }
        // If the proposal is dropped, the caller's next check proposes it again.
        let _ = self.node.propose_conf_change(Vec::new(), change);
    }

    /// Starts a ReadIndex request. Success appears in [`ReplicaOutput::reads`]; failure is not reported.
    pub fn read_index(&mut self, context: Vec<u8>) {
        if self.is_leader() {
            self.node.read_index(context);
        }
    }

    /// Transfers leadership to another voter once that voter has caught up.
    pub fn transfer_leadership(&mut self, to: PeerId) {
        if self.is_leader() {
            self.node.transfer_leader(to.0);
        }
    }

    /// Whether this member believes that it is the leader.
    pub fn is_leader(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    /// Whether this member leads and has applied all entries of earlier terms.
    pub fn is_ready_leader(&self) -> bool {
        self.is_leader() && self.node.raft.apply_to_current_term()
    }

    /// The leader, if this member knows one.
    pub fn leader(&self) -> Option<PeerId> {
        Some(self.node.raft.leader_id).filter(|leader| *leader != 0).map(PeerId)
    }

    pub fn term(&self) -> u64 {
        self.node.raft.term
    }

    /// The log's last index, which is that of the most recently accepted proposal.
    pub fn last_index(&self) -> u64 {
        self.node.raft.raft_log.last_index()
    }

    /// The applied index.
    pub fn applied(&self) -> u64 {
        self.node.raft.raft_log.applied()
    }

    pub fn roles(&self) -> Roles {
        let state = self.node.raft.prs().conf().to_conf_state();
        let peers = |ids: &[u64]| ids.iter().copied().map(PeerId).collect::<BTreeSet<_>>();
        let mut voters = peers(&state.voters);
        voters.extend(peers(&state.voters_outgoing));
        let mut learners = peers(&state.learners);
        learners.extend(peers(&state.learners_next));
        learners.retain(|peer| !voters.contains(peer));
        Roles { voters, learners }
    }

    /// Whether a peer is recently active and has replicated all applied entries.
    pub fn is_caught_up(&self, peer: PeerId) -> bool {
        let progress = self.node.raft.prs().get(peer.0);
        progress.is_some_and(|progress| progress.recent_active && progress.matched >= self.applied())
    }

    /// Persists pending state and returns the effects.
    ///
    /// # Errors
    /// [`DiskError`]: durability is lost, and the member must stop.
    pub fn drain(&mut self, disk: &mut dyn Disk) -> Result<ReplicaOutput, DiskError> {
        let mut output = ReplicaOutput::default();
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            self.send(ready.take_messages(), &mut output);
            let mut items = Vec::new();
            let snapshot = ready.snapshot().clone();
            let restored = !snapshot.is_empty();
            if restored {
                self.node.mut_store().restore(snapshot);
                output.committed.clear();
                output.restored = self.node.store().last_snapshot();
            }
            for entry in ready.take_entries() {
                items.push(LogItem::Entry(entry.clone()));
                self.node.mut_store().append(entry);
            }
            if let Some(hard_state) = ready.hs() {
                items.push(LogItem::HardState(hard_state.clone()));
                self.node.mut_store().set_hard_state(hard_state.clone());
            }
            if restored {
                disk.replace_log(&disk::encode(&self.node.store().all_items()))?;
            } else if !items.is_empty() {
                disk.append_log(&disk::encode(&items))?;
            }
            let committed = ready.take_committed_entries();
            self.collect_committed(committed, &mut output)?;
            let read = |read: raft::ReadState| ConfirmedRead { context: read.request_ctx, index: read.index };
            output.reads.extend(ready.take_read_states().into_iter().map(read));
            self.send(ready.take_persisted_messages(), &mut output);

            let mut light = self.node.advance(ready);
            if let Some(commit) = light.commit_index() {
                self.node.mut_store().set_commit(commit);
            }
            self.send(light.take_messages(), &mut output);
            let committed = light.take_committed_entries();
            self.collect_committed(committed, &mut output)?;
            self.node.advance_apply();
        }
        self.randomize_timeout();
        Ok(output)
    }

    /// Whether [`Replica::compact`] should be called, because the log is long or a lagging peer needs a snapshot.
    pub fn needs_snapshot(&self) -> bool {
        let store = self.node.store();
        let is_requested = store.take_snapshot_request() && store.snapshot_index() < self.applied();
        is_requested || store.entry_count() > ENTRIES_MAX
    }

    /// Replaces all applied entries with a snapshot of `state`.
    ///
    /// # Errors
    /// [`DiskError`]: the member has to stop.
    pub fn compact(&mut self, disk: &mut dyn Disk, state: Vec<u8>) -> Result<(), DiskError> {
        let applied = self.applied();
        let roles = self.node.raft.prs().conf().to_conf_state();
        let mut hard_state = self.node.raft.hard_state();
        hard_state.commit = hard_state.commit.max(applied);
        let store = self.node.mut_store();
        store.set_hard_state(hard_state);
        store.compact(applied, roles, state);
        disk.replace_log(&disk::encode(&store.all_items()))
    }

    fn send(&mut self, messages: Vec<Message>, output: &mut ReplicaOutput) {
        for message in messages {
            if message.get_msg_type() == MessageType::MsgSnapshot {
                self.snapshots_sent.insert(message.to, self.ticks);
            }
            let bytes = message.write_to_bytes().expect("Raft messages serialise");
            output.messages.push((PeerId(message.to), bytes));
        }
    }

    fn collect_committed(
        &mut self,
        entries: Vec<Entry>,
        output: &mut ReplicaOutput,
    ) -> Result<(), DiskError> {
        let unreadable = |error: &dyn std::fmt::Display| {
            DiskError::Damaged(format!("a committed membership change: {error}"))
        };
        for mut entry in entries {
            match entry.get_entry_type() {
                // A leader starts its term with an empty entry.
                EntryType::EntryNormal if entry.data.is_empty() => {}
                EntryType::EntryNormal => {
                    let context = entry.take_context().to_vec();
                    let bytes = entry.take_data().to_vec();
                    output.committed.push(CommittedEntry::Command { context, bytes });
                }
                EntryType::EntryConfChange | EntryType::EntryConfChangeV2 => {
                    let change =
                        ConfChangeV2::parse_from_bytes(&entry.data).map_err(|error| unreadable(&error))?;
                    self.node.apply_conf_change(&change).map_err(|error| unreadable(&error))?;
                    output.committed.push(CommittedEntry::Voters(self.roles().voters));
                }
            }
        }
        Ok(())
    }

    /// Derives the election timeout from the seed, peer and term only, so that it is deterministic.
    fn randomize_timeout(&mut self) {
        let mut bytes = [0; 24];
        bytes[..8].copy_from_slice(&self.options.seed.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.options.peer.0.to_le_bytes());
        bytes[16..].copy_from_slice(&self.node.raft.term.to_le_bytes());
        let ticks = self.options.election_ticks;
        let timeout_ticks = ticks + (xxh3_64(&bytes) % ticks as u64) as usize;
        self.node.raft.set_randomized_election_timeout(timeout_ticks);
    }
}

/// Whether a message type is internal to a replica.
fn is_local(kind: MessageType) -> bool {
    raft::raw_node::is_local_msg(kind)
}

#[cfg(test)]
mod tests;
