//! The consistent-hash ring: proposes an owner for each shard, so that few move when a node comes or goes.
//!
//! The ring is advisory. The committed placement decides ownership.

use crate::id::{NodeId, ShardCount, ShardId};
use hashring::HashRing;

/// Virtual nodes per node. With 128, loads differ by a few tens of percent, and the planner balances the rest.
const POINTS_PER_NODE: usize = 128;

/// A consistent-hash ring of nodes.
pub struct Ring(HashRing<Point>);

#[derive(Clone, Hash)]
struct Point {
    node: NodeId,
    number: usize,
}

impl Ring {
    /// A ring of these nodes; their order does not matter.
    pub fn new(nodes: &[NodeId]) -> Self {
        let mut ring = HashRing::new();
        for node in nodes {
            ring.batch_add((0..POINTS_PER_NODE).map(|number| Point { node: node.clone(), number }).collect());
        }
        Ring(ring)
    }

    /// The node proposed for a shard; `None` on an empty ring.
    pub fn propose(&self, shard: ShardId) -> Option<&NodeId> {
        self.0.get(&shard).map(|point| &point.node)
    }

    /// The node proposed for each shard, in order; empty for an empty ring.
    pub fn propose_all(&self, shard_count: ShardCount) -> Vec<&NodeId> {
        (0..shard_count.get()).filter_map(|shard| self.propose(ShardId(shard))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(count: usize) -> Vec<NodeId> {
        (0..count).map(|n| NodeId::new(&format!("n{n}")).expect("valid node name")).collect()
    }

    #[test]
    fn adding_a_node_moves_shards_only_to_it() {
        let shards = ShardCount::new(4096).expect("a power of two");
        let before = nodes(4);
        let after = nodes(5);
        let old = Ring::new(&before);
        let new = Ring::new(&after);
        let mut moved = 0;
        for (old_owner, new_owner) in old.propose_all(shards).into_iter().zip(new.propose_all(shards)) {
            if old_owner != new_owner {
                assert_eq!(new_owner.as_str(), "n4", "shards should move only to the new node");
                moved += 1;
            }
        }
        assert!((400..1300).contains(&moved), "about a fifth should move: {moved}");
    }

    #[test]
    fn empty_ring_proposes_no_owner() {
        assert!(Ring::new(&[]).propose(ShardId(1)).is_none());
    }
}
