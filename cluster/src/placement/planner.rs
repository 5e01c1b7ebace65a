//! Plans shard moves, as a pure function of members, placement and policy.
//!
//! The hash ring's proposal is used if it keeps loads within the allowed band. The planner makes the forced moves, then balances
//! with as few more as possible. It never moves a shard just to match the ring.

use crate::id::{Epoch, NodeId, ShardId};
use crate::membership::{Membership, Phase};
use crate::placement::Placement;
use crate::placement::policy::{LoadBand, Policy};
use crate::ring::Ring;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The planner's input.
#[derive(Clone, Copy, Debug)]
pub struct PlannerInput<'a> {
    pub members: &'a Membership,
    /// The current owners and handovers.
    pub placement: &'a Placement,
    /// Whether non-essential moves are suspended.
    pub frozen: bool,
    pub policy: &'a Policy,
}

/// The reason for a shard move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveReason {
    /// The owner is lost or removed, so the shard is reassigned without a handover.
    OwnerGone,
    /// Its owner is being drained.
    Draining,
    /// The owner is overloaded, or the target is underloaded.
    Balance {
        /// Shards of the owner before the move.
        from_count: usize,
        /// Shards of the new owner before the move.
        to_count: usize,
    },
    /// Its owner can't serve.
    Evicted,
}

impl fmt::Display for MoveReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MoveReason::OwnerGone => f.write_str("its owner is gone"),
            MoveReason::Draining => f.write_str("its owner is draining"),
            MoveReason::Evicted => f.write_str("its owner is evicted"),
            MoveReason::Balance { from_count, to_count } => {
                write!(f, "its owner has {from_count} shards, the new one {to_count}")
            }
        }
    }
}

/// One shard that should move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedMove {
    pub shard: ShardId,
    /// The current owner.
    pub from: NodeId,
    /// The current epoch. The move is skipped if it has changed.
    pub epoch: Epoch,
    pub to: NodeId,
    pub reason: MoveReason,
}

/// The moves, in starting order, and the conditions that block further moves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub moves: Vec<PlannedMove>,
    /// The reasons why further moves were not planned.
    pub blockers: Vec<PlanBlocker>,
}

/// A condition that prevents shards from moving.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlanBlocker {
    /// No member accepts shards.
    NoEligibleMember,
    /// The cluster is frozen.
    Frozen,
    /// An operator has paused shards that would otherwise have to move.
    Paused { count: usize },
}

impl fmt::Display for PlanBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PlanBlocker::NoEligibleMember => {
                f.write_str("no member accepts shards: uncordon one, or start another node")
            }
            PlanBlocker::Frozen => {
                f.write_str("the cluster is frozen: only shards without a running owner move")
            }
            PlanBlocker::Paused { count } => {
                write!(f, "{count} shards stay where they are because they are paused")
            }
        }
    }
}

/// Plans the shard moves. Deterministic, so every node gets the same plan from the same input.
pub fn plan(input: PlannerInput<'_>) -> Plan {
    let targets: Vec<&NodeId> =
        input.members.iter().filter(|(_, member)| member.accepts_shards()).map(|(node, _)| node).collect();
    let groups = ShardGroups::new(input, &targets);
    let mut blockers = Vec::new();
    if input.frozen {
        blockers.push(PlanBlocker::Frozen);
    }
    if targets.is_empty() {
        blockers.push(PlanBlocker::NoEligibleMember);
        return Plan { moves: Vec::new(), blockers };
    }
    let ring = Ring::new(&targets.iter().map(|node| (*node).clone()).collect::<Vec<_>>());
    let mut balancer = Balancer::new(input, &targets, &groups, &ring);
    balancer.assign(&groups.orphans, MoveReason::OwnerGone);
    if !input.frozen {
        balancer.assign(&groups.evicted, MoveReason::Evicted);
        balancer.assign(&groups.leaving, MoveReason::Draining);
        balancer.rebalance(&groups.movable_by_target);
        if groups.stuck > 0 {
            blockers.push(PlanBlocker::Paused { count: groups.stuck });
        }
    }
    Plan { moves: balancer.moves, blockers }
}

/// The shards, grouped by whether they must or may move. A target is a member that accepts shards.
#[derive(Default)]
struct ShardGroups {
    /// Shards without a live owner.
    orphans: Vec<ShardId>,
    /// Shards whose owner is evicted.
    evicted: Vec<ShardId>,
    /// Shards whose owner is draining.
    leaving: Vec<ShardId>,
    /// Each target's movable shards, by target index.
    movable_by_target: Vec<Vec<ShardId>>,
    /// Each target's shard count, including incoming handovers.
    loads: Vec<usize>,
    /// The number of paused shards on draining or evicted nodes.
    stuck: usize,
}

impl ShardGroups {
    fn new(input: PlannerInput<'_>, targets: &[&NodeId]) -> ShardGroups {
        let target_indices: BTreeMap<&NodeId, usize> = targets.iter().copied().zip(0..).collect();
        let PlannerInput { members, placement, .. } = input;
        let mut groups = ShardGroups {
            movable_by_target: vec![Vec::new(); targets.len()],
            loads: vec![0; targets.len()],
            ..ShardGroups::default()
        };
        for (shard, owner, _) in placement.owners() {
            let phase = members.get(owner).map_or(Phase::Left, |member| member.phase);
            if !phase.is_up() {
                groups.orphans.push(shard);
                continue;
            }
            if let Some(to) = placement.handovers().get(&shard) {
                if let Some(index) = target_indices.get(to) {
                    groups.loads[*index] += 1;
                }
                continue;
            }
            let paused = placement.paused().contains(&shard);
            match target_indices.get(owner) {
                Some(index) => {
                    groups.loads[*index] += 1;
                    if !paused {
                        groups.movable_by_target[*index].push(shard);
                    }
                }
                None if phase != Phase::Draining && !members.is_evicted(owner) => {}
                None if paused => groups.stuck += 1,
                None if members.is_evicted(owner) => groups.evicted.push(shard),
                None => groups.leaving.push(shard),
            }
        }
        groups
    }
}

