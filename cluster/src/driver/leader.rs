//! Leader duties: admitting nodes, granting leases, declaring members lost, and moving shards.
//!
//! Decisions take effect only when committed. Leader state is volatile: a new leader starts from the replicated state. Two
//! fencing rules apply. A lease is granted only after a quorum has confirmed leadership since the request arrived. A member is
//! declared lost only after its lease has expired on the leader's clock; a new leader counts from its election.

mod leases;
mod moves;

use super::Driver;
use crate::command::{Admission, Ask, Command, encode};
use crate::handle::Done;
use crate::handoff::HandoverTimeouts;
use crate::id::{Epoch, Incarnation, NodeId, PeerId, ShardId};
use crate::lease::{LeaseRegistry, LeaseTerms};
use crate::membership::Phase;
use crate::raft::{ConfirmedRead, ProposalRefused, Replica};
use crate::state::{Refusal, State};
use crate::wire::Body;
use leases::{ConfirmationRequest, LeadConfirmation};
use moves::MoveQueue;
use std::collections::{BTreeMap, BTreeSet};
use tracing::info;

/// Proposals whose askers wait, at most.
const PENDING_MAX: usize = 4_096;

pub(super) struct LeaderState {
    term: u64,
    pub leases: LeaseRegistry,
    timeouts: HandoverTimeouts,
    /// Housekeeping resumes once its last proposal, at this index, is applied.
    wait_for: u64,
    planned: MoveQueue,
    /// Who waits for a proposal, by ticket.
    pending: BTreeMap<u64, PendingProposal>,
    tickets: u64,
    /// Requests waiting for the next leadership check.
    to_confirm: Vec<ConfirmationRequest>,
    confirming: Option<LeadConfirmation>,
    /// When a majority was last asked.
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

/// Who waits for a proposal.
enum PendingProposal {
    Admission { address: String, admission: Admission },
    Ask { address: String, incarnation: Incarnation, ticket: u64 },
}

impl LeaderState {
    fn begin(term: u64, terms: LeaseTerms, now_ms: u64) -> LeaderState {
        LeaderState {
            term,
            leases: LeaseRegistry::begin(terms, now_ms),
            timeouts: HandoverTimeouts::default(),
            wait_for: 0,
            planned: MoveQueue::default(),
            pending: BTreeMap::new(),
            tickets: 0,
            to_confirm: Vec::new(),
            confirming: None,
            confirmed_at_ms: 0,
            reads: Vec::new(),
            moved: BTreeSet::new(),
        }
    }

    /// How long each member has been silent.
    pub fn silences(&self, state: &State, now_ms: u64) -> BTreeMap<NodeId, u64> {
        let up = state.members.iter().filter(|(_, member)| member.phase.is_up());
        up.map(|(node, _)| (node.clone(), self.leases.silent_ms(node, now_ms))).collect()
    }

    /// Transfers leadership to a live voter that has caught up.
    pub fn hand_over(&self, replica: &mut Replica, state: &State, me: Option<PeerId>) {
        let fit = |peer: &&PeerId| {
            let up = state.members.by_peer(**peer).is_some_and(|(_, member)| member.phase.is_up());
            Some(**peer) != me && up && replica.caught_up(**peer)
        };
        if let Some(to) = state.voters.iter().find(fit).copied() {
            replica.hand_over_lead(to);
        }
    }
}

impl Driver {
    /// Notices that the lead was won or lost.
    pub(super) fn change_lead(&mut self) {
        let Some(replica) = &self.replica else { return };
        let term = replica.term();
        if !replica.leads() {
            self.leading = None;
        } else if self.leading.as_ref().is_none_or(|leading| leading.term != term) {
            info!(term, "elected leader");
            let flaws = self.options.flaws;
            let mut terms = self.options.timings.lease_terms();
            if flaws.no_wait_for_leases {
                terms = LeaseTerms { lease_ms: self.options.timings.renew_ms, margin_ms: 0 };
            }
            let wait_ms = terms.lease_ms + terms.margin_ms;
            let since_ms =
                if flaws.no_wait_of_new_leaders { self.now_ms.saturating_sub(wait_ms) } else { self.now_ms };
            self.leading = Some(LeaderState::begin(term, terms, since_ms));
        }
    }

    /// Does what is due.
    pub(super) fn lead(&mut self) {
        if self.leading.is_none() || !self.replica.as_ref().is_some_and(Replica::is_ready_leader) {
            return;
        }
        self.confirm_lead();
        self.grant_leases();
        let applied = self.replica.as_ref().map_or(0, Replica::applied);
        if self.leading.as_ref().is_some_and(|leading| applied >= leading.wait_for) {
            self.declare_lost();
            self.cancel_overdue_handovers();
            self.move_shards();
            self.set_roles();
        }
    }

    /// Proposes a command and returns the ticket in its context; `None` if it is refused.
    pub(super) fn propose(&mut self, command: &Command) -> Option<u64> {
        let (replica, leading) = (self.replica.as_mut()?, self.leading.as_mut()?);
        leading.tickets += 1;
        let ticket = leading.tickets;
        let mut context = self.own.peer()?.0.to_le_bytes().to_vec();
        context.extend(self.own.incarnation.0.to_le_bytes());
        context.extend(leading.term.to_le_bytes());
        context.extend(ticket.to_le_bytes());
        replica.propose(context, encode(command)).ok()?;
        Some(ticket)
    }

