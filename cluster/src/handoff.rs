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

/// What a node has to do about one shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwnershipChange {
    /// Serve the shard under this epoch. Whatever is in memory from an older one has to be forgotten first.
    TakeOver {
        shard: ShardId,
        /// The epoch to serve it under.
        epoch: Epoch,
        /// Who owned it before, as far as this node has seen.
        from: Option<NodeId>,
    },
    /// Park new calls, finish the turns in flight, then confirm by `released(shard, epoch)`.
    HandOff {
        shard: ShardId,
        /// The epoch under which it was served.
        epoch: Epoch,
        /// Who is to get it.
        to: NodeId,
    },
    /// The shard belongs to another: forget what is in memory, forward what was parked.
    Stop {
        shard: ShardId,
        /// The new owner.
        to: Route,
    },
}

/// What `me` has to do to get from one placement to a later one; `None` before it has seen any.
///
/// Compares only the two, so placements in between may be missed.
pub fn changes(before: Option<&Placement>, after: &Placement, me: &NodeId) -> Vec<OwnershipChange> {
    let mut changes = Vec::new();
    for (shard, owner, epoch) in after.owners() {
        let was = before.and_then(|before| before.owned(shard, me));
        if owner != me {
            if was.is_some() {
                changes
                    .push(OwnershipChange::Stop { shard, to: Route { shard, node: owner.clone(), epoch } });
            }
            continue;
        }
        if was != Some(epoch) {
            let from = before.and_then(|before| before.owner(shard)).map(|owner| owner.node);
            changes.push(OwnershipChange::TakeOver { shard, epoch, from });
        }
        let leaving = after.handovers().get(&shard);
        let known =
            was == Some(epoch) && before.is_some_and(|before| before.handovers().get(&shard) == leaving);
        if let Some(to) = leaving.filter(|_| !known) {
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
    /// Handovers to call off: not confirmed for `timeout_ms`, or to a node that is no longer up.
    pub fn overdue(
        &mut self,
        placement: &Placement,
        members: &Membership,
        now_ms: u64,
        timeout_ms: u64,
    ) -> Vec<(ShardId, Epoch)> {
        let epoch_of = |shard: &ShardId| placement.epoch(*shard).expect("a shard of this placement");
        let under_way: BTreeMap<(ShardId, Epoch), &NodeId> =
            placement.handovers().iter().map(|(shard, to)| ((*shard, epoch_of(shard)), to)).collect();
        self.seen_at_ms.retain(|key, _| under_way.contains_key(key));
        let overdue = |(key, to): (&(ShardId, Epoch), &&NodeId)| {
            let since = *self.seen_at_ms.entry(*key).or_insert(now_ms);
            let target_up = members.get(to).is_some_and(|member| member.phase.is_up());
            (!target_up || now_ms >= since.saturating_add(timeout_ms)).then_some(*key)
        };
        under_way.iter().filter_map(overdue).collect()
    }

    /// Forgets everything: another term has begun.
    pub fn reset(&mut self) {
        self.seen_at_ms.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::ShardCount;

    fn node(name: &str) -> NodeId {
        NodeId::new(name).expect("a name")
    }

    #[test]
    fn each_ownership_change_is_reported_once() {
        let (a, b) = (node("a"), node("b"));
        let shard = ShardId(0);
        let first = Placement::all_on(&a, Epoch(1), ShardCount::new(1).expect("one"));
        let mut leaving = first.clone();
        leaving.begin(shard, &b);
        let mut moved = leaving.clone();
        moved.give(shard, &b);
        let mut back = moved.clone();
        back.give(shard, &a);

        let take = |epoch, from: Option<&NodeId>| OwnershipChange::TakeOver {
            shard,
            epoch: Epoch(epoch),
            from: from.cloned(),
        };
        let hand = OwnershipChange::HandOff { shard, epoch: Epoch(1), to: b.clone() };
        let stop = OwnershipChange::Stop { shard, to: Route { shard, node: b.clone(), epoch: Epoch(2) } };
        let check =
            |before: Option<&Placement>, after: &Placement, me: &NodeId, expected: &[OwnershipChange]| {
                assert_eq!(changes(before, after, me), expected);
            };
        check(None, &first, &a, &[take(1, None)]);
        check(None, &leaving, &a, &[take(1, None), hand.clone()]);
        check(Some(&first), &first, &a, &[]);
        check(Some(&first), &leaving, &a, &[hand]);
        check(Some(&leaving), &leaving, &a, &[]);
        check(Some(&leaving), &moved, &a, &[stop]);
        check(Some(&leaving), &moved, &b, &[take(2, Some(&a))]);
        check(Some(&first), &back, &a, &[take(3, Some(&a))]);
        check(Some(&leaving), &back, &a, &[take(3, Some(&a))]);
    }

    #[test]
    fn a_handover_nobody_confirms_is_called_off_once_its_time_is_over() {
        let (a, b) = (node("a"), node("b"));
        let mut placement = Placement::all_on(&a, Epoch(1), ShardCount::new(2).expect("two"));
        placement.begin(ShardId(1), &b);
        let nobody = Membership::default();
        let mut timeouts = HandoverTimeouts::default();
        assert_eq!(timeouts.overdue(&placement, &nobody, 0, 100), [(ShardId(1), Epoch(1))], "b is no member");
        let mut members = Membership::default();
        let phase = crate::membership::Phase::Active;
        let member = crate::membership::Member {
            peer: crate::id::PeerId(2),
            disk: crate::id::DiskId(2),
            incarnation: crate::id::Incarnation(1),
            phase,
            cordoned: false,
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
