//! A confidence sequence: a bound that holds at all sample sizes simultaneously.
//!
//! A fixed-horizon 95 % test that is checked thirty times has a false-positive rate of about a third. This is the normal mixture
//! boundary of Robbins (1970), as given by Howard et al. (2021).

/// The sample size at which the bound is tightest. It is small because the bound widens slowly above it and fast below.
const NARROWEST_AT: f64 = 20.0;

/// The half-width in standard errors at level `alpha`. `customers` is the effective size of both groups, from [`effective_sample_size`].
pub fn half_width(customers: f64, alpha: f64) -> f64 {
    if customers <= 0.0 {
        return f64::INFINITY;
    }
    let relative_size = customers / NARROWEST_AT;
    ((1.0 + 1.0 / relative_size) * ((1.0 + relative_size) / (alpha * alpha)).ln()).sqrt()
}

/// The effective sample size of two groups, dominated by the smaller.
pub fn effective_sample_size(first: u64, second: u64) -> f64 {
    if first == 0 || second == 0 { 0.0 } else { 1.0 / (1.0 / first as f64 + 1.0 / second as f64) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bound_exceeds_the_fixed_horizon_one_and_grows_slowly() {
        let at = |customers| half_width(customers, 0.05);
        assert!(at(100.0) > 3.0 && at(100.0) < 3.1, "{}", at(100.0));
        assert!(at(1e6) < 4.2 && at(1e6) > at(1e4), "{}", at(1e6));
        assert!(at(2.0) > 6.0 && at(0.0).is_infinite());
        assert!((effective_sample_size(100, 100) - 50.0).abs() < 1e-9 && effective_sample_size(0, 9) == 0.0);
    }
}
