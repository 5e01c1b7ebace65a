//! The committed owner and epoch of each shard.
//!
//! For changes, see [`crate::state`]; for rebalancing, [`planner`].

pub mod planner;
pub mod policy;

use crate::id::{Epoch, NodeId, ShardCount, ShardId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A shard's owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    pub node: NodeId,
    /// The epoch under which it owns the shard.
    pub epoch: Epoch,
}

/// The owner of every shard. Invariant I1: a shard has one owner per epoch, because every change of owner starts a new epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    shard_count: ShardCount,
    /// The interned names of current and former owners, which slots refer to by index.
    nodes: Vec<NodeId>,
    slots: Vec<Slot>,
    handovers: BTreeMap<ShardId, NodeId>,
    paused: BTreeSet<ShardId>,
}

/// A shard's owner index and epoch. Compact, since there are many shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Slot(u16, u32);

impl Placement {
    /// Assigns every shard to one node under one epoch.
    pub fn single_owner(node: &NodeId, epoch: Epoch, shard_count: ShardCount) -> Self {
        let slot = Slot(0, epoch_to_u32(epoch));
        Placement {
            shard_count,
            nodes: vec![node.clone()],
            slots: vec![slot; shard_count.get() as usize],
            handovers: BTreeMap::new(),
            paused: BTreeSet::new(),
        }
    }

    pub fn shard_count(&self) -> ShardCount {
        self.shard_count
    }

    /// The owner of a shard; `None` when there is no such shard.
    pub fn owner(&self, shard: ShardId) -> Option<Owner> {
        let slot = self.slots.get(shard.0 as usize)?;
        Some(Owner { node: self.node(*slot).clone(), epoch: Epoch(u64::from(slot.1)) })
    }

    /// The epoch of a shard; `None` when there is no such shard.
    pub fn epoch(&self, shard: ShardId) -> Option<Epoch> {
        self.slots.get(shard.0 as usize).map(|slot| Epoch(u64::from(slot.1)))
    }

    /// The epoch under which `node` owns the shard; `None` when another does.
    pub fn owned_epoch(&self, shard: ShardId, node: &NodeId) -> Option<Epoch> {
        let slot = self.slots.get(shard.0 as usize)?;
        (self.node(*slot) == node).then_some(Epoch(u64::from(slot.1)))
    }

    /// All shards with their owners, in order.
    pub fn owners(&self) -> impl Iterator<Item = (ShardId, &NodeId, Epoch)> {
        let numbered = (0..).map(ShardId).zip(&self.slots);
        numbered.map(|(shard, slot)| (shard, self.node(*slot), Epoch(u64::from(slot.1))))
    }

    pub fn count_owned_by(&self, node: &NodeId) -> usize {
        let Some(index) = self.nodes.iter().position(|name| name == node) else { return 0 };
        self.slots.iter().filter(|slot| usize::from(slot.0) == index).count()
    }

    /// The target node of each handover in progress.
    pub fn handovers(&self) -> &BTreeMap<ShardId, NodeId> {
        &self.handovers
    }

    /// Shards that an operator has pinned to their owners.
    pub fn paused(&self) -> &BTreeSet<ShardId> {
        &self.paused
    }

    /// Assigns a shard to a node under the next epoch, ending any handover. Returns `false` without effect if the shard does not exist or
    /// its epochs are exhausted.
    pub(crate) fn assign(&mut self, shard: ShardId, node: &NodeId) -> bool {
        let Some(next) = self.epoch(shard).and_then(Epoch::next) else { return false };
        let Some(index) = self.intern(node) else { return false };
        self.slots[shard.0 as usize] = Slot(index, epoch_to_u32(next));
        self.handovers.remove(&shard);
        true
    }

    /// Marks a handover as started.
    pub(crate) fn begin_handover(&mut self, shard: ShardId, to: &NodeId) {
        self.handovers.insert(shard, to.clone());
    }

    /// Pauses a shard or ends its pause.
    pub(crate) fn set_paused(&mut self, shard: ShardId, pause: Pause) {
        match pause {
            Pause::On => self.paused.insert(shard),
            Pause::Off => self.paused.remove(&shard),
        };
    }

    fn node(&self, slot: Slot) -> &NodeId {
        &self.nodes[usize::from(slot.0)]
    }

    /// Interns a node name. If the table is full, drops unused names first.
    fn intern(&mut self, node: &NodeId) -> Option<u16> {
        if let Some(index) = self.nodes.iter().position(|name| name == node) {
            return u16::try_from(index).ok();
        }
        if self.nodes.len() >= NAMES_MAX {
            self.drop_unused_names();
        }
        let index = u16::try_from(self.nodes.len()).ok()?;
        self.nodes.push(node.clone());
        Some(index)
    }

    fn drop_unused_names(&mut self) {
        let used: BTreeSet<u16> = self.slots.iter().map(|slot| slot.0).collect();
        let new_indices: BTreeMap<u16, u16> = used.iter().copied().zip(0..).collect();
        self.nodes = used.iter().map(|index| self.nodes[usize::from(*index)].clone()).collect();
        for slot in &mut self.slots {
            slot.0 = new_indices[&slot.0];
        }
    }
}

/// The number of interned names at which unused ones are dropped. Exceeds the member limit.
const NAMES_MAX: usize = 4_096;

/// Whether a shard is pinned to its owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pause {
    On,
    Off,
}

/// Epochs fit in 32 bits: they are bounded by [`Epoch::MAX`], and a standalone node's grow by only one per start.
fn epoch_to_u32(epoch: Epoch) -> u32 {
    u32::try_from(epoch.0).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn node(n: usize) -> NodeId {
        NodeId::new(&format!("n{n}")).expect("valid node name")
    }

    proptest! {
        #[test]
        fn every_change_of_owner_is_a_new_epoch_of_that_shard_alone(assignments in prop::collection::vec((0u32..8, 0usize..5), 0..60)) {
            let shards = ShardCount::new(8).expect("a power of two");
            let mut placement = Placement::single_owner(&node(0), Epoch(1), shards);
            for (shard, to) in assignments {
                let before = placement.clone();
                prop_assert!(placement.assign(ShardId(shard), &node(to)));
                for (shard_id, owner, epoch) in placement.owners() {
                    let previous = before.owner(shard_id).expect("a shard");
                    if shard_id.0 == shard {
                        prop_assert_eq!((owner, epoch.0), (&node(to), previous.epoch.0 + 1));
                    } else {
                        prop_assert_eq!((owner, epoch), (&previous.node, previous.epoch));
                    }
                }
            }
        }
    }

    #[test]
    fn epochs_stop_at_the_highest_that_a_store_can_represent() {
        let mut placement =
            Placement::single_owner(&node(0), Epoch::MAX, ShardCount::new(1).expect("a power of two"));
        assert!(!placement.assign(ShardId(0), &node(1)));
        assert_eq!(placement.owned_epoch(ShardId(0), &node(0)), Some(Epoch::MAX));
    }

    #[test]
    fn unused_node_names_are_reclaimed() {
        let mut placement =
            Placement::single_owner(&node(0), Epoch(1), ShardCount::new(2).expect("a power of two"));
        for n in 0..NAMES_MAX + 10 {
            assert!(placement.assign(ShardId(1), &node(n)));
        }
        assert!(placement.nodes.len() <= NAMES_MAX);
        assert_eq!(placement.owner(ShardId(1)).expect("owned").node, node(NAMES_MAX + 9));
        assert_eq!(placement.owner(ShardId(0)).expect("owned").node, node(0));
    }
}
