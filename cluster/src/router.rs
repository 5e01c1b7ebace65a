//! Routes a key to its shard and that shard's owner.

use crate::id::{Epoch, NodeId, ShardId};
use crate::placement::Placement;

/// A call's destination, and the epoch under which it was routed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The key's shard.
    pub shard: ShardId,
    /// The shard's owner.
    pub node: NodeId,
    /// The owner's epoch.
    pub epoch: Epoch,
}

impl Route {
    /// The route of a key under a placement.
    pub fn for_key(key: u64, placement: &Placement) -> Route {
        let shard = placement.shard_count().shard_of(key);
        Route::for_shard(shard, placement).expect("a placement has an owner for every shard of its count")
    }

    /// The route to a shard; `None` when there is no such shard.
    pub fn for_shard(shard: ShardId, placement: &Placement) -> Option<Route> {
        placement.owner(shard).map(|owner| Route { shard, node: owner.node, epoch: owner.epoch })
    }
}

#[cfg(test)]
mod tests {
    use crate::id::ShardCount;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn doubling_the_shard_count_splits_each_shard_in_two(key: u64, bits in 0u32..16) {
            let count = ShardCount::new(1 << bits).expect("a power of two");
            let doubled = ShardCount::new(2 << bits).expect("a power of two");
            prop_assert!(count.shard_of(key).0 < count.get());
            prop_assert_eq!(doubled.shard_of(key).0 / 2, count.shard_of(key).0);
        }
    }
}
