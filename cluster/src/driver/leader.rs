//! Leader duties: admitting nodes, granting leases, declaring members lost, evicting sick ones, and moving shards.
//!
//! Decisions take effect only when committed. Leader state is volatile: a new leader starts from the replicated state. Two
//! fencing rules apply. A lease is granted only after a quorum has confirmed leadership since the request arrived. A member is
//! declared lost only after its lease has expired on the leader's clock; a new leader counts from its election.

mod leases;
mod moves;

use super::Driver;
use crate::command::{Admission, Command, OperatorRequest, encode};
use crate::handle::RequestApplied;
use crate::handoff::HandoverTimeouts;
use crate::health::Monitor;
use crate::id::{Epoch, Incarnation, NodeId, PeerId, ShardId};
use crate::lease::{LeaseConfig, LeaseRegistry};
use crate::membership::Phase;
use crate::raft::{ConfirmedRead, ProposalRefused, Replica};
use crate::state::{Refusal, State};
use crate::wire::Body;
use leases::{ConfirmationRequest, LeadershipCheck};
use moves::MoveQueue;
use std::collections::{BTreeMap, BTreeSet};
use tracing::info;

/// The limit on proposals awaiting a reply.
const PENDING_MAX: usize = 4_096;

pub(super) struct LeaderState {
    term: u64,
    pub leases: LeaseRegistry,
    pub monitor: Monitor,
    timeouts: HandoverTimeouts,
    /// Housekeeping resumes once its last proposal, at this index, is applied.
    wait_for: u64,
    planned: MoveQueue,
    /// Proposals awaiting a reply, by ticket.
    pending: BTreeMap<u64, PendingProposal>,
    last_ticket: u64,
    /// Requests waiting for the next leadership check.
    to_confirm: Vec<ConfirmationRequest>,
    confirming: Option<LeadershipCheck>,
    /// When the last leadership check started.
    confirmed_at_ms: u64,
    pub reads: Vec<ConfirmedRead>,
    /// Confirmed handovers that were proposed, so that they are not proposed twice.
    moved: BTreeSet<(ShardId, Epoch)>,
}

/// Which message carried a join request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JoinKind {
    Join,
    Rejoin,
}

/// The requester of a proposal.
enum PendingProposal {
    Admission { address: String, admission: Admission },
    Operator { address: String, incarnation: Incarnation, ticket: u64 },
}

impl LeaderState {
    fn new(node: NodeId, term: u64, lease_config: LeaseConfig, now_ms: u64) -> LeaderState {
        LeaderState {
            term,
            leases: LeaseRegistry::new(lease_config, now_ms),
            monitor: Monitor::new(node, lease_config.lease_ms),
            timeouts: HandoverTimeouts::default(),
            wait_for: 0,
            planned: MoveQueue::default(),
            pending: BTreeMap::new(),
            last_ticket: 0,
            to_confirm: Vec::new(),
            confirming: None,
            confirmed_at_ms: 0,
            reads: Vec::new(),
            moved: BTreeSet::new(),
        }
    }

    /// How long each member has been silent.
    pub fn silence_by_member(&self, state: &State, now_ms: u64) -> BTreeMap<NodeId, u64> {
        let live_members = state.members.iter().filter(|(_, member)| member.phase.is_up());
        live_members.map(|(node, _)| (node.clone(), self.leases.silent_ms(node, now_ms))).collect()
    }

    /// Transfers leadership to a live voter that has caught up.
    pub fn transfer_leadership(&self, replica: &mut Replica, state: &State, local_peer: Option<PeerId>) {
        let is_eligible = |peer: &&PeerId| {
            let is_up = state.members.by_peer(**peer).is_some_and(|(_, member)| member.phase.is_up());
            Some(**peer) != local_peer && is_up && replica.is_caught_up(**peer)
        };
        if let Some(to) = state.voters.iter().find(is_eligible).copied() {
            replica.transfer_leadership(to);
        }
    }
}

