//! A cluster member as a state machine without clock, network or threads. Inputs carry the current time, and [`Driver::pump`]
//! returns the effects.
//!
//! The same code runs in a node ([`crate::member`]) and in the simulator. This file applies committed entries, handles messages
//! and publishes views. See `leader` for leader duties, `follower` for joining and lease renewal, `asks` for operator requests,
//! `reach` for failure detection, and `rejoin` for the replacement of members.

mod asks;
mod follower;
mod leader;
mod node_record;
mod reach;
mod rejoin;

use crate::command::{Ask, Command, decode, encode};
use crate::handle::Done;
use crate::id::{Epoch, Incarnation, NodeId, PeerId, ShardId};
use crate::lease::Lease;
use crate::membership::{Member, Membership, Phase};
use crate::options::MemberOptions;
use crate::raft::{CommittedEntry, Disk, DiskError, Replica, ReplicaOptions, ReplicaOutput, Snapshot};
use crate::state::{Refusal, State};
use crate::view::{Reach, Standing, View};
use crate::wire::{Body, Envelope};
use asks::PendingAsks;
use follower::FollowerState;
use leader::{JoinKind, LeaderState};
use node_record::NodeRecord;
pub use node_record::OpenError;
use reach::FailureDetector;
use rejoin::RejoinState;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tracing::{info, warn};

/// Maximum iterations per pump. Each processes the output of the last; a handful is usual.
const ROUNDS_MAX: usize = 100;
/// How often the leader republishes its view to refresh the members' silence times.
const SHOW_EVERY_MS: u64 = 500;

pub struct Driver {
    options: MemberOptions,
    disk: Box<dyn Disk + Send>,
    own: NodeRecord,
    now_ms: u64,
    ticked_at_ms: u64,
    lease: Arc<Lease>,
    replica: Option<Replica>,
    state: Arc<State>,
    standing: Standing,
    /// The latest sender address of each member since its admission.
    peer_addresses: BTreeMap<PeerId, String>,
    following: FollowerState,
    rejoin: RejoinState,
    leading: Option<LeaderState>,
    asks: PendingAsks,
    detector: FailureDetector,
    to_self: VecDeque<Envelope>,
    effects: Effects,
    shown: Option<ShownView>,
}

/// Side effects for the caller to perform.
#[derive(Debug, Default)]
pub struct Effects {
    /// Messages, with the addresses they go to. May be lost.
    pub messages: Vec<(String, Vec<u8>)>,
    /// Request results, by ticket.
    pub answers: Vec<(u64, Result<Done, Refusal>)>,
    /// The view, when it changed.
    pub view: Option<View>,
    /// The new lease expiry, on this node's clock. Publish it *after* the view: a renewed lease must never cover a placement
    /// older than its grant.
    pub lease_until_ms: Option<u64>,
}

/// The inputs of the last published view.
#[derive(PartialEq)]
struct ShownView {
    state: Arc<State>,
    standing: Standing,
    leader: Option<PeerId>,
    term: u64,
    leads: bool,
    reach: Reach,
    at_ms: u64,
}

impl Driver {
    /// Continues, or begins, the member whose disk this is. A new start is remembered before it returns.
    ///
    /// # Errors
    /// [`OpenError`]: another node's disk, or one that can't be used.
    pub fn open(
        options: MemberOptions,
        mut disk: Box<dyn Disk + Send>,
        now_ms: u64,
    ) -> Result<Driver, OpenError> {
        let own = NodeRecord::start(&options, &mut *disk)?;
        let mut driver = Driver {
            state: Arc::new(State::unknown(options.shard_count)),
            lease: Arc::new(Lease::until(0, options.timings.margin_ms)),
            options,
            disk,
            own,
            now_ms,
            ticked_at_ms: now_ms,
            replica: None,
            standing: Standing::Joining,
            peer_addresses: BTreeMap::new(),
            following: FollowerState::default(),
            rejoin: RejoinState::default(),
            leading: None,
            asks: PendingAsks::default(),
            detector: FailureDetector::default(),
            to_self: VecDeque::new(),
            effects: Effects::default(),
            shown: None,
        };
        driver.open_replica()?;
        Ok(driver)
    }

