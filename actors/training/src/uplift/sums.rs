//! The incremental model once trials accumulate: an R-learner (Nie and Wager 2021) of two accumulating regressions.
//!
//! One predicts the worth, treated or not. Its residual, divided by the residual of the treatment, is the target of the other. Both are
//! additive, so the rule search proposes conjunctions of conditions, which they see as further tags. Each trial is evaluated before it
//! is learned from.

use super::precision::NoiseModel;
use super::search::TrialColumns;
use super::{
    DoublyRobustLearner, EffectCheck, EffectModel, Estimate, Prediction, TAGS_MAX, TrialExample,
    cross_validate, qini_coefficient, relevant_tags,
};
use crate::regression::{Loss, OnlineRegression, Row, is_anonymous};
use learning::binary_features::{BinaryFeature, active_features_of};
use learning::uplift::rules::{Conjunction, EXPECTED_MAX, RULES_MAX, Rules};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The tag numbers of conjunctions, which are above those of any playbook.
const CONJUNCTIONS: std::ops::Range<u32> = 1 << 31..(1 << 31) + 24;
/// A smaller batch is not searched for conjunctions.
const SEARCH_BATCH_MIN: usize = 2_000;
/// The prior precision of the slope on propensity times value, and the minimum slope, which breaks ties.
const SLOPE_PRECISION: f64 = 4.0;
const SLOPE_MIN: f64 = 1e-5;

/// The sufficient statistics of all trials so far.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct OnlineUplift {
    worth: OnlineRegression,
    effect: OnlineRegression,
    conjunctions: BTreeMap<TagNumber, Conjunction>,
    /// For the slope on propensity times value: the gradient at zero, the curvature, and the gradient's variance.
    slope: [f64; 3],
    /// The propensity times value at which the slope adds nothing.
    expected_mean: f64,
    check: EffectCheck,
    /// The trials' weight, the weighted sum of their Qini terms, and its variance.
    qini: [f64; 3],
    /// Trials so far: untreated, treated, and with an outcome.
    counts: [u64; 3],
    #[serde(default, skip_serializing_if = "Option::is_none")]
    noise: Option<NoiseModel>,
    /// Like `qini`, with the trials weighted by their precision, which gives the check more power.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ranking: Option<[f64; 3]>,
}

impl OnlineUplift {
    /// Adds a batch of trials.
    pub fn add(&mut self, mut trials: Vec<TrialExample>) {
        let Some(at) = trials.iter().map(|trial| trial.at).max() else { return };
        let decay = self.effect.decay_until(at);
        let is_first = self.effect.rows == 0;
        for trial in &mut trials {
            self.counts[usize::from(trial.is_treated)] += 1;
            self.counts[2] += u64::from(trial.has_outcome);
            trial.expected = trial.expected.min(EXPECTED_MAX);
        }
        // The first batch sets the scale of the priors.
        if is_first && !trials.iter().any(|trial| trial.has_outcome) {
            return;
        }
        let weights: Vec<f64> = trials.iter().map(|trial| trial.weight).collect();
        let total: f64 = weights.iter().sum();
        let predictions = if is_first {
            self.expected_mean =
                trials.iter().map(|trial| trial.weight * trial.expected).sum::<f64>() / total;
            cross_validate(&trials, &weights)
        } else {
            self.predict(&trials)
        };
        self.check.decay(decay);
        trials.iter().zip(&predictions).for_each(|(trial, prediction)| self.check.record(trial, *prediction));
        let earlier_qini = self.qini;
        add_qini(&mut self.qini, decay, &trials, &predictions, &weights);
        let precisions =
            self.noise.as_ref().map_or_else(|| vec![1.0; trials.len()], |noise| noise.precisions(&trials));
        self.noise.get_or_insert_default().add(&trials, &predictions, at);
        let weights =
            Vec::from_iter(weights.iter().zip(&precisions).map(|(weight, precision)| weight * precision));
        add_qini(self.ranking.get_or_insert(earlier_qini), decay, &trials, &predictions, &weights);

        self.add_conjunctions(self.search(&trials, &weights), &trials);
        for trial in trials.iter_mut().filter(|trial| !trial.tags.is_empty()) {
            for (tag, conditions) in &self.conjunctions {
                let holds = |feature| {
                    !active_features_of(std::slice::from_ref(feature), &trial.channel, &trial.tags).is_empty()
                };
                let is_met = conditions.iter().all(|(feature, must_hold)| holds(feature) == *must_hold);
                trial.tags.push((*tag, TagValue::Int(is_met.into())));
            }
        }
        let mut rows: Vec<Row<'_>> = trials.iter().map(row).collect();
        // The baseline serves only to reduce variance, to which a trial contributes by its squared weight. Where trials without an outcome
        // are sampled sparsely, subtracting the mean worth from them would add more noise than it removes.
        let by_variance =
            Vec::from_iter(rows.iter().map(|row| Row { weight: row.weight * row.weight, ..*row }));
        self.worth.add(&by_variance, at, Loss::Squared, RULES_MAX - 1);
        for ((row, trial), prediction) in rows.iter_mut().zip(&trials).zip(&predictions) {
            let treatment = f64::from(trial.is_treated) - trial.probability;
            let effect = prediction.effect.unwrap_or(0.0);
            row.target = (trial.worth - prediction.baseline - trial.probability * effect) / treatment;
            row.weight *= treatment * treatment;
            row.offset = if is_first { 0.0 } else { effect };
        }
        rows.iter_mut().zip(precisions).for_each(|(row, precision)| row.weight *= precision);
        self.update_slope(&rows, &trials, decay);
        for (row, trial) in rows.iter_mut().zip(&trials) {
            row.offset = self.slope() * (trial.expected - self.expected_mean);
        }
        self.effect.add(&rows, at, Loss::Squared, RULES_MAX - 1);
    }

