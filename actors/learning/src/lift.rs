//! The lift of one experiment arm over another, with a 95 % confidence interval.
//!
//! The analysis is intention-to-treat: every assigned customer counts, because who is reached may depend on the arm. Lift is the
//! ratio of two independent binomial proportions, and its interval uses the log method (Katz and others, 1978).

use serde::{Deserialize, Serialize};

/// The 97.5 % quantile of the normal distribution.
const Z_95: f64 = 1.959_963_984_540_054;
/// Successes that an arm needs before the interval means anything; the usual rule of thumb is five.
const SUCCESSES_MIN: u64 = 5;

/// How far an experiment reached one customer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrialReach {
    /// It was shown a top recommendation.
    pub shown: bool,
    /// It followed one.
    pub clicked: bool,
    pub accepted: bool,
}

/// Customers of an arm.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArmCounts {
    pub dealt: u64,
    /// Of those, shown a top recommendation.
    pub shown: u64,
    /// Of those, following one.
    pub clicked: u64,
    /// Of those, accepting one.
    pub accepted: u64,
}

impl ArmCounts {
    /// Counts one customer.
    pub fn count(&mut self, reached: TrialReach) {
        self.dealt += 1;
        self.shown += u64::from(reached.shown);
        self.clicked += u64::from(reached.clicked);
        self.accepted += u64::from(reached.accepted);
    }

    /// The share of the customers dealt that accepted.
    pub fn acceptance(&self) -> f64 {
        if self.dealt == 0 { 0.0 } else { self.accepted as f64 / self.dealt as f64 }
    }
}

/// What an arm gained, as parts of the other's share: 0.1 is a tenth more.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Lift {
    /// The gain that was seen.
    pub gain: f64,
    /// With 95 % certainty the gain is not below this.
    pub from: f64,
    /// With 95 % certainty the gain is not above this.
    pub to: f64,
}

impl Lift {
    /// The lift of `arm` over `control` in acceptances; `None`: too few acceptances.
    pub fn of(arm: &ArmCounts, control: &ArmCounts) -> Option<Lift> {
        let enough = |counts: &ArmCounts| counts.accepted >= SUCCESSES_MIN && counts.accepted <= counts.dealt;
        if !enough(arm) || !enough(control) {
            return None;
        }
        let ratio = arm.acceptance() / control.acceptance();
        let part = |counts: &ArmCounts| 1.0 / counts.accepted as f64 - 1.0 / counts.dealt as f64;
        let error = (part(arm) + part(control)).max(0.0).sqrt();
        let at = |z: f64| (ratio.ln() + z * error).exp() - 1.0;
        Some(Lift { gain: ratio - 1.0, from: at(-Z_95), to: at(Z_95) })
    }

    /// In a word: `better`, `worse`, or `not_told_apart` from chance.
    pub fn verdict(&self) -> &'static str {
        match (self.from > 0.0, self.to < 0.0) {
            (true, _) => "better",
            (_, true) => "worse",
            _ => "not_told_apart",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arm(dealt: u64, accepted: u64) -> ArmCounts {
        ArmCounts { dealt, shown: dealt, clicked: accepted, accepted }
    }

    /// Worked out by hand from the formula of Katz and others.
    #[test]
    fn the_interval_is_that_of_the_ratio_of_two_shares() {
        let lift = Lift::of(&arm(1_000, 120), &arm(1_000, 100)).expect("enough");
        assert!((lift.gain - 0.2).abs() < 1e-12);
        assert!((lift.from + 0.065_9).abs() < 5e-4, "{}", lift.from);
        assert!((lift.to - 0.541_6).abs() < 5e-4, "{}", lift.to);
        assert_eq!(lift.verdict(), "not_told_apart");
        assert_eq!(Lift::of(&arm(10_000, 1_200), &arm(10_000, 1_000)).expect("enough").verdict(), "better");
        assert_eq!(Lift::of(&arm(10_000, 1_000), &arm(10_000, 1_200)).expect("enough").verdict(), "worse");
    }

    #[test]
    fn too_few_acceptances_give_no_lift() {
        for (one, other) in [(arm(100, 4), arm(100, 50)), (arm(100, 50), arm(100, 4)), (arm(0, 0), arm(0, 0))]
        {
            assert_eq!(Lift::of(&one, &other), None);
        }
        let all = Lift::of(&arm(10, 10), &arm(10, 10)).expect("enough");
        assert_eq!((all.gain, all.from, all.to), (0.0, 0.0, 0.0));
    }

    /// Draws many experiments in which both arms are alike (a fixed stream): the interval holds no gain in about 95 % of them,
    /// and one that is half as wide is seen to hold it far less often.
    #[test]
    fn equal_arms_give_about_five_percent_false_positives() {
        let mut state = 7u64;
        let mut draw = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as f64 / f64::from(1u32 << 31)
        };
        let (mut apart, mut apart_if_half) = (0, 0);
        for _ in 0..600 {
            let mut drawn = || arm(400, (0..400).filter(|_| draw() < 0.2).count() as u64);
            let lift = Lift::of(&drawn(), &drawn()).expect("enough");
            apart += u32::from(lift.verdict() != "not_told_apart");
            let middle = (1.0 + lift.gain).ln();
            let half = ((1.0 + lift.to).ln() - middle) / 2.0;
            apart_if_half += u32::from(middle.abs() > half);
        }
        assert!((12..=54).contains(&apart), "{apart} of 600");
        assert!(apart_if_half > 120, "a check that is too narrow is seen: {apart_if_half}");
    }
}
