//! Statistical inference: proportions, means, differences between groups, and off-policy evaluation.
//!
//! Reports are read daily, so verdicts come from a confidence sequence ([`sequence`]), which stays valid under continuous
//! monitoring. A calendar period also gets one final test.

pub mod shares;
pub mod means;
pub mod sequence;
pub mod difference;
pub mod adjustment;
pub mod group_sizes;
pub mod off_policy;
#[cfg(test)]
mod tests;

/// The 97.5 % quantile of the normal distribution.
pub const Z_95: f64 = 1.959_963_984_540_054;

/// A 95 % confidence interval.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Interval {
    pub low: f64,
    pub high: f64,
}
