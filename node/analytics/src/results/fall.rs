//! The test whether a count has fallen beyond chance, which the search for falls and their diagnosis share.
//!
//! Counts are compared by their square roots, whose variance is a quarter for a Poisson count of any size (Anscombe 1948).

use playbook::statistics::Z_95;

#[derive(Clone, Copy)]
pub(crate) struct FallTest {
    /// The variance of the difference, as a multiple of one Poisson count's.
    pub variance: f64,
    /// The standard errors by which the count must have fallen.
    pub threshold: f64,
}

impl FallTest {
    /// For one comparison of two equally long periods.
    pub const TWO_PERIODS: FallTest = FallTest { variance: 2.0, threshold: Z_95 };

    pub fn has_fallen(self, before: f64, after: f64) -> bool {
        let root = |count: f64| (count + 0.375).sqrt();
        root(before) - root(after) > self.threshold * self.variance.sqrt() / 2.0
    }
}
