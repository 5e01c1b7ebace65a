//! Schedules the calls of a benchmark.
//!
//! At a constant rate, call n is due n / rate after the start, regardless of earlier calls; otherwise it is due as soon as a connection is
//! free. Calls still unsent well after the end are dropped, or an unresponsive node would prolong the run for hours.

use crate::clock::Stopwatch;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

/// How long after the end overdue calls are still sent. Equal to the request timeout.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// Assigns due times to calls until the run ends. Shared by all connections.
pub struct Schedule {
    stopwatch: Stopwatch,
    next: AtomicU64,
    rate: Option<u32>,
    duration: Duration,
}

impl Schedule {
    pub fn start(rate: Option<u32>, duration: Duration) -> Self {
        Schedule { stopwatch: Stopwatch::start(), next: AtomicU64::new(0), rate, duration }
    }

    /// Sleeps until the next call is due and returns its due time, or `None` when the run is over.
    pub fn next(&self) -> Option<Duration> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let elapsed = self.stopwatch.elapsed();
        let due = match self.rate {
            Some(rate) => due_at(number, rate),
            None => elapsed,
        };
        if due >= self.duration || elapsed >= self.duration + GRACE_PERIOD {
            return None;
        }
        if let Some(remaining) = due.checked_sub(elapsed) {
            thread::sleep(remaining);
        }
        Some(due)
    }

    /// Number of calls in the whole run; `None` without a fixed rate.
    pub fn due_count(&self) -> Option<u64> {
        self.rate.map(|rate| (u128::from(rate) * self.duration.as_millis()).div_ceil(1_000) as u64)
    }

    /// Time since the start.
    pub fn elapsed(&self) -> Duration {
        self.stopwatch.elapsed()
    }

    pub fn duration(&self) -> Duration {
        self.duration
    }
}

fn due_at(number: u64, rate: u32) -> Duration {
    let rate = u64::from(rate);
    Duration::from_secs(number / rate) + Duration::from_nanos(number % rate * 1_000_000_000 / rate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn due_times_are_evenly_spaced_regardless_of_delays() {
        let check = |number, rate, expected_us| {
            assert_eq!(due_at(number, rate), Duration::from_micros(expected_us), "{number} at {rate}");
        };
        check(0, 1_000, 0);
        check(1, 1_000, 1_000);
        check(1_500, 1_000, 1_500_000);
        check(7, 2, 3_500_000);
    }

    #[test]
    fn a_run_ends_at_its_time_however_many_calls_are_late() {
        let schedule = Schedule::start(Some(1_000_000), Duration::from_micros(5));
        let due_times: Vec<Duration> = std::iter::from_fn(|| schedule.next()).collect();
        assert_eq!(due_times, (0..5).map(Duration::from_micros).collect::<Vec<_>>());
    }

    #[test]
    fn due_count_matches_scheduled_calls() {
        for (rate, ms) in [(7, 1_000), (1_000, 3), (3, 500), (1, 1)] {
            let schedule = Schedule::start(Some(rate), Duration::from_millis(ms));
            let scheduled = std::iter::from_fn(|| schedule.next()).count() as u64;
            assert_eq!(schedule.due_count(), Some(scheduled), "{rate} a second for {ms} ms");
        }
        assert_eq!(Schedule::start(None, Duration::from_secs(1)).due_count(), None);
    }
}
