//! Ownership leases on the monotonic clock.
//!
//! A node's [`Lease`] runs from when it sent the request, and the entry in the leader's [`LeaseRegistry`] from when the request
//! arrived, so the leader's always expires later. Both sides allow a margin for clock drift. `now_ms` counts from process start.

use crate::clock::{ClockStatus, MemberClock};
use crate::id::{Incarnation, NodeId};
use crate::membership::Membership;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A node's time-limited right to own shards. The owner stops early by a margin for clock drift.
#[derive(Debug)]
pub struct Lease {
    until_ms: AtomicU64,
    /// Counts the renewals that came after the lease had lapsed.
    term: AtomicU64,
    drift_margin_ms: u64,
    /// `None` on a standalone node.
    clock: Option<Arc<MemberClock>>,
}

impl Lease {
    /// A lease that has to be renewed before `until_ms`.
    pub fn until(until_ms: u64, drift_margin_ms: u64) -> Self {
        Lease { until_ms: AtomicU64::new(until_ms), term: AtomicU64::new(0), drift_margin_ms, clock: None }
    }

    /// Lets the holder act only while this wall clock is trusted.
    pub(crate) fn with_clock(self, clock: &Arc<MemberClock>) -> Self {
        Lease { clock: Some(Arc::clone(clock)), ..self }
    }

    /// A lease that never expires, for a standalone node.
    pub fn never_expiring() -> Self {
        Lease::until(u64::MAX, 0)
    }

    /// Whether the node may run turns and timers.
    pub fn may_act_at(&self, now_ms: u64) -> bool {
        self.is_valid_at(now_ms) && self.is_clock_trusted()
    }

    pub fn is_clock_trusted(&self) -> bool {
        self.clock.as_ref().is_none_or(|clock| clock.is_trusted())
    }

    pub fn clock_status(&self) -> ClockStatus {
        self.clock.as_ref().map_or(ClockStatus::ALONE, |clock| clock.status())
    }

    /// Whether the node's shards are still its own.
    pub fn is_valid_at(&self, now_ms: u64) -> bool {
        now_ms.saturating_add(self.drift_margin_ms) < self.until_ms.load(Ordering::Acquire)
    }

    /// The number of the uninterrupted period for which the lease has been valid, or `None` if it is not valid.
    pub fn term_at(&self, now_ms: u64) -> Option<u64> {
        // In this order, since a new term is counted before its renewal.
        self.is_valid_at(now_ms).then(|| self.term.load(Ordering::Acquire))
    }

    /// Like [`Lease::renew`], and begins a new term if the lease has lapsed.
    pub fn renew_at(&self, now_ms: u64, until_ms: u64) {
        if !self.is_valid_at(now_ms) {
            self.term.fetch_add(1, Ordering::AcqRel);
        }
        self.renew(until_ms);
    }

    /// Extends the lease. Never shortens it.
    pub fn renew(&self, until_ms: u64) {
        self.until_ms.fetch_max(until_ms, Ordering::AcqRel);
    }

    /// Ends the lease at once: the node stops acting as an owner.
    pub fn revoke(&self) {
        self.until_ms.store(0, Ordering::Release);
    }
}

/// The lease duration and drift margin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseConfig {
    /// The duration, measured from the request.
    pub lease_ms: u64,
    /// The maximum clock drift over one lease.
    pub margin_ms: u64,
}

/// The leader's record of lease renewals.
///
/// A new leader treats every lease as renewed at its election, so it waits a full lease before declaring a member lost.
#[derive(Clone, Debug)]
pub struct LeaseRegistry {
    config: LeaseConfig,
    renewals: BTreeMap<NodeId, LastRenewal>,
    elected_at_ms: u64,
}

#[derive(Clone, Copy, Debug)]
struct LastRenewal {
    incarnation: Incarnation,
    at_ms: u64,
    /// The member's loss has been proposed and may commit at any time, so it must get no further lease.
    is_expired: bool,
}

