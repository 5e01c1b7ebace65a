//! Ownership leases on the monotonic clock.
//!
//! A node's [`Lease`] runs from when it sent the request, and the entry in the leader's [`LeaseRegistry`] from when the request
//! arrived, so the leader's always expires later. Both sides allow a margin for clock drift. `now_ms` counts from process start.

use crate::id::{Incarnation, NodeId};
use crate::membership::Membership;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

/// A node's time-limited right to own shards. The owner stops early by a margin for clock drift.
#[derive(Debug)]
pub struct Lease {
    until_ms: AtomicU64,
    drift_margin_ms: u64,
}

impl Lease {
    /// A lease that has to be renewed before `until_ms`.
    pub fn until(until_ms: u64, drift_margin_ms: u64) -> Self {
        Lease { until_ms: AtomicU64::new(until_ms), drift_margin_ms }
    }

    /// The lease of a node that shares its shards with nobody: nobody waits for it to end.
    pub fn unshared() -> Self {
        Lease::until(u64::MAX, 0)
    }

    /// Whether the node may still act as an owner.
    pub fn held_at(&self, now_ms: u64) -> bool {
        now_ms.saturating_add(self.drift_margin_ms) < self.until_ms.load(Ordering::Acquire)
    }

    /// Moves the end to a later moment; never to an earlier one.
    pub fn renew(&self, until_ms: u64) {
        self.until_ms.fetch_max(until_ms, Ordering::AcqRel);
    }

    /// Ends the lease at once: the node stops acting as an owner.
    pub fn give_up(&self) {
        self.until_ms.store(0, Ordering::Release);
    }
}

/// The lease duration and drift margin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseTerms {
    /// From asking to the end, milliseconds.
    pub lease_ms: u64,
    /// By how much clocks may differ over a lease, milliseconds.
    pub margin_ms: u64,
}

/// The leader's record of lease renewals.
///
/// A new leader treats every lease as renewed at its election, so it waits a full lease before declaring a member lost.
#[derive(Clone, Debug)]
pub struct LeaseRegistry {
    terms: LeaseTerms,
    heard: BTreeMap<NodeId, LastRenewal>,
    leads_since_ms: u64,
}

#[derive(Clone, Copy, Debug)]
struct LastRenewal {
    incarnation: Incarnation,
    at_ms: u64,
    /// Declared lost, and that may be agreed any moment: must not be granted anything again.
    condemned: bool,
}

impl LeaseRegistry {
    /// The state of a leader elected at `now_ms`.
    pub fn begin(terms: LeaseTerms, now_ms: u64) -> LeaseRegistry {
        LeaseRegistry { terms, heard: BTreeMap::new(), leads_since_ms: now_ms }
    }

    /// Records a renewal request. Returns `false` if it must be denied.
    pub fn on_renewal(&mut self, node: &NodeId, incarnation: Incarnation, now_ms: u64) -> bool {
        let heard = self.heard.entry(node.clone()).or_insert(LastRenewal {
            incarnation,
            at_ms: now_ms,
            condemned: false,
        });
        if heard.condemned && heard.incarnation == incarnation {
            return false;
        }
        *heard = LastRenewal { incarnation, at_ms: now_ms, condemned: false };
        true
    }

    /// Resets a readmitted member's entry, so that it has time to renew.
    pub fn on_admission(&mut self, node: &NodeId, incarnation: Incarnation, now_ms: u64) {
        self.heard.insert(node.clone(), LastRenewal { incarnation, at_ms: now_ms, condemned: false });
    }

    /// Condemns and returns the live members whose leases have certainly expired. They are returned again until their loss is
    /// committed.
    pub fn run_out(&mut self, members: &Membership, now_ms: u64) -> Vec<(NodeId, Incarnation)> {
        let (since, wait_ms) = (self.leads_since_ms, self.terms.lease_ms + self.terms.margin_ms);
        let mut lost = Vec::new();
        for (node, member) in members.iter().filter(|(_, member)| member.phase.is_up()) {
            let incarnation = member.incarnation;
            let heard = self.heard.entry(node.clone()).or_insert(LastRenewal {
                incarnation,
                at_ms: since,
                condemned: false,
            });
            if heard.condemned || now_ms >= heard.at_ms.saturating_add(wait_ms) {
                heard.condemned = true;
                lost.push((node.clone(), incarnation));
            }
        }
        lost
    }

    /// Whether a member's loss may be agreed any moment: it must not be granted anything.
    pub fn condemned(&self, node: &NodeId, incarnation: Incarnation) -> bool {
        self.heard.get(node).is_some_and(|heard| heard.condemned && heard.incarnation == incarnation)
    }