    /// This node's lease. The driver revokes it; the caller renews it from [`Effects::lease_until_ms`].
    pub fn lease(&self) -> Arc<Lease> {
        Arc::clone(&self.lease)
    }

    pub fn incarnation(&self) -> Incarnation {
        self.own.incarnation
    }

    /// Whether this node leads, as far as it knows.
    pub fn leads(&self) -> bool {
        self.leading.is_some()
    }

    pub fn view(&self) -> View {
        let leader = self.replica.as_ref().and_then(Replica::leader);
        View {
            of: self.options.node.clone(),
            standing: self.standing.clone(),
            state: Arc::clone(&self.state),
            applied: self.replica.as_ref().map_or(0, Replica::applied),
            term: self.replica.as_ref().map_or(0, Replica::term),
            leader: leader.and_then(|peer| self.state.members.by_peer(peer)).map(|(node, _)| node.clone()),
            silent_ms: self
                .leading
                .as_ref()
                .map_or_else(BTreeMap::new, |leading| leading.silences(&self.state, self.now_ms)),
            reach: self.detector.reach.clone(),
        }
    }

    /// Advances time. Call at least once per tick.
    pub fn tick(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        let since_ms = now_ms.saturating_sub(self.ticked_at_ms);
        let tick_ms = self.options.timings.tick_ms;
        if since_ms < tick_ms {
            return;
        }
        let renew_ms = self.options.timings.renew_ms;
        if let Some(leading) = self.leading.as_mut().filter(|_| since_ms > renew_ms) {
            // Time for each member to have asked once more, even if one message of it was lost.
            leading.leases.on_standstill(now_ms, 2 * renew_ms);
        }
        // One tick however long the pause, so that queued messages are processed before an election.
        self.ticked_at_ms = if since_ms < 2 * tick_ms { self.ticked_at_ms + tick_ms } else { now_ms };
        if let Some(replica) = &mut self.replica {
            replica.tick();
        }
    }

    /// A message from another node. What can't be read or is not for us is passed over.
    pub fn receive(&mut self, now_ms: u64, bytes: &[u8]) {
        self.now_ms = now_ms;
        match Envelope::read(bytes) {
            Ok(envelope) => self.handle_message(envelope),
            Err(error) => warn!(%error, "skipped a message"),
        }
    }

    /// Submits a request. Its result appears in [`Effects::answers`] under `ticket`.
    pub fn ask(&mut self, now_ms: u64, ticket: u64, ask: Ask, seen: Option<u64>) {
        self.now_ms = now_ms;
        self.asks.add(ticket, ask, seen, now_ms + self.options.timings.ask_ms);
    }

    /// A shard's owner has nothing in flight under this epoch and will acknowledge nothing more.
    pub fn released(&mut self, shard: ShardId, epoch: Epoch) {
        self.following.released.insert((shard, epoch));
        self.following.release_at_ms = 0;
    }

    /// Transfers leadership before a planned stop, if there is a candidate.
    pub fn hand_over_lead(&mut self) {
        if let (Some(replica), Some(leading)) = (&mut self.replica, &self.leading) {
            leading.hand_over(replica, &self.state, self.own.peer());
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
            self.change_lead();
            self.follow()?;
            self.lead();
            while let Some(envelope) = self.to_self.pop_front() {
                self.handle_message(envelope);
            }
            let Some(replica) = &mut self.replica else { break };
            let output = replica.drain(&mut *self.disk)?;
            self.record_log_begun()?;
            let quiet = output.agreed.is_empty() && output.reads.is_empty() && output.restored.is_none();
            self.apply_output(output)?;
            if quiet && self.to_self.is_empty() {
                break;
            }
        }
        self.compact()?;
        self.answer_asks();
        self.update_reachability();
        self.update_standing();
        self.show();
        Ok(std::mem::take(&mut self.effects))
    }

