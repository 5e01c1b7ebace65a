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
/// The most bytes of entries in one message, far below what a frame may have.
const MESSAGE_BYTES_MAX: u64 = 1 << 20;
/// Messages of entries on their way to one member.
const IN_FLIGHT_MAX: usize = 64;
/// Bytes that were proposed and not agreed yet; more are refused as overload.
const UNCOMMITTED_BYTES_MAX: u64 = 16 << 20;
/// Entries after the last snapshot before the next one is taken: replaying so many at a start takes milliseconds.
const ENTRIES_MAX: usize = 1_000;
/// Ticks after which a snapshot that was sent counts as lost.
const SNAPSHOT_TICKS_MAX: u64 = 40;

/// How a replica runs.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaOptions {
    /// This member.
    pub peer: PeerId,
    /// Ticks without a leader before an election, at least; at most twice as many.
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
    /// What was agreed, in order.
    pub agreed: Vec<CommittedEntry>,
    /// Confirmed ReadIndex requests. Each index covers everything committed before its request.
    pub reads: Vec<ConfirmedRead>,
    /// For other members.
    pub messages: Vec<(PeerId, Vec<u8>)>,
}

/// A state that came from the leader, or from the disk at the start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The state, as it was given to [`Replica::compact`].
    pub state: Vec<u8>,
    /// Who voted.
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
    /// What has to be applied before the answer is given.
    pub index: u64,
}

/// The Raft configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    /// Voters, those on their way in or out included.
    pub voters: BTreeSet<PeerId>,
    pub learners: BTreeSet<PeerId>,
}

/// Why a proposal was not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalRefused;

impl Replica {
    /// Creates the first member's log from the initial state.
    pub fn birth(disk: &mut dyn Disk, peer: PeerId, state: Vec<u8>) -> Result<(), DiskError> {
        let log = Log::born(peer, state);
        disk.replace_log(&disk::encode(&log.all_items()))
    }

