//! Local failure detection: which members are down, and whether a quorum remains.
//!
//! With a leader, the replicated state says who is lost. Without one, each member relies on the messages it receives: vote
//! requests, and the round-robin queries of members looking for a leader.

use super::Driver;
use crate::id::NodeId;
use crate::membership::Phase;
use crate::raft::Replica;
use crate::view::{Down, Reach, Standing};
use std::collections::BTreeMap;

/// Elections that a member may miss, because messages went astray, before it counts as down.
const ELECTIONS_MISSED: u64 = 3;

/// When each member was last seen, and the resulting reachability.
#[derive(Default)]
pub(super) struct FailureDetector {
    last_seen_ms: BTreeMap<NodeId, u64>,
    /// Since when nobody leads, as far as this member knows.
    leaderless_since_ms: Option<u64>,
    has_known_leader: bool,
    looked_at_ms: u64,
    pub reach: Reach,
}

impl Driver {
    pub(super) fn record_seen(&mut self, node: &NodeId) {
        if self.state.members.get(node).is_some() {
            self.detector.last_seen_ms.insert(node.clone(), self.now_ms);
        }
    }

    /// Recomputes reachability, once per tick and whenever a leader is found or lost.
    pub(super) fn update_reachability(&mut self) {
        let led = self.replica.as_ref().and_then(Replica::leader).is_some();
        let detector = &self.detector;
        let is_news = led != detector.reach.is_led;
        if !is_news && self.now_ms < detector.looked_at_ms + self.options.timings.tick_ms {
            return;
        }
        let leaderless_since_ms = (!led).then(|| detector.leaderless_since_ms.unwrap_or(self.now_ms));
        self.detector.leaderless_since_ms = leaderless_since_ms;
        self.detector.has_known_leader |= led;
        self.detector.looked_at_ms = self.now_ms;
        let members = &self.state.members;
        let down: BTreeMap<NodeId, Down> = members
            .iter()
            .filter(|(node, _)| **node != self.options.node)
            .filter_map(|(node, member)| {
                let found = self.find_down(node, member.phase)?;
                // What was noted first is nearest to when it happened.
                let known = self.detector.reach.down.get(node).copied();
                Some((node.clone(), known.unwrap_or(found)))
            })
            .collect();
        let answers = |node: &NodeId| !down.contains_key(node);
        let voters = self.state.voters.iter().filter_map(|peer| members.by_peer(*peer));
        let voters_answering = voters.filter(|(node, _)| answers(node)).count();
        let has_majority = led || 2 * voters_answering > self.state.voters.len();
        self.detector.reach = Reach { down, voters_answering, is_led: led, has_majority };
    }

    fn find_down(&self, node: &NodeId, phase: Phase) -> Option<Down> {
        let (timings, detector) = (&self.options.timings, &self.detector);
        match phase {
            Phase::Left => None,
            // Agreed while this member followed: the lease had just run out.
            Phase::Lost if self.join_state == Standing::Member => {
                let lease_ms = timings.lease_ms + timings.margin_ms;
                Some(Down { since_ms: Some(self.now_ms.saturating_sub(lease_ms)) })
            }
            Phase::Lost => Some(Down { since_ms: None }),
            Phase::Joining | Phase::Active | Phase::Draining => {
                let leaderless_ms = detector.leaderless_since_ms?;
                let last_seen_ms = detector.last_seen_ms.get(node).copied();
                let silent_since_ms = last_seen_ms.unwrap_or(0).max(leaderless_ms);
                let election_ms = 2 * timings.election_ticks as u64 * timings.tick_ms;
                let patience_ms =
                    ELECTIONS_MISSED * election_ms + timings.retry_ms * self.state.members.count() as u64;
                let was_up = detector.has_known_leader || last_seen_ms.is_some();
                (self.now_ms >= silent_since_ms + patience_ms)
                    .then_some(Down { since_ms: was_up.then_some(silent_since_ms) })
            }
        }
    }
}
