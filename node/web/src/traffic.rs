//! What this node has served in the last minutes, for the console. It is kept in memory, and names no customer.

use hdrhistogram::Histogram;
use parking_lot::Mutex;
use playbook::{Name, Timestamp};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use storage::metrics::Stopwatch;

/// The length of one interval.
pub const INTERVAL_S: u64 = 10;
const INTERVALS: usize = 30;
const DECISIONS_MAX: usize = 10;
/// A slower call counts as this slow.
const LATENCY_US_MAX: u64 = 100_000_000;

/// The recent API calls and decisions.
pub struct Traffic {
    uptime: Stopwatch,
    latencies: Mutex<Latencies>,
    /// The calls that found `latencies` locked.
    skipped_calls: AtomicU32,
    decisions: Mutex<VecDeque<RecentDecision>>,
}

/// The calls of one interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Interval {
    pub calls: u64,
    pub p99: Duration,
}

/// A decision that a channel requested.
#[derive(Clone)]
pub struct RecentDecision {
    pub at: Timestamp,
    pub channel: Name,
    pub best_offer: Option<Name>,
}

struct Latencies {
    /// Oldest first.
    completed: VecDeque<Interval>,
    current_number: u64,
    current_us: Histogram<u32>,
}

impl Default for Traffic {
    fn default() -> Self {
        let latencies = Latencies {
            completed: [Interval::default(); INTERVALS].into(),
            current_number: 0,
            current_us: Histogram::new_with_max(LATENCY_US_MAX, 2).expect("valid bounds"),
        };
        Traffic {
            uptime: Stopwatch::start(),
            latencies: Mutex::new(latencies),
            skipped_calls: AtomicU32::new(0),
            decisions: Mutex::default(),
        }
    }
}

impl Traffic {
    /// Never waits for another thread. A call that would have to is counted with the next one's latency.
    pub(crate) fn record_call(&self, latency: Duration) {
        let uptime = self.uptime.elapsed();
        if let Some(mut latencies) = self.latencies.try_lock() {
            latencies.record(uptime, latency, 1 + self.skipped_calls.swap(0, Ordering::Relaxed));
        } else {
            self.skipped_calls.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// The completed intervals, oldest first.
    pub fn intervals(&self) -> Vec<Interval> {
        let mut latencies = self.latencies.lock();
        latencies.advance(self.uptime.elapsed());
        latencies.completed.clone().into()
    }

    /// Under load, it skips a decision rather than wait.
    pub fn record_decision(&self, decision: RecentDecision) {
        if let Some(mut decisions) = self.decisions.try_lock() {
            decisions.truncate(DECISIONS_MAX - 1);
            decisions.push_front(decision);
        }
    }

    /// Newest first.
    pub fn decisions(&self) -> Vec<RecentDecision> {
        self.decisions.lock().clone().into()
    }
}

impl Latencies {
    fn record(&mut self, uptime: Duration, latency: Duration, calls: u32) {
        self.advance(uptime);
        self.current_us.saturating_record_n(latency.as_micros().try_into().unwrap_or(u64::MAX), calls);
    }

    fn advance(&mut self, uptime: Duration) {
        let number = (uptime.as_secs() / INTERVAL_S).max(self.current_number);

        for _ in (self.current_number..number).take(INTERVALS + 1) {
            let p99 = Duration::from_micros(self.current_us.value_at_quantile(0.99));
            self.completed.pop_front();
            self.completed.push_back(Interval { calls: self.current_us.len(), p99 });
            self.current_us.reset();
        }
        self.current_number = number;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_counted_without_waiting_for_the_lock() {
        let traffic = Traffic::default();
        let locked = traffic.latencies.lock();
        traffic.record_call(Duration::ZERO);
        drop(locked);

        traffic.record_call(Duration::ZERO);
        assert_eq!(traffic.latencies.lock().current_us.len(), 2);
    }

    #[test]
    fn an_interval_has_its_count_and_p99_until_it_is_too_old() {
        let mut latencies = Traffic::default().latencies.into_inner();
        for ms in 1..=100 {
            latencies.record(Duration::from_secs(3), Duration::from_millis(ms), 1);
        }

        latencies.advance(Duration::from_secs(25));
        let busy = latencies.completed[INTERVALS - 2];
        assert_eq!((busy.calls, busy.p99.as_millis()), (100, 99));
        assert_eq!(latencies.completed[INTERVALS - 1], Interval::default());

        latencies.record(Duration::from_secs(26), Duration::MAX, 1);
        latencies.advance(Duration::from_secs(86_400));
        assert_eq!(latencies.completed, [Interval::default(); INTERVALS]);
    }
}
