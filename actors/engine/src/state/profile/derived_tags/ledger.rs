//! A number that events both set and increment. These operations do not commute, so they are replayed in event-time order.

use super::reorder_buffer::{OrderedStep, ReorderBuffer};
use playbook::Timestamp;
use playbook::base::arithmetic::Arithmetic;
use serde::{Deserialize, Serialize};

/// Size of the reorder buffer.
pub const ENTRIES_MAX: usize = 32;

/// One change of the number.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum LedgerStep {
    Set(f64),
    Unset,
    Add(f64),
    /// Raises the number to at least this value.
    Max(f64),
    /// Lowers the number to at most this value.
    Min(f64),
    /// Subtracts this amount, stopping at zero.
    Take(f64),
}

impl LedgerStep {
    /// Applies the step. A non-finite result leaves the value unchanged.
    pub fn apply_to(self, old: Option<f64>) -> Option<f64> {
        let new = match (self, old) {
            (LedgerStep::Set(value), _) => value,
            (LedgerStep::Unset, _) | (LedgerStep::Take(_), None) => return None,
            (LedgerStep::Add(amount) | LedgerStep::Max(amount) | LedgerStep::Min(amount), None) => amount,
            (LedgerStep::Add(amount), Some(old)) => Arithmetic::Decimal.sum(old, amount),
            (LedgerStep::Max(amount), Some(old)) => old.max(amount),
            (LedgerStep::Min(amount), Some(old)) => old.min(amount),
            (LedgerStep::Take(amount), Some(old)) => Arithmetic::Decimal.sum(old, -amount).max(0.0),
        };
        if new.is_finite() { Some(new) } else { old }
    }
}

impl OrderedStep<Option<f64>> for LedgerStep {
    fn apply(&self, state: &mut Option<f64>, _at: Timestamp) {
        *state = self.apply_to(*state);
    }
}

/// A number with a reorder buffer of its recent changes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Ledger(ReorderBuffer<Option<f64>, LedgerStep>);

impl Ledger {
    /// Starts from the number's current value and timestamp, if any.
    pub fn new(initial: Option<(f64, Timestamp)>) -> Self {
        Ledger(ReorderBuffer::new(initial.map(|(value, _)| value), initial.map(|(_, at)| at)))
    }

    /// Records a change and returns whether it counted. If it predates the reorder buffer, an addition still counts, but a set or
    /// unset is dropped. So is a duplicate set with the same time.
    pub fn record(&mut self, entry: LedgerStep, at: Timestamp) -> bool {
        let is_overwrite = matches!(entry, LedgerStep::Set(_) | LedgerStep::Unset);
        if is_overwrite && self.0.recent().contains(&(at, entry)) {
            return false;
        }
        if self.0.record(at, entry, ENTRIES_MAX) {
            return true;
        }
        if !is_overwrite {
            let settled = self.0.settled_mut();
            *settled = entry.apply_to(*settled);
        }
        !is_overwrite
    }

    /// Merges both in time order. If both have settled changes, the one with the newest change wins.
    pub fn merged_with(&self, other: &Ledger) -> Ledger {
        let newer = if other.newest_at() > self.newest_at() { other } else { self };
        self.0.merged_with(&other.0, ENTRIES_MAX).map_or_else(|| newer.clone(), Ledger)
    }

    /// Dates all changes so far at `at`.
    pub fn backdate(&mut self, at: Timestamp) {
        self.0.settle_at(at);
    }

    /// The number, unless it was removed.
    pub fn value(&self) -> Option<f64> {
        self.0.state()
    }

    /// The time of the latest change.
    pub fn newest_at(&self) -> Option<Timestamp> {
        self.0.newest_at()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::limits::LATE_MAX_MS;
    use proptest::prelude::*;

    fn entry() -> impl Strategy<Value = LedgerStep> {
        let amount = -50..50i32;
        prop_oneof![
            amount.clone().prop_map(|n| LedgerStep::Set(f64::from(n))),
            Just(LedgerStep::Unset),
            amount.clone().prop_map(|n| LedgerStep::Add(f64::from(n))),
            amount.clone().prop_map(|n| LedgerStep::Max(f64::from(n))),
            amount.prop_map(|n| LedgerStep::Min(f64::from(n))),
            (0..50i32).prop_map(|n| LedgerStep::Take(f64::from(n))),
        ]
    }

    proptest! {
        #[test]
        fn entries_count_in_the_order_in_which_they_happened(
            entries in proptest::collection::vec(entry(), 1..=ENTRIES_MAX),
            step_ms in 1..LATE_MAX_MS / ENTRIES_MAX as i64,
            seed in any::<u64>(),
        ) {
            let expected = entries.iter().fold(None, |value, entry| entry.apply_to(value));
            let mut received: Vec<(usize, LedgerStep)> = entries.into_iter().enumerate().collect();
            received.sort_by_key(|(n, _)| xxhash_rust::xxh3::xxh3_64_with_seed(&n.to_le_bytes(), seed));
            let mut ledger = Ledger::new(None);
            for (n, entry) in received {
                ledger.record(entry, Timestamp::from_ms(n as i64 * step_ms));
            }
            prop_assert_eq!(ledger.value(), expected);
        }
    }

    #[test]
    fn a_ledger_stays_small_and_an_addition_that_is_too_late_still_counts() {
        let mut ledger = Ledger::new(Some((100.0, Timestamp::from_ms(0))));
        for n in 1..=1000 {
            ledger.record(LedgerStep::Add(1.0), Timestamp::from_ms(n));
        }
        assert_eq!((ledger.value(), ledger.0.recent().len()), (Some(1100.0), ENTRIES_MAX));
        let late = Timestamp::from_ms(5);
        assert!(ledger.record(LedgerStep::Add(1.0), late) && !ledger.record(LedgerStep::Set(7.0), late));
        assert_eq!(ledger.value(), Some(1101.0));
    }
}