impl Driver {
    /// Creates or drops the leader state when leadership changes.
    pub(super) fn update_leadership(&mut self) {
        let Some(replica) = &self.replica else { return };
        let term = replica.term();
        if !replica.is_leader() {
            self.leader_state = None;
        } else if self.leader_state.as_ref().is_none_or(|leader_state| leader_state.term != term) {
            info!(term, "elected leader");
            let disabled_rules = self.options.disabled_rules;
            let mut lease_config = self.options.timings.lease_config();
            if disabled_rules.no_wait_for_leases {
                lease_config = LeaseConfig { lease_ms: self.options.timings.renew_ms, margin_ms: 0 };
            }
            let wait_ms = lease_config.lease_ms + lease_config.margin_ms;
            let since_ms = if disabled_rules.no_wait_after_election {
                self.now_ms.saturating_sub(wait_ms)
            } else {
                self.now_ms
            };
            self.leader_state =
                Some(LeaderState::new(self.options.node.clone(), term, lease_config, since_ms));
        }
    }

    pub(super) fn run_leader_duties(&mut self) {
        if self.leader_state.is_none() || !self.replica.as_ref().is_some_and(Replica::is_ready_leader) {
            return;
        }
        self.start_leadership_check();
        self.grant_leases();
        let applied = self.replica.as_ref().map_or(0, Replica::applied);
        if self.leader_state.as_ref().is_some_and(|leader_state| applied >= leader_state.wait_for) {
            if self.is_behind_store() {
                // A refused proposal is repeated in the next round.
                let _ = self.propose_housekeeping(&Command::StoreFinalized(self.options.finalized.clone()));
                return;
            }
            self.declare_lost();
            self.review_health();
            self.cancel_overdue_handovers();
            self.move_shards();
            self.set_roles();
        }
    }

    /// A running cluster agrees on a version before it stores it, so the store is ahead only after an offline migration.
    fn is_behind_store(&self) -> bool {
        self.state.finalized.version < self.options.finalized.version
    }

    /// Proposes a command and returns the ticket in its context; `None` if it is refused.
    pub(super) fn propose(&mut self, command: &Command) -> Option<u64> {
        let replica = self.replica.as_mut()?;
        let leader_state = self.leader_state.as_mut()?;
        leader_state.last_ticket += 1;
        let ticket = leader_state.last_ticket;
        let mut context = self.identity.peer()?.0.to_le_bytes().to_vec();
        context.extend(self.identity.incarnation.0.to_le_bytes());
        context.extend(leader_state.term.to_le_bytes());
        context.extend(ticket.to_le_bytes());
        replica.propose(context, encode(command)).ok()?;
        Some(ticket)
    }

    /// Proposes a housekeeping command. Further housekeeping waits until it is applied.
    fn propose_housekeeping(&mut self, command: &Command) -> Result<(), ProposalRefused> {
        self.propose(command).ok_or(ProposalRefused)?;
        if let (Some(replica), Some(leader_state)) = (&self.replica, &mut self.leader_state) {
            leader_state.wait_for = replica.last_index();
        }
        Ok(())
    }

    /// Sends a committed proposal's result to its requester.
    pub(super) fn reply_to_proposer(&mut self, context: &[u8], outcome: Result<(), Refusal>) {
        let read_u64 = |at: usize| {
            context.get(at..at + 8).and_then(|bytes| bytes.try_into().ok()).map(u64::from_le_bytes)
        };
        let Some(leader_state) = &mut self.leader_state else { return };
        let is_local_proposal = read_u64(0).map(PeerId) == self.identity.peer()
            && read_u64(8) == Some(self.identity.incarnation.0)
            && read_u64(16) == Some(leader_state.term);
        let Some(pending) = read_u64(24)
            .filter(|_| is_local_proposal)
            .and_then(|ticket| leader_state.pending.remove(&ticket))
        else {
            return;
        };
        match pending {
            PendingProposal::Operator { address, incarnation, ticket } => {
                let result = outcome.map(|()| RequestApplied { version: self.state.version });
                let applied = self.replica.as_ref().map_or(0, Replica::applied);
                self.send(&address, Body::Reply { incarnation, ticket, result, applied });
            }
            PendingProposal::Admission { address, admission } => match outcome {
                Ok(()) => self.send_welcome(&address, &admission.node),
                Err(_) if self.is_leaving_voter(&admission.node) => {}
                Err(refusal) => self.send_refusal(&address, admission, refusal),
            },
        }
    }

    fn send_welcome(&mut self, address: &str, node: &NodeId) {
        let Some((disk, peer)) = self.state.members.get(node).map(|member| (member.disk, member.peer)) else {
            return;
        };
        let cluster = self.state.cluster;
        let shard_count = self.state.placement.shard_count();
        self.send(address, Body::Welcome { disk, cluster, peer, shard_count });
    }

