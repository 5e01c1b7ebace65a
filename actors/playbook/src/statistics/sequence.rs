//! How far apart two groups have to be before one may say so, though people look every day.
//!
//! A usual test at 95 % that is looked at thirty times finds a difference in every third comparison of equals. A confidence
//! sequence holds at all looks together. This one is the normal mixture of Robbins (1970), as Howard and others (2021) write
//! it down: errors of a difference, as a function of the customers seen.

/// Where the sequence is narrowest, in customers: small, as it widens slowly behind that and fast before.
const NARROWEST_AT: f64 = 20.0;

/// So many errors the truth is away at most, at whatever look, but in a share `alpha` of all comparisons. `customers`: of both
/// groups together, as [`in_balance`] tells.
pub fn reach(customers: f64, alpha: f64) -> f64 {
    if customers <= 0.0 {
        return f64::INFINITY;
    }
    let seen = customers / NARROWEST_AT;
    ((1.0 + 1.0 / seen) * ((1.0 + seen) / (alpha * alpha)).ln()).sqrt()
}

/// What two groups are worth together: the smaller one limits what can be seen.
pub fn in_balance(one: u64, other: u64) -> f64 {
    if one == 0 || other == 0 { 0.0 } else { 1.0 / (1.0 / one as f64 + 1.0 / other as f64) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_wider_than_one_look_needs_and_widens_slowly() {
        let at = |customers| reach(customers, 0.05);
        assert!(at(100.0) > 3.0 && at(100.0) < 3.1, "{}", at(100.0));
        assert!(at(1e6) < 4.2 && at(1e6) > at(1e4), "{}", at(1e6));
        assert!(at(2.0) > 6.0 && at(0.0).is_infinite());
        assert!((in_balance(100, 100) - 50.0).abs() < 1e-9 && in_balance(0, 9) == 0.0);
    }
}
