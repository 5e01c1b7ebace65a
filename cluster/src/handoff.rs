//! The shard handover protocol: begin, drain, confirm, commit, forward.
//!
//! When the placement marks a shard as moving, its owner parks new calls, finishes those in flight and confirms. The commit
//! assigns the new owner under the next epoch, so ownership never overlaps and no call is dropped. On a timeout or a failed
//! target, the old owner keeps the shard under the next epoch, which invalidates a late confirmation.
//!
//! [`changes`] derives a node's actions from two placements. [`HandoverTimeouts`] tracks the leader's timeouts.

use crate::id::{Epoch, NodeId, ShardId};
use crate::membership::Membership;
use crate::placement::Placement;
use crate::router::Route;
use std::collections::BTreeMap;

/// An action that a node must take for one shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwnershipChange {
    /// Serve the shard under this epoch, after discarding any in-memory state from an older one.
    TakeOver {
        shard: ShardId,
        /// The epoch to serve it under.
        epoch: Epoch,
        /// The previous owner, as last seen by this node.
        from: Option<NodeId>,
    },
    /// Park new calls, finish the turns in flight, and then call `confirm_handover(shard, epoch)`.
    HandOff {
        shard: ShardId,
        /// The epoch under which it was served.
        epoch: Epoch,
        /// The next owner.
        to: NodeId,
    },
    /// Another node owns the shard: discard its in-memory state and forward the parked calls.
    Stop {
        shard: ShardId,
        /// The new owner.
        to: Route,
    },
}

/// Returns the actions that `node` must take between two placements. `before` is `None` for the first placement.
///
/// Intermediate placements may be skipped.
pub fn changes(before: Option<&Placement>, after: &Placement, node: &NodeId) -> Vec<OwnershipChange> {
    let mut changes = Vec::new();
    for (shard, owner, epoch) in after.owners() {
        let previous_epoch = before.and_then(|before| before.owned_epoch(shard, node));
        if owner != node {
            if previous_epoch.is_some() {
                changes
                    .push(OwnershipChange::Stop { shard, to: Route { shard, node: owner.clone(), epoch } });
            }
            continue;
        }
        if previous_epoch != Some(epoch) {
            let from = before.and_then(|before| before.owner(shard)).map(|owner| owner.node);
            changes.push(OwnershipChange::TakeOver { shard, epoch, from });
        }
        let target = after.handovers().get(&shard);
        let already_reported = previous_epoch == Some(epoch)
            && before.is_some_and(|before| before.handovers().get(&shard) == target);
        if let Some(to) = target.filter(|_| !already_reported) {
            changes.push(OwnershipChange::HandOff { shard, epoch, to: to.clone() });
        }
    }
    changes
}

/// How long the leader has waited for each handover.
#[derive(Clone, Debug, Default)]
pub struct HandoverTimeouts {
    seen_at_ms: BTreeMap<(ShardId, Epoch), u64>,
}

impl HandoverTimeouts {
    /// Returns the handovers to cancel: those unconfirmed for `timeout_ms`, and those whose target is down.
    pub fn overdue(
        &mut self,
        placement: &Placement,
        members: &Membership,
        now_ms: u64,
        timeout_ms: u64,
    ) -> Vec<(ShardId, Epoch)> {
        let epoch_of = |shard: &ShardId| placement.epoch(*shard).expect("a shard of this placement");
        let in_progress: BTreeMap<(ShardId, Epoch), &NodeId> =
            placement.handovers().iter().map(|(shard, to)| ((*shard, epoch_of(shard)), to)).collect();
        self.seen_at_ms.retain(|key, _| in_progress.contains_key(key));
        let overdue = |(key, to): (&(ShardId, Epoch), &&NodeId)| {
            let since = *self.seen_at_ms.entry(*key).or_insert(now_ms);
            let target_up = members.get(to).is_some_and(|member| member.phase.is_up());
            (!target_up || now_ms >= since.saturating_add(timeout_ms)).then_some(*key)
        };
        in_progress.iter().filter_map(overdue).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::ShardCount;

    fn node(name: &str) -> NodeId {
        NodeId::new(name).expect("valid node name")
    }

    #[test]
    fn each_ownership_change_is_reported_once() {
        let a = node("a");
        let b = node("b");
        let shard = ShardId(0);
        let first = Placement::single_owner(&a, Epoch(1), ShardCount::new(1).expect("a power of two"));
        let mut handing_over = first.clone();
        handing_over.begin_handover(shard, &b);
        let mut moved = handing_over.clone();
        moved.assign(shard, &b);
        let mut moved_back = moved.clone();
        moved_back.assign(shard, &a);

        let take_over = |epoch, from: Option<&NodeId>| OwnershipChange::TakeOver {
            shard,
            epoch: Epoch(epoch),
            from: from.cloned(),
        };
        let hand_off = OwnershipChange::HandOff { shard, epoch: Epoch(1), to: b.clone() };
        let stop = OwnershipChange::Stop { shard, to: Route { shard, node: b.clone(), epoch: Epoch(2) } };
        let check = |before: Option<&Placement>,
                     after: &Placement,
                     local_node: &NodeId,
                     expected: &[OwnershipChange]| {
            assert_eq!(changes(before, after, local_node), expected);
        };
        check(None, &first, &a, &[take_over(1, None)]);
        check(None, &handing_over, &a, &[take_over(1, None), hand_off.clone()]);
        check(Some(&first), &first, &a, &[]);
        check(Some(&first), &handing_over, &a, &[hand_off]);
        check(Some(&handing_over), &handing_over, &a, &[]);
        check(Some(&handing_over), &moved, &a, &[stop]);
        check(Some(&handing_over), &moved, &b, &[take_over(2, Some(&a))]);
        check(Some(&first), &moved_back, &a, &[take_over(3, Some(&a))]);
        check(Some(&handing_over), &moved_back, &a, &[take_over(3, Some(&a))]);
    }

    #[test]
    fn unconfirmed_handover_is_cancelled_after_the_timeout() {
        let a = node("a");
        let b = node("b");
        let mut placement =
            Placement::single_owner(&a, Epoch(1), ShardCount::new(2).expect("a power of two"));
        placement.begin_handover(ShardId(1), &b);
        let no_members = Membership::default();
        let mut timeouts = HandoverTimeouts::default();
        assert_eq!(
            timeouts.overdue(&placement, &no_members, 0, 100),
            [(ShardId(1), Epoch(1))],
            "the target is not a member"
        );
        let mut members = Membership::default();
        let phase = crate::membership::Phase::Active;
        let member = crate::membership::Member {
            peer: crate::id::PeerId(2),
            disk: crate::id::DiskId(2),
            incarnation: crate::id::Incarnation(1),
            phase,
            cordoned: false,
            eviction: Default::default(),
            release: crate::Release::first(),
            address: String::new(),
            zone: String::new(),
        };
        members.insert(b, member);
        let mut timeouts = HandoverTimeouts::default();
        assert!(timeouts.overdue(&placement, &members, 5, 100).is_empty());
        assert!(timeouts.overdue(&placement, &members, 104, 100).is_empty());
        assert_eq!(timeouts.overdue(&placement, &members, 105, 100), [(ShardId(1), Epoch(1))]);
    }
}
