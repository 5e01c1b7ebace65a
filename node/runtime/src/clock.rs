//! The only place that reads the wall clock and the lease clock.
//!
//! Everything else takes the time as an argument. Deadlines use tokio's monotonic clock.

use actors::serving::options::{Clock, Uptime};
use parking_lot::Mutex;
use playbook::Timestamp;
use rustix::time::{ClockId, clock_gettime};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};
use tracing::warn;

/// A larger change of the system clock counts as a jump rather than an adjustment.
const JUMP_THRESHOLD_MS: i64 = 10_000;
/// A clock jump is accepted only after this long, which leaves time to correct a mistyped date.
const JUMP_GRACE_MS: i64 = 60_000;

/// The wall clock of this machine.
///
/// Small corrections never make time go backwards: it stands still until the system clock has caught up. A jump in either direction is not
/// followed at once, because data recorded in the wrong month would stay there. Time continues steadily, and follows the jump once it has
/// lasted a minute.
pub fn wall() -> Clock {
    wall_with_jumps().0
}

/// Like [`wall`], with the sum of the jumps that it has followed, in milliseconds.
pub(crate) fn wall_with_jumps() -> (Clock, Arc<AtomicI64>) {
    let uptime = uptime();
    steady(move || Reading { system_ms: system_ms(), uptime_ms: uptime.ms() as i64 })
}

/// Counts while the machine is suspended, which tokio's and the standard library's clocks do not.
#[cfg(target_os = "linux")]
const UPTIME_CLOCK: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const UPTIME_CLOCK: ClockId = ClockId::Monotonic;

/// The lease clock: milliseconds since this call, including system suspend. Other nodes do not wait for a suspended one, so it
/// must not resume with a lease that looks valid.
pub fn uptime() -> Uptime {
    let now_ms = || {
        let now = clock_gettime(UPTIME_CLOCK);
        now.tv_sec as u64 * 1_000 + now.tv_nsec as u64 / 1_000_000
    };
    let started_ms = now_ms();
    Uptime::new(move || now_ms().saturating_sub(started_ms))
}

/// Both clocks at one moment.
#[derive(Clone, Copy)]
struct Reading {
    system_ms: i64,
    uptime_ms: i64,
}

impl Reading {
    /// The system time at which uptime was zero. It is constant unless the clock is set.
    fn origin_ms(self) -> i64 {
        self.system_ms.saturating_sub(self.uptime_ms)
    }
}

/// The process's wall time, which is shielded from brief clock jumps.
struct SteadyTime {
    latest_ms: i64,
    /// The steady time at which uptime was zero.
    origin_ms: i64,
    /// The first reading after a jump of the system clock.
    jump: Option<Reading>,
    /// The sum of the jumps that were followed.
    jumps_ms: Arc<AtomicI64>,
}

impl SteadyTime {
    fn new(origin_ms: i64) -> SteadyTime {
        SteadyTime { latest_ms: i64::MIN, origin_ms, jump: None, jumps_ms: Arc::default() }
    }

    fn advance(&mut self, now: Reading) -> i64 {
        let jump_size_ms = now.origin_ms().saturating_sub(self.origin_ms);
        if jump_size_ms.saturating_abs() <= JUMP_THRESHOLD_MS {
            if self.jump.take().is_some() {
                warn!("the system clock is back to normal: its jump had no effect");
            }
            self.origin_ms = now.origin_ms();
        } else if self.jump_has_persisted(now) {
            warn!(leap_ms = jump_size_ms, "the system clock's jump has persisted: the node now follows it");
            self.jumps_ms.fetch_add(jump_size_ms, Ordering::AcqRel);
            *self = SteadyTime { jumps_ms: Arc::clone(&self.jumps_ms), ..SteadyTime::new(now.origin_ms()) };
        } else if self.jump.is_none_or(|jump| !is_same_jump(jump, now)) {
            warn!(
                leap_ms = jump_size_ms,
                follows_after_ms = JUMP_GRACE_MS,
                "the system clock jumped, and the node continues on its own time: correct the clock if it \
                 is wrong"
            );
            self.jump = Some(now);
        }
        self.latest_ms = self.latest_ms.max(self.origin_ms.saturating_add(now.uptime_ms));
        self.latest_ms
    }

    fn jump_has_persisted(&self, now: Reading) -> bool {
        self.jump.is_some_and(|jump| {
            is_same_jump(jump, now) && now.uptime_ms.saturating_sub(jump.uptime_ms) >= JUMP_GRACE_MS
        })
    }
}

fn is_same_jump(first: Reading, second: Reading) -> bool {
    first.origin_ms().saturating_sub(second.origin_ms()).saturating_abs() <= JUMP_THRESHOLD_MS
}

fn steady(read: impl Fn() -> Reading + Send + Sync + 'static) -> (Clock, Arc<AtomicI64>) {
    let time = SteadyTime::new(read().origin_ms());
    let jumps_ms = Arc::clone(&time.jumps_ms);
    let time = Mutex::new(time);
    let clock: Clock = Arc::new(move || {
        let mut time = time.lock();
        Timestamp::from_ms(time.advance(read()))
    });
    (clock, jumps_ms)
}

#[allow(clippy::disallowed_methods, reason = "the one real clock")]
fn system_ms() -> i64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the steady time after each `(uptime_ms, system_ms)` reading.
    #[track_caller]
    fn check(readings: &[(i64, i64)], expected: &[i64]) {
        let mut time = SteadyTime::new(1_000_000);
        let advance = |&(uptime_ms, system_ms): &(i64, i64)| time.advance(Reading { system_ms, uptime_ms });
        let actual: Vec<i64> = readings.iter().map(advance).collect();
        assert_eq!(actual, expected);
    }

    #[test]
    fn time_stands_still_while_the_system_clock_is_a_little_behind() {
        let readings = [(5_000, 1_005_000), (5_001, 1_003_000), (5_002, 1_004_999), (5_003, 1_005_001)];
        check(&readings, &[1_005_000, 1_005_000, 1_005_000, 1_005_001]);
    }

    #[test]
    fn a_reverted_clock_jump_has_no_effect() {
        let jump_ms = 40 * 86_400_000;
        check(
            &[(10, 1_000_010), (20, 1_000_020 + jump_ms), (900, 1_000_900 + jump_ms), (1_000, 1_001_000)],
            &[1_000_010, 1_000_020, 1_000_900, 1_001_000],
        );
    }

    #[test]
    fn a_jump_is_reported_when_it_is_followed() {
        let mut time = SteadyTime::new(0);
        for (uptime_ms, expected_ms) in [(0, 0), (59_999, 0), (60_000, 500_000), (70_000, 500_000)] {
            time.advance(Reading { system_ms: 500_000 + uptime_ms, uptime_ms });
            assert_eq!(time.jumps_ms.load(Ordering::Acquire), expected_ms);
        }
    }

    #[test]
    fn a_lasting_clock_jump_is_followed_and_can_be_corrected() {
        let jump_ms = 40 * 86_400_000;
        check(
            &[
                (0, 1_000_000 + jump_ms),
                (59_999, 1_059_999 + jump_ms),
                (60_000, 1_060_000 + jump_ms),
                (70_000, 1_070_000),
                (130_000, 1_130_000),
            ],
            &[1_000_000, 1_059_999, 1_060_000 + jump_ms, 1_070_000 + jump_ms, 1_130_000],
        );
    }
}
