//! The replicated state machine.
//!
//! Applying a command is deterministic. An invalid command changes nothing and returns a [`Refusal`]. The driver proposes
//! commands, and [`crate::raft`] replicates them.

mod operator;
mod refusal;

pub use refusal::Refusal;

use crate::command::{Admission, Command, Move};
use crate::id::{ClusterId, Epoch, Incarnation, NodeId, PeerId, ShardCount, ShardId};
use crate::membership::{Member, Membership, Phase};
use crate::placement::Placement;
use crate::release::Release;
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
    #[serde(default)]
    pub shaped_at: u64,
    pub members: Arc<Membership>,
    pub placement: Arc<Placement>,
    /// Who votes, by raft's own configuration.
    pub voters: BTreeSet<PeerId>,
    /// Whether non-essential moves are suspended.
    pub frozen: bool,
    /// The id of the active playbook, if set.
    pub playbook: Option<String>,
    /// The cluster version, and the release that raised it.
    #[serde(default = "Release::first")]
    pub finalized: Release,
}

impl State {
    /// The initial state, in which one node owns every shard.
    pub fn born(cluster: ClusterId, shard_count: ShardCount, first: &Admission) -> State {
        let mut members = Membership::default();
        let peer = members.next_peer();
        members.insert(first.node.clone(), member_of(first, peer, Phase::Active));
        State {
            cluster,
            version: 1,
            shaped_at: 1,
            members: Arc::new(members),
            placement: Arc::new(Placement::single_owner(&first.node, Epoch(1), shard_count)),
            voters: [peer].into(),
            finalized: first.release.clone(),
            frozen: false,
            playbook: None,
        }
    }

    /// A placeholder until the node receives the real state. No member owns a shard.
    pub fn unknown(shard_count: ShardCount) -> State {
        let nobody = NodeId::new("nobody").expect("a name");
        State {
            cluster: ClusterId(0),
            version: 0,
            shaped_at: 0,
            members: Arc::default(),
            placement: Arc::new(Placement::single_owner(&nobody, Epoch(0), shard_count)),
            voters: BTreeSet::new(),
            finalized: Release::first(),
            frozen: false,
            playbook: None,
        }
    }

    /// Applies a command. A command that changes nothing is fine and leaves the version. What it does depends on the two alone, never
    /// on the program: members of two versions hold the same state.
    ///
    /// # Errors
    /// [`Refusal`], with no effect.
    pub fn apply(&mut self, command: &Command) -> Result<(), Refusal> {
        let changed = match command {
            Command::Admit(admission) => self.admit(admission)?,
            Command::Ready { node, incarnation } => self
                .turn_phase(node, *incarnation, |phase| (phase == Phase::Joining).then_some(Phase::Active)),
            Command::Lost { node, incarnation } => {
                self.turn_phase(node, *incarnation, |phase| phase.is_up().then_some(Phase::Lost))
            }
            Command::Reassign(moves) => self.reassign(moves),
            Command::BeginHandovers(moves) => self.begin(moves),
            Command::CompleteHandovers(shards) => self.end_handovers(shards, HandoverEnd::Moved),
            Command::CancelHandovers(shards) => self.end_handovers(shards, HandoverEnd::CalledOff),
            Command::Operator { request, seen_version } => self.operator(request, *seen_version)?,
        };
        self.version += u64::from(changed);
        if changed && command.invalidates_operator_view() {
            self.shaped_at = self.version;
        }
        Ok(())
    }

    pub fn set_voters(&mut self, voters: BTreeSet<PeerId>) {
        if self.voters != voters {
            self.voters = voters;
            self.version += 1;
        }
    }

    fn admit(&mut self, new: &Admission) -> Result<bool, Refusal> {
        if let Some(theirs) = new.cluster.filter(|theirs| *theirs != self.cluster) {
            return Err(Refusal::WrongCluster { theirs, ours: self.cluster });
        }
        if new.store_cluster != self.cluster {
            return Err(Refusal::OtherCluster { theirs: new.store_cluster, ours: self.cluster });
        }
        new.release.check_serves(&self.finalized)?;
        let Some(known) = self.members.get(&new.node) else { return self.admit_new(new) };
        let node = new.node.clone();
        match (known.disk == new.disk, known.phase) {
            (true, Phase::Left) => Err(Refusal::Removed { node }),
            (true, _) if new.incarnation < known.incarnation => Err(Refusal::OldStart { node }),
            (true, phase) if new.incarnation == known.incarnation && phase != Phase::Lost => Ok(false),
            (true, _) => self.admit_again(new),
            (false, Phase::Left) => self.admit_new(new),
            (false, Phase::Lost) => Err(Refusal::WipedDisk { node }),
            (false, _) => Err(Refusal::UsedId { node }),
        }
    }

