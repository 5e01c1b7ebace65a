//! An interval join: counts events that occurred close in time to an event of another kind, in either arrival order.
//!
//! An example is a dropped call near a fault of the same cell. Matched events are counted in a window. The newest [`WAITING_MAX`]
//! of each kind are buffered for the maximum event lateness.

use super::window::{SlidingWindow, WindowEnd};
use playbook::WindowFold;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

/// Maximum buffered events per side; the newest are kept.
pub const WAITING_MAX: usize = 64;

/// Which of the two kinds an event is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NearSide {
    Counted,
    /// It is what counted ones must be near to.
    Cause,
}

/// The join interval and the counting window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NearReach {
    /// Between the two events at most, either way.
    pub within_ms: i64,
    pub window_ms: i64,
}

/// Counted events and causes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Near {
    found: SlidingWindow,
    /// Unmatched events as (time, hash of the join key), sorted.
    lonely: Vec<(Timestamp, u64)>,
    causes: Vec<(Timestamp, u64)>,
    newest: Timestamp,
}

impl Near {
    pub fn new(reach: NearReach, at: Timestamp) -> Self {
        let found = SlidingWindow::new(reach.window_ms, at);
        Near { found, lonely: Vec::new(), causes: Vec::new(), newest: at }
    }

    pub fn record(&mut self, side: NearSide, key: u64, at: Timestamp, reach: NearReach, now: Timestamp) {
        let over = WindowEnd { window_ms: reach.window_ms, now };
        self.newest = self.newest.max(at);
        let near = |other: &(Timestamp, u64)| other.1 == key && other.0.since_ms(at).abs() <= reach.within_ms;
        match side {
            NearSide::Counted if self.causes.iter().any(near) => self.count(at, over),
            NearSide::Counted => wait(&mut self.lonely, at, key),
            NearSide::Cause => {
                let found: Vec<(Timestamp, u64)> = self.lonely.extract_if(.., |other| near(other)).collect();
                found.into_iter().for_each(|(at, _)| self.count(at, over));
                wait(&mut self.causes, at, key);
            }
        }
    }

    /// Merges another state. Buffered events of one may match those of the other.
    pub fn unite(&mut self, other: &Near, reach: NearReach, now: Timestamp) {
        let over = WindowEnd { window_ms: reach.window_ms, now };
        self.found.unite(&other.found, over, WindowFold::Sum);
        for (at, key) in &other.lonely {
            self.record(NearSide::Counted, *key, *at, reach, now);
        }
        for (at, key) in &other.causes {
            self.record(NearSide::Cause, *key, *at, reach, now);
        }
        self.newest = self.newest.max(other.newest);
    }

    /// Counted events near a cause, in the window.
    pub fn value(&self, reach: NearReach, now: Timestamp) -> f64 {
        self.found.value(reach.window_ms, WindowFold::Sum, now).unwrap_or(0.0)
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.newest
    }

    /// Drops expired counts, and events that can no longer match.
    pub fn forget_old(&mut self, reach: NearReach, now: Timestamp) {
        self.found.forget_old(reach.window_ms, now);
        let waits_ms = LATE_MAX_MS + reach.within_ms;
        self.lonely.retain(|(at, _)| now.since_ms(*at) <= waits_ms);
        self.causes.retain(|(at, _)| now.since_ms(*at) <= waits_ms);
    }

    /// Drops what was counted before `at`, in whole buckets, and what waits from before it.
    pub fn begin(&mut self, at: Timestamp) {
        self.found.begin(at);
        self.lonely.retain(|(other, _)| *other >= at);
    }

    fn count(&mut self, at: Timestamp, over: WindowEnd) {
        self.found.record(1.0, at, over, WindowFold::Sum);
    }
}

fn wait(waiting: &mut Vec<(Timestamp, u64)>, at: Timestamp, key: u64) {
    let place = waiting.partition_point(|(other, _)| *other <= at);
    waiting.insert(place, (at, key));
    if waiting.len() > WAITING_MAX {
        waiting.remove(0);
    }
}
