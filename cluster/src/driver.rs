//! A cluster member as a state machine without clock, network or threads. Inputs carry the current time, and [`Driver::pump`]
//! returns the effects.
//!
//! The same code runs in a node ([`crate::member`]) and in the simulator. This file applies committed entries, handles messages and
//! publishes views. See `leader` for leader duties, `follower` for joining and lease renewal, `requests` for operator requests,
//! `reachability` for failure detection, `clocks` for the comparison of wall clocks, and `rejoin` for the replacement of members.

mod requests;
mod clocks;
mod follower;
mod leader;
mod node_record;
mod reachability;
mod rejoin;

use crate::command::{Command, OperatorRequest, decode, encode};
use crate::handle::RequestApplied;
use crate::health::Health;
use crate::id::{Epoch, Incarnation, NodeId, PeerId, ShardId};
use crate::lease::Lease;
use crate::membership::{Member, Membership, Phase};
use crate::options::MemberOptions;
use crate::raft::{CommittedEntry, Disk, DiskError, Replica, ReplicaOptions, ReplicaOutput, Snapshot};
use crate::state::{Refusal, State};
use crate::view::{JoinState, Reachability, View};
use crate::wire::{Body, Envelope};
use clocks::ClockComparison;
use follower::FollowerState;
use leader::{JoinKind, LeaderState};
use node_record::NodeRecord;
pub use node_record::OpenError;
pub(crate) use node_record::stored_cluster;
use reachability::FailureDetector;
use rejoin::RejoinState;
use requests::PendingRequests;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tracing::{info, warn};

/// Maximum iterations per pump. Each processes the output of the last; a handful is usual.
const ROUNDS_MAX: usize = 100;
/// How often the leader republishes its view to refresh the members' silence times.
const PUBLISH_INTERVAL_MS: u64 = 500;

pub struct Driver {
    options: MemberOptions,
    disk: Box<dyn Disk + Send>,
    identity: NodeRecord,
    now_ms: u64,
    ticked_at_ms: u64,
    lease: Arc<Lease>,
    replica: Option<Replica>,
    state: Arc<State>,
    join_state: JoinState,
    /// The latest sender address of each member since its admission.
    peer_addresses: BTreeMap<PeerId, String>,
    follower: FollowerState,
    rejoin: RejoinState,
    leader_state: Option<LeaderState>,
    requests: PendingRequests,
    detector: FailureDetector,
    clocks: ClockComparison,
    health: Health,
    loopback: VecDeque<Envelope>,
    effects: Effects,
    published: Option<PublishedView>,
}

/// Side effects for the caller to perform.
#[derive(Debug, Default)]
pub struct Effects {
    /// Messages, with the addresses they go to. May be lost.
    pub messages: Vec<(String, Vec<u8>)>,
    /// Request results, by ticket.
    pub results: Vec<(u64, Result<RequestApplied, Refusal>)>,
    /// The view, when it changed.
    pub view: Option<View>,
    /// The new lease expiry, on this node's clock. Publish it *after* the view: a renewed lease must never cover a placement
    /// older than its grant.
    pub lease_until_ms: Option<u64>,
}

/// The inputs of the last published view.
#[derive(PartialEq)]
struct PublishedView {
    state: Arc<State>,
    join_state: JoinState,
    leader: Option<PeerId>,
    term: u64,
    is_leader: bool,
    reachability: Reachability,
    at_ms: u64,
}

