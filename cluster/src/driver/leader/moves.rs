//! Leader housekeeping: lost and sick members, starting and cancelling handovers, and choosing voters.

use super::{Driver, LeaderState};
use crate::command::{Command, Move};
use crate::id::{Epoch, ShardId};
use crate::membership::{Membership, Phase, choose_voters};
use crate::placement::planner::{MoveReason, PlannedMove, PlannerInput, plan};
use crate::placement::policy::Policy;
use crate::raft::Roles;
use crate::state::State;
use std::collections::VecDeque;
use std::sync::Arc;
use tracing::{info, warn};

/// The maximum number of moves per command, a few hundred kilobytes.
const MOVES_MAX: usize = 4_096;

/// Planned moves that have not started.
#[derive(Default)]
pub(super) struct MoveQueue {
    moves: VecDeque<PlannedMove>,
    members: Option<Arc<Membership>>,
    frozen: bool,
    /// The state version of the last plan. A plan that had no effect is not recomputed until the state changes.
    planned_at: Option<u64>,
}

impl Driver {
    pub(in crate::driver) fn on_released(&mut self, shards: Vec<(ShardId, Epoch)>) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let placement = &self.state.placement;
        let is_pending = |(shard, epoch): &(ShardId, Epoch)| {
            placement.epoch(*shard) == Some(*epoch) && placement.handovers().contains_key(shard)
        };
        leader_state.moved.retain(is_pending);
        let newly_confirmed: Vec<(ShardId, Epoch)> =
            shards.into_iter().filter(|key| is_pending(key) && !leader_state.moved.contains(key)).collect();
        if !newly_confirmed.is_empty()
            && self.propose(&Command::CompleteHandovers(newly_confirmed.clone())).is_some()
            && let Some(leader_state) = &mut self.leader_state
        {
            leader_state.moved.extend(newly_confirmed);
        }
    }

    pub(super) fn declare_lost(&mut self) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let expired = leader_state.leases.collect_expired(&self.state.members, self.now_ms);
        let silences_ms: Vec<u64> =
            expired.iter().map(|(node, _)| leader_state.leases.silent_ms(node, self.now_ms)).collect();
        for ((node, incarnation), silent_ms) in expired.into_iter().zip(silences_ms) {
            info!(%node, silent_ms, "a member's lease has expired");
            // If the proposal is refused, the expired lease is reported again.
            let _ = self.propose_housekeeping(&Command::Lost { node, incarnation });
        }
    }

    /// Evicts or reinstates a member if that is due. Runs once per tick.
    pub(super) fn review_health(&mut self) {
        let Some(LeaderState { monitor, .. }) = &mut self.leader_state else { return };
        if self.now_ms < monitor.diagnosed_at_ms() + self.options.timings.tick_ms {
            return;
        }
        monitor.diagnose(&self.state, self.now_ms);
        let Some(command) = monitor.decide(&self.state) else { return };

        match &command {
            Command::Evict { node, reason } => warn!(%node, %reason, "evicting a member"),
            Command::Reinstate { node } => info!(%node, "reinstating a member"),
            _ => {}
        }
        // If the proposal is refused, the same decision is made again.
        let _ = self.propose_housekeeping(&command);
    }

    pub(super) fn cancel_overdue_handovers(&mut self) {
        let timeout_ms = self.options.policy.handover_timeout_ms;
        let Some(leader_state) = &mut self.leader_state else { return };
        let placement = &self.state.placement;
        let members = &self.state.members;
        let overdue = leader_state.timeouts.overdue(placement, members, self.now_ms, timeout_ms);
        if !overdue.is_empty() {
            info!(count = overdue.len(), "cancelled handovers");
            let _ = self.propose_housekeeping(&Command::CancelHandovers(overdue));
        }
    }

    /// Immediately moves the shards of lost and evicted members, and starts other handovers up to the concurrency limit.
    pub(super) fn move_shards(&mut self) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let free_slots =
            self.options.policy.handovers_max.saturating_sub(self.state.placement.handovers().len());
        leader_state.planned.refresh(&self.state, &self.options.policy);
        let mut reassignments = Vec::new();
        let mut handovers = Vec::new();
        while let Some(next) = leader_state.planned.moves.front() {
            let list = if next.reason == MoveReason::OwnerGone { &mut reassignments } else { &mut handovers };
            let is_urgent = matches!(next.reason, MoveReason::OwnerGone | MoveReason::Evicted);
            let limit = if is_urgent { MOVES_MAX } else { free_slots.min(MOVES_MAX) };
            if list.len() >= limit {
                break;
            }
            let PlannedMove { shard, epoch, to, .. } =
                leader_state.planned.moves.pop_front().expect("the queue is not empty");
            list.push(Move { shard, epoch, to });
        }
        let mut all_proposed = true;
        if !reassignments.is_empty() {
            info!(count = reassignments.len(), "reassigning shards");
            all_proposed &= self.propose_housekeeping(&Command::Reassign(reassignments)).is_ok();
        }
        if !handovers.is_empty() {
            all_proposed &= self.propose_housekeeping(&Command::BeginHandovers(handovers)).is_ok();
        }
        if let Some(leader_state) = self.leader_state.as_mut().filter(|_| !all_proposed) {
            leader_state.planned = MoveQueue::default();
        }
    }

    /// Makes the chosen members voters and all others learners.
    pub(super) fn set_roles(&mut self) {
        let (Some(replica), Some(local_peer)) = (&mut self.replica, self.identity.peer()) else { return };
        let members = &self.state.members;
        let mut voters =
            choose_voters(members, &self.state.voters, local_peer, self.options.policy.voters_max);
        if !voters.contains(&local_peer) {
            // A leader cannot demote itself, so transfer leadership and let the next leader do it.
            if let Some(leader_state) = &self.leader_state {
                leader_state.transfer_leadership(replica, &self.state, Some(local_peer));
            }
            voters.insert(local_peer);
        }
        let current_members = members.iter().filter(|(_, member)| member.phase != Phase::Left);
        let learners =
            current_members.map(|(_, member)| member.peer).filter(|peer| !voters.contains(peer)).collect();
        replica.propose_roles(&Roles { voters, learners });
    }
}

impl MoveQueue {
    /// Replans when the inputs have changed or the plan is complete.
    fn refresh(&mut self, state: &State, policy: &Policy) {
        let is_unchanged = self.members.as_ref().is_some_and(|members| Arc::ptr_eq(members, &state.members))
            && self.frozen == state.frozen;
        if is_unchanged && (!self.moves.is_empty() || self.planned_at == Some(state.version)) {
            return;
        }
        // Wait for the plan's remaining handovers. Replanning after each would be wasted work.
        if is_unchanged && !state.placement.handovers().is_empty() {
            return;
        }
        let input = PlannerInput {
            members: &state.members,
            placement: &state.placement,
            frozen: state.frozen,
            policy,
        };
        self.moves = plan(input).moves.into();
        self.members = Some(Arc::clone(&state.members));
        self.frozen = state.frozen;
        self.planned_at = Some(state.version);
    }
}