    fn send_refusal(&mut self, address: &str, admission: Admission, refusal: Refusal) {
        let refusal = match refusal {
            // The node was a member, and a replacement now has its name.
            Refusal::NodeIdInUse { .. } | Refusal::WipedDisk { .. } if admission.cluster.is_some() => {
                Refusal::Removed { node: admission.node }
            }
            refusal => refusal,
        };
        self.send(address, Body::Refused { incarnation: admission.incarnation, refusal });
    }

    /// Whether a member was removed, and the quorum may still depend on it.
    pub(super) fn is_leaving_voter(&self, node: &NodeId) -> bool {
        let member = self.state.members.get(node);
        member.is_some_and(|member| member.phase == Phase::Left && self.state.voters.contains(&member.peer))
    }

    pub(super) fn on_admit(&mut self, admission: Admission, address: String, kind: JoinKind) {
        let is_ready = self.replica.as_ref().is_some_and(Replica::is_ready_leader);
        let Some(leader_state) = self.leader_state.as_ref().filter(|_| is_ready) else {
            let leader = self.leader_address();
            return self.send(&address, Body::NotLeader { leader, ticket: None });
        };
        if self.is_behind_store() {
            // The node will retry, and its release is then checked against the store's version.
            return;
        }
        let existing = self.state.members.get(&admission.node).filter(|member| member.disk == admission.disk);
        if existing.is_some() && self.is_leaving_voter(&admission.node) {
            // It will retry, and is refused once it is no longer a voter.
            return;
        }
        let is_same_request =
            |other: &Admission| other.node == admission.node && other.incarnation == admission.incarnation;
        let is_pending = leader_state.pending.values().any(
            |pending| matches!(pending, PendingProposal::Admission { admission, .. } if is_same_request(admission)),
        );
        if is_pending || leader_state.pending.len() >= PENDING_MAX {
            return;
        }
        if kind == JoinKind::Rejoin && self.remove_predecessor(&admission) {
            return;
        }
        // A refusal that makes a node discard its log has to be committed, because this leader may have been deposed.
        let needs_majority = kind == JoinKind::Rejoin && admission.cluster == Some(self.state.cluster);
        let mut trial_state = State::clone(&self.state);
        match trial_state.apply(&Command::Admit(admission.clone())) {
            Ok(()) if trial_state.version == self.state.version => {
                self.send_welcome(&address, &admission.node);
            }
            Err(refusal) if !needs_majority => self.send_refusal(&address, admission, refusal),
            Ok(()) | Err(_) => {
                if let Some(ticket) = self.propose(&Command::Admit(admission.clone()))
                    && let Some(leader_state) = &mut self.leader_state
                {
                    leader_state.pending.insert(ticket, PendingProposal::Admission { address, admission });
                }
            }
        }
    }

    pub(super) fn on_request(
        &mut self,
        address: String,
        incarnation: Incarnation,
        ticket: u64,
        request: OperatorRequest,
        seen_version: Option<u64>,
    ) {
        let is_ready = self.replica.as_ref().is_some_and(Replica::is_ready_leader);
        let Some(leader_state) = self.leader_state.as_mut().filter(|_| is_ready) else {
            let leader = self.leader_address();
            return self.send(&address, Body::NotLeader { leader, ticket: Some(ticket) });
        };
        if request == OperatorRequest::ReadBarrier {
            if leader_state.to_confirm.len() < PENDING_MAX {
                leader_state.to_confirm.push(ConfirmationRequest::ReadBarrier {
                    address,
                    incarnation,
                    ticket,
                });
            } else {
                let result = Err(Refusal::Overloaded);
                self.send(&address, Body::Reply { incarnation, ticket, result, applied: 0 });
            }
            return;
        }
        let has_capacity = leader_state.pending.len() < PENDING_MAX;
        match has_capacity.then(|| self.propose(&Command::Operator { request, seen_version })).flatten() {
            Some(proposal_ticket) => {
                if let Some(leader_state) = &mut self.leader_state {
                    leader_state
                        .pending
                        .insert(proposal_ticket, PendingProposal::Operator { address, incarnation, ticket });
                }
            }
            None => {
                let leader = self.leader_address();
                self.send(&address, Body::NotLeader { leader, ticket: Some(ticket) });
            }
        }
    }
}
