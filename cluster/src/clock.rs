//! A member's wall clock, and whether it may be acted on.
//!
//! The driver compares it with other members' clocks. A verdict holds until the next one, or until the clock jumps. Leases never use this
//! clock.

use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

/// Clocks that are further apart than this disagree.
pub const SKEW_MAX_MS: u64 = 5_000;
/// A correction is kept while it is at least this accurate, so that the latency of comparisons does not move the time back and forth.
const CORRECTION_ERROR_MAX_MS: u64 = 1_000;
/// No sum of jumps has this value.
const NEVER: i64 = i64::MIN;

/// A wall clock, in Unix milliseconds.
pub type WallMs = Arc<dyn Fn() -> i64 + Send + Sync>;

/// The result of comparing a member's clock with the others'.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockVerdict {
    /// It has not been compared since the start, or since it jumped.
    Pending,
    Passed,
    /// No majority agrees on a time, as on a single node. The node serves.
    NoMajority,
    Failed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockStatus {
    pub verdict: ClockVerdict,
    /// How far this clock is ahead of the majority's. Without a majority, the largest difference from another member.
    pub skew_ms: i64,
}

impl ClockStatus {
    /// The status of a node that has no other to compare with.
    pub const ALONE: ClockStatus = ClockStatus { verdict: ClockVerdict::NoMajority, skew_ms: 0 };
    const PENDING: ClockStatus = ClockStatus { verdict: ClockVerdict::Pending, skew_ms: 0 };

    /// Describes a skew that an operator has to correct.
    pub fn warning(self) -> Option<String> {
        let seconds = self.skew_ms.unsigned_abs().saturating_add(500) / 1_000;
        let direction = if self.skew_ms > 0 { "ahead of" } else { "behind" };
        match self.verdict {
            ClockVerdict::Failed => Some(format!(
                "this node's clock is {seconds} s {direction} the majority's, so it serves no customers: \
                 synchronise it with NTP; the node then recovers within about a minute"
            )),
            ClockVerdict::NoMajority if disagrees(self.skew_ms) => Some(format!(
                "this node's clock is {seconds} s {direction} another member's, and no majority shows which \
                 is right: synchronise all clocks with NTP; caps and schedules may be wrong until then"
            )),
            ClockVerdict::Pending | ClockVerdict::Passed | ClockVerdict::NoMajority => None,
        }
    }
}

/// A member's wall clock with its latest verdict.
pub struct MemberClock {
    wall: WallMs,
    jumps_ms: Arc<AtomicI64>,
    /// The value of `jumps_ms` at which the latest verdict allows serving, or [`NEVER`].
    trusted_jumps_ms: AtomicI64,
    /// What [`MemberClock::now_ms`] adds to the wall clock without its jumps.
    offset_ms: AtomicI64,
    /// The latest verdict, and the value of `jumps_ms` that it applies to.
    latest: Mutex<(ClockStatus, i64)>,
}

impl MemberClock {
    /// `jumps_ms` is the sum of the jumps of `wall`. It must include a jump before any reading does.
    pub fn new(wall: WallMs, jumps_ms: Arc<AtomicI64>) -> MemberClock {
        let offset_ms = AtomicI64::new(jumps_ms.load(Ordering::Acquire));
        let latest = Mutex::new((ClockStatus::PENDING, NEVER));
        MemberClock { wall, jumps_ms, trusted_jumps_ms: AtomicI64::new(NEVER), offset_ms, latest }
    }

    /// The time for everything but comparisons. It follows a jump only after a verdict, and is the majority's after a failure. What an
    /// untrusted node still does, such as checking tokens and recording pauses, is therefore dated correctly.
    pub fn now_ms(&self) -> i64 {
        let Reading { wall_ms, jumps_ms } = self.read();
        wall_ms.saturating_sub(jumps_ms).saturating_add(self.offset_ms.load(Ordering::Acquire))
    }

    /// Whether turns, timers and jobs may run.
    pub fn is_trusted(&self) -> bool {
        self.trusted_jumps_ms.load(Ordering::Acquire) == self.jumps_ms.load(Ordering::Acquire)
    }

    pub fn status(&self) -> ClockStatus {
        let (status, jumps_ms) = *self.latest.lock();
        if jumps_ms == self.jumps_ms.load(Ordering::Acquire) { status } else { ClockStatus::PENDING }
    }

    /// Reads the uncorrected clock.
    pub(crate) fn read(&self) -> Reading {
        loop {
            let jumps_ms = self.jumps_ms.load(Ordering::Acquire);
            let wall_ms = (self.wall)();
            if self.jumps_ms.load(Ordering::Acquire) == jumps_ms {
                return Reading { wall_ms, jumps_ms };
            }
        }
    }

    /// Records the result of a comparison that began at `reading`.
    pub(crate) fn record(&self, status: ClockStatus, reading: Reading) {
        let has_failed = status.verdict == ClockVerdict::Failed;
        let offset_ms = reading.jumps_ms.saturating_sub(if has_failed { status.skew_ms } else { 0 });
        let error_ms = offset_ms.abs_diff(self.offset_ms.load(Ordering::Acquire));
        if !has_failed || error_ms > CORRECTION_ERROR_MAX_MS {
            self.offset_ms.store(offset_ms, Ordering::Release);
        }

        let mut latest = self.latest.lock();
        self.trusted_jumps_ms.store(if has_failed { NEVER } else { reading.jumps_ms }, Ordering::Release);
        *latest = (status, reading.jumps_ms);
    }
}