/// Working state for balancing loads.
struct Balancer<'a> {
    placement: &'a Placement,
    targets: &'a [&'a NodeId],
    ring: &'a Ring,
    target_indices: BTreeMap<&'a NodeId, usize>,
    band: LoadBand,
    loads: Vec<usize>,
    by_load: BTreeSet<(usize, usize)>,
    /// The number of shards still to be assigned.
    unassigned: usize,
    /// The number of shards needed to bring every target up to the band's lower bound.
    deficit: usize,
    moves: Vec<PlannedMove>,
}

impl<'a> Balancer<'a> {
    fn new(input: PlannerInput<'a>, targets: &'a [&'a NodeId], groups: &ShardGroups, ring: &'a Ring) -> Self {
        let leaving = if input.frozen { 0 } else { groups.evicted.len() + groups.leaving.len() };
        let unassigned = groups.orphans.len() + leaving;
        let loads = groups.loads.clone();
        let band = input.policy.band(loads.iter().sum::<usize>() + unassigned, targets.len());
        Balancer {
            placement: input.placement,
            targets,
            ring,
            target_indices: targets.iter().copied().zip(0..).collect(),
            band,
            by_load: loads.iter().copied().zip(0..).collect(),
            deficit: loads.iter().map(|load| band.low.saturating_sub(*load)).sum(),
            loads,
            unassigned,
            moves: Vec::new(),
        }
    }

    /// Assigns displaced shards to the ring's choice if it has capacity, or else to the least loaded node.
    fn assign(&mut self, shards: &[ShardId], reason: MoveReason) {
        for shard in shards {
            let capacity = if self.unassigned <= self.deficit { self.band.low } else { self.band.high };
            let proposed = self.ring.propose(*shard).and_then(|node| self.target_indices.get(node)).copied();
            let to = proposed
                .filter(|index| self.loads[*index] < capacity)
                .unwrap_or_else(|| self.least_loaded().1);
            self.unassigned -= 1;
            self.push(*shard, to, reason);
            self.add_load(to, 1);
        }
    }

    /// Moves shards from the most to the least loaded nodes until all are within the band.
    fn rebalance(&mut self, movable_by_target: &[Vec<ShardId>]) {
        let mut movable: Vec<MovableShards> = Vec::with_capacity(movable_by_target.len());
        for shards in movable_by_target {
            movable.push(MovableShards::new(shards));
        }
        loop {
            let most_loaded =
                self.by_load.iter().rev().find(|(_, index)| !movable[*index].is_empty()).copied();
            let (min_load, to) = self.least_loaded();
            let Some((max_load, from)) = most_loaded else { break };
            let uneven = max_load > self.band.high || min_load < self.band.low;
            if !uneven || max_load <= min_load + 1 {
                break;
            }
            let ring_choice = |shard: ShardId| {
                self.ring.propose(shard).and_then(|node| self.target_indices.get(node)).copied()
            };
            let Some(shard) = movable[from].take_for(to, ring_choice) else { break };
            self.push(shard, to, MoveReason::Balance { from_count: max_load, to_count: min_load });
            self.add_load(to, 1);
            self.remove_load(from);
        }
    }

    fn least_loaded(&self) -> (usize, usize) {
        *self.by_load.first().expect("there is at least one target")
    }

    fn add_load(&mut self, index: usize, count: usize) {
        let load = self.loads[index];
        self.by_load.remove(&(load, index));
        if load < self.band.low {
            self.deficit -= 1;
        }
        self.loads[index] = load + count;
        self.by_load.insert((load + count, index));
    }

    fn remove_load(&mut self, index: usize) {
        let load = self.loads[index];
        self.by_load.remove(&(load, index));
        self.loads[index] = load - 1;
        self.by_load.insert((load - 1, index));
    }

    fn push(&mut self, shard: ShardId, to: usize, reason: MoveReason) {
        let owner = self.placement.owner(shard).expect("a shard of this placement");
        let to = self.targets[to].clone();
        self.moves.push(PlannedMove { shard, from: owner.node, epoch: owner.epoch, to, reason });
    }
}

/// A node's movable shards, lazily grouped by the ring's choice.
struct MovableShards {
    unsorted: Vec<ShardId>,
    by_target: BTreeMap<usize, Vec<ShardId>>,
}

impl MovableShards {
    fn new(shards: &[ShardId]) -> MovableShards {
        MovableShards { unsorted: shards.to_vec(), by_target: BTreeMap::new() }
    }

    fn is_empty(&self) -> bool {
        self.unsorted.is_empty() && self.by_target.is_empty()
    }

    /// Takes a shard, preferring one that the ring proposes for `to`.
    fn take_for(&mut self, to: usize, ring_choice: impl Fn(ShardId) -> Option<usize>) -> Option<ShardId> {
        for shard in self.unsorted.drain(..).rev() {
            self.by_target.entry(ring_choice(shard).unwrap_or(usize::MAX)).or_default().push(shard);
        }
        let key = if self.by_target.contains_key(&to) { to } else { *self.by_target.first_key_value()?.0 };
        let shards = self.by_target.get_mut(&key)?;
        let shard = shards.pop();
        if shards.is_empty() {
            self.by_target.remove(&key);
        }
        shard
    }
}

#[cfg(test)]
mod tests;
