//! The replicated state machine.
//!
//! Applying a command is deterministic. An invalid command changes nothing and returns a [`Refusal`]. The driver proposes
//! commands, and [`crate::raft`] replicates them.

mod eviction;
mod operator;
mod refusal;

pub use refusal::Refusal;

use crate::command::{Admission, Command, Move};
use crate::health::Eviction;
use crate::id::{ClusterId, Epoch, Incarnation, NodeId, PeerId, ShardCount, ShardId};
use crate::membership::{Member, Membership, Phase};
use crate::placement::Placement;
use crate::release::{Release, V4};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The replicated state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub cluster: ClusterId,
    /// Incremented on every change, to detect stale plans.
    pub version: u64,
    /// The version of the last membership or operator change. An operator's view from then on is still valid, despite automatic
    /// handovers.
    #[serde(rename = "shaped_at", default)]
    pub last_reconfigured_version: u64,
    pub members: Arc<Membership>,
    pub placement: Arc<Placement>,
    /// The voters in Raft's configuration.
    pub voters: BTreeSet<PeerId>,
    /// Whether non-essential moves are suspended.
    pub frozen: bool,
    /// The id of the active playbook, if set.
    pub playbook: Option<String>,
    /// The cluster version, and the release that raised it.
    #[serde(default = "Release::first")]
    pub finalized: Release,
    /// Counts the changes of `playbook`, and fences turns as an epoch does. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activation: Option<u64>,
    /// Counts the rollbacks, each of which cancels the publications that began before it. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_count: Option<u64>,
}

impl State {
    /// The initial state, in which one node owns every shard.
    pub fn initial(cluster: ClusterId, shard_count: ShardCount, founder: &Admission) -> State {
        let mut members = Membership::default();
        let peer = members.next_peer();
        members.insert(founder.node.clone(), new_member(founder, peer, Phase::Active));
        State {
            cluster,
            version: 1,
            last_reconfigured_version: 1,
            members: Arc::new(members),
            placement: Arc::new(Placement::single_owner(&founder.node, Epoch(1), shard_count)),
            voters: [peer].into(),
            finalized: founder.release.clone(),
            frozen: false,
            playbook: None,
            activation: None,
            rollback_count: None,
        }
    }

    /// A placeholder until the node receives the real state. No member owns a shard.
    pub fn placeholder(shard_count: ShardCount) -> State {
        let placeholder_owner = NodeId::new("nobody").expect("a valid node id");
        State {
            cluster: ClusterId(0),
            version: 0,
            last_reconfigured_version: 0,
            members: Arc::default(),
            placement: Arc::new(Placement::single_owner(&placeholder_owner, Epoch(0), shard_count)),
            voters: BTreeSet::new(),
            finalized: Release::first(),
            frozen: false,
            playbook: None,
            activation: None,
            rollback_count: None,
        }
    }

    /// Applies a command. A no-op succeeds without incrementing the version. The result must depend only on the state and the command,
    /// never on the release, so that members running different releases agree.
    ///
    /// # Errors
    /// [`Refusal`], in which case the state is unchanged.
    pub fn apply(&mut self, command: &Command) -> Result<(), Refusal> {
        let changed = match command {
            Command::Admit(admission) => self.admit(admission)?,
            Command::Ready { node, incarnation } => self.transition_phase(node, *incarnation, |phase| {
                (phase == Phase::Joining).then_some(Phase::Active)
            }),
            Command::Lost { node, incarnation } => {
                self.transition_phase(node, *incarnation, |phase| phase.is_up().then_some(Phase::Lost))
            }
            Command::Reassign(moves) => self.reassign(moves),
            Command::BeginHandovers(moves) => self.begin_handovers(moves),
            Command::CompleteHandovers(shards) => self.end_handovers(shards, HandoverEnd::Moved),
            Command::CancelHandovers(shards) => self.end_handovers(shards, HandoverEnd::Cancelled),
            Command::Operator { request, seen_version } => self.apply_request(request, *seen_version)?,
            Command::StoreFinalized(release) => self.raise_finalized(release),
            Command::Evict { node, reason } => self.evict(node, reason),
            Command::Reinstate { node } => self.update_eviction(node, |eviction| eviction.reason = None),
            Command::ForgetEvictions { node } => self.update_eviction(node, |eviction| eviction.count = 0),
        };
        self.version += u64::from(changed);
        if changed && command.invalidates_operator_view() {
            self.last_reconfigured_version = self.version;
        }
        Ok(())
    }