impl std::fmt::Debug for MemberClock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.status().fmt(f)
    }
}

/// A wall clock and the sum of its jumps, at one moment.
#[derive(Clone, Copy)]
pub(crate) struct Reading {
    pub wall_ms: i64,
    pub jumps_ms: i64,
}

/// How far the local clock is certainly ahead of a remote reading that was taken between two local ones. A delay only lowers the result.
pub fn skew_ms(before_ms: i64, remote_ms: i64, after_ms: i64) -> i64 {
    let nearest_ms = remote_ms.clamp(before_ms.min(after_ms), before_ms.max(after_ms));
    nearest_ms.saturating_sub(remote_ms)
}

pub fn disagrees(skew_ms: i64) -> bool {
    skew_ms.unsigned_abs() > SKEW_MAX_MS
}

/// Judges a clock by its skews from some of `witness_count` clocks. More skews can change only a verdict of `NoMajority`.
pub(crate) fn judge(mut skews_ms: Vec<i64>, witness_count: usize) -> ClockStatus {
    let majority = (witness_count / 2 + 1).max(2);
    skews_ms.sort_unstable_by_key(|skew_ms| skew_ms.unsigned_abs());
    if let Some(&skew_ms) = skews_ms.get(majority - 1)
        && !disagrees(skew_ms)
    {
        return ClockStatus { verdict: ClockVerdict::Passed, skew_ms };
    }
    let largest_ms = skews_ms.last().copied().unwrap_or(0);

    skews_ms.retain(|skew_ms| disagrees(*skew_ms));
    skews_ms.sort_unstable();
    match skews_ms.windows(majority).find(|group| group[majority - 1].abs_diff(group[0]) <= SKEW_MAX_MS) {
        Some(group) => ClockStatus { verdict: ClockVerdict::Failed, skew_ms: group[majority / 2] },
        None => ClockStatus { verdict: ClockVerdict::NoMajority, skew_ms: largest_ms },
    }
}

#[cfg(test)]
mod tests {
    use super::ClockVerdict::{Failed, NoMajority, Passed, Pending};
    use super::*;

    const DAY_MS: i64 = 86_400_000;

    #[test]
    fn delays_and_jumps_of_a_shared_clock_are_no_skew() {
        for (before_ms, remote_ms, after_ms, expected) in [
            (100, 100, 101, 0),
            (100, 20_000, 60_000, 0),
            (100, 100, DAY_MS, 0),
            (100, DAY_MS, DAY_MS, 0),
            (DAY_MS, 100, 100, 0),
            (100, 6_000, 500, -5_500),
            (10_000, 100, 10_500, 9_900),
        ] {
            assert_eq!(skew_ms(before_ms, remote_ms, after_ms), expected, "{remote_ms}");
        }
    }

    #[test]
    fn only_a_majority_that_agrees_fails_a_clock() {
        let check = |skews_ms: &[i64], witness_count, verdict, skew_ms| {
            let expected = ClockStatus { verdict, skew_ms };
            assert_eq!(judge(skews_ms.to_vec(), witness_count), expected, "{skews_ms:?}");
        };
        check(&[0], 1, NoMajority, 0);
        check(&[0, -5_000], 2, Passed, -5_000);
        check(&[0, DAY_MS], 2, NoMajority, DAY_MS);
        check(&[0, DAY_MS], 3, NoMajority, DAY_MS);
        check(&[0, DAY_MS, 7], 3, Passed, 7);
        check(&[0, DAY_MS, DAY_MS + 9], 3, Failed, DAY_MS + 9);
        check(&[0, -5_001, -5_001], 3, Failed, -5_001);
        check(&[0, DAY_MS, -2 * DAY_MS], 3, NoMajority, -2 * DAY_MS);
        check(&[0, 0, DAY_MS, DAY_MS], 4, NoMajority, DAY_MS);
        check(&[0, DAY_MS, DAY_MS], 5, NoMajority, DAY_MS);
        check(&[0, 0, DAY_MS, DAY_MS, DAY_MS], 5, Failed, DAY_MS);
    }

    #[test]
    fn a_jump_is_neither_trusted_nor_followed_until_it_has_passed() {
        let jumps_ms = Arc::new(AtomicI64::new(0));
        let wall_ms = Arc::clone(&jumps_ms);
        let wall = Arc::new(move || 1_000 + wall_ms.load(Ordering::Acquire));
        let clock = MemberClock::new(wall, Arc::clone(&jumps_ms));
        let record = |verdict, skew_ms| clock.record(ClockStatus { verdict, skew_ms }, clock.read());
        let state = || (clock.status().verdict, clock.is_trusted(), clock.now_ms());
        assert_eq!(state(), (Pending, false, 1_000));

        record(Passed, 0);
        assert_eq!(state(), (Passed, true, 1_000));

        jumps_ms.store(DAY_MS, Ordering::Release);
        assert_eq!(state(), (Pending, false, 1_000));

        record(Failed, DAY_MS - 3);
        assert_eq!(state(), (Failed, false, 1_000));

        record(Failed, 2 * DAY_MS);
        assert_eq!(state(), (Failed, false, 1_000 - DAY_MS));

        record(Passed, 0);
        assert_eq!(state(), (Passed, true, 1_000 + DAY_MS));
    }
}