    /// The model of all trials so far.
    pub fn model(&self, previous: Option<&EffectModel>, now: Timestamp) -> EffectModel {
        let mut fit = self.effect.model();
        let [untreated, treated, with_outcome] = self.counts;
        fit.shared.intercept -= self.slope() * self.expected_mean;
        let rules = super::rules_from_regression(&fit, &self.conjunctions, self.slope());
        fit.features.retain(|feature| matches!(feature, BinaryFeature::Channel(_)));
        let model = EffectModel {
            rules,
            without_tags: super::rules_from_regression(&fit, &self.conjunctions, self.slope()),
            examined: fit.examined.into_iter().filter(|tag| !CONJUNCTIONS.contains(&tag.0)).collect(),
            learned_at: now,
            treated,
            untreated,
            with_outcome,
            average: self.check.average(),
            gain: self.check.gain(),
            qini: to_estimate(self.qini),
            passes_check: previous.is_some_and(|model| model.passes_check),
        };
        let passes = self.check.passes(model.passes_check)
            || self.check.passes_by_ranking(self.ranking.map_or(model.qini, to_estimate), model.passes_check);
        EffectModel { passes_check: passes && model.has_enough_trials(), ..model }
    }

    /// Drops the sums of the tags that `keep` rejects, and of their conjunctions. Returns whether any were dropped.
    pub fn retain_tags(&mut self, keep: &dyn Fn(TagNumber) -> bool) -> bool {
        let before = self.conjunctions.len();
        self.conjunctions
            .retain(|_, conditions| conditions.iter().filter_map(|condition| condition.0.tag()).all(keep));
        let keep = |tag| keep(tag) || self.conjunctions.contains_key(&tag);
        self.noise.as_mut().is_some_and(|noise| noise.retain_tags(&keep))
            | self.worth.retain_tags(&keep)
            | self.effect.retain_tags(&keep)
            | (self.conjunctions.len() < before)
    }

    fn slope(&self) -> f64 {
        let [gradient, curvature, variance] = self.slope;
        (gradient * curvature / (curvature * curvature + SLOPE_PRECISION * variance + f64::MIN_POSITIVE))
            .max(SLOPE_MIN)
    }

