//! How sure a number is: shares, means, differences between groups, and what a policy would have brought.
//!
//! Plain functions of counts. People look at a report every day, so a verdict comes from a confidence sequence
//! ([`sequence`]), which may be looked at as often as one likes; the interval shown beside it is the one of the planned end.
//! Leaves out where counts come from, and every word about customers.

pub mod shares;
pub mod means;
pub mod sequence;
pub mod difference;
pub mod group_sizes;
pub mod off_policy;
#[cfg(test)]
mod tests;

/// The 97.5 % quantile of the normal distribution.
pub const Z_95: f64 = 1.959_963_984_540_054;

/// A range that holds the truth in 95 of 100 cases.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Interval {
    /// Its lower end.
    pub low: f64,
    /// Its upper end.
    pub high: f64,
}
