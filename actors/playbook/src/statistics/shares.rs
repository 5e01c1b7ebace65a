//! Shares of customers, and the difference of two.
//!
//! The interval of a share is Wilson's (1927), that of a difference Newcombe's hybrid of two of them (1998, his method 10):
//! both hold for small groups and for shares near 0, where the usual formula does not.

use super::{Interval, Z_95};

/// A binomial proportion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// Successes.
    pub count: u64,
    pub all: u64,
}

impl Share {
    /// The observed rate; 0 for an empty group.
    pub fn rate(self) -> f64 {
        if self.all == 0 { 0.0 } else { self.count as f64 / self.all as f64 }
    }

    /// The Wilson interval; [0, 1] for an empty group.
    pub fn interval(self) -> Interval {
        if self.all == 0 {
            return Interval { low: 0.0, high: 1.0 };
        }
        let (n, p, z2) = (self.all as f64, self.rate(), Z_95 * Z_95);
        let middle = (p + z2 / (2.0 * n)) / (1.0 + z2 / n);
        let half = Z_95 * (p * (1.0 - p) / n + z2 / (4.0 * n * n)).sqrt() / (1.0 + z2 / n);
        let low = if self.count == 0 { 0.0 } else { (middle - half).max(0.0) };
        let high = if self.count >= self.all { 1.0 } else { (middle + half).min(1.0) };
        Interval { low, high }
    }
}

/// Newcombe's interval of the difference between a group's share and another's.
pub fn difference_interval(group: Share, other: Share) -> Interval {
    let (one, two) = (group.interval(), other.interval());
    let (p, q) = (group.rate(), other.rate());
    let lift = p - q;
    Interval {
        low: lift - ((p - one.low).powi(2) + (two.high - q).powi(2)).sqrt(),
        high: lift + ((one.high - p).powi(2) + (q - two.low).powi(2)).sqrt(),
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
    fn intervals_are_those_of_the_papers() {
        let (one, other) = (Share { count: 56, all: 70 }, Share { count: 48, all: 80 });
        check(difference_interval(one, other), 0.0524, 0.3339);
        check(Share { count: 0, all: 10 }.interval(), 0.0, 0.2775);
        check(Share { count: 10, all: 10 }.interval(), 0.7225, 1.0);
        check(Share::default().interval(), 0.0, 1.0);
    }
}