impl Driver {
    /// Opens or initialises the member stored on `disk`. The new incarnation is persisted before this returns.
    ///
    /// # Errors
    /// [`OpenError`] if the disk belongs to another node or is unusable.
    pub fn open(
        options: MemberOptions,
        mut disk: Box<dyn Disk + Send>,
        now_ms: u64,
    ) -> Result<Driver, OpenError> {
        let identity = NodeRecord::start(&options, &mut *disk)?;
        let health = options.first_health.clone();
        let mut driver = Driver {
            state: Arc::new(State::placeholder(options.shard_count)),
            lease: Arc::new(Lease::until(0, options.timings.margin_ms).with_clock(&options.clock)),
            options,
            disk,
            identity,
            now_ms,
            ticked_at_ms: now_ms,
            replica: None,
            join_state: JoinState::Joining,
            peer_addresses: BTreeMap::new(),
            follower: FollowerState::default(),
            rejoin: RejoinState::default(),
            leader_state: None,
            requests: PendingRequests::default(),
            detector: FailureDetector::default(),
            clocks: ClockComparison::default(),
            health,
            loopback: VecDeque::new(),
            effects: Effects::default(),
            published: None,
        };
        driver.open_replica()?;
        Ok(driver)
    }

    /// This node's lease. The driver revokes it; the caller renews it from [`Effects::lease_until_ms`].
    pub fn lease(&self) -> Arc<Lease> {
        Arc::clone(&self.lease)
    }

    pub fn incarnation(&self) -> Incarnation {
        self.identity.incarnation
    }

    /// Whether this node believes that it is the leader.
    pub fn is_leader(&self) -> bool {
        self.leader_state.is_some()
    }

    pub fn view(&self) -> View {
        let leader = self.replica.as_ref().and_then(Replica::leader);
        View {
            node: self.options.node.clone(),
            join_state: self.join_state.clone(),
            state: Arc::clone(&self.state),
            applied: self.replica.as_ref().map_or(0, Replica::applied),
            term: self.replica.as_ref().map_or(0, Replica::term),
            leader: leader.and_then(|peer| self.state.members.by_peer(peer)).map(|(node, _)| node.clone()),
            silent_ms: self.leader_state.as_ref().map_or_else(BTreeMap::new, |leader_state| {
                leader_state.silence_by_member(&self.state, self.now_ms)
            }),
            reachability: self.detector.reachability.clone(),
        }
    }

    /// Advances time. Call at least once per tick.
    pub fn tick(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        let elapsed_ms = now_ms.saturating_sub(self.ticked_at_ms);
        let tick_ms = self.options.timings.tick_ms;
        if elapsed_ms < tick_ms {
            return;
        }
        let renew_ms = self.options.timings.renew_ms;
        if let Some(leader_state) = self.leader_state.as_mut().filter(|_| elapsed_ms > renew_ms) {
            // Give each member time to renew, even if one of its messages is lost.
            leader_state.leases.on_process_pause(now_ms, 2 * renew_ms);
        }
        // One tick however long the pause, so that queued messages are processed before an election.
        self.ticked_at_ms = if elapsed_ms < 2 * tick_ms { self.ticked_at_ms + tick_ms } else { now_ms };
        if let Some(replica) = &mut self.replica {
            replica.tick();
        }
    }

    /// Handles a peer's message, ignoring one that is malformed or meant for another node.
    pub fn receive(&mut self, now_ms: u64, bytes: &[u8]) {
        self.now_ms = now_ms;
        match Envelope::from_bytes(bytes) {
            Ok(envelope) => self.handle_message(envelope),
            Err(error) => warn!(%error, "skipped a message"),
        }
    }

    /// Submits a request. Its result appears in [`Effects::results`] under `ticket`.
    pub fn submit(&mut self, now_ms: u64, ticket: u64, request: OperatorRequest, seen_version: Option<u64>) {
        self.now_ms = now_ms;
        self.requests.add(ticket, request, seen_version, now_ms + self.options.timings.request_timeout_ms);
    }

    /// Records that the shard has nothing in flight under this epoch, and that nothing more will be acknowledged.
    pub fn confirm_handover(&mut self, shard: ShardId, epoch: Epoch) {
        self.follower.released.insert((shard, epoch));
        self.follower.release_at_ms = 0;
    }

    /// Sets the health that this member's lease renewals report. The driver judges the clock itself.
    pub fn set_health(&mut self, health: Health) {
        if health.playbook != self.health.playbook {
            self.follower.renew_at_ms = 0;
        }
        self.health = health;
    }

