//! Compares this member's wall clock with those of the witnesses: up to five running members, voters first.
//!
//! A round asks each witness for its time until a majority is clear. For the verdict and its effects, see [`crate::clock`].

use super::Driver;
use crate::clock::{ClockStatus, ClockVerdict, Reading, disagrees, judge, skew_ms};
use crate::id::NodeId;
use crate::wire::Body;
use tracing::{info, warn};

const WITNESSES_MAX: usize = 5;
/// The first cluster version whose members understand [`Body::ReadClock`].
const FIRST_VERSION: u16 = 3;
/// The pause between rounds.
const INTERVAL_MIN_MS: u64 = 1_000;
/// A large cluster pauses longer, so that a witness is asked about 20 times a second at most.
const INTERVAL_PER_MEMBER_MS: u64 = 50;
/// A request is repeated after this many ticks.
const RETRY_TICKS: u64 = 2;

#[derive(Default)]
pub(super) struct ClockComparison {
    round: Option<Round>,
    round_count: u64,
    next_round_at_ms: u64,
}

struct Round {
    /// The local clock before the first request.
    before: Reading,
    witness_count: usize,
    /// The witnesses that can answer and have not.
    awaited: Vec<NodeId>,
    skews_ms: Vec<i64>,
    ask_at_ms: u64,
    ends_at_ms: u64,
    began_with_lease: bool,
}

impl Driver {
    pub(super) fn compare_clocks(&mut self) {
        let previous = self.clocks.round.take();
        if !self.local_member().is_some_and(|member| member.phase.is_up()) {
            return;
        }

        let is_due = self.now_ms >= self.clocks.next_round_at_ms
            || self.options.clock.status().verdict == ClockVerdict::Pending;
        let mut round = match previous {
            Some(round) if round.before.jumps_ms == self.options.clock.read().jumps_ms => round,
            None if !is_due => return,
            _ => self.begin_round(),
        };

        let members = &self.state.members;
        round.awaited.retain(|node| members.get(node).is_some_and(|member| member.phase.is_up()));
        let status = judge(round.skews_ms.clone(), round.witness_count);
        if status.verdict != ClockVerdict::NoMajority || round.awaited.is_empty() {
            return self.end_round(&round, status);
        }

        if self.now_ms < round.ends_at_ms {
            self.ask_witnesses(&mut round);
            self.clocks.round = Some(round);
        } else if round.began_with_lease && self.lease.is_valid_at(self.now_ms) {
            // A member that is cut off tries again instead: it would otherwise return with a clock that nobody has seen.
            self.end_round(&round, status);
        }
    }

    pub(super) fn on_clock_reading(&mut self, from: &NodeId, round_number: u64, wall_ms: i64) {
        let Some(round) = &mut self.clocks.round else { return };
        if round_number != self.clocks.round_count || !round.awaited.contains(from) {
            return;
        }
        round.awaited.retain(|node| node != from);
        round.skews_ms.push(skew_ms(round.before.wall_ms, wall_ms, self.options.clock.read().wall_ms));
    }

    fn begin_round(&mut self) -> Round {
        let mut witnesses =
            Vec::from_iter(self.state.members.iter().filter(|(_, member)| member.phase.is_up()));
        witnesses.sort_by_key(|(_, member)| (!self.state.voters.contains(&member.peer), member.peer));
        witnesses.truncate(WITNESSES_MAX);

        self.clocks.round_count += 1;
        let mut round = Round {
            before: self.options.clock.read(),
            witness_count: witnesses.len(),
            awaited: Vec::new(),
            skews_ms: Vec::new(),
            ask_at_ms: self.now_ms,
            ends_at_ms: self.now_ms + self.options.timings.lease_ms,
            began_with_lease: self.lease.is_valid_at(self.now_ms),
        };
        for (node, member) in witnesses {
            if *node == self.options.node {
                round.skews_ms.push(0);
            } else if member.release.version >= FIRST_VERSION {
                round.awaited.push(node.clone());
            }
        }
        round
    }

    fn ask_witnesses(&mut self, round: &mut Round) {
        if self.now_ms < round.ask_at_ms {
            return;
        }
        round.ask_at_ms = self.now_ms + RETRY_TICKS * self.options.timings.tick_ms;

        for node in &round.awaited {
            let address = self.state.members.get(node).and_then(|member| self.address_of(member.peer));
            if let Some(address) = address {
                self.send(&address, Body::ReadClock { round: self.clocks.round_count });
            }
        }
    }

    fn end_round(&mut self, round: &Round, status: ClockStatus) {
        let interval_ms = INTERVAL_PER_MEMBER_MS * self.state.members.count() as u64;
        self.clocks.next_round_at_ms = self.now_ms + interval_ms.max(INTERVAL_MIN_MS);

        let had_failed = self.options.clock.status().verdict == ClockVerdict::Failed;
        let is_disputed = disagrees(status.skew_ms) || !round.awaited.is_empty();
        match status.verdict {
            // A clock does not become right because a witness restarts.
            ClockVerdict::NoMajority if had_failed && is_disputed => return,
            ClockVerdict::Failed if !had_failed => warn!(
                skew_ms = status.skew_ms,
                "this node's clock differs from the majority's, so it serves no customers: synchronise it with NTP"
            ),
            ClockVerdict::Passed if had_failed => info!("this node's clock agrees with the majority's again"),
            _ => {}
        }
        self.options.clock.record(status, round.before);
    }
}
