//! Local failure detection: which members are down, and whether a quorum remains.
//!
//! With a leader, the replicated state says who is lost. Without one, each member relies on the messages it receives: vote
//! requests, and the round-robin queries of members looking for a leader.

use super::Driver;
use crate::health::Sickness;
use crate::id::NodeId;
use crate::membership::Phase;
use crate::raft::Replica;
use crate::view::{Down, JoinState, Reachability};
use std::collections::BTreeMap;

/// The number of elections that a member may miss through message loss before it counts as down.
const ELECTIONS_MISSED: u64 = 3;

/// When each member was last seen, and the resulting reachability.
#[derive(Default)]
pub(super) struct FailureDetector {
    last_seen_ms: BTreeMap<NodeId, u64>,
    /// When this member last lost track of a leader, if it knows none.
    leaderless_since_ms: Option<u64>,
    has_known_leader: bool,
    updated_at_ms: u64,
    /// From the last lease grant.
    pub sick: BTreeMap<NodeId, Sickness>,
    pub reachability: Reachability,
}

impl Driver {
    pub(super) fn record_seen(&mut self, node: &NodeId) {
        if self.state.members.get(node).is_some() {
            self.detector.last_seen_ms.insert(node.clone(), self.now_ms);
        }
    }

    /// Recomputes reachability, once per tick and whenever a leader is found or lost.
    pub(super) fn update_reachability(&mut self) {
        let has_leader = self.replica.as_ref().and_then(Replica::leader).is_some();
        let detector = &self.detector;
        let has_changed = has_leader != detector.reachability.has_leader;
        if !has_changed && self.now_ms < detector.updated_at_ms + self.options.timings.tick_ms {
            return;
        }
        let leaderless_since_ms = (!has_leader).then(|| detector.leaderless_since_ms.unwrap_or(self.now_ms));
        self.detector.leaderless_since_ms = leaderless_since_ms;
        self.detector.has_known_leader |= has_leader;
        self.detector.updated_at_ms = self.now_ms;
        let members = &self.state.members;
        let down: BTreeMap<NodeId, Down> = members
            .iter()
            .filter(|(node, _)| **node != self.options.node)
            .filter_map(|(node, member)| {
                let detected = self.find_down(node, member.phase)?;
                // Keep the first estimate, which is closest to the time of the failure.
                let previous = self.detector.reachability.down.get(node).copied();
                Some((node.clone(), previous.unwrap_or(detected)))
            })
            .collect();
        let is_reachable = |node: &NodeId| !down.contains_key(node);
        let voters = self.state.voters.iter().filter_map(|peer| members.by_peer(*peer));
        let reachable_voters = voters.filter(|(node, _)| is_reachable(node)).count();
        let has_majority = has_leader || 2 * reachable_voters > self.state.voters.len();
        let sick = if has_leader { self.detector.sick.clone() } else { BTreeMap::new() };
        self.detector.reachability = Reachability { down, sick, reachable_voters, has_leader, has_majority };
    }

    fn find_down(&self, node: &NodeId, phase: Phase) -> Option<Down> {
        let timings = &self.options.timings;
        let detector = &self.detector;
        match phase {
            Phase::Left => None,
            // The loss was committed while this member was up to date, so the lease has only just expired.
            Phase::Lost if self.join_state == JoinState::Member => {
                let lease_ms = timings.lease_ms + timings.margin_ms;
                Some(Down { since_ms: Some(self.now_ms.saturating_sub(lease_ms)) })
            }
            Phase::Lost => Some(Down { since_ms: None }),
            Phase::Joining | Phase::Active | Phase::Draining => {
                let leaderless_ms = detector.leaderless_since_ms?;
                let last_seen_ms = detector.last_seen_ms.get(node).copied();
                let silent_since_ms = last_seen_ms.unwrap_or(0).max(leaderless_ms);
                let election_ms = 2 * timings.election_ticks as u64 * timings.tick_ms;
                let timeout_ms =
                    ELECTIONS_MISSED * election_ms + timings.retry_ms * self.state.members.count() as u64;
                let was_up = detector.has_known_leader || last_seen_ms.is_some();
                (self.now_ms >= silent_since_ms + timeout_ms)
                    .then_some(Down { since_ms: was_up.then_some(silent_since_ms) })
            }
        }
    }
}