    /// Transfers leadership before a planned stop, if there is a candidate.
    pub fn transfer_leadership(&mut self) {
        if let (Some(replica), Some(leader_state)) = (&mut self.replica, &self.leader_state) {
            leader_state.transfer_leadership(replica, &self.state, self.identity.peer());
        }
    }

    /// Runs pending work, persists state, and returns the side effects.
    ///
    /// # Errors
    /// [`DiskError`]: durability is lost, and the member must stop.
    pub fn pump(&mut self, now_ms: u64) -> Result<Effects, DiskError> {
        self.now_ms = now_ms;
        for _ in 0..ROUNDS_MAX {
            self.reset_if_removed()?;
            self.update_leadership();
            self.run_follower_duties()?;
            self.run_leader_duties();
            while let Some(envelope) = self.loopback.pop_front() {
                self.handle_message(envelope);
            }
            let Some(replica) = &mut self.replica else { break };
            let output = replica.drain(&mut *self.disk)?;
            self.record_log_started()?;
            let is_idle = output.committed.is_empty() && output.reads.is_empty() && output.restored.is_none();
            self.apply_output(output)?;
            if is_idle && self.loopback.is_empty() {
                break;
            }
        }
        self.compact()?;
        self.process_requests();
        self.compare_clocks();
        self.update_reachability();
        self.update_join_state();
        self.publish_view();
        Ok(std::mem::take(&mut self.effects))
    }

    /// Opens the log of a node that belongs to a cluster.
    fn open_replica(&mut self) -> Result<(), DiskError> {
        let Some(cluster_record) = &self.identity.cluster_record else { return Ok(()) };
        let options = ReplicaOptions {
            peer: cluster_record.peer,
            election_ticks: self.options.timings.election_ticks,
            seed: self.identity.disk.0,
        };
        let (replica, restored) = Replica::open(&mut *self.disk, options)?;
        if cluster_record.log_started && replica.last_index() == 0 {
            let node = &self.options.node;
            return Err(DiskError::Damaged(format!(
                "the Raft log is missing, including the votes and entries that {node} acknowledged"
            )));
        }
        self.replica = Some(replica);
        if let Some(snapshot) = restored {
            self.restore(&snapshot)?;
        }
        Ok(())
    }

    /// Records in the identity file that the log has become non-empty.
    fn record_log_started(&mut self) -> Result<(), DiskError> {
        let has_entries = self.replica.as_ref().is_some_and(|replica| replica.last_index() > 0);
        match &mut self.identity.cluster_record {
            Some(cluster_record) if has_entries && !cluster_record.log_started => {
                cluster_record.log_started = true;
                self.identity.save(&mut *self.disk)
            }
            _ => Ok(()),
        }
    }

    fn restore(&mut self, snapshot: &Snapshot) -> Result<(), DiskError> {
        let state = decode::<State>("a snapshot of the cluster", &snapshot.state);
        let mut state = state.map_err(|error| DiskError::Newer(error.to_string()))?;
        state.set_voters(snapshot.voters.clone());
        self.state = Arc::new(state);
        Ok(())
    }

    fn apply_output(&mut self, output: ReplicaOutput) -> Result<(), DiskError> {
        if let Some(snapshot) = &output.restored {
            self.restore(snapshot)?;
        }
        for entry in output.committed {
            match entry {
                CommittedEntry::Voters(voters) => Arc::make_mut(&mut self.state).set_voters(voters),
                CommittedEntry::Command { context, bytes } => {
                    let command = decode::<Command>("a committed command", &bytes);
                    // Skipping it would make this member's state diverge.
                    let command = command.map_err(|error| DiskError::Newer(error.to_string()))?;
                    self.apply(&command, &context);
                }
            }
        }
        for (peer, bytes) in output.messages {
            if let Some(address) = self.address_of(peer) {
                self.send(&address, Body::Raft(bytes));
            }
        }
        if let Some(leader_state) = &mut self.leader_state {
            leader_state.reads.extend(output.reads);
        }
        Ok(())
    }

