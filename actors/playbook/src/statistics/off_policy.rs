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

/// A logged decision, weighted for a target policy.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WeightedRow {
    /// The importance weight: target probability over logging probability.
    pub weight: f64,
    pub reward: f64,
    /// The predicted reward of the logged action.
    pub predicted_reward: f64,
    /// The predicted reward, averaged over the target policy's actions.
    pub policy_estimate: f64,
}

impl WeightedRow {
    fn doubly_robust(&self) -> f64 {
        self.policy_estimate + self.weight * (self.reward - self.predicted_reward)
    }
}

/// An estimated reward per decision.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Estimate {
    pub value: f64,
    pub standard_error: f64,
}

impl Estimate {
    /// The 95 % confidence interval.
    pub fn interval(self) -> Interval {
        Interval {
            low: self.value - Z_95 * self.standard_error,
            high: self.value + Z_95 * self.standard_error,
        }
    }

    fn from_samples(values: &[f64]) -> Self {
        let n = values.len() as f64;
        let value = values.iter().sum::<f64>() / n;
        Estimate { value, standard_error: deviation(values, value) / n.sqrt() }
    }
}

/// Estimates of a target policy's reward.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PolicyValue {
    /// The logging policy's observed reward.
    pub logged: Estimate,
    /// The inverse propensity scoring estimate.
    pub ips: Estimate,
    /// The self-normalised IPS estimate.
    pub snips: Estimate,
    pub doubly_robust: Estimate,
    /// The reward model alone.
    pub direct: Estimate,
    /// The doubly robust gain over the logging policy or the baseline.
    pub gain: Estimate,
    /// The number of logged rows.
    pub rows: usize,
    /// The effective sample size.
    pub effective_rows: f64,
    /// The largest weight of a row.
    pub weight_max: f64,
    /// The mean weight. A value far from 1 means that the logged probabilities are wrong.
    pub weight_mean: f64,
    /// Whether the log has enough data for an estimate.
    pub has_enough_data: bool,
}

/// Estimates a policy's reward; `None` if there are no rows.
pub fn evaluate_policy(rows: &[WeightedRow]) -> Option<PolicyValue> {
    if rows.is_empty() {
        return None;
    }
    let n = rows.len() as f64;
    let estimate = |value: &dyn Fn(&WeightedRow) -> f64| {
        Estimate::from_samples(&rows.iter().map(value).collect::<Vec<_>>())
    };
    let weights: f64 = rows.iter().map(|row| row.weight).sum();
    let squares: f64 = rows.iter().map(|row| row.weight * row.weight).sum();
    let mean = weights / n;
    let snips = if weights > 0.0 {
        let value = rows.iter().map(|row| row.weight * row.reward).sum::<f64>() / weights;
        let residuals: Vec<f64> = rows.iter().map(|row| row.weight * (row.reward - value) / mean).collect();
        let residual_mean = residuals.iter().sum::<f64>() / n;
        Estimate { value, standard_error: deviation(&residuals, residual_mean) / n.sqrt() }
    } else {
        Estimate::default()
    };
    let effective_rows = if squares > 0.0 { weights * weights / squares } else { 0.0 };
    let rewarded = rows.iter().filter(|row| row.weight > 0.0 && row.reward != 0.0).count();
    Some(PolicyValue {
        logged: estimate(&|row| row.reward),
        ips: estimate(&|row| row.weight * row.reward),
        snips,
        doubly_robust: estimate(&WeightedRow::doubly_robust),
        direct: estimate(&|row| row.policy_estimate),
        gain: estimate(&|row| row.doubly_robust() - row.reward),
        rows: rows.len(),
        effective_rows,
        weight_max: rows.iter().map(|row| row.weight).fold(0.0, f64::max),
        weight_mean: mean,
        has_enough_data: effective_rows >= ROWS_MIN && rewarded >= REWARDED_MIN,
    })
}

/// Evaluates a policy against a baseline. Each pair is one logged row, weighted for the baseline and for the policy.
pub fn evaluate_against_baseline(pairs: &[[WeightedRow; 2]]) -> Option<PolicyValue> {
    let value = evaluate_policy(&Vec::from_iter(pairs.iter().map(|[_, row]| *row)))?;
    let gains = pairs.iter().map(|[baseline, row]| row.doubly_robust() - baseline.doubly_robust());
    Some(PolicyValue { gain: Estimate::from_samples(&Vec::from_iter(gains)), ..value })
}

/// The sample standard deviation; 0 for fewer than two values.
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
    fn assert_close(found: f64, expected: f64) {
        assert!((found - expected).abs() < 1e-12, "{found} for {expected}");
    }

    /// A worked example with four rows: two arms logged with probability 1/2 each, and a policy that shows the first with probability 3/4.
    #[test]
    fn estimates_match_worked_examples() {
        let row = |weight: f64, reward: f64| WeightedRow {
            weight,
            reward,
            predicted_reward: 0.5,
            policy_estimate: 0.5,
        };
        let value =
            evaluate_policy(&[row(1.5, 1.0), row(1.5, 0.0), row(0.5, 0.0), row(0.5, 1.0)]).expect("rows");
        assert_close(value.logged.value, 0.5);
        assert_close(value.ips.value, 0.5);
        assert_close(value.snips.value, 0.5);
        assert_close(value.doubly_robust.value, 0.5);
        // The weighted rewards are 1.5, 0, 0 and 0.5. Their squared deviations from 0.5 sum to 1.5.
        assert_close(value.ips.standard_error, (1.5_f64 / 3.0).sqrt() / 2.0);
        assert_close(value.effective_rows, 16.0 / 5.0);
        assert_close(value.weight_max, 1.5);
        assert_close(value.weight_mean, 1.0);
        assert!(!value.has_enough_data, "four rows are too few");
        assert_eq!(evaluate_policy(&[]), None);
    }

    #[test]
    fn policy_without_support_in_the_log_is_not_evaluated() {
        let row = WeightedRow { weight: 0.0, reward: 1.0, predicted_reward: 0.9, policy_estimate: 0.9 };
        let value = evaluate_policy(&vec![row; 1_000]).expect("rows");
        assert!(!value.has_enough_data);
        assert_close(value.ips.value, 0.0);
        assert_close(value.effective_rows, 0.0);
    }
}
