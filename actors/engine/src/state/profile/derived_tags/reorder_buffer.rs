//! A bounded reorder buffer that replays steps in event-time order.
//!
//! Older steps are folded into a *settled* state, so the cost per event is bounded by the buffer size.

use playbook::Timestamp;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::sort::SharedSort;
use serde::{Deserialize, Serialize};

/// A state transition.
pub trait OrderedStep<S> {
    fn apply(&self, state: &mut S, at: Timestamp);
}

/// A settled state and the buffered steps after it. Ties are ordered by arrival.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReorderBuffer<S, T> {
    settled: S,
    settled_at: Option<Timestamp>,
    recent: Vec<(Timestamp, T)>,
}

impl<S: Clone, T: OrderedStep<S>> ReorderBuffer<S, T> {
    /// Starts from a state that is settled as of `at`.
    pub fn new(state: S, at: Option<Timestamp>) -> Self {
        ReorderBuffer { settled: state, settled_at: at, recent: Vec::new() }
    }

    /// Inserts a step, buffering at most `recent_max`. Returns `false` and does nothing if it predates the settled state.
    pub fn record(&mut self, at: Timestamp, step: T, recent_max: usize) -> bool {
        if self.settled_at.is_some_and(|settled_at| at < settled_at) {
            return false;
        }
        let ix = self.recent.partition_point(|(other, _)| *other <= at);
        self.recent.insert(ix, (at, step));
        let newest = self.recent[self.recent.len() - 1].0;
        let expired_count = self.recent.partition_point(|(other, _)| newest.since_ms(*other) > LATE_MAX_MS);
        let settle_count = expired_count.max(self.recent.len().saturating_sub(recent_max));
        for (at, step) in self.recent.drain(..settle_count) {
            step.apply(&mut self.settled, at);
            self.settled_at = Some(at);
        }
        true
    }

    /// Merges both in time order; `None` if both have settled steps, which cannot be interleaved.
    pub fn merged_with(&self, other: &Self, recent_max: usize) -> Option<Self>
    where
        T: Clone,
    {
        let (base, rest) = match (self.settled_at, other.settled_at) {
            (_, None) => (self, other),
            (None, Some(_)) => (other, self),
            (Some(_), Some(_)) => return None,
        };
        let mut steps: Vec<&(Timestamp, T)> = base.recent.iter().chain(&rest.recent).collect();
        steps.shared_sort_by_key(|(at, _)| *at);
        let mut merged = ReorderBuffer::new(base.settled.clone(), base.settled_at);
        for (at, step) in steps {
            merged.record(*at, step.clone(), recent_max);
        }
        Some(merged)
    }

    /// The state after all steps.
    pub fn state(&self) -> S {
        let mut state = self.settled.clone();
        for (at, step) in &self.recent {
            step.apply(&mut state, *at);
        }
        state
    }

    /// Settles all steps as of `at`, whatever their times.
    pub fn settle_at(&mut self, at: Timestamp) {
        *self = ReorderBuffer::new(self.state(), Some(at));
    }

    /// Removes the last buffered step that matches. Returns whether there was one.
    pub fn remove(&mut self, is_match: impl Fn(&(Timestamp, T)) -> bool) -> bool {
        self.recent.iter().rposition(is_match).map(|ix| self.recent.remove(ix)).is_some()
    }

    /// The state before the buffered steps, and the time of its last step.
    pub fn settled(&self) -> (&S, Option<Timestamp>) {
        (&self.settled, self.settled_at)
    }

    /// The settled state, for changes whose order does not matter.
    pub fn settled_mut(&mut self) -> &mut S {
        &mut self.settled
    }

    /// When the newest step happened.
    pub fn newest_at(&self) -> Option<Timestamp> {
        self.recent.last().map(|(at, _)| *at).or(self.settled_at)
    }

    /// The buffered steps.
    pub fn recent(&self) -> &[(Timestamp, T)] {
        &self.recent
    }
}
