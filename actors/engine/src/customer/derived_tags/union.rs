//! Merges two customers' aggregation state, as if one customer had received all events.
//!
//! Exact for windowed sums, counts, means and extremes, months with the same billing day, decaying sums (up to rounding), exact
//! distinct counts, and changes and sightings still in the reorder buffer. A threshold that only the combined sum reaches is
//! crossed by the next event. An event that both received counts twice, because deduplication is per customer.

use super::window::WindowEnd;
use super::{DerivationState, Derivations, LocalNow, NearReach};
use playbook::base::timestamp::Timestamp;
use playbook::{Derived, TagNumber};

impl Derivations {
    /// Whether both have mergeable state for the tag.
    pub fn add_up(&self, other: &Derivations, tag: TagNumber, derived: &Derived) -> bool {
        let fits = |kept: &Derivations| kept.parts.get(tag).is_some_and(|part| part.fits(derived));
        fits(self) && fits(other)
    }

    /// Merges the tag's state. Each side's tombstone also applies to the other, as far as the state can be split by time.
    pub fn unite_tag(&mut self, other: &Derivations, tag: TagNumber, derived: &Derived, present: &LocalNow) {
        let (Some(ours), Some(theirs)) = (self.parts.get(tag), other.parts.get(tag)) else { return };
        let ours = ours.clone().since(other.marks.begun_at(tag), derived, present);
        let theirs = theirs.clone().since(self.marks.begun_at(tag), derived, present);
        let united = match (ours, theirs) {
            (Some(mut ours), Some(theirs)) => {
                ours.unite(&theirs, derived, present);
                ours
            }
            (Some(only), None) | (None, Some(only)) => only,
            (None, None) => return self.parts.remove(tag),
        };
        self.parts.insert(tag, united);
    }
}

impl DerivationState {
    /// The state without inputs before `begun_at`.
    fn since(
        mut self,
        begun_at: Option<Timestamp>,
        derived: &Derived,
        present: &LocalNow,
    ) -> Option<DerivationState> {
        let Some(begun_at) = begun_at else { return Some(self) };
        if self.newest().is_some_and(|newest| newest < begun_at) {
            return None;
        }
        self.begin(derived, begun_at, present);
        Some(self)
    }

    fn unite(&mut self, other: &DerivationState, derived: &Derived, present: &LocalNow) {
        let now = present.now;
        match (self, other, derived) {
            (
                DerivationState::Sum(ours) | DerivationState::Extreme(ours),
                DerivationState::Sum(theirs) | DerivationState::Extreme(theirs),
                Derived::Window { window_ms, fold },
            ) => ours.unite(theirs, WindowEnd { window_ms: *window_ms, now }, *fold),
            (DerivationState::Mean(ours), DerivationState::Mean(theirs), Derived::Mean { window_ms }) => {
                ours.unite(theirs, WindowEnd { window_ms: *window_ms, now });
            }
            (
                DerivationState::Fading(ours),
                DerivationState::Fading(theirs),
                Derived::Ewma { half_life_ms },
            ) => {
                ours.unite(theirs, *half_life_ms);
            }
            (
                DerivationState::Distinct(ours),
                DerivationState::Distinct(theirs),
                Derived::Distinct { window_ms },
            ) => {
                ours.unite(theirs, *window_ms, now);
            }
            (DerivationState::Months(ours), DerivationState::Months(theirs), Derived::Months(_)) => {
                ours.unite(theirs);
            }
            (DerivationState::Levels(ours), DerivationState::Levels(theirs), Derived::Crosses { .. }) => {
                ours.unite(theirs);
            }
            (
                DerivationState::Near(ours),
                DerivationState::Near(theirs),
                Derived::Near { window_ms, within_ms },
            ) => {
                ours.unite(theirs, NearReach { within_ms: *within_ms, window_ms: *window_ms }, now);
            }
            (DerivationState::Ledger(ours), DerivationState::Ledger(theirs), Derived::Ledger) => {
                *ours = ours.united(theirs);
            }
            (DerivationState::Dwell(ours), DerivationState::Dwell(theirs), Derived::Dwell { .. }) => {
                *ours = ours.united(theirs);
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

    /// Beyond what is counted exactly the estimate of both is the one that a single customer would have.
    #[test]
    fn sketches_of_many_things_are_those_of_one_customer() {
        let (week, now) = (Some(7 * DAY_MS), Timestamp::from_ms(20 * DAY_MS));
        let hash = |n: u32| xxhash_rust::xxh3::xxh3_64(&n.to_le_bytes());
        for (ours, theirs) in [(2_000, 2_000), (2_000, 50), (50, 2_000), (100, 100)] {
            let (mut one, mut another) = (Distinct::new(week, now), Distinct::new(week, now));
            let mut all = Distinct::new(week, now);
            let mut record = |distinct: &mut Distinct, n: u32| {
                let at = now.plus_ms(-i64::from(n % 100) * 1_000_000);
                distinct.record(hash(n), at, week, now);
                all.record(hash(n), at, week, now);
            };
            (0..ours).for_each(|n| record(&mut one, n));
            (1_000..1_000 + theirs).for_each(|n| record(&mut another, n));
            one.unite(&another, week, now);
            assert_eq!(one.value(week, now), all.value(week, now), "{ours} and {theirs}");
        }
    }
}