    /// Opens the log of a node that belongs to a cluster.
    fn open_replica(&mut self) -> Result<(), DiskError> {
        let Some(belongs) = &self.own.belongs else { return Ok(()) };
        let options = ReplicaOptions {
            peer: belongs.peer,
            election_ticks: self.options.timings.election_ticks,
            seed: self.own.disk.0,
        };
        let (replica, restored) = Replica::open(&mut *self.disk, options)?;
        if belongs.log_begun && replica.last_index() == 0 {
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

    /// Remembers that the log has begun, once it has.
    fn record_log_begun(&mut self) -> Result<(), DiskError> {
        let begun = self.replica.as_ref().is_some_and(|replica| replica.last_index() > 0);
        match &mut self.own.belongs {
            Some(belongs) if begun && !belongs.log_begun => {
                belongs.log_begun = true;
                self.own.save(&mut *self.disk)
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
        for agreed in output.agreed {
            match agreed {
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
        if let Some(leading) = &mut self.leading {
            leading.reads.extend(output.reads);
        }
        Ok(())
    }

    fn apply(&mut self, command: &Command, context: &[u8]) {
        let outcome = Arc::make_mut(&mut self.state).apply(command);
        match command {
            Command::Admit(new) if outcome.is_ok() => {
                if let Some(member) = self.state.members.get(&new.node) {
                    self.peer_addresses.remove(&member.peer);
                }
                if let Some(leading) = &mut self.leading {
                    leading.leases.on_admission(&new.node, new.incarnation, self.now_ms);
                }
            }
            // Not logged while a starting member replays old entries.
            Command::Lost { node, .. } if self.standing == Standing::Member => info!(%node, "declared lost"),
            _ => {}
        }
        self.answer_proposer(context, outcome);
    }

    /// Takes a snapshot of the state when the log has grown, or when somebody needs one.
    fn compact(&mut self) -> Result<(), DiskError> {
        match &mut self.replica {
            Some(replica) if replica.wants_snapshot() => {
                replica.compact(&mut *self.disk, encode(&*self.state))
            }
            _ => Ok(()),
        }
    }

    fn handle_message(&mut self, envelope: Envelope) {
        let belongs = self.own.belongs.as_ref().map(|belongs| belongs.cluster);
        let foreign = envelope.cluster.zip(belongs).is_some_and(|(theirs, ours)| theirs != ours);
        if foreign && !matches!(envelope.body, Body::Admit(_) | Body::Rejoin(_) | Body::Refused { .. }) {
            return;
        }
        if let Some(peer) = envelope.peer.filter(|peer| !foreign && self.may_record_address(*peer)) {
            self.peer_addresses.insert(peer, envelope.address.clone());
        }
        // A process with a member's name and another Raft id says nothing about that member's health.
        let is_namesake =
            self.state.members.get(&envelope.from).is_some_and(|member| Some(member.peer) != envelope.peer);
        if !foreign && !is_namesake {
            self.record_seen(&envelope.from);
        }
        let mine = |incarnation: Incarnation| incarnation == self.own.incarnation;
        match envelope.body {
            Body::Raft(bytes) => {
                if let Some(replica) = &mut self.replica {
                    replica.receive(&bytes);
                }
            }
            Body::Admit(admission) => self.on_admit(admission, envelope.address, JoinKind::Join),
            Body::Rejoin(admission) => self.on_admit(admission, envelope.address, JoinKind::Rejoin),
            Body::Welcome { disk, cluster, peer, shard_count } if disk == self.own.disk => {
                self.on_welcome(cluster, peer, shard_count);
            }
            Body::Elsewhere { leader, ticket } => self.on_elsewhere(leader, ticket),
            Body::Refused { incarnation, refusal } if mine(incarnation) => self.on_refused(refusal),
            Body::Renew { .. } if is_namesake => {}
            Body::Renew { sent_at_ms } => {
                self.on_renew(envelope.from, envelope.incarnation, envelope.address, sent_at_ms);
            }
            Body::Granted { incarnation, sent_at_ms, applied } if mine(incarnation) => {
                self.on_granted(sent_at_ms, applied);
            }
            Body::Released(shards) => self.on_released(shards),
            Body::Ask { ticket, ask, seen } => {
                self.on_ask(envelope.address, envelope.incarnation, ticket, ask, seen);
            }
            Body::Answered { incarnation, ticket, answer, applied } if mine(incarnation) => {
                self.asks.answered(ticket, answer, applied);
            }
            Body::Welcome { .. } | Body::Refused { .. } | Body::Granted { .. } | Body::Answered { .. } => {}
        }
    }

    /// Sends a message, to another node or to this one.
    fn send(&mut self, address: &str, body: Body) {
        let envelope = Envelope {
            cluster: self.own.belongs.as_ref().map(|belongs| belongs.cluster),
            from: self.options.node.clone(),
            address: self.options.address.clone(),
            peer: self.own.belongs.as_ref().map(|belongs| belongs.peer),
            incarnation: self.own.incarnation,
            body,
        };
        if address == self.options.address {
            self.to_self.push_back(envelope);
        } else {
            self.effects.messages.push((address.to_owned(), envelope.to_bytes()));
        }
    }

    /// A member's latest sender address, or else its committed one. Members thus find each other even if all addresses change.
    fn address_of(&self, peer: PeerId) -> Option<String> {
        let agreed = || self.state.members.by_peer(peer).map(|(_, member)| &member.address);
        self.peer_addresses.get(&peer).or_else(agreed).cloned()
    }

    /// Addresses are recorded for all members and a bounded number of unknown peers.
    fn may_record_address(&self, peer: PeerId) -> bool {
        self.peer_addresses.len() < Membership::MAX
            || self.peer_addresses.contains_key(&peer)
            || self.state.members.by_peer(peer).is_some()
    }

    fn leader_address(&self) -> Option<String> {
        let leader = self.replica.as_ref()?.leader()?;
        if Some(leader) == self.own.peer() {
            Some(self.options.address.clone())
        } else {
            self.address_of(leader)
        }
    }

    /// This node's member entry, if this incarnation has been admitted.
    fn own_member(&self) -> Option<&Member> {
        let member = self.state.members.get(&self.options.node)?;
        (member.incarnation == self.own.incarnation && member.disk == self.own.disk).then_some(member)
    }

    fn votes(&self) -> bool {
        self.own.peer().is_some_and(|peer| self.state.voters.contains(&peer))
    }

    fn update_standing(&mut self) {
        if matches!(self.standing, Standing::Refused(_)) {
            return;
        }
        self.standing = match self.own_member().map(|member| member.phase) {
            Some(Phase::Active | Phase::Draining) => Standing::Member,
            // As long as it votes, others count on it.
            Some(Phase::Left) if self.votes() => Standing::Joining,
            Some(Phase::Left) => Standing::Refused(Refusal::Removed { node: self.options.node.clone() }),
            Some(Phase::Joining | Phase::Lost) | None => Standing::Joining,
        };
        if matches!(self.standing, Standing::Refused(_)) {
            self.lease.give_up();
        }
    }

    fn show(&mut self) {
        let replica = self.replica.as_ref();
        let now = ShownView {
            state: Arc::clone(&self.state),
            standing: self.standing.clone(),
            leader: replica.and_then(Replica::leader),
            term: replica.map_or(0, Replica::term),
            leads: self.leading.is_some(),
            reach: self.detector.reach.clone(),
            at_ms: self.now_ms,
        };
        let changed = self.shown.as_ref().is_none_or(|shown| {
            let due = now.leads && now.at_ms >= shown.at_ms + SHOW_EVERY_MS;
            let same = shown.leader == now.leader
                && shown.term == now.term
                && shown.standing == now.standing
                && shown.reach == now.reach;
            due || !same || !Arc::ptr_eq(&shown.state, &now.state)
        });
        if changed {
            self.shown = Some(now);
            self.effects.view = Some(self.view());
        }
    }

    pub fn node(&self) -> &NodeId {
        &self.options.node
    }
}