impl LeaseRegistry {
    /// The state of a leader elected at `now_ms`.
    pub fn new(config: LeaseConfig, now_ms: u64) -> LeaseRegistry {
        LeaseRegistry { config, renewals: BTreeMap::new(), elected_at_ms: now_ms }
    }

    /// Records a renewal request. Returns `false` if it must be denied.
    pub fn on_renewal(&mut self, node: &NodeId, incarnation: Incarnation, now_ms: u64) -> bool {
        let renewal = self.renewals.entry(node.clone()).or_insert(LastRenewal {
            incarnation,
            at_ms: now_ms,
            is_expired: false,
        });
        if renewal.is_expired && renewal.incarnation == incarnation {
            return false;
        }
        *renewal = LastRenewal { incarnation, at_ms: now_ms, is_expired: false };
        true
    }

    /// Resets a readmitted member's entry, so that it has time to renew.
    pub fn on_admission(&mut self, node: &NodeId, incarnation: Incarnation, now_ms: u64) {
        self.renewals.insert(node.clone(), LastRenewal { incarnation, at_ms: now_ms, is_expired: false });
    }

    /// Marks and returns the live members whose leases have certainly expired. They are returned again until their loss is committed.
    pub fn collect_expired(&mut self, members: &Membership, now_ms: u64) -> Vec<(NodeId, Incarnation)> {
        let elected_at_ms = self.elected_at_ms;
        let wait_ms = self.config.lease_ms + self.config.margin_ms;
        let mut lost = Vec::new();
        for (node, member) in members.iter().filter(|(_, member)| member.phase.is_up()) {
            let incarnation = member.incarnation;
            let renewal = self.renewals.entry(node.clone()).or_insert(LastRenewal {
                incarnation,
                at_ms: elected_at_ms,
                is_expired: false,
            });
            if renewal.is_expired || now_ms >= renewal.at_ms.saturating_add(wait_ms) {
                renewal.is_expired = true;
                lost.push((node.clone(), incarnation));
            }
        }
        lost
    }

    /// Whether a member was marked as expired, and so must get no further lease.
    pub fn is_expired(&self, node: &NodeId, incarnation: Incarnation) -> bool {
        self.renewals
            .get(node)
            .is_some_and(|renewal| renewal.is_expired && renewal.incarnation == incarnation)
    }

    /// Handles a pause of the leader's process: no member is declared lost for `grace_ms`, while queued renewals are read. This
    /// extends no lease, since leases run from their request time.
    pub fn on_process_pause(&mut self, now_ms: u64, grace_ms: u64) {
        let wait_ms = self.config.lease_ms + self.config.margin_ms;
        let earliest_ms = (now_ms + grace_ms).saturating_sub(wait_ms);
        self.elected_at_ms = self.elected_at_ms.max(earliest_ms);
        for renewal in self.renewals.values_mut().filter(|renewal| !renewal.is_expired) {
            renewal.at_ms = renewal.at_ms.max(earliest_ms);
        }
    }

    /// The time since a member's last renewal, or since the election if there was none.
    pub fn silent_ms(&self, node: &NodeId, now_ms: u64) -> u64 {
        let at_ms = self.renewals.get(node).map_or(self.elected_at_ms, |renewal| renewal.at_ms);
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
        let node = NodeId::new("n1").expect("valid node name");
        let mut members = Membership::default();
        let member = Member {
            peer: PeerId(1),
            disk: DiskId(1),
            incarnation: Incarnation(1),
            phase,
            cordoned: false,
            eviction: Default::default(),
            release: crate::Release::first(),
            address: String::new(),
            zone: String::new(),
        };
        members.insert(node.clone(), member);
        (node, members)
    }

    const CONFIG: LeaseConfig = LeaseConfig { lease_ms: 1_000, margin_ms: 100 };

    #[test]
    fn a_lapse_ends_the_term_although_the_lease_is_renewed() {
        let lease = Lease::until(1_000, 100);
        let first = lease.term_at(0);
        lease.renew_at(500, 1_500);
        assert_eq!((lease.term_at(1_000), lease.term_at(1_400)), (first, None));

        lease.renew_at(1_400, 2_400);
        assert!(lease.term_at(1_400).is_some_and(|term| Some(term) != first));
    }

