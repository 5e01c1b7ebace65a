//! Off-policy evaluation: estimates a target policy's reward from a randomised log.
//!
//! Inverse propensity scoring (IPS) weights each row by how much likelier the target policy is to take its action.
//! Self-normalised IPS (SNIPS) tolerates skewed weights. The doubly robust estimator corrects a reward model with observed
//! rewards, and is the most reliable. The direct method is never shown alone, because a reward model favours the policy derived
//! from it.

use super::{Interval, Z_95};

/// Minimum effective sample size, and minimum rewarded rows.
const ROWS_MIN: f64 = 100.0;
const REWARDED_MIN: usize = 5;

/// One row of a log under another policy.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WeightedRow {
    /// The importance weight: target probability over logging probability.
    pub weight: f64,
    pub reward: f64,
    /// The predicted reward of the logged action.
    pub guess: f64,
    /// The predicted reward, averaged over the target policy's actions.
    pub policy_guess: f64,
}

impl WeightedRow {
    fn doubly_robust(&self) -> f64 {
        self.policy_guess + self.weight * (self.reward - self.guess)
    }
}

/// An estimated reward per decision.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Estimate {
    pub value: f64,
    /// Its standard error.
    pub error: f64,
}

impl Estimate {
    /// The 95 % confidence interval.
    pub fn interval(self) -> Interval {
        Interval { low: self.value - Z_95 * self.error, high: self.value + Z_95 * self.error }
    }

    fn of(values: &[f64]) -> Self {
        let n = values.len() as f64;
        let value = values.iter().sum::<f64>() / n;
        Estimate { value, error: deviation(values, value) / n.sqrt() }
    }
}

/// Estimates of a target policy's reward.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PolicyValue {
    /// The logging policy's observed reward.
    pub logged: Estimate,
    /// By inverse propensities.
    pub ips: Estimate,
    /// The same, divided by the sum of the weights.
    pub snips: Estimate,
    pub doubly_robust: Estimate,
    /// The reward model alone.
    pub direct: Estimate,
    /// The doubly robust gain over the logging policy or the baseline.
    pub gain: Estimate,
    /// Rows of the log.
    pub rows: usize,
    /// The effective sample size.
    pub effective_rows: f64,
    /// The largest weight of a row.
    pub weight_max: f64,
    /// The mean weight: far from 1, the log's probabilities are wrong.
    pub weight_mean: f64,
    /// Whether the log has enough data for an estimate.
    pub is_enough: bool,
}

/// Judges a policy; `None`: there are no rows.
pub fn judge(rows: &[WeightedRow]) -> Option<PolicyValue> {
    if rows.is_empty() {
        return None;
    }
    let n = rows.len() as f64;
    let each =
        |value: &dyn Fn(&WeightedRow) -> f64| Estimate::of(&rows.iter().map(value).collect::<Vec<_>>());
    let weights: f64 = rows.iter().map(|row| row.weight).sum();
    let squares: f64 = rows.iter().map(|row| row.weight * row.weight).sum();
    let mean = weights / n;
    let snips = if weights > 0.0 {
        let value = rows.iter().map(|row| row.weight * row.reward).sum::<f64>() / weights;
        let off: Vec<f64> = rows.iter().map(|row| row.weight * (row.reward - value) / mean).collect();
        let middle = off.iter().sum::<f64>() / n;
        Estimate { value, error: deviation(&off, middle) / n.sqrt() }
    } else {
        Estimate::default()
    };
    let effective_rows = if squares > 0.0 { weights * weights / squares } else { 0.0 };
    let rewarded = rows.iter().filter(|row| row.weight > 0.0 && row.reward != 0.0).count();
    Some(PolicyValue {
        logged: each(&|row| row.reward),
        ips: each(&|row| row.weight * row.reward),
        snips,
        doubly_robust: each(&WeightedRow::doubly_robust),
        direct: each(&|row| row.policy_guess),
        gain: each(&|row| row.doubly_robust() - row.reward),
        rows: rows.len(),
        effective_rows,
        weight_max: rows.iter().map(|row| row.weight).fold(0.0, f64::max),
        weight_mean: mean,
        is_enough: effective_rows >= ROWS_MIN && rewarded >= REWARDED_MIN,
    })
}

/// Judges a policy against a baseline policy. Each pair is one row of the log, under the baseline and under the policy.
pub fn judge_against(pairs: &[[WeightedRow; 2]]) -> Option<PolicyValue> {
    let value = judge(&Vec::from_iter(pairs.iter().map(|[_, row]| *row)))?;
    let gains = pairs.iter().map(|[baseline, row]| row.doubly_robust() - baseline.doubly_robust());
    Some(PolicyValue { gain: Estimate::of(&Vec::from_iter(gains)), ..value })
}

/// The sample's standard deviation; of fewer than two values it is 0.
fn deviation(values: &[f64], mean: f64) -> f64 {
    if values.len() < 2 {
        return 0.0;
    }
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    (squares / (values.len() as f64 - 1.0)).sqrt()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn near(found: f64, expected: f64) {
        assert!((found - expected).abs() < 1e-12, "{found} for {expected}");
    }

    /// Four rows by hand: two arms shown with 1/2 each, and a policy that shows the first one with 3/4.
    #[test]
    fn estimates_are_those_worked_out_by_hand() {
        let row = |weight: f64, reward: f64| WeightedRow { weight, reward, guess: 0.5, policy_guess: 0.5 };
        let value = judge(&[row(1.5, 1.0), row(1.5, 0.0), row(0.5, 0.0), row(0.5, 1.0)]).expect("rows");
        near(value.logged.value, 0.5);
        near(value.ips.value, 0.5);
        near(value.snips.value, 0.5);
        near(value.doubly_robust.value, 0.5);
        // Of 1.5, 0, 0 and 0.5: squares of the distances to 0.5 add up to 1.5.
        near(value.ips.error, (1.5_f64 / 3.0).sqrt() / 2.0);
        near(value.effective_rows, 16.0 / 5.0);
        near(value.weight_max, 1.5);
        near(value.weight_mean, 1.0);
        assert!(!value.is_enough, "four rows are nothing");
        assert_eq!(judge(&[]), None);
    }

    #[test]
    fn a_policy_that_the_log_never_followed_is_not_judged() {
        let row = WeightedRow { weight: 0.0, reward: 1.0, guess: 0.9, policy_guess: 0.9 };
        let value = judge(&vec![row; 1_000]).expect("rows");
        assert!(!value.is_enough);
        near(value.ips.value, 0.0);
        near(value.effective_rows, 0.0);
    }
}
