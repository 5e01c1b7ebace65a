//! How late sales arrive. A sale counts on its own day, so with a weekly file the last days always look like a fall.

use serde::{Deserialize, Serialize};

/// The longest delay of each class, in days. The last class also takes all longer ones.
const DAYS_MAX: [i32; 6] = [1, 2, 4, 8, 15, 35];
/// A day is complete once at most this share of its sales is usually missing.
const MISSING_MAX: f64 = 0.1;

/// The sales that arrived after their day, by class of delay. Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LateSales([u32; DAYS_MAX.len()]);

impl LateSales {
    /// One sale, which arrived so many days after its own.
    pub fn single(days: i32) -> Self {
        let mut sales = LateSales::default();
        if days > 0 {
            let class = DAYS_MAX.iter().position(|max| days <= *max).unwrap_or(DAYS_MAX.len() - 1);
            sales.0[class] = 1;
        }
        sales
    }

    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        LateSales(std::array::from_fn(|class| self.0[class].saturating_add(other.0[class])))
    }

    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        LateSales(std::array::from_fn(|class| self.0[class].saturating_sub(other.0[class])))
    }

    /// The days within which nine in ten of all `sales` have arrived.
    pub fn usual_delay_days(self, sales: u64) -> i32 {
        let mut missing = 0.0;
        for (count, days) in self.0.into_iter().zip(DAYS_MAX).rev() {
            missing += f64::from(count);
            if missing > MISSING_MAX * sales as f64 {
                return days;
            }
        }
        0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_delay_follows_the_files_and_ignores_stragglers() {
        let delay = |days: &[i32]| {
            let late = days.iter().fold(LateSales::default(), |sum, days| sum.plus(LateSales::single(*days)));
            late.usual_delay_days(days.len() as u64)
        };
        assert_eq!(delay(&[]), 0);
        assert_eq!(delay(&[1, 1, 1]), 1, "a nightly file");
        assert_eq!(delay(&[1, 2, 3, 4, 5, 6, 7]), 8, "a weekly file");
        assert_eq!(delay(&[[0; 19].as_slice(), &[90]].concat()), 0);
    }
}