    /// Proposes a housekeeping command. Further housekeeping waits until it is applied.
    fn propose_upkeep(&mut self, command: &Command) -> Result<(), ProposalRefused> {
        self.propose(command).ok_or(ProposalRefused)?;
        if let (Some(replica), Some(leading)) = (&self.replica, &mut self.leading) {
            leading.wait_for = replica.last_index();
        }
        Ok(())
    }

    /// Sends a committed proposal's result to its requester.
    pub(super) fn answer_proposer(&mut self, context: &[u8], outcome: Result<(), Refusal>) {
        let number = |at: usize| {
            context.get(at..at + 8).and_then(|bytes| bytes.try_into().ok()).map(u64::from_le_bytes)
        };
        let Some(leading) = &mut self.leading else { return };
        let ours = number(0).map(PeerId) == self.own.peer()
            && number(8) == Some(self.own.incarnation.0)
            && number(16) == Some(leading.term);
        let Some(pending) = number(24).filter(|_| ours).and_then(|ticket| leading.pending.remove(&ticket))
        else {
            return;
        };
        match pending {
            PendingProposal::Ask { address, incarnation, ticket } => {
                let answer = outcome.map(|()| Done { version: self.state.version });
                let applied = self.replica.as_ref().map_or(0, Replica::applied);
                self.send(&address, Body::Answered { incarnation, ticket, answer, applied });
            }
            PendingProposal::Admission { address, admission } => match outcome {
                Ok(()) => self.welcome(&address, &admission.node),
                Err(_) if self.is_leaving_voter(&admission.node) => {}
                Err(refusal) => self.refuse(&address, admission, refusal),
            },
        }
    }

    fn welcome(&mut self, address: &str, node: &NodeId) {
        let Some((disk, peer)) = self.state.members.get(node).map(|member| (member.disk, member.peer)) else {
            return;
        };
        let (cluster, shard_count) = (self.state.cluster, self.state.placement.shard_count());
        self.send(address, Body::Welcome { disk, cluster, peer, shard_count });
    }

    fn refuse(&mut self, address: &str, admission: Admission, refusal: Refusal) {
        let refusal = match refusal {
            // It was a member, and its name has gone to a successor.
            Refusal::UsedId { .. } | Refusal::WipedDisk { .. } if admission.cluster.is_some() => {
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
        let knows = self.replica.as_ref().is_some_and(Replica::is_ready_leader);
        let Some(leading) = self.leading.as_ref().filter(|_| knows) else {
            let leader = self.leader_address();
            return self.send(&address, Body::Elsewhere { leader, ticket: None });
        };
        let known = self.state.members.get(&admission.node).filter(|member| member.disk == admission.disk);
        if known.is_some() && self.is_leaving_voter(&admission.node) {
            // It will retry, and is refused once it is no longer a voter.
            return;
        }
        let same =
            |known: &Admission| known.node == admission.node && known.incarnation == admission.incarnation;
        let waits = leading.pending.values().any(
            |pending| matches!(pending, PendingProposal::Admission { admission, .. } if same(admission)),
        );
        if waits || leading.pending.len() >= PENDING_MAX {
            return;
        }
        if kind == JoinKind::Rejoin && self.remove_predecessor(&admission) {
            return;
        }
        // A refusal that makes a node discard its log has to be committed, because this leader may have been deposed.
        let needs_majority = kind == JoinKind::Rejoin && admission.cluster == Some(self.state.cluster);
        let mut tried = State::clone(&self.state);
        match tried.apply(&Command::Admit(admission.clone())) {
            Ok(()) if tried.version == self.state.version => self.welcome(&address, &admission.node),
            Err(refusal) if !needs_majority => self.refuse(&address, admission, refusal),
            Ok(()) | Err(_) => {
                if let Some(ticket) = self.propose(&Command::Admit(admission.clone()))
                    && let Some(leading) = &mut self.leading
                {
                    leading.pending.insert(ticket, PendingProposal::Admission { address, admission });
                }
            }
        }
    }

    pub(super) fn on_ask(
        &mut self,
        address: String,
        incarnation: Incarnation,
        ticket: u64,
        ask: Ask,
        seen: Option<u64>,
    ) {
        let knows = self.replica.as_ref().is_some_and(Replica::is_ready_leader);
        let Some(leading) = self.leading.as_mut().filter(|_| knows) else {
            let leader = self.leader_address();
            return self.send(&address, Body::Elsewhere { leader, ticket: Some(ticket) });
        };
        if ask == Ask::Confirm {
            if leading.to_confirm.len() < PENDING_MAX {
                leading.to_confirm.push(ConfirmationRequest::Confirm { address, incarnation, ticket });
            } else {
                let answer = Err(Refusal::Overloaded);
                self.send(&address, Body::Answered { incarnation, ticket, answer, applied: 0 });
            }
            return;
        }
        let has_room = leading.pending.len() < PENDING_MAX;
        match has_room.then(|| self.propose(&Command::Operator { ask, seen })).flatten() {
            Some(number) => {
                if let Some(leading) = &mut self.leading {
                    leading.pending.insert(number, PendingProposal::Ask { address, incarnation, ticket });
                }
            }
            None => {
                let leader = self.leader_address();
                self.send(&address, Body::Elsewhere { leader, ticket: Some(ticket) });
            }
        }
    }
}