    /// Compares only trials of the same offer. The rows' offsets are the predicted effects.
    fn update_slope(&mut self, rows: &[Row<'_>], trials: &[TrialExample], decay: f64) {
        let mut means: BTreeMap<&Name, (f64, f64)> = BTreeMap::new();
        for (row, trial) in rows.iter().zip(trials) {
            let sums = means.entry(&trial.pools[2]).or_default();
            *sums = (sums.0 + row.weight * trial.expected, sums.1 + row.weight);
        }
        let slope = self.slope();
        let [gradient, curvature, variance] = self.slope;
        self.slope = [decay * gradient, decay * curvature, decay * decay * variance];
        for (row, trial) in rows.iter().zip(trials) {
            let (sum, weight) = means[&trial.pools[2]];
            let centred = trial.expected - sum / weight;
            let gradient = row.weight * centred * (row.target - row.offset);
            let curvature = row.weight * centred * centred;
            let addends = [gradient + curvature * slope, curvature, gradient * gradient];
            self.slope.iter_mut().zip(addends).for_each(|(sum, addend)| *sum += addend);
        }
    }

    fn predict(&self, trials: &[TrialExample]) -> Vec<Prediction> {
        let worth = super::rules_from_regression(&self.worth.model(), &self.conjunctions, 0.0);
        let model = self.model(None, Timestamp::MIN);
        let predict = |trial: &TrialExample| {
            let effect =
                if trial.tags.is_empty() { &model.without_tags } else { &model.rules }.predict_trial(trial);
            Prediction {
                baseline: worth.predict_trial(trial) - trial.probability * effect,
                effect: Some(effect),
            }
        };
        trials.iter().map(predict).collect()
    }

    /// The tags and conjunctions of both models, those of the effect first.
    fn selected(&self) -> Vec<TagNumber> {
        let importances = [&self.effect, &self.worth].map(|sums| sums.model().importance);
        importances.into_iter().flatten().map(|(tag, _)| tag).collect()
    }

    fn search(&self, trials: &[TrialExample], weights: &[f64]) -> Rules {
        if trials.len() < SEARCH_BATCH_MIN {
            return Rules::default();
        }
        let mut seen: BTreeSet<TagNumber> = self.conjunctions.keys().copied().collect();
        let all_rows = Vec::from_iter(0..trials.len());
        let tags = match self.effect.rows {
            0 => relevant_tags(trials, &all_rows, weights),
            _ => self.selected().into_iter().filter(|tag| seen.insert(*tag)).take(TAGS_MAX).collect(),
        };
        let table = TrialColumns::new(trials, &tags);
        DoublyRobustLearner { trials, weights, table: &table }.fit(&all_rows).effect.to_rules(&table)
    }

    /// Adds the conjunctions that differ from existing ones in more than thresholds. At capacity, unused ones are evicted.
    fn add_conjunctions(&mut self, proposed: Rules, trials: &[TrialExample]) {
        if self.conjunctions.len() == CONJUNCTIONS.len() {
            let selected = self.selected();
            self.conjunctions.retain(|tag, _| selected.contains(tag));
            self.retain_tags(&|tag| !CONJUNCTIONS.contains(&tag.0));
        }
        let rows: Vec<Row<'_>> = trials.iter().map(row).collect();
        let shape = |conditions: &Conjunction| -> BTreeSet<_> {
            conditions.iter().map(|condition| (condition.0.tag(), condition.1)).collect()
        };
        for conditions in proposed.rules.into_iter().map(|rule| rule.customer) {
            let is_new = self.conjunctions.values().all(|existing| shape(existing) != shape(&conditions));
            // One condition and its negation are the same feature.
            let is_useful = conditions.len() > 1 || conditions.iter().any(|condition| condition.1);
            let free = CONJUNCTIONS.map(TagNumber).find(|tag| !self.conjunctions.contains_key(tag));
            if is_new && is_useful && conditions.iter().all(|condition| is_anonymous(&condition.0, &rows)) {
                self.conjunctions.extend(free.map(|tag| (tag, conditions)));
            }
        }
    }
}

/// Adds a batch to sums like [`OnlineUplift::qini`].
fn add_qini(
    sums: &mut [f64; 3],
    decay: f64,
    trials: &[TrialExample],
    predictions: &[Prediction],
    weights: &[f64],
) {
    let batch = qini_coefficient(trials, predictions, weights);
    let total: f64 = weights.iter().sum();
    let [weight, sum, variance] = *sums;
    *sums = [
        decay * weight + total,
        decay * sum + total * batch.mean,
        decay * decay * variance + (total * batch.error).powi(2),
    ];
}

fn to_estimate([weight, sum, variance]: [f64; 3]) -> Estimate {
    let weight = weight.max(f64::MIN_POSITIVE);
    Estimate { mean: sum / weight, error: variance.sqrt() / weight }
}

pub(super) fn row(trial: &TrialExample) -> Row<'_> {
    Row {
        customer: trial.customer,
        is_estimated: false,
        inputs: (Some(&trial.channel), &trial.tags),
        pools: trial.pools.each_ref().map(Some),
        offset: 0.0,
        target: trial.worth,
        weight: trial.weight,
    }
}
