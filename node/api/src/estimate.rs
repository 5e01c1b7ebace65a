//! Extrapolates a count from a sample of customers, to two significant digits: more would claim a precision that it lacks.

use playbook::statistics::Z_95;

/// Estimates the count among all customers from the count in a sample. `share` is the sampled fraction.
pub fn extrapolate(sample_count: u64, share: f64) -> u64 {
    two_digits((sample_count as f64 / share).round(), f64::round)
}

/// The 95 % confidence interval, rounded outwards so that it loses no coverage.
pub fn bounds(sample_count: u64, share: f64, count_max: Option<u64>) -> (u64, u64) {
    // The base size is unknown too. Each of the N matching customers is sampled with probability `share`; this is the score interval for N.
    let sample_count = sample_count as f64;
    let spread = Z_95 * Z_95 * (1.0 - share) / 2.0;
    let margin = (2.0 * sample_count * spread + spread * spread).sqrt();
    let upper_limit = count_max.map_or(f64::INFINITY, |count| count as f64);
    let [low, high] = [-margin, margin]
        .map(|margin| ((sample_count + spread + margin) / share).min(upper_limit).max(sample_count));
    (two_digits(low, f64::floor), two_digits(high, f64::ceil))
}

/// Rounds to two significant digits, in the direction of `round`.
pub fn two_digits(number: f64, round: fn(f64) -> f64) -> u64 {
    let step = 10_u64.pow((number as u64).checked_ilog10().unwrap_or_default().saturating_sub(1));
    (round(number / step as f64) as u64).saturating_mul(step)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_rounded_to_two_digits() {
        let counts = [0.0, 9.0, 99.0, 100.0, 129.9, 1_999.0, 123_456.0];
        assert_eq!(counts.map(|count| two_digits(count, f64::floor)), [0, 9, 99, 100, 120, 1_900, 120_000]);
    }
}
