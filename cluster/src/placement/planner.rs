//! Plans shard moves, as a pure function of members, placement and policy.
//!
//! The hash ring's proposal is used if it keeps loads within the allowed band. The planner makes the forced moves, then balances
//! with as few more as possible. It never moves a shard just to match the ring.

use crate::id::{Epoch, NodeId, ShardId};
use crate::membership::{Membership, Phase};
use crate::placement::Placement;
use crate::placement::policy::{Band, Policy};
use crate::ring::Ring;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The planner's input.
#[derive(Clone, Copy, Debug)]
pub struct Situation<'a> {
    pub members: &'a Membership,
    /// Who owns what, and what is on its way.
    pub placement: &'a Placement,
    /// Whether non-essential moves are suspended.
    pub frozen: bool,
    /// How shards are spread.
    pub policy: &'a Policy,
}

/// Why a shard should move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// Its owner is lost or gone: it moves at once, and there is nobody to hand it over.
    OwnerGone,
    /// Its owner is being drained.
    Draining,
    /// Its owner has more than it should, or the new one less.
    Balance {
        /// Shards of the owner before the move.
        from_count: usize,
        /// Shards of the new owner before the move.
        to_count: usize,
    },
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::OwnerGone => f.write_str("its owner is gone"),
            Reason::Draining => f.write_str("its owner is draining"),
            Reason::Balance { from_count, to_count } => {
                write!(f, "its owner has {from_count} shards, the new one {to_count}")
            }
        }
    }
}

/// One shard that should move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedMove {
    pub shard: ShardId,
    /// Its owner now.
    pub from: NodeId,
    /// The epoch of that owner: the move is void under another.
    pub epoch: Epoch,
    pub to: NodeId,
    pub reason: Reason,
}

/// The moves, in starting order, and any obstacles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub moves: Vec<PlannedMove>,
    /// What keeps other moves from being planned.
    pub notes: Vec<Note>,
}

/// Something that keeps shards where they are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// No member takes shards.
    NobodyTakes,
    /// The cluster is frozen.
    Frozen,
    /// Shards of a leaving member or an overloaded one that an operator has paused.
    Paused { count: usize },
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Note::NobodyTakes => f.write_str("no member accepts shards: uncordon one, or start another node"),
            Note::Frozen => f.write_str("the cluster is frozen: only shards without a running owner move"),
            Note::Paused { count } => write!(f, "{count} shards stay where they are because they are paused"),
        }
    }
}

/// What should move. The same situation gives the same plan on every node.
pub fn plan(situation: Situation<'_>) -> Plan {
    let takers: Vec<&NodeId> =
        situation.members.iter().filter(|(_, member)| member.takes_shards()).map(|(node, _)| node).collect();
    let groups = ShardGroups::of(situation, &takers);
    let mut notes = Vec::new();
    if situation.frozen {
        notes.push(Note::Frozen);
    }
    if takers.is_empty() {
        notes.push(Note::NobodyTakes);
        return Plan { moves: Vec::new(), notes };
    }
    let ring = Ring::of(&takers.iter().map(|node| (*node).clone()).collect::<Vec<_>>());
    let mut balancer = Balancer::new(situation, &takers, &groups, &ring);
    balancer.place(&groups.orphans, Reason::OwnerGone);
    if !situation.frozen {
        balancer.place(&groups.leaving, Reason::Draining);
        balancer.even_out(&groups.settled);
        if groups.stuck > 0 {
            notes.push(Note::Paused { count: groups.stuck });
        }
    }
    Plan { moves: balancer.moves, notes }
}

/// The shards by what may become of them.
#[derive(Default)]
struct ShardGroups {
    /// No running owner.
    orphans: Vec<ShardId>,
    /// With an owner that is being drained.
    leaving: Vec<ShardId>,
    /// With a taker, by its place among the takers; only those that may move.
    settled: Vec<Vec<ShardId>>,
    /// How many shards each taker has or is about to get.
    loads: Vec<usize>,
    /// Paused ones that would have to leave.
    stuck: usize,
}

impl ShardGroups {
    fn of(situation: Situation<'_>, takers: &[&NodeId]) -> ShardGroups {
        let places: BTreeMap<&NodeId, usize> = takers.iter().copied().zip(0..).collect();
        let Situation { members, placement, .. } = situation;
        let mut groups = ShardGroups {
            settled: vec![Vec::new(); takers.len()],
            loads: vec![0; takers.len()],
            ..ShardGroups::default()
        };
        for (shard, owner, _) in placement.owners() {
            let phase = members.get(owner).map_or(Phase::Left, |member| member.phase);
            if !phase.is_up() {
                groups.orphans.push(shard);
                continue;
            }
            if let Some(to) = placement.handovers().get(&shard) {
                if let Some(at) = places.get(to) {
                    groups.loads[*at] += 1;
                }
                continue;
            }
            let paused = placement.paused().contains(&shard);
            match places.get(owner) {
                Some(at) => {
                    groups.loads[*at] += 1;
                    if !paused {
                        groups.settled[*at].push(shard);
                    }
                }
                None if phase == Phase::Draining && paused => groups.stuck += 1,
                None if phase == Phase::Draining => groups.leaving.push(shard),
                None => {}
            }
        }
        groups
    }
}

