//! Merges two customers' aggregation state, as if one customer had received all events.
//!
//! Exact for windowed sums, counts, means and extremes, months and periods of the same calendar, decaying sums (up to rounding), exact
//! distinct counts, and changes and location samples still in the reorder buffer. A threshold that only the combined sum reaches is
//! crossed by the next event. An event that both received counts twice, because deduplication is per customer.

use super::window::WindowEnd;
use super::{DerivationState, Derivations, JoinBounds, LocalNow};
use playbook::{Derived, TagNumber, Timestamp};

impl Derivations {
    /// Whether both have mergeable state for the tag.
    pub fn can_merge_tag(&self, other: &Derivations, tag: TagNumber, derived: &Derived) -> bool {
        let is_compatible = |derivations: &Derivations| {
            derivations.states.get(tag).is_some_and(|state| state.is_compatible_with(derived))
        };
        is_compatible(self) && is_compatible(other)
    }

    /// Merges the tag's state. Each side's tombstone also applies to the other, as far as the state can be split by time.
    pub fn merge_tag(
        &mut self,
        other: &Derivations,
        tag: TagNumber,
        derived: &Derived,
        local_now: &LocalNow,
    ) {
        let (Some(ours), Some(theirs)) = (self.states.get(tag), other.states.get(tag)) else { return };
        let ours = ours.clone().since(other.tombstones.reset_at(tag), derived, local_now);
        let theirs = theirs.clone().since(self.tombstones.reset_at(tag), derived, local_now);
        let merged = match (ours, theirs) {
            (Some(mut ours), Some(theirs)) => {
                ours.merge(&theirs, derived, local_now);
                ours
            }
            (Some(only), None) | (None, Some(only)) => only,
            (None, None) => return self.states.remove(tag),
        };
        self.states.insert(tag, merged);
    }
}

impl DerivationState {
    /// The state without inputs before `reset_at`.
    fn since(
        mut self,
        reset_at: Option<Timestamp>,
        derived: &Derived,
        local_now: &LocalNow,
    ) -> Option<DerivationState> {
        let Some(reset_at) = reset_at else { return Some(self) };
        if self.newest().is_some_and(|newest| newest < reset_at) {
            return None;
        }
        self.discard_before(derived, reset_at, local_now);
        Some(self)
    }

    fn merge(&mut self, other: &DerivationState, derived: &Derived, local_now: &LocalNow) {
        let now = local_now.now;
        match (self, other, derived) {
            (
                DerivationState::Sum(ours) | DerivationState::Extreme(ours),
                DerivationState::Sum(theirs) | DerivationState::Extreme(theirs),
                Derived::Window { window_ms, fold },
            ) => ours.merge(theirs, WindowEnd { window_ms: *window_ms, now }, *fold),
            (DerivationState::Mean(ours), DerivationState::Mean(theirs), Derived::Mean { window_ms }) => {
                ours.merge(theirs, WindowEnd { window_ms: *window_ms, now });
            }
            (
                DerivationState::Decaying(ours),
                DerivationState::Decaying(theirs),
                Derived::Ewma { half_life_ms },
            ) => {
                ours.merge(theirs, *half_life_ms);
            }
            (
                DerivationState::Distinct(ours),
                DerivationState::Distinct(theirs),
                Derived::Distinct { window_ms },
            ) => {
                ours.merge(theirs, *window_ms, now);
            }
            (DerivationState::Months(ours), DerivationState::Months(theirs), Derived::Months(_)) => {
                ours.merge(theirs);
            }
            (DerivationState::Periods(ours), DerivationState::Periods(theirs), Derived::PerPeriod(_)) => {
                ours.merge(theirs);
            }
            (DerivationState::Days(ours), DerivationState::Days(theirs), Derived::Days(_)) => {
                ours.merge(theirs);
            }
            (
                DerivationState::Usual(ours),
                DerivationState::Usual(theirs),
                Derived::Usual { statistic, .. },
            ) => {
                ours.merge(theirs, *statistic, local_now);
            }
            (DerivationState::Levels(ours), DerivationState::Levels(theirs), Derived::Crosses { .. }) => {
                ours.merge(theirs);
            }
            (
                DerivationState::Near(ours),
                DerivationState::Near(theirs),
                Derived::Near { window_ms, within_ms },
            ) => {
                ours.merge(theirs, JoinBounds { within_ms: *within_ms, window_ms: *window_ms }, now);
            }
            (DerivationState::Ledger(ours), DerivationState::Ledger(theirs), Derived::Ledger) => {
                *ours = ours.merged_with(theirs);
            }
            (DerivationState::Dwell(ours), DerivationState::Dwell(theirs), Derived::Dwell { .. }) => {
                *ours = ours.merged_with(theirs);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::distinct::Distinct;
    use super::*;
    use playbook::base::timestamp::DAY_MS;

    /// Above the limit of exact counting, merging two states gives the same estimate as recording all values in one.
    #[test]
    fn merged_sketches_equal_a_single_sketch() {
        let week = Some(7 * DAY_MS);
        let now = Timestamp::from_ms(20 * DAY_MS);
        let hash = |n: u32| xxhash_rust::xxh3::xxh3_64(&n.to_le_bytes());
        for (ours, theirs) in [(2_000, 2_000), (2_000, 50), (50, 2_000), (100, 100)] {
            let mut first = Distinct::new(week, now);
            let mut second = Distinct::new(week, now);
            let mut all = Distinct::new(week, now);
            let mut record = |distinct: &mut Distinct, n: u32| {
                let at = now.plus_ms(-i64::from(n % 100) * 1_000_000);
                distinct.record(hash(n), at, week, now);
                all.record(hash(n), at, week, now);
            };
            (0..ours).for_each(|n| record(&mut first, n));
            (1_000..1_000 + theirs).for_each(|n| record(&mut second, n));
            first.merge(&second, week, now);
            assert_eq!(first.value(week, now), all.value(week, now), "{ours} and {theirs}");
        }
    }
}
