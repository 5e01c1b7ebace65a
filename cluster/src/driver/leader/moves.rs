//! Leader housekeeping: lost members, starting and cancelling handovers, and choosing voters.

use super::Driver;
use crate::command::{Command, Move};
use crate::id::{Epoch, ShardId};
use crate::membership::{Membership, Phase, voters_wanted};
use crate::placement::planner::{PlannedMove, Reason, Situation, plan};
use crate::placement::policy::Policy;
use crate::raft::Roles;
use crate::state::State;
use std::collections::VecDeque;
use std::sync::Arc;
use tracing::info;

/// Moves in one command, at most: some hundred kilobytes.
const MOVES_MAX: usize = 4_096;

/// Moves that were planned and not begun.
#[derive(Default)]
pub(super) struct MoveQueue {
    moves: VecDeque<PlannedMove>,
    members: Option<Arc<Membership>>,
    frozen: bool,
    /// The version that was planned on. A plan of which nothing came is not made again before something else changes.
    planned_at: Option<u64>,
}

impl Driver {
    pub(in crate::driver) fn on_released(&mut self, shards: Vec<(ShardId, Epoch)>) {
        let Some(leading) = &mut self.leading else { return };
        let placement = &self.state.placement;
        let waits = |(shard, epoch): &(ShardId, Epoch)| {
            placement.epoch(*shard) == Some(*epoch) && placement.handovers().contains_key(shard)
        };
        leading.moved.retain(waits);
        let new: Vec<(ShardId, Epoch)> =
            shards.into_iter().filter(|key| waits(key) && !leading.moved.contains(key)).collect();
        if !new.is_empty()
            && self.propose(&Command::Moved(new.clone())).is_some()
            && let Some(leading) = &mut self.leading
        {
            leading.moved.extend(new);
        }
    }

    pub(super) fn declare_lost(&mut self) {
        let Some(leading) = &mut self.leading else { return };
        let run_out = leading.leases.run_out(&self.state.members, self.now_ms);
        let silent: Vec<u64> =
            run_out.iter().map(|(node, _)| leading.leases.silent_ms(node, self.now_ms)).collect();
        for ((node, incarnation), silent_ms) in run_out.into_iter().zip(silent) {
            info!(%node, silent_ms, "its lease has expired");
            // If the proposal is refused, the expired lease is reported again.
            let _ = self.propose_upkeep(&Command::Lost { node, incarnation });
        }
    }

    pub(super) fn cancel_overdue_handovers(&mut self) {
        let timeout_ms = self.options.policy.handover_timeout_ms;
        let Some(leading) = &mut self.leading else { return };
        let (placement, members) = (&self.state.placement, &self.state.members);
        let overdue = leading.timeouts.overdue(placement, members, self.now_ms, timeout_ms);
        if !overdue.is_empty() {
            info!(count = overdue.len(), "cancelled handovers");
            let _ = self.propose_upkeep(&Command::CallOff(overdue));
        }
    }

    /// Gives shards without a running owner away at once, and begins as many handovers as may be under way.
    pub(super) fn move_shards(&mut self) {
        let Some(leading) = &mut self.leading else { return };
        let room = self.options.policy.handovers_max.saturating_sub(self.state.placement.handovers().len());
        leading.planned.refresh(&self.state, &self.options.policy);
        let (mut now, mut begin) = (Vec::new(), Vec::new());
        while let Some(next) = leading.planned.moves.front() {
            let list = if next.reason == Reason::OwnerGone { &mut now } else { &mut begin };
            let most = if next.reason == Reason::OwnerGone { MOVES_MAX } else { room.min(MOVES_MAX) };
            if list.len() >= most {
                break;
            }
            let PlannedMove { shard, epoch, to, .. } =
                leading.planned.moves.pop_front().expect("it was seen");
            list.push(Move { shard, epoch, to });
        }
        let mut taken = true;
        if !now.is_empty() {
            info!(count = now.len(), "reassigning shards");
            taken &= self.propose_upkeep(&Command::Reassign(now)).is_ok();
        }
        if !begin.is_empty() {
            taken &= self.propose_upkeep(&Command::Begin(begin)).is_ok();
        }
        if let Some(leading) = self.leading.as_mut().filter(|_| !taken) {
            leading.planned = MoveQueue::default();
        }
    }

    /// Makes the chosen members voters and all others learners.
    pub(super) fn set_roles(&mut self) {
        let (Some(replica), Some(me)) = (&mut self.replica, self.own.peer()) else { return };
        let members = &self.state.members;
        let mut voters = voters_wanted(members, &self.state.voters, me, self.options.policy.voters_max);
        if !voters.contains(&me) {
            // A leader can't take its own vote away: another one will.
            if let Some(leading) = &self.leading {
                leading.hand_over(replica, &self.state, Some(me));
            }
            voters.insert(me);
        }
        let known = members.iter().filter(|(_, member)| member.phase != Phase::Left);
        let learners = known.map(|(_, member)| member.peer).filter(|peer| !voters.contains(peer)).collect();
        replica.propose_roles(&Roles { voters, learners });
    }
}

impl MoveQueue {
    /// Replans when the inputs have changed or the plan is complete.
    fn refresh(&mut self, state: &State, policy: &Policy) {
        let same = self.members.as_ref().is_some_and(|members| Arc::ptr_eq(members, &state.members))
            && self.frozen == state.frozen;
        if same && (!self.moves.is_empty() || self.planned_at == Some(state.version)) {
            return;
        }
        // The last handovers of a plan end one by one; planning after each would be for nothing.
        if same && !state.placement.handovers().is_empty() {
            return;
        }
        let situation =
            Situation { members: &state.members, placement: &state.placement, frozen: state.frozen, policy };
        self.moves = plan(situation).moves.into();
        self.members = Some(Arc::clone(&state.members));
        self.frozen = state.frozen;
        self.planned_at = Some(state.version);
    }
}