    pub fn set_voters(&mut self, voters: BTreeSet<PeerId>) {
        if self.voters != voters {
            self.voters = voters;
            self.version += 1;
        }
    }

    fn raise_finalized(&mut self, release: &Release) -> bool {
        if release.version <= self.finalized.version {
            return false;
        }
        self.finalized = release.clone();
        true
    }

    fn admit(&mut self, admission: &Admission) -> Result<bool, Refusal> {
        if let Some(theirs) = admission.cluster.filter(|theirs| *theirs != self.cluster) {
            return Err(Refusal::WrongCluster { theirs, ours: self.cluster });
        }
        if admission.store_cluster != self.cluster {
            return Err(Refusal::OtherCluster { theirs: admission.store_cluster, ours: self.cluster });
        }
        admission.release.check_compatible(&self.finalized)?;
        let Some(existing) = self.members.get(&admission.node) else { return self.admit_new(admission) };
        let node = admission.node.clone();
        match (existing.disk == admission.disk, existing.phase) {
            (true, Phase::Left) => Err(Refusal::Removed { node }),
            (true, _) if admission.incarnation < existing.incarnation => {
                Err(Refusal::StaleIncarnation { node })
            }
            (true, phase) if admission.incarnation == existing.incarnation && phase != Phase::Lost => {
                Ok(false)
            }
            (true, _) => self.readmit(admission),
            (false, Phase::Left) => self.admit_new(admission),
            (false, Phase::Lost) => Err(Refusal::WipedDisk { node }),
            (false, _) => Err(Refusal::NodeIdInUse { node }),
        }
    }

    fn admit_new(&mut self, admission: &Admission) -> Result<bool, Refusal> {
        if admission.cluster.is_some() {
            // The node is a former member whose entry has since been evicted.
            return Err(Refusal::Removed { node: admission.node.clone() });
        }
        let is_full = self.members.get(&admission.node).is_none() && self.members.count() >= Membership::MAX;
        let evicted = is_full.then(|| self.members.oldest_removed(&self.voters).cloned());
        if evicted == Some(None) {
            return Err(Refusal::TooManyMembers);
        }
        let has_same_address =
            |(_, member): &(&NodeId, &Member)| member.phase.is_up() && member.address == admission.address;
        if let Some((other, _)) = self.members.iter().find(has_same_address) {
            return Err(Refusal::AddressInUse { address: admission.address.clone(), node: other.clone() });
        }
        let members = Arc::make_mut(&mut self.members);
        if let Some(node) = evicted.flatten() {
            members.remove(&node);
        }
        let peer = members.next_peer();
        members.insert(admission.node.clone(), new_member(admission, peer, Phase::Joining));
        Ok(true)
    }

    /// Readmits a member after a restart or lease expiry. Its shards get new epochs, which fences the old process's writes. A
    /// member without shards gets none until it has caught up.
    fn readmit(&mut self, admission: &Admission) -> Result<bool, Refusal> {
        let placement = Arc::make_mut(&mut self.placement);
        let owned_shards: Vec<ShardId> = placement
            .owners()
            .filter(|(_, owner, _)| **owner == admission.node)
            .map(|(shard, ..)| shard)
            .collect();
        if let Some(shard) = owned_shards.iter().find(|shard| placement.epoch(**shard) == Some(Epoch::MAX)) {
            return Err(Refusal::EpochsUsedUp { shard: *shard });
        }
        let phase = if owned_shards.is_empty() { Phase::Joining } else { Phase::Active };
        for shard in owned_shards {
            placement.assign(shard, &admission.node);
        }
        let members = Arc::make_mut(&mut self.members);
        let existing = members.get(&admission.node).expect("a readmitted member exists");
        let readmitted = Member {
            cordoned: existing.cordoned,
            eviction: existing.eviction.clone(),
            ..new_member(admission, existing.peer, phase)
        };
        members.insert(admission.node.clone(), readmitted);
        Ok(true)
    }