    /// Continues the log on the disk; an empty one is a learner that waits for its leader. Also gives what the log holds up
    /// to its last snapshot.
    pub fn open(
        disk: &mut dyn Disk,
        options: ReplicaOptions,
    ) -> Result<(Replica, Option<Snapshot>), DiskError> {
        let LogContent { items, torn } = disk::decode(&disk.read_log()?)?;
        let log = Log::of(items)?;
        if torn {
            disk.replace_log(&disk::encode(&log.all_items()))?;
        }
        let restored = log.restored();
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
            let waits = |progress: &raft::Progress| progress.state == ProgressState::Snapshot;
            if self.leads() && self.node.raft.prs().get(peer).is_some_and(waits) {
                self.node.report_snapshot(peer, SnapshotStatus::Failure);
            }
        }
    }

    /// A message from another member. Those that make no sense are passed over.
    pub fn receive(&mut self, bytes: &[u8]) {
        let Ok(message) = Message::parse_from_bytes(bytes) else { return };
        if message.to != self.options.peer.0 || is_local(message.get_msg_type()) {
            return;
        }
        // An error here says that the message came too late or from somebody unknown.
        let _ = self.node.step(message);
        self.randomize_timeout();
    }

    /// Proposes a command.
    ///
    /// # Errors
    /// [`ProposalRefused`] when this member does not lead, is about to hand over the lead, or too much waits already.
    pub fn propose(&mut self, context: Vec<u8>, bytes: Vec<u8>) -> Result<(), ProposalRefused> {
        if !self.leads() {
            return Err(ProposalRefused);
        }
        self.node.propose(context, bytes).map_err(|_| ProposalRefused)
    }

    /// Proposes to get from the roles there are to those wanted. Does nothing when they are the same, or while another
    /// change is on its way.
    pub fn propose_roles(&mut self, wanted: &Roles) {
        let now = self.roles();
        let joint = !self.node.raft.prs().conf().to_conf_state().voters_outgoing.is_empty();
        if !self.leads() || joint || self.node.raft.has_pending_conf() || now == *wanted {
            return;
        }
        let known = || now.voters.iter().chain(&now.learners);
        let gone = known().filter(|peer| !wanted.voters.contains(peer) && !wanted.learners.contains(peer));
        let changes = [
            (ConfChangeType::AddNode, wanted.voters.difference(&now.voters).copied().collect::<Vec<_>>()),
            (ConfChangeType::AddLearnerNode, wanted.learners.difference(&now.learners).copied().collect()),
            (ConfChangeType::RemoveNode, gone.copied().collect()),
        ];
        let mut change = ConfChangeV2::default();
        for (kind, peers) in changes {
            for peer in peers {
                let mut one = ConfChangeSingle { node_id: peer.0, ..ConfChangeSingle::default() };
                one.set_change_type(kind);
                change.mut_changes().push(one);
            }
        }
        // Not taken: the caller looks again and proposes again.
        let _ = self.node.propose_conf_change(Vec::new(), change);
    }

    /// Asks a majority whether this member still leads. Confirmed by [`ReplicaOutput::reads`], or never.
    pub fn read(&mut self, context: Vec<u8>) {
        if self.leads() {
            self.node.read_index(context);
        }
    }

    /// Hands the lead over to another voter, when it has caught up.
    pub fn hand_over_lead(&mut self, to: PeerId) {
        if self.leads() {
            self.node.transfer_leader(to.0);
        }
    }

    /// Whether this member leads, as far as it knows.
    pub fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    /// Whether this member leads and has applied all entries of earlier terms.
    pub fn is_ready_leader(&self) -> bool {
        self.leads() && self.node.raft.apply_to_current_term()
    }

    /// Who leads, as far as this member knows.
    pub fn leader(&self) -> Option<PeerId> {
        Some(self.node.raft.leader_id).filter(|leader| *leader != 0).map(PeerId)
    }

    pub fn term(&self) -> u64 {
        self.node.raft.term
    }

    /// The last index of the log: a proposal that was just taken is there.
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
    pub fn caught_up(&self, peer: PeerId) -> bool {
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
                output.agreed.clear();
                output.restored = self.node.store().restored();
            }
            for entry in ready.take_entries() {
                items.push(LogItem::Entry(entry.clone()));
                self.node.mut_store().append(entry);
            }
            if let Some(hard) = ready.hs() {
                items.push(LogItem::Hard(hard.clone()));
                self.node.mut_store().set_hard(hard.clone());
            }
            if restored {
                disk.replace_log(&disk::encode(&self.node.store().all_items()))?;
            } else if !items.is_empty() {
                disk.append_log(&disk::encode(&items))?;
            }
            let agreed = ready.take_committed_entries();
            self.agree(agreed, &mut output)?;
            let read = |read: raft::ReadState| ConfirmedRead { context: read.request_ctx, index: read.index };
            output.reads.extend(ready.take_read_states().into_iter().map(read));
            self.send(ready.take_persisted_messages(), &mut output);

            let mut light = self.node.advance(ready);
            if let Some(commit) = light.commit_index() {
                self.node.mut_store().set_commit(commit);
            }
            self.send(light.take_messages(), &mut output);
            let agreed = light.take_committed_entries();
            self.agree(agreed, &mut output)?;
            self.node.advance_apply();
        }
        self.randomize_timeout();
        Ok(output)
    }

    /// Whether the log has grown so much, or another member so far behind, that [`Replica::compact`] should be called.
    pub fn wants_snapshot(&self) -> bool {
        let store = self.node.store();
        let behind = store.take_wanted() && store.snapshot_index() < self.applied();
        behind || store.entry_count() > ENTRIES_MAX
    }

    /// Replaces the log up to what is applied by the state that it makes.
    ///
    /// # Errors
    /// [`DiskError`]: the member has to stop.
    pub fn compact(&mut self, disk: &mut dyn Disk, state: Vec<u8>) -> Result<(), DiskError> {
        let applied = self.applied();
        let roles = self.node.raft.prs().conf().to_conf_state();
        let mut hard = self.node.raft.hard_state();
        hard.commit = hard.commit.max(applied);
        let store = self.node.mut_store();
        store.set_hard(hard);
        store.compact(applied, roles, state);
        disk.replace_log(&disk::encode(&store.all_items()))
    }

    fn send(&mut self, messages: Vec<Message>, output: &mut ReplicaOutput) {
        for message in messages {
            if message.get_msg_type() == MessageType::MsgSnapshot {
                self.snapshots_sent.insert(message.to, self.ticks);
            }
            let bytes = message.write_to_bytes().expect("a message of our own can be written");
            output.messages.push((PeerId(message.to), bytes));
        }
    }

    fn agree(&mut self, entries: Vec<Entry>, output: &mut ReplicaOutput) -> Result<(), DiskError> {
        let unreadable = |error: &dyn std::fmt::Display| {
            DiskError::Damaged(format!("a committed membership change: {error}"))
        };
        for mut entry in entries {
            match entry.get_entry_type() {
                // A leader begins its term with an empty one.
                EntryType::EntryNormal if entry.data.is_empty() => {}
                EntryType::EntryNormal => {
                    let (context, bytes) = (entry.take_context().to_vec(), entry.take_data().to_vec());
                    output.agreed.push(CommittedEntry::Command { context, bytes });
                }
                EntryType::EntryConfChange | EntryType::EntryConfChangeV2 => {
                    let change =
                        ConfChangeV2::parse_from_bytes(&entry.data).map_err(|error| unreadable(&error))?;
                    self.node.apply_conf_change(&change).map_err(|error| unreadable(&error))?;
                    output.agreed.push(CommittedEntry::Voters(self.roles().voters));
                }
            }
        }
        Ok(())
    }

    /// Time-outs are spread by term and member, and by nothing else.
    fn randomize_timeout(&mut self) {
        let mut bytes = [0; 24];
        bytes[..8].copy_from_slice(&self.options.seed.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.options.peer.0.to_le_bytes());
        bytes[16..].copy_from_slice(&self.node.raft.term.to_le_bytes());
        let ticks = self.options.election_ticks;
        let drawn = ticks + (xxh3_64(&bytes) % ticks as u64) as usize;
        self.node.raft.set_randomized_election_timeout(drawn);
    }
}

/// Whether a message type is internal to a replica.
fn is_local(kind: MessageType) -> bool {
    raft::raw_node::is_local_msg(kind)
}

#[cfg(test)]
mod tests;
