//! Predicts how noisy a customer's outcomes are, so that trials can be weighted by their precision.
//!
//! Where a few customers have most of the purchases or churn, chance differences among them look like effects, and hide real ones elsewhere.

use super::{Prediction, TrialExample};
use crate::regression::{Loss, OnlineRegression, Row};
use learning::uplift::rules::RULES_MAX;
use playbook::affinity::logit;
use playbook::{TagNumber, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The share of the variance that is assumed to be the same for everybody. It bounds the weights.
const COMMON_VARIANCE: f64 = 0.2;
/// Noise is far easier to predict than effects, so the model is trained on one batch in this many.
const TRAINING_INTERVAL: u64 = 8;

/// A model of the probability that a trial's squared residual is above the mean.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct NoiseModel {
    regression: OnlineRegression,
    batches: u64,
}

impl NoiseModel {
    /// Each trial's precision, which is 1 at the mean variance. It must not depend on the trial's outcome, so call this before `add`.
    pub fn precisions(&self, trials: &[TrialExample]) -> Vec<f64> {
        let log_odds = super::rules_from_regression(&self.regression.model(), &BTreeMap::new(), 0.0);
        let variances =
            Vec::from_iter(trials.iter().map(|trial| log_odds.predict_trial(trial).clamp(-3.0, 3.0).exp()));
        let mean = weighted_mean(trials, variances.iter().copied());
        variances
            .iter()
            .map(|variance| 1.0 / (COMMON_VARIANCE + (1.0 - COMMON_VARIANCE) * variance / mean))
            .collect()
    }

    pub fn add(&mut self, trials: &[TrialExample], predictions: &[Prediction], at: Timestamp) {
        self.batches += 1;
        if self.batches % TRAINING_INTERVAL != 1 {
            return;
        }
        let squares =
            trials.iter().zip(predictions).map(|(trial, prediction)| prediction.residual(trial).powi(2));
        let mean = weighted_mean(trials, squares.clone());
        let targets = squares.map(|square| f64::from(square > mean));
        let offset = logit(weighted_mean(trials, targets.clone()));
        let rows = trials.iter().zip(targets).map(|(trial, target)| Row {
            offset,
            target,
            ..super::sums::row(trial)
        });
        self.regression.add(&Vec::from_iter(rows), at, Loss::Logistic, RULES_MAX - 1);
    }

    /// Drops the sums of the tags that `keep` rejects. Returns whether any were dropped.
    pub fn retain_tags(&mut self, keep: &dyn Fn(TagNumber) -> bool) -> bool {
        self.regression.retain_tags(keep)
    }
}

fn weighted_mean(trials: &[TrialExample], values: impl Iterator<Item = f64>) -> f64 {
    let sum: f64 = trials.iter().zip(values).map(|(trial, value)| trial.weight * value).sum();
    sum / trials.iter().map(|trial| trial.weight).sum::<f64>()
}