    fn transition_phase(
        &mut self,
        node: &NodeId,
        incarnation: Incarnation,
        next: impl Fn(Phase) -> Option<Phase>,
    ) -> bool {
        let existing = self.members.get(node).filter(|member| member.incarnation == incarnation);
        let Some(phase) = existing.and_then(|member| next(member.phase)) else { return false };
        let member = Arc::make_mut(&mut self.members).get_mut(node).expect("the member was found above");
        member.phase = phase;
        true
    }

    fn reassign(&mut self, moves: &[Move]) -> bool {
        self.apply_moves(moves, |placement, members, shard_move, owner| {
            let is_owner_down = !members.get(owner).is_some_and(|member| member.phase.is_up());
            let target_accepts = members.get(&shard_move.to).is_some_and(Member::accepts_shards);
            is_owner_down && target_accepts && placement.assign(shard_move.shard, &shard_move.to)
        })
    }

    fn begin_handovers(&mut self, moves: &[Move]) -> bool {
        if self.frozen {
            return false;
        }
        self.apply_moves(moves, |placement, members, shard_move, owner| {
            let target_accepts = members.get(&shard_move.to).is_some_and(Member::accepts_shards);
            let owner_can_hand_over =
                members.get(owner).is_some_and(|member| member.phase.is_up()) && *owner != shard_move.to;
            let is_movable = !placement.paused().contains(&shard_move.shard)
                && !placement.handovers().contains_key(&shard_move.shard);
            let is_valid =
                target_accepts && owner_can_hand_over && is_movable && shard_move.epoch < Epoch::MAX;
            if is_valid {
                placement.begin_handover(shard_move.shard, &shard_move.to);
            }
            is_valid
        })
    }

    /// Applies `change` to each move whose epoch is current. Returns whether anything changed.
    fn apply_moves(
        &mut self,
        moves: &[Move],
        change: impl Fn(&mut Placement, &Membership, &Move, &NodeId) -> bool,
    ) -> bool {
        let placement = Arc::make_mut(&mut self.placement);
        let mut changed = false;
        for shard_move in moves {
            let owner = placement.owner(shard_move.shard).filter(|owner| owner.epoch == shard_move.epoch);
            changed |= owner.is_some_and(|owner| change(placement, &self.members, shard_move, &owner.node));
        }
        changed
    }

    fn end_handovers(&mut self, shards: &[(ShardId, Epoch)], end: HandoverEnd) -> bool {
        let placement = Arc::make_mut(&mut self.placement);
        let mut changed = false;
        for (shard, epoch) in shards {
            let owner = placement.owner(*shard).filter(|owner| owner.epoch == *epoch);
            let (Some(owner), Some(to)) = (owner, placement.handovers().get(shard).cloned()) else {
                continue;
            };
            // If the target has gone down or is starting again, the owner keeps the shard.
            let is_target_up = self.members.get(&to).is_some_and(|member| {
                member.phase.is_up() && (member.phase != Phase::Joining || self.finalized.version < V4)
            });
            let next_owner = if end == HandoverEnd::Moved && is_target_up { to } else { owner.node };
            changed |= placement.assign(*shard, &next_owner);
        }
        changed
    }
}

/// How a handover ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HandoverEnd {
    Moved,
    Cancelled,
}

fn new_member(admission: &Admission, peer: PeerId, phase: Phase) -> Member {
    Member {
        peer,
        disk: admission.disk,
        incarnation: admission.incarnation,
        phase,
        cordoned: false,
        address: admission.address.clone(),
        zone: admission.zone.clone(),
        release: admission.release.clone(),
        eviction: Eviction::default(),
    }
}

#[cfg(test)]
mod tests;
