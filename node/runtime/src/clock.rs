//! The only place that reads the wall clock and the lease clock.
//!
//! Everything else takes the time as an argument. Deadlines use tokio's monotonic clock.

use actors::serving::options::{Clock, Uptime};
use parking_lot::Mutex;
use playbook::Timestamp;
use rustix::time::{ClockId, clock_gettime};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};
use tracing::warn;

/// By more than this a clock is set, not adjusted: 10 s.
const LEAP_MS: i64 = 10_000;
/// A clock jump is accepted only after this long, which leaves time to correct a mistyped date.
const LEAP_LASTS_MS: i64 = 60_000;

/// The wall clock of this machine.
///
/// Small corrections never make time go backwards: it stands still until the system's clock has caught up. A leap of
/// the system's clock is not followed at once, in either direction: what is booked in another month stays there. Time
/// goes on as it did, and follows when the leap has lasted for a minute.
pub fn wall() -> Clock {
    let uptime = uptime();
    steady(move || Reading { system_ms: system_ms(), uptime_ms: uptime.ms() as i64 })
}

/// Counts while the machine is suspended, which tokio's and the standard library's clocks do not.
#[cfg(target_os = "linux")]
const COUNTS_IN_SLEEP: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const COUNTS_IN_SLEEP: ClockId = ClockId::Monotonic;

/// The lease clock: milliseconds since this call, including system suspend. Other nodes do not wait for a suspended one, so it
/// must not resume with a lease that looks valid.
pub fn uptime() -> Uptime {
    let now_ms = || {
        let now = clock_gettime(COUNTS_IN_SLEEP);
        now.tv_sec as u64 * 1_000 + now.tv_nsec as u64 / 1_000_000
    };
    let began_ms = now_ms();
    Uptime::new(move || now_ms().saturating_sub(began_ms))
}

/// Both clocks at one moment.
#[derive(Clone, Copy)]
struct Reading {
    system_ms: i64,
    uptime_ms: i64,
}

impl Reading {
    /// When the uptime began, by the system's clock. The same at all times, unless the clock is set.
    fn began_ms(self) -> i64 {
        self.system_ms.saturating_sub(self.uptime_ms)
    }
}

/// The time that the process goes by.
struct SteadyTime {
    latest_ms: i64,
    /// When the uptime began, by the time that the process goes by.
    began_ms: i64,
    /// The first reading after a leap of the system's clock.
    leap: Option<Reading>,
}

impl SteadyTime {
    fn at(&mut self, now: Reading) -> i64 {
        let leap_ms = now.began_ms().saturating_sub(self.began_ms);
        if leap_ms.saturating_abs() <= LEAP_MS {
            if self.leap.take().is_some() {
                warn!("the system clock is back to normal: its jump had no effect");
            }
            self.began_ms = now.began_ms();
        } else if self.has_lasted(now) {
            warn!(leap_ms, "the system clock's jump has persisted: the node now follows it");
            *self = SteadyTime { latest_ms: i64::MIN, began_ms: now.began_ms(), leap: None };
        } else if self.leap.is_none_or(|leap| !is_same_leap(leap, now)) {
            warn!(
                leap_ms,
                follows_after_ms = LEAP_LASTS_MS,
                "the system clock jumped, and the node continues on its own time: correct the clock if it \
                 is wrong"
            );
            self.leap = Some(now);
        }
        self.latest_ms = self.latest_ms.max(self.began_ms.saturating_add(now.uptime_ms));
        self.latest_ms
    }

    fn has_lasted(&self, now: Reading) -> bool {
        self.leap.is_some_and(|leap| {
            is_same_leap(leap, now) && now.uptime_ms.saturating_sub(leap.uptime_ms) >= LEAP_LASTS_MS
        })
    }
}

fn is_same_leap(one: Reading, other: Reading) -> bool {
    one.began_ms().saturating_sub(other.began_ms()).saturating_abs() <= LEAP_MS
}

fn steady(read: impl Fn() -> Reading + Send + Sync + 'static) -> Clock {
    let first = read();
    let time = SteadyTime { latest_ms: i64::MIN, began_ms: first.began_ms(), leap: None };
    let time = Mutex::new(time);
    Arc::new(move || {
        let mut time = time.lock();
        Timestamp::from_ms(time.at(read()))
    })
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

    /// What the time is after readings of the system's clock, each at an uptime.
    #[track_caller]
    fn check(readings: &[(i64, i64)], expected: &[i64]) {
        let mut time = SteadyTime { latest_ms: i64::MIN, began_ms: 1_000_000, leap: None };
        let at = |&(uptime_ms, system_ms): &(i64, i64)| time.at(Reading { system_ms, uptime_ms });
        let seen: Vec<i64> = readings.iter().map(at).collect();
        assert_eq!(seen, expected);
    }

    #[test]
    fn time_stands_still_while_the_system_clock_is_a_little_behind() {
        let readings = [(5_000, 1_005_000), (5_001, 1_003_000), (5_002, 1_004_999), (5_003, 1_005_001)];
        check(&readings, &[1_005_000, 1_005_000, 1_005_000, 1_005_001]);
    }

    #[test]
    fn a_leap_that_is_taken_back_leaves_no_mark() {
        let days = 40 * 86_400_000;
        check(
            &[(10, 1_000_010), (20, 1_000_020 + days), (900, 1_000_900 + days), (1_000, 1_001_000)],
            &[1_000_010, 1_000_020, 1_000_900, 1_001_000],
        );
    }

    #[test]
    fn a_lasting_clock_jump_is_followed_and_can_be_corrected() {
        let days = 40 * 86_400_000;
        check(
            &[
                (0, 1_000_000 + days),
                (59_999, 1_059_999 + days),
                (60_000, 1_060_000 + days),
                (70_000, 1_070_000),
                (130_000, 1_130_000),
            ],
            &[1_000_000, 1_059_999, 1_060_000 + days, 1_070_000 + days, 1_130_000],
        );
    }
}
