//! Confidence intervals for a proportion, and for the difference of two.
//!
//! These are Wilson's interval (1927) and Newcombe's hybrid score interval (1998, method 10). Unlike the normal approximation, both work
//! for small groups and for proportions near 0.

use super::{Interval, Z_95};

/// A binomial proportion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// Successes.
    pub count: u64,
    pub total: u64,
}

impl Share {
    /// The observed rate; 0 for an empty group.
    pub fn rate(self) -> f64 {
        if self.total == 0 { 0.0 } else { self.count as f64 / self.total as f64 }
    }

    /// The Wilson interval; [0, 1] for an empty group.
    pub fn interval(self) -> Interval {
        if self.total == 0 {
            return Interval { low: 0.0, high: 1.0 };
        }
        let n = self.total as f64;
        let p = self.rate();
        let z2 = Z_95 * Z_95;
        let center = (p + z2 / (2.0 * n)) / (1.0 + z2 / n);
        let half_width = Z_95 * (p * (1.0 - p) / n + z2 / (4.0 * n * n)).sqrt() / (1.0 + z2 / n);
        let low = if self.count == 0 { 0.0 } else { (center - half_width).max(0.0) };
        let high = if self.count >= self.total { 1.0 } else { (center + half_width).min(1.0) };
        Interval { low, high }
    }
}

/// Newcombe's interval of the difference between a group's share and another's.
pub fn difference_interval(group: Share, other: Share) -> Interval {
    let group_interval = group.interval();
    let other_interval = other.interval();
    let p = group.rate();
    let q = other.rate();
    let lift = p - q;
    Interval {
        low: lift - ((p - group_interval.low).powi(2) + (other_interval.high - q).powi(2)).sqrt(),
        high: lift + ((group_interval.high - p).powi(2) + (q - other_interval.low).powi(2)).sqrt(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(found: Interval, low: f64, high: f64) {
        assert!((found.low - low).abs() < 5e-5 && (found.high - high).abs() < 5e-5, "{found:?}");
    }

    /// The example of Newcombe's paper: 56 of 70 against 48 of 80.
    #[test]
    fn intervals_match_published_values() {
        let group = Share { count: 56, total: 70 };
        let other = Share { count: 48, total: 80 };
        check(difference_interval(group, other), 0.0524, 0.3339);
        check(Share { count: 0, total: 10 }.interval(), 0.0, 0.2775);
        check(Share { count: 10, total: 10 }.interval(), 0.7225, 1.0);
        check(Share::default().interval(), 0.0, 1.0);
    }
}