    fn admit_new(&mut self, new: &Admission) -> Result<bool, Refusal> {
        if new.cluster.is_some() {
            // It was a member once, and left so long ago that nobody remembers it.
            return Err(Refusal::Removed { node: new.node.clone() });
        }
        let is_full = self.members.get(&new.node).is_none() && self.members.count() >= Membership::MAX;
        let forgotten = is_full.then(|| self.members.oldest_removed(&self.voters).cloned());
        if forgotten == Some(None) {
            return Err(Refusal::TooManyMembers);
        }
        let at_its_address =
            |(_, member): &(&NodeId, &Member)| member.phase.is_up() && member.address == new.address;
        if let Some((other, _)) = self.members.iter().find(at_its_address) {
            return Err(Refusal::UsedAddress { address: new.address.clone(), node: other.clone() });
        }
        let members = Arc::make_mut(&mut self.members);
        if let Some(node) = forgotten.flatten() {
            members.remove(&node);
        }
        let peer = members.next_peer();
        members.insert(new.node.clone(), member_of(new, peer, Phase::Joining));
        Ok(true)
    }

    /// Readmits a member after a restart or lease expiry. Its shards get new epochs, which fences the old process's writes. A
    /// member without shards gets none until it has caught up.
    fn admit_again(&mut self, new: &Admission) -> Result<bool, Refusal> {
        let placement = Arc::make_mut(&mut self.placement);
        let own: Vec<ShardId> =
            placement.owners().filter(|(_, owner, _)| **owner == new.node).map(|(shard, ..)| shard).collect();
        if let Some(shard) = own.iter().find(|shard| placement.epoch(**shard) == Some(Epoch::MAX)) {
            return Err(Refusal::EpochsUsedUp { shard: *shard });
        }
        let phase = if own.is_empty() { Phase::Joining } else { Phase::Active };
        for shard in own {
            placement.assign(shard, &new.node);
        }
        let members = Arc::make_mut(&mut self.members);
        let known = members.get(&new.node).expect("a member that is let in again");
        let again = Member { cordoned: known.cordoned, ..member_of(new, known.peer, phase) };
        members.insert(new.node.clone(), again);
        Ok(true)
    }

    fn turn_phase(&mut self, node: &NodeId, of: Incarnation, next: impl Fn(Phase) -> Option<Phase>) -> bool {
        let known = self.members.get(node).filter(|member| member.incarnation == of);
        let Some(phase) = known.and_then(|member| next(member.phase)) else { return false };
        let member = Arc::make_mut(&mut self.members).get_mut(node).expect("a member that was found");
        member.phase = phase;
        true
    }

    fn reassign(&mut self, moves: &[Move]) -> bool {
        self.for_each(moves, |placement, members, one, owner| {
            let gone = !members.get(owner).is_some_and(|member| member.phase.is_up());
            let takes = members.get(&one.to).is_some_and(Member::accepts_shards);
            gone && takes && placement.assign(one.shard, &one.to)
        })
    }

    fn begin(&mut self, moves: &[Move]) -> bool {
        if self.frozen {
            return false;
        }
        self.for_each(moves, |placement, members, one, owner| {
            let takes = members.get(&one.to).is_some_and(Member::accepts_shards);
            let gives = members.get(owner).is_some_and(|member| member.phase.is_up()) && *owner != one.to;
            let free =
                !placement.paused().contains(&one.shard) && !placement.handovers().contains_key(&one.shard);
            let fits = takes && gives && free && one.epoch < Epoch::MAX;
            if fits {
                placement.begin_handover(one.shard, &one.to);
            }
            fits
        })
    }

    /// Applies `change` to each move whose epoch is current. Returns whether anything changed.
    fn for_each(
        &mut self,
        moves: &[Move],
        change: impl Fn(&mut Placement, &Membership, &Move, &NodeId) -> bool,
    ) -> bool {
        let placement = Arc::make_mut(&mut self.placement);
        let mut changed = false;
        for one in moves {
            let owner = placement.owner(one.shard).filter(|owner| owner.epoch == one.epoch);
            changed |= owner.is_some_and(|owner| change(placement, &self.members, one, &owner.node));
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
            // A target that went away in the meantime must not get it: the owner goes on.
            let up = self.members.get(&to).is_some_and(|member| member.phase.is_up());
            let next = if end == HandoverEnd::Moved && up { to } else { owner.node };
            changed |= placement.assign(*shard, &next);
        }
        changed
    }
}

/// How a handover ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HandoverEnd {
    Moved,
    CalledOff,
}

fn member_of(admission: &Admission, peer: PeerId, phase: Phase) -> Member {
    Member {
        peer,
        disk: admission.disk,
        incarnation: admission.incarnation,
        phase,
        cordoned: false,
        address: admission.address.clone(),
        zone: admission.zone.clone(),
        release: admission.release.clone(),
    }
}

#[cfg(test)]
mod tests;