/// Working state for balancing loads.
struct Balancer<'a> {
    placement: &'a Placement,
    takers: &'a [&'a NodeId],
    ring: &'a Ring,
    places: BTreeMap<&'a NodeId, usize>,
    band: Band,
    loads: Vec<usize>,
    by_load: BTreeSet<(usize, usize)>,
    /// Shards that have to be placed yet.
    homeless: usize,
    /// Shards that it takes to bring every taker to the low end of the band.
    lacking: usize,
    moves: Vec<PlannedMove>,
}

impl<'a> Balancer<'a> {
    fn new(situation: Situation<'a>, takers: &'a [&'a NodeId], groups: &ShardGroups, ring: &'a Ring) -> Self {
        let leaving = if situation.frozen { 0 } else { groups.leaving.len() };
        let homeless = groups.orphans.len() + leaving;
        let loads = groups.loads.clone();
        let band = situation.policy.band(loads.iter().sum::<usize>() + homeless, takers.len());
        Balancer {
            placement: situation.placement,
            takers,
            ring,
            places: takers.iter().copied().zip(0..).collect(),
            band,
            by_load: loads.iter().copied().zip(0..).collect(),
            lacking: loads.iter().map(|load| band.low.saturating_sub(*load)).sum(),
            loads,
            homeless,
            moves: Vec::new(),
        }
    }

    /// Assigns displaced shards to the ring's choice if it has capacity, or else to the least loaded node.
    fn place(&mut self, shards: &[ShardId], reason: Reason) {
        for shard in shards {
            let most = if self.homeless <= self.lacking { self.band.low } else { self.band.high };
            let proposed = self.ring.propose(*shard).and_then(|node| self.places.get(node)).copied();
            let to = proposed.filter(|at| self.loads[*at] < most).unwrap_or_else(|| self.least().1);
            self.homeless -= 1;
            self.push(*shard, to, reason);
            self.load(to, 1);
        }
    }

    /// Moves shards from the most to the least loaded nodes until all are within the band.
    fn even_out(&mut self, settled: &[Vec<ShardId>]) {
        let mut movable: Vec<MovableShards> = Vec::with_capacity(settled.len());
        for shards in settled {
            movable.push(MovableShards::of(shards));
        }
        loop {
            let most = self.by_load.iter().rev().find(|(_, at)| !movable[*at].is_empty()).copied();
            let (least, to) = self.least();
            let Some((most, from)) = most else { break };
            let uneven = most > self.band.high || least < self.band.low;
            if !uneven || most <= least + 1 {
                break;
            }
            let wanted =
                |shard: ShardId| self.ring.propose(shard).and_then(|node| self.places.get(node)).copied();
            let Some(shard) = movable[from].take_for(to, wanted) else { break };
            self.push(shard, to, Reason::Balance { from_count: most, to_count: least });
            self.load(to, 1);
            self.unload(from);
        }
    }

    fn least(&self) -> (usize, usize) {
        *self.by_load.first().expect("there are takers")
    }

    fn load(&mut self, at: usize, more: usize) {
        let load = self.loads[at];
        self.by_load.remove(&(load, at));
        if load < self.band.low {
            self.lacking -= 1;
        }
        self.loads[at] = load + more;
        self.by_load.insert((load + more, at));
    }

    fn unload(&mut self, at: usize) {
        let load = self.loads[at];
        self.by_load.remove(&(load, at));
        self.loads[at] = load - 1;
        self.by_load.insert((load - 1, at));
    }

    fn push(&mut self, shard: ShardId, to: usize, reason: Reason) {
        let owner = self.placement.owner(shard).expect("a shard of this placement");
        let to = self.takers[to].clone();
        self.moves.push(PlannedMove { shard, from: owner.node, epoch: owner.epoch, to, reason });
    }
}

/// A node's movable shards, lazily grouped by the ring's choice.
struct MovableShards {
    unsorted: Vec<ShardId>,
    by_taker: BTreeMap<usize, Vec<ShardId>>,
}

impl MovableShards {
    fn of(shards: &[ShardId]) -> MovableShards {
        MovableShards { unsorted: shards.to_vec(), by_taker: BTreeMap::new() }
    }

    fn is_empty(&self) -> bool {
        self.unsorted.is_empty() && self.by_taker.is_empty()
    }

    /// One that the ring proposes for `to`, else one that it proposes for somebody else.
    fn take_for(&mut self, to: usize, wanted: impl Fn(ShardId) -> Option<usize>) -> Option<ShardId> {
        for shard in self.unsorted.drain(..).rev() {
            self.by_taker.entry(wanted(shard).unwrap_or(usize::MAX)).or_default().push(shard);
        }
        let key = if self.by_taker.contains_key(&to) { to } else { *self.by_taker.first_key_value()?.0 };
        let shards = self.by_taker.get_mut(&key)?;
        let shard = shards.pop();
        if shards.is_empty() {
            self.by_taker.remove(&key);
        }
        shard
    }
}

#[cfg(test)]
mod tests;