    fn apply(&mut self, command: &Command, context: &[u8]) {
        if let (Command::Lost { node, incarnation }, Some(leader_state)) = (command, &mut self.leader_state) {
            leader_state.monitor.record_lapse(&self.state, node, *incarnation);
        }

        let outcome = Arc::make_mut(&mut self.state).apply(command);
        match command {
            Command::Admit(admission) if outcome.is_ok() => {
                if let Some(member) = self.state.members.get(&admission.node) {
                    self.peer_addresses.remove(&member.peer);
                }
                if let Some(leader_state) = &mut self.leader_state {
                    leader_state.leases.on_admission(&admission.node, admission.incarnation, self.now_ms);
                    leader_state.monitor.forget(&admission.node);
                }
            }
            // Not logged while a starting member replays old entries.
            Command::Lost { node, .. } if self.join_state == JoinState::Member => {
                info!(%node, "declared lost");
            }
            _ => {}
        }
        self.reply_to_proposer(context, outcome);
    }

    /// Takes a snapshot if the log has grown or a peer needs one.
    fn compact(&mut self) -> Result<(), DiskError> {
        match &mut self.replica {
            Some(replica) if replica.needs_snapshot() => {
                replica.compact(&mut *self.disk, encode(&*self.state))
            }
            _ => Ok(()),
        }
    }

    fn handle_message(&mut self, envelope: Envelope) {
        let local_cluster =
            self.identity.cluster_record.as_ref().map(|cluster_record| cluster_record.cluster);
        let is_foreign = envelope.cluster.zip(local_cluster).is_some_and(|(theirs, ours)| theirs != ours);
        if is_foreign && !matches!(envelope.body, Body::Admit(_) | Body::Rejoin(_) | Body::Refused { .. }) {
            return;
        }
        if let Some(peer) = envelope.peer.filter(|peer| !is_foreign && self.may_record_address(*peer)) {
            self.peer_addresses.insert(peer, envelope.address.clone());
        }
        // A process with a member's name and another Raft id says nothing about that member's health.
        let has_other_peer_id =
            self.state.members.get(&envelope.from).is_some_and(|member| Some(member.peer) != envelope.peer);
        if !is_foreign && !has_other_peer_id {
            self.record_seen(&envelope.from);
        }
        let is_current = |incarnation: Incarnation| incarnation == self.identity.incarnation;
        match envelope.body {
            Body::Raft(bytes) => {
                if let Some(replica) = &mut self.replica {
                    replica.receive(&bytes);
                }
            }
            Body::Admit(admission) => self.on_admit(admission, envelope.address, JoinKind::Join),
            Body::Rejoin(admission) => self.on_admit(admission, envelope.address, JoinKind::Rejoin),
            Body::Welcome { disk, cluster, peer, shard_count } if disk == self.identity.disk => {
                self.on_welcome(cluster, peer, shard_count);
            }
            Body::NotLeader { leader, ticket } => self.on_not_leader(leader, ticket),
            Body::Refused { incarnation, refusal } if is_current(incarnation) => self.on_refused(refusal),
            Body::Renew { .. } if has_other_peer_id => {}
            Body::Renew { sent_at_ms, health } => {
                self.on_renew(envelope.from, envelope.incarnation, envelope.address, sent_at_ms, health);
            }
            Body::Granted { incarnation, sent_at_ms, applied, sick } if is_current(incarnation) => {
                self.detector.sick = sick;
                self.on_granted(sent_at_ms, applied);
            }
            Body::Released(shards) => self.on_released(shards),
            Body::ReadClock { round } => {
                let wall_ms = self.options.clock.read().wall_ms;
                let reading = Body::ClockReading { incarnation: envelope.incarnation, round, wall_ms };
                self.send(&envelope.address, reading);
            }
            Body::ClockReading { incarnation, round, wall_ms } if is_current(incarnation) => {
                self.on_clock_reading(&envelope.from, round, wall_ms);
            }
            Body::Request { ticket, request, seen_version } => {
                self.on_request(envelope.address, envelope.incarnation, ticket, request, seen_version);
            }
            Body::Reply { incarnation, ticket, result, applied } if is_current(incarnation) => {
                self.requests.record_reply(ticket, result, applied);
            }
            Body::Welcome { .. }
            | Body::Refused { .. }
            | Body::Granted { .. }
            | Body::Reply { .. }
            | Body::ClockReading { .. } => {}
        }
    }