    /// Handles a pause of the leader's process: no member is declared lost for `grace_ms`, while queued renewals are read. This
    /// extends no lease, since leases run from their request time.
    pub fn on_standstill(&mut self, now_ms: u64, grace_ms: u64) {
        let wait_ms = self.terms.lease_ms + self.terms.margin_ms;
        let earliest_ms = (now_ms + grace_ms).saturating_sub(wait_ms);
        self.leads_since_ms = self.leads_since_ms.max(earliest_ms);
        for heard in self.heard.values_mut().filter(|heard| !heard.condemned) {
            heard.at_ms = heard.at_ms.max(earliest_ms);
        }
    }

    /// The time since a member's last renewal, or since the election if there was none.
    pub fn silent_ms(&self, node: &NodeId, now_ms: u64) -> u64 {
        let at_ms = self.heard.get(node).map_or(self.leads_since_ms, |heard| heard.at_ms);
        now_ms.saturating_sub(at_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{DiskId, PeerId};
    use crate::membership::{Member, Phase};
    use proptest::prelude::*;

    fn members(phase: Phase) -> (NodeId, Membership) {
        let node = NodeId::new("n1").expect("a name");
        let mut members = Membership::default();
        let member = Member {
            peer: PeerId(1),
            disk: DiskId(1),
            incarnation: Incarnation(1),
            phase,
            cordoned: false,
            release: crate::Release::first(),
            address: String::new(),
            zone: String::new(),
        };
        members.insert(node.clone(), member);
        (node, members)
    }

    const TERMS: LeaseTerms = LeaseTerms { lease_ms: 1_000, margin_ms: 100 };

    #[test]
    fn a_new_leader_waits_a_full_lease_and_a_condemned_node_stays_condemned() {
        let (node, members) = members(Phase::Active);
        let mut leases = LeaseRegistry::begin(TERMS, 5_000);
        assert!(leases.run_out(&members, 6_099).is_empty());
        assert_eq!(leases.run_out(&members, 6_100).len(), 1);
        assert!(!leases.on_renewal(&node, Incarnation(1), 6_101), "its loss may be agreed any moment");
        assert_eq!(leases.run_out(&members, 6_102).len(), 1, "told until it is agreed");
        assert!(leases.on_renewal(&node, Incarnation(2), 6_103), "another start is another matter");
        let mut silent = LeaseRegistry::begin(TERMS, 0);
        assert!(silent.run_out(&self::members(Phase::Left).1, 9_999).is_empty());
    }

    #[test]
    fn a_paused_leader_waits_only_for_the_grace_period() {
        let (node, members) = members(Phase::Active);
        let mut leases = LeaseRegistry::begin(TERMS, 0);
        assert!(leases.on_renewal(&node, Incarnation(1), 100));
        leases.on_standstill(9_000, 200);
        assert!(leases.run_out(&members, 9_199).is_empty(), "what it said may lie unread");
        assert_eq!(leases.run_out(&members, 9_200).len(), 1);
        let mut leases = LeaseRegistry::begin(TERMS, 0);
        assert!(leases.on_renewal(&node, Incarnation(1), 8_999));
        leases.on_standstill(9_000, 200);
        assert!(leases.run_out(&members, 8_999 + 1_099).is_empty(), "a lease is never shortened");
    }

    proptest! {
        /// Whatever the delays and within the drift that the margin allows, the owner stops before the leader gives up.
        #[test]
        fn an_owner_stops_before_the_leader_declares_it_lost(
            asked in 0u64..10_000, travelled in 0u64..5_000, slow_per_mille in 0u64..45, fast_per_mille in 0u64..45,
        ) {
            let (node, members) = members(Phase::Active);
            // True time in microseconds; the owner's clock is slow, the leader's fast: the worst case.
            let owner = |true_us: u64| true_us * (1_000 - slow_per_mille) / 1_000_000;
            let leader = |true_us: u64| true_us * (1_000 + fast_per_mille) / 1_000_000;
            let lease = Lease::until(owner(asked * 1_000) + TERMS.lease_ms, TERMS.margin_ms);
            let mut leases = LeaseRegistry::begin(TERMS, 0);
            prop_assert!(leases.on_renewal(&node, Incarnation(1), leader((asked + travelled) * 1_000)));
            for true_ms in (asked..asked + travelled + 3_000).step_by(7) {
                let lost = !leases.run_out(&members, leader(true_ms * 1_000)).is_empty() && true_ms >= asked + travelled;
                prop_assert!(!(lost && lease.held_at(owner(true_ms * 1_000))), "both at {}", true_ms);
            }
        }
    }

    #[test]
    fn an_owner_stops_a_margin_before_its_lease_ends() {
        let lease = Lease::until(1_000, 100);
        let check = |now_ms: u64, expected: bool| assert_eq!(lease.held_at(now_ms), expected, "at {now_ms}");
        check(0, true);
        check(899, true);
        check(900, false);
        check(2_000, false);
    }

    #[test]
    fn a_renewal_never_shortens_and_giving_up_ends_it() {
        let lease = Lease::until(1_000, 0);
        lease.renew(500);
        assert!(lease.held_at(999));
        lease.renew(2_000);
        assert!(lease.held_at(1_999));
        lease.give_up();
        assert!(!lease.held_at(0));
    }
}
