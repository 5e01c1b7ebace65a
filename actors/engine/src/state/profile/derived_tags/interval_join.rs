//! An interval join: counts events that occurred close in time to an event of another kind, in either arrival order.
//!
//! An example is a dropped call near a fault of the same cell. Matched events are counted in a window. The newest [`BUFFERED_MAX`]
//! of each kind are buffered for the maximum event lateness.

use super::window::{SlidingWindow, WindowEnd};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::limits::LATE_MAX_MS;
use playbook::{Timestamp, WindowFold};
use serde::{Deserialize, Serialize};

/// Maximum buffered events per side; the newest are kept.
pub const BUFFERED_MAX: usize = 64;

/// The side of the join to which an event belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinSide {
    Counted,
    /// An event that counted events must be close to in time.
    Cause,
}

/// The join interval and the counting window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JoinBounds {
    /// The maximum time between the two events, in either order.
    pub within_ms: i64,
    pub window_ms: i64,
}

/// The match counts and the buffered events of both sides.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IntervalJoin {
    #[serde(rename = "found")]
    matched: SlidingWindow,
    /// Unmatched events as (time, hash of the join key), sorted.
    #[serde(rename = "lonely")]
    unmatched: Vec<(Timestamp, u64)>,
    causes: Vec<(Timestamp, u64)>,
    newest: Timestamp,
}

impl IntervalJoin {
    pub fn new(bounds: JoinBounds, at: Timestamp) -> Self {
        let matched = SlidingWindow::new(bounds.window_ms, at);
        IntervalJoin { matched, unmatched: Vec::new(), causes: Vec::new(), newest: at }
    }

    pub fn record(&mut self, side: JoinSide, key: u64, at: Timestamp, bounds: JoinBounds, now: Timestamp) {
        let window = WindowEnd { window_ms: bounds.window_ms, now };
        self.newest = self.newest.max(at);
        let is_near =
            |other: &(Timestamp, u64)| other.1 == key && other.0.since_ms(at).abs() <= bounds.within_ms;
        match side {
            JoinSide::Counted if self.causes.iter().any(is_near) => self.count(at, window),
            JoinSide::Counted => push_bounded(&mut self.unmatched, at, key),
            JoinSide::Cause => {
                let matched: Vec<(Timestamp, u64)> =
                    self.unmatched.extract_if(.., |other| is_near(other)).collect();
                matched.into_iter().for_each(|(at, _)| self.count(at, window));
                push_bounded(&mut self.causes, at, key);
            }
        }
    }

    /// Merges another state. Buffered events of one may match those of the other.
    pub fn merge(&mut self, other: &IntervalJoin, bounds: JoinBounds, now: Timestamp) {
        let window = WindowEnd { window_ms: bounds.window_ms, now };
        self.matched.merge(&other.matched, window, WindowFold::Sum);
        for (at, key) in &other.unmatched {
            self.record(JoinSide::Counted, *key, *at, bounds, now);
        }
        for (at, key) in &other.causes {
            self.record(JoinSide::Cause, *key, *at, bounds, now);
        }
        self.newest = self.newest.max(other.newest);
    }

    /// Counted events near a cause, in the window.
    pub fn value(&self, bounds: JoinBounds, now: Timestamp) -> f64 {
        self.matched.value(bounds.window_ms, WindowFold::Sum, now, Arithmetic::Binary).unwrap_or(0.0)
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.newest
    }

    /// Drops expired counts, and events that can no longer match.
    pub fn remove_expired(&mut self, bounds: JoinBounds, now: Timestamp) {
        self.matched.remove_expired(bounds.window_ms, now);
        let retention_ms = LATE_MAX_MS + bounds.within_ms;
        self.unmatched.retain(|(at, _)| now.since_ms(*at) <= retention_ms);
        self.causes.retain(|(at, _)| now.since_ms(*at) <= retention_ms);
    }

    /// Drops counts before `at`, in whole buckets, and unmatched events before it.
    pub fn discard_before(&mut self, at: Timestamp) {
        self.matched.discard_before(at);
        self.unmatched.retain(|(other, _)| *other >= at);
    }

    fn count(&mut self, at: Timestamp, window: WindowEnd) {
        self.matched.record(1.0, at, window, WindowFold::Sum);
    }
}

fn push_bounded(buffer: &mut Vec<(Timestamp, u64)>, at: Timestamp, key: u64) {
    let ix = buffer.partition_point(|(other, _)| *other <= at);
    buffer.insert(ix, (at, key));
    if buffer.len() > BUFFERED_MAX {
        buffer.remove(0);
    }
}