    /// Sends a message, to another node or to this one.
    fn send(&mut self, address: &str, body: Body) {
        let envelope = Envelope {
            cluster: self.identity.cluster_record.as_ref().map(|cluster_record| cluster_record.cluster),
            from: self.options.node.clone(),
            address: self.options.address.clone(),
            peer: self.identity.cluster_record.as_ref().map(|cluster_record| cluster_record.peer),
            incarnation: self.identity.incarnation,
            body,
        };
        if address == self.options.address {
            self.loopback.push_back(envelope);
        } else {
            self.effects.messages.push((address.to_owned(), envelope.to_bytes()));
        }
    }

    /// A member's latest sender address, or else its committed one. Members thus find each other even if all addresses change.
    fn address_of(&self, peer: PeerId) -> Option<String> {
        let committed_address = || self.state.members.by_peer(peer).map(|(_, member)| &member.address);
        self.peer_addresses.get(&peer).or_else(committed_address).cloned()
    }

    /// Addresses are recorded for all members and a bounded number of unknown peers.
    fn may_record_address(&self, peer: PeerId) -> bool {
        self.peer_addresses.len() < Membership::MAX
            || self.peer_addresses.contains_key(&peer)
            || self.state.members.by_peer(peer).is_some()
    }

    fn leader_address(&self) -> Option<String> {
        let leader = self.replica.as_ref()?.leader()?;
        if Some(leader) == self.identity.peer() {
            Some(self.options.address.clone())
        } else {
            self.address_of(leader)
        }
    }

    /// This node's member entry, if this incarnation has been admitted.
    fn local_member(&self) -> Option<&Member> {
        let member = self.state.members.get(&self.options.node)?;
        (member.incarnation == self.identity.incarnation && member.disk == self.identity.disk)
            .then_some(member)
    }

    fn is_voter(&self) -> bool {
        self.identity.peer().is_some_and(|peer| self.state.voters.contains(&peer))
    }

    fn update_join_state(&mut self) {
        if matches!(self.join_state, JoinState::Refused(_)) {
            return;
        }
        self.join_state = match self.local_member().map(|member| member.phase) {
            Some(Phase::Joining | Phase::Active | Phase::Draining) => JoinState::Member,
            // The quorum may depend on this node while it is still a voter.
            Some(Phase::Left) if self.is_voter() => JoinState::Joining,
            Some(Phase::Left) => JoinState::Refused(Refusal::Removed { node: self.options.node.clone() }),
            Some(Phase::Lost) | None => JoinState::Joining,
        };
        if matches!(self.join_state, JoinState::Refused(_)) {
            self.lease.revoke();
        }
    }

    fn publish_view(&mut self) {
        let replica = self.replica.as_ref();
        let current = PublishedView {
            state: Arc::clone(&self.state),
            join_state: self.join_state.clone(),
            leader: replica.and_then(Replica::leader),
            term: replica.map_or(0, Replica::term),
            is_leader: self.leader_state.is_some(),
            reachability: self.detector.reachability.clone(),
            at_ms: self.now_ms,
        };
        let changed = self.published.as_ref().is_none_or(|published| {
            let is_due = current.is_leader && current.at_ms >= published.at_ms + PUBLISH_INTERVAL_MS;
            let is_unchanged = published.leader == current.leader
                && published.term == current.term
                && published.join_state == current.join_state
                && published.reachability == current.reachability;
            is_due || !is_unchanged || !Arc::ptr_eq(&published.state, &current.state)
        });
        if changed {
            self.published = Some(current);
            self.effects.view = Some(self.view());
        }
    }

    pub fn node(&self) -> &NodeId {
        &self.options.node
    }
}
