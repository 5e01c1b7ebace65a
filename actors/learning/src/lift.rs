//! The lift of one experiment arm over another, with a 95 % confidence interval.
//!
//! The analysis is intention-to-treat: every assigned customer counts, because who is reached may depend on the arm. Lift is the
//! ratio of two independent binomial proportions, and its interval uses the log method (Katz and others, 1978).

use serde::{Deserialize, Serialize};

/// The 97.5 % quantile of the normal distribution.
const Z_95: f64 = 1.959_963_984_540_054;
/// Successes that an arm needs before the interval means anything; the usual rule of thumb is five.
const SUCCESSES_MIN: u64 = 5;

/// One customer's progress through an experiment's funnel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FunnelProgress {
    /// The customer was shown a top recommendation.
    pub shown: bool,
    /// The customer clicked a top recommendation.
    pub clicked: bool,
    pub accepted: bool,
}

/// Customer counts of an arm.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArmCounts {
    #[serde(rename = "dealt")]
    pub assigned: u64,
    /// Customers who were shown a top recommendation.
    pub shown: u64,
    /// Customers who clicked a top recommendation.
    pub clicked: u64,
    /// Customers who accepted a top recommendation.
    pub accepted: u64,
}

impl ArmCounts {
    /// Counts one customer.
    pub fn record(&mut self, progress: FunnelProgress) {
        self.assigned += 1;
        self.shown += u64::from(progress.shown);
        self.clicked += u64::from(progress.clicked);
        self.accepted += u64::from(progress.accepted);
    }

    /// The share of assigned customers who accepted.
    pub fn acceptance_rate(&self) -> f64 {
        if self.assigned == 0 { 0.0 } else { self.accepted as f64 / self.assigned as f64 }
    }
}

/// An arm's relative gain over the control: 0.1 is 10% more.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Lift {
    /// The point estimate.
    pub gain: f64,
    /// The lower bound of the 95 % confidence interval.
    pub lower: f64,
    /// The upper bound of the 95 % confidence interval.
    pub upper: f64,
}

impl Lift {
    /// The lift of `arm` over `control` in acceptances; `None`: too few acceptances.
    pub fn from_counts(arm: &ArmCounts, control: &ArmCounts) -> Option<Lift> {
        let enough =
            |counts: &ArmCounts| counts.accepted >= SUCCESSES_MIN && counts.accepted <= counts.assigned;
        if !enough(arm) || !enough(control) {
            return None;
        }
        let ratio = arm.acceptance_rate() / control.acceptance_rate();
        let log_variance = |counts: &ArmCounts| 1.0 / counts.accepted as f64 - 1.0 / counts.assigned as f64;
        let error = (log_variance(arm) + log_variance(control)).max(0.0).sqrt();
        let bound = |z: f64| (ratio.ln() + z * error).exp() - 1.0;
        Some(Lift { gain: ratio - 1.0, lower: bound(-Z_95), upper: bound(Z_95) })
    }

    /// `better`, `worse`, or `not_told_apart` if the difference is not significant.
    pub fn verdict(&self) -> &'static str {
        match (self.lower > 0.0, self.upper < 0.0) {
            (true, _) => "better",
            (_, true) => "worse",
            _ => "not_told_apart",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arm(assigned: u64, accepted: u64) -> ArmCounts {
        ArmCounts { assigned, shown: assigned, clicked: accepted, accepted }
    }

    /// The expected values follow from the formula of Katz and others.
    #[test]
    fn the_interval_is_that_of_the_ratio_of_two_shares() {
        let lift = Lift::from_counts(&arm(1_000, 120), &arm(1_000, 100)).expect("enough acceptances");
        assert!((lift.gain - 0.2).abs() < 1e-12);
        assert!((lift.lower + 0.065_9).abs() < 5e-4, "{}", lift.lower);
        assert!((lift.upper - 0.541_6).abs() < 5e-4, "{}", lift.upper);
        assert_eq!(lift.verdict(), "not_told_apart");
        assert_eq!(
            Lift::from_counts(&arm(10_000, 1_200), &arm(10_000, 1_000))
                .expect("enough acceptances")
                .verdict(),
            "better"
        );
        assert_eq!(
            Lift::from_counts(&arm(10_000, 1_000), &arm(10_000, 1_200))
                .expect("enough acceptances")
                .verdict(),
            "worse"
        );
    }

    #[test]
    fn too_few_acceptances_give_no_lift() {
        for (treatment, control) in
            [(arm(100, 4), arm(100, 50)), (arm(100, 50), arm(100, 4)), (arm(0, 0), arm(0, 0))]
        {
            assert_eq!(Lift::from_counts(&treatment, &control), None);
        }
        let all = Lift::from_counts(&arm(10, 10), &arm(10, 10)).expect("enough acceptances");
        assert_eq!((all.gain, all.lower, all.upper), (0.0, 0.0, 0.0));
    }

    /// Simulates A/A experiments with a fixed seed. About 95 % of the intervals contain zero, and far fewer would at half the width.
    #[test]
    fn equal_arms_give_about_five_percent_false_positives() {
        let mut state = 7u64;
        let mut uniform = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as f64 / f64::from(1u32 << 31)
        };
        let mut false_positives = 0;
        let mut false_positives_at_half_width = 0;
        for _ in 0..600 {
            let mut simulate_arm = || arm(400, (0..400).filter(|_| uniform() < 0.2).count() as u64);
            let lift = Lift::from_counts(&simulate_arm(), &simulate_arm()).expect("enough acceptances");
            false_positives += u32::from(lift.verdict() != "not_told_apart");
            let log_ratio = (1.0 + lift.gain).ln();
            let halved_margin = ((1.0 + lift.upper).ln() - log_ratio) / 2.0;
            false_positives_at_half_width += u32::from(log_ratio.abs() > halved_margin);
        }
        assert!((12..=54).contains(&false_positives), "{false_positives} of 600");
        assert!(
            false_positives_at_half_width > 120,
            "the test detects an interval that is too narrow: {false_positives_at_half_width}"
        );
    }
}
