//! Extrapolates a count from a sample of customers, to two significant digits: more would claim a precision that it lacks.

use playbook::statistics::Z_95;

/// The estimate for all customers, of what a sample of this share has so often.
pub fn about(seen: u64, share: f64) -> u64 {
    two_digits((seen as f64 / share).round(), f64::round)
}

/// The 95 % confidence interval, rounded outwards so that it loses no coverage.
pub fn bounds(seen: u64, share: f64, count_max: Option<u64>) -> (u64, u64) {
    // The size of the base is unknown too. Each of N customers is sampled with this probability: the score interval of N.
    let (seen, spread) = (seen as f64, Z_95 * Z_95 * (1.0 - share) / 2.0);
    let margin = (2.0 * seen * spread + spread * spread).sqrt();
    let most = count_max.map_or(f64::INFINITY, |count| count as f64);
    let [low, high] = [-margin, margin].map(|margin| ((seen + spread + margin) / share).min(most).max(seen));
    (two_digits(low, f64::floor), two_digits(high, f64::ceil))
}

fn two_digits(number: f64, round: fn(f64) -> f64) -> u64 {
    let step = 10_u64.pow((number as u64).checked_ilog10().unwrap_or_default().saturating_sub(1));
    round(number / step as f64) as u64 * step
}
