//! Detects sample ratio mismatch, which indicates selection bias and invalidates a comparison.
//!
//! The check is read daily, so it uses a confidence sequence, with a false-positive rate of 0.1 %.

use super::sequence::reach;

const ALPHA: f64 = 0.001;

/// A group and what it should be.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct GroupSize {
    /// Customers counted.
    pub customers: u64,
    /// The sum of their inverse assignment probabilities.
    pub inverse_chances: f64,
}

/// How large a group should be, beside another.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SizeCheck {
    /// How many customers it should have.
    pub expected: f64,
    /// Whether the size is consistent with random assignment.
    pub is_fair: bool,
}

/// Checks the ratio of two groups; `None` if one is empty or the assignment probabilities are unknown.
pub fn check(group: GroupSize, other: GroupSize) -> Option<SizeCheck> {
    let chance = |size: GroupSize| {
        let is_known = size.customers > 0 && size.inverse_chances > 0.0;
        is_known.then(|| size.customers as f64 / size.inverse_chances)
    };
    let (own, others) = (chance(group)?, chance(other)?);
    let all = (group.customers + other.customers) as f64;
    let share = own / (own + others);
    let expected = all * share;
    let error = (expected * (1.0 - share)).sqrt();
    let away = (group.customers as f64 - expected).abs();
    Some(SizeCheck { expected, is_fair: away <= reach(all * share * (1.0 - share), ALPHA) * error })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_skewed_split_is_a_sample_ratio_mismatch() {
        let size =
            |customers: u64, chance: f64| GroupSize { customers, inverse_chances: customers as f64 / chance };
        let fair = check(size(1_020, 0.1), size(8_980, 0.9)).expect("two groups");
        assert!(fair.is_fair && (fair.expected - 1_000.0).abs() < 1e-6, "{fair:?}");
        assert!(!check(size(700, 0.1), size(9_300, 0.9)).expect("two groups").is_fair);
        assert!(check(size(3, 0.5), size(9, 0.5)).expect("two groups").is_fair, "few tell nothing");
        assert_eq!(check(size(0, 0.5), size(9, 0.5)), None);
    }
}
