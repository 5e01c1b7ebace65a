//! Detects sample ratio mismatch, which indicates selection bias and invalidates a comparison.
//!
//! The check is read daily, so it uses a confidence sequence, with a false-positive rate of 0.1 %.

use super::sequence::half_width;

const ALPHA: f64 = 0.001;

/// A group's observed size and assignment weights.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct GroupSize {
    /// Customers counted.
    pub customers: u64,
    /// The sum of their inverse assignment probabilities.
    pub inverse_probability_sum: f64,
}

/// The result of a sample ratio check.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SizeCheck {
    /// The expected size of the first group.
    pub expected: f64,
    /// Whether the size is consistent with random assignment.
    pub is_fair: bool,
}

/// Checks the ratio of two groups; `None` if one is empty or the assignment probabilities are unknown.
pub fn check(group: GroupSize, other: GroupSize) -> Option<SizeCheck> {
    let probability = |size: GroupSize| {
        let is_known = size.customers > 0 && size.inverse_probability_sum > 0.0;
        is_known.then(|| size.customers as f64 / size.inverse_probability_sum)
    };
    let group_probability = probability(group)?;
    let other_probability = probability(other)?;
    let total = (group.customers + other.customers) as f64;
    let share = group_probability / (group_probability + other_probability);
    let expected = total * share;
    let standard_error = (expected * (1.0 - share)).sqrt();
    let deviation = (group.customers as f64 - expected).abs();
    Some(SizeCheck {
        expected,
        is_fair: deviation <= half_width(total * share * (1.0 - share), ALPHA) * standard_error,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_skewed_split_is_a_sample_ratio_mismatch() {
        let size = |customers: u64, probability: f64| GroupSize {
            customers,
            inverse_probability_sum: customers as f64 / probability,
        };
        let fair = check(size(1_020, 0.1), size(8_980, 0.9)).expect("two groups");
        assert!(fair.is_fair && (fair.expected - 1_000.0).abs() < 1e-6, "{fair:?}");
        assert!(!check(size(700, 0.1), size(9_300, 0.9)).expect("two groups").is_fair);
        assert!(
            check(size(3, 0.5), size(9, 0.5)).expect("two groups").is_fair,
            "a small sample is not significant"
        );
        assert_eq!(check(size(0, 0.5), size(9, 0.5)), None);
    }
}