    #[test]
    fn new_leader_waits_a_full_lease_and_expiry_is_final() {
        let (node, members) = members(Phase::Active);
        let mut leases = LeaseRegistry::new(CONFIG, 5_000);
        assert!(leases.collect_expired(&members, 6_099).is_empty());
        assert_eq!(leases.collect_expired(&members, 6_100).len(), 1);
        assert!(!leases.on_renewal(&node, Incarnation(1), 6_101), "the member's loss may commit at any time");
        assert_eq!(
            leases.collect_expired(&members, 6_102).len(),
            1,
            "reported again until the loss is committed"
        );
        assert!(leases.on_renewal(&node, Incarnation(2), 6_103), "a new incarnation may renew");
        let mut without_renewals = LeaseRegistry::new(CONFIG, 0);
        assert!(without_renewals.collect_expired(&self::members(Phase::Left).1, 9_999).is_empty());
    }

    #[test]
    fn a_paused_leader_waits_only_for_the_grace_period() {
        let (node, members) = members(Phase::Active);
        let mut leases = LeaseRegistry::new(CONFIG, 0);
        assert!(leases.on_renewal(&node, Incarnation(1), 100));
        leases.on_process_pause(9_000, 200);
        assert!(leases.collect_expired(&members, 9_199).is_empty(), "a renewal may still be queued");
        assert_eq!(leases.collect_expired(&members, 9_200).len(), 1);
        let mut leases = LeaseRegistry::new(CONFIG, 0);
        assert!(leases.on_renewal(&node, Incarnation(1), 8_999));
        leases.on_process_pause(9_000, 200);
        assert!(leases.collect_expired(&members, 8_999 + 1_099).is_empty(), "a lease is never shortened");
    }

    proptest! {
        /// Holds for any network delay, as long as clock drift stays within the margin.
        #[test]
        fn an_owner_stops_before_the_leader_declares_it_lost(
            sent_at_ms in 0u64..10_000, latency_ms in 0u64..5_000, slow_per_mille in 0u64..45, fast_per_mille in 0u64..45,
        ) {
            let (node, members) = members(Phase::Active);
            // True time in microseconds; the owner's clock is slow, the leader's fast: the worst case.
            let owner_clock_ms = |true_us: u64| true_us * (1_000 - slow_per_mille) / 1_000_000;
            let leader_clock_ms = |true_us: u64| true_us * (1_000 + fast_per_mille) / 1_000_000;
            let lease = Lease::until(owner_clock_ms(sent_at_ms * 1_000) + CONFIG.lease_ms, CONFIG.margin_ms);
            let mut leases = LeaseRegistry::new(CONFIG, 0);
            prop_assert!(leases.on_renewal(&node, Incarnation(1), leader_clock_ms((sent_at_ms + latency_ms) * 1_000)));
            for true_ms in (sent_at_ms..sent_at_ms + latency_ms + 3_000).step_by(7) {
                let lost = !leases.collect_expired(&members, leader_clock_ms(true_ms * 1_000)).is_empty() && true_ms >= sent_at_ms + latency_ms;
                prop_assert!(!(lost && lease.is_valid_at(owner_clock_ms(true_ms * 1_000))), "declared lost with a valid lease at {}", true_ms);
            }
        }
    }

    #[test]
    fn an_owner_stops_a_margin_before_its_lease_ends() {
        let lease = Lease::until(1_000, 100);
        let check =
            |now_ms: u64, expected: bool| assert_eq!(lease.is_valid_at(now_ms), expected, "at {now_ms}");
        check(0, true);
        check(899, true);
        check(900, false);
        check(2_000, false);
    }

    #[test]
    fn renewal_never_shortens_a_lease_and_revocation_ends_it() {
        let lease = Lease::until(1_000, 0);
        lease.renew(500);
        assert!(lease.is_valid_at(999));
        lease.renew(2_000);
        assert!(lease.is_valid_at(1_999));
        lease.revoke();
        assert!(!lease.is_valid_at(0));
    }
}
