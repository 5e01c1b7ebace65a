//! Trains the incremental (uplift) model: how much a contact changes a customer's value.
//!
//! It learns from *trials*: decisions in which chance determined whether the customer got the offer (see `engine::decision::objectives::incremental`).
//! No trial shows both outcomes, so training follows the doubly robust learner of Kennedy (2023):
//!
//! 1. Fit one model of a customer's value with the contact, and one without it.
//! 2. Estimate each trial's effect as the difference of the two, corrected by the observed outcome. This is noisy but unbiased.
//! 3. Fit a third model, which predicts those estimates from the customer and the offer.
//!
//! Each model is a sum of weighted rules, which `search` finds. `check` decides whether the result may be used. Once there are
//! more trials than fit into memory, [`OnlineUplift`] takes over.

mod check;
mod precision;
mod search;
mod sums;

pub use check::{EffectCheck, Prediction};
pub use sums::OnlineUplift;

use crate::interactions::{self};
use crate::regression::{HALF_LIFE_MS, Loss, Regression, Row};
use learning::binary_features::{BinaryFeature, TagTest};
use learning::interactions::InteractionTable;
use learning::linear::Linear;
use learning::supplement::TableSupplement;
use learning::uplift::Rules;
use learning::uplift::rules::{Conjunction, Rule};
use learning::uplift::{EffectModel, Estimate, TrialExample, Z_95};
use playbook::TagNumber;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use search::{Fit, TrialColumns};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum tags that rules may combine. If there are more, a regression selects the most relevant.
const TAGS_MAX: usize = 16;
/// Each trial is evaluated by a model of the customers in the other folds.
const FOLDS: u64 = 3;

/// Trains a model and evaluates it by cross-validation with an [`EffectCheck`].
pub fn train(trials: &[TrialExample], previous: Option<&EffectModel>, now: Timestamp) -> EffectModel {
    let treated = trials.iter().filter(|trial| trial.is_treated).count() as u64;
    let untrained = EffectModel {
        rules: Rules::default(),
        without_tags: Rules::default(),
        examined: distinct_tags(trials),
        learned_at: now,
        treated,
        untreated: trials.len() as u64 - treated,
        with_outcome: trials.iter().filter(|trial| trial.has_outcome).count() as u64,
        average: Estimate::default(),
        gain: Estimate::default(),
        qini: Estimate::default(),
        passes_check: false,
    };
    // Without outcomes, as when their events are not connected, every contact would look like a certain loss.
    if !untrained.has_enough_trials() {
        return untrained;
    }
    let latest = trials.iter().map(|trial| trial.at).max().unwrap_or(now);
    let weight =
        |trial: &TrialExample| trial.weight * (-latest.since_ms(trial.at) as f64 / HALF_LIFE_MS).exp2();
    let weights: Vec<f64> = trials.iter().map(weight).collect();
    let predictions = cross_validate(trials, &weights);
    let mut check = EffectCheck::default();
    for ((trial, weight), prediction) in trials.iter().zip(&weights).zip(&predictions) {
        let mut trial_check = EffectCheck::default();
        trial_check.record(trial, *prediction);
        trial_check.decay(weight / trial.weight);
        check.add(&trial_check);
    }
    let untagged = TrialColumns::new(trials, &[]);
    let all_rows = Vec::from_iter(0..trials.len());
    let table = TrialColumns::new(trials, &relevant_tags(trials, &all_rows, &weights));
    let learner = DoublyRobustLearner { trials, weights: &weights, table: &table };
    let FittedModels { effect, trial_effects, .. } = learner.fit(&all_rows);
    let without_tags = untagged.fit_effect(&all_rows, &trial_effects, &learner.overlap_weights(), Vec::new());
    // An active model makes some assignments rare. Without overlap weights, their noise would drown the evidence that promoted it.
    let ranking_quality = qini_coefficient(trials, &predictions, &learner.overlap_weights());
    let was_passing = previous.is_some_and(|model| model.passes_check);
    EffectModel {
        rules: effect.to_rules(&table),
        without_tags: without_tags.to_rules(&untagged),
        average: check.average(),
        gain: check.gain(),
        qini: qini_coefficient(trials, &predictions, &weights),
        passes_check: check.passes(was_passing) || check.passes_by_ranking(ranking_quality, was_passing),
        ..untrained
    }
}

/// The table to publish: `new`, or else `previous`, with these effects. Returns `None` if nothing has changed.
pub fn with_effects(
    new: Option<InteractionTable>,
    previous: Option<&InteractionTable>,
    effects: Option<EffectModel>,
) -> Option<InteractionTable> {
    let base = new.as_ref().or(previous);
    if base.and_then(|table| table.supplement.effects.as_ref()) == effects.as_ref() {
        return new;
    }
    let (body, supplement) = match base {
        Some(table) => (table.body.clone(), table.supplement.clone()),
        None => interactions::fit(&[], None, 0, effects.as_ref()?.learned_at, TableSupplement::default()),
    };
    Some(InteractionTable::freeze(body, TableSupplement { effects, ..supplement }))
}

/// The result of the three training steps.
struct FittedModels {
    /// Predicts the effect of the contact.
    effect: Fit,
    /// Predicts the value without the contact.
    baseline: Fit,
    /// The estimate of each trial's own effect.
    trial_effects: Vec<f64>,
}

/// The training data. All fields are indexed by trial.
struct DoublyRobustLearner<'a> {
    trials: &'a [TrialExample],
    weights: &'a [f64],
    table: &'a TrialColumns,
}

impl DoublyRobustLearner<'_> {
    /// Trains on the trials with these indices.
    fn fit(&self, rows: &[usize]) -> FittedModels {
        let DoublyRobustLearner { trials, weights, table } = *self;
        let worths: Vec<f64> = trials.iter().map(|trial| trial.worth).collect();
        let (treated, untreated): (Vec<usize>, Vec<usize>) =
            rows.iter().partition(|row| trials[**row].is_treated);
        // Each model starts from the rules of the previous one. Attributes that predict outcomes are easier to find than those that
        // predict effects, and are often the same.
        let treated_model = table.fit(&treated, &worths, weights, Vec::new());
        let untreated_model = table.fit(&untreated, &worths, weights, treated_model.terms.clone());
        let estimate_effect = |(row, trial): (usize, &TrialExample)| {
            let if_treated = treated_model.predict(table, row);
            let if_untreated = untreated_model.predict(table, row);
            let correction = if trial.is_treated {
                (trial.worth - if_treated) / trial.probability
            } else {
                (if_untreated - trial.worth) / (1.0 - trial.probability)
            };
            if_treated - if_untreated + correction
        };
        let trial_effects: Vec<f64> = trials.iter().enumerate().map(estimate_effect).collect();
        let effect =
            table.fit_effect(rows, &trial_effects, &self.overlap_weights(), untreated_model.terms.clone());
        FittedModels { effect, baseline: untreated_model, trial_effects }
    }

    /// Weights each trial by `p (1 - p)`, where `p` is its probability of treatment. A nearly certain assignment says little about the effect.
    fn overlap_weights(&self) -> Vec<f64> {
        let pairs = self.trials.iter().zip(self.weights);
        pairs.map(|(trial, weight)| weight * trial.probability * (1.0 - trial.probability)).collect()
    }
}

/// Predicts each trial with models that were trained without its customer.
fn cross_validate(trials: &[TrialExample], weights: &[f64]) -> Vec<Prediction> {
    let mut predictions = vec![Prediction::default(); trials.len()];
    for fold in 0..FOLDS {
        let (test, train): (Vec<usize>, Vec<usize>) =
            (0..trials.len()).partition(|row| trials[*row].customer % FOLDS == fold);
        let table = TrialColumns::new(trials, &relevant_tags(trials, &train, weights));
        let FittedModels { effect, baseline, .. } =
            DoublyRobustLearner { trials, weights, table: &table }.fit(&train);
        for row in test {
            predictions[row] = Prediction {
                baseline: baseline.predict(&table, row),
                effect: Some(effect.predict(&table, row)),
            };
        }
    }
    predictions
}

fn distinct_tags(trials: &[TrialExample]) -> Vec<TagNumber> {
    let mut tags = BTreeSet::new();
    tags.extend(trials.iter().flat_map(|trial| &trial.tags).map(|(tag, _)| *tag));
    tags.into_iter().collect()
}

/// All tags if they are few, else those that matter most to the outcome of treated or untreated customers.
fn relevant_tags(trials: &[TrialExample], rows: &[usize], weights: &[f64]) -> Vec<TagNumber> {
    let all = distinct_tags(trials);
    if all.len() <= TAGS_MAX {
        return all;
    }
    let treated = Name::from("treated");
    let untreated = Name::from("untreated");
    let rows = rows.iter().map(|row| (&trials[*row], &weights[*row])).map(|(trial, weight)| Row {
        customer: trial.customer,
        is_estimated: false,
        inputs: (None, &trial.tags[..]),
        pools: if trial.is_treated {
            [Some(&treated), Some(&trial.pools[0]), Some(&trial.pools[1])]
        } else {
            [Some(&untreated), None, None]
        },
        offset: 0.0,
        target: trial.worth,
        weight: *weight,
    });
    let importance = Regression::fit(&rows.collect::<Vec<_>>(), Loss::Squared).importance;
    importance.into_iter().take(TAGS_MAX).map(|(tag, _)| tag).collect()
}

/// Measures how well the predictions rank customers by effect: 0 for a random order, and positive if higher ranks gain more.
///
/// It is the area between the Qini curve and the diagonal, computed as the covariance of a trial's observed effect with its percentile
/// rank. Ties share their rank.
fn qini_coefficient(trials: &[TrialExample], predictions: &[Prediction], weights: &[f64]) -> Estimate {
    let net_effects = |(trial, prediction): (&TrialExample, &Prediction)| {
        let effect = prediction.effect.unwrap_or(0.0);
        let treated = f64::from(trial.is_treated);
        let correction =
            (trial.worth - prediction.baseline - treated * effect) / (treated + trial.probability - 1.0);
        (effect - trial.cost, effect + correction - trial.cost)
    };
    // Predicted and observed effect, less the cost.
    let held_out: Vec<(f64, f64)> = trials.iter().zip(predictions).map(net_effects).collect();
    let average =
        Estimate::weighted_mean(&held_out.iter().map(|effects| effects.1).collect::<Vec<_>>(), weights).mean;
    let mut order: Vec<usize> = (0..held_out.len()).collect();
    order.shared_sort_by(|a, b| held_out[*a].0.total_cmp(&held_out[*b].0));
    let total = weights.iter().sum::<f64>();
    let mut share_below = 0.0;
    let mut terms = vec![0.0; held_out.len()];
    for tied in order.chunk_by(|a, b| held_out[*a].0 == held_out[*b].0) {
        let share = tied.iter().map(|row| weights[*row]).sum::<f64>() / total;
        for row in tied {
            terms[*row] = (held_out[*row].1 - average) * (share_below + share / 2.0 - 0.5);
        }
        share_below += share;
    }
    Estimate::weighted_mean(&terms, weights)
}

/// A rule for each feature of a regression, whose tags may stand for conjunctions, and one for its intercept.
fn rules_from_regression(
    fit: &Regression,
    conjunctions: &BTreeMap<TagNumber, Conjunction>,
    per_expected: f64,
) -> Rules {
    let mut shares: BTreeMap<TagNumber, f64> = fit.importance.iter().copied().collect();
    let rule = |(feature, weight): (&BinaryFeature, &f64)| {
        let customer = match (feature, feature.tag().and_then(|tag| conjunctions.get(&tag))) {
            (BinaryFeature::Tag(_, TagTest::Known), Some(_)) => Vec::new(),
            (_, Some(conditions)) => conditions.clone(),
            (_, None) => vec![(feature.clone(), true)],
        };
        let share = feature.tag().filter(|_| !customer.is_empty()).and_then(|tag| shares.remove(&tag));
        Rule { customer, offer: Vec::new(), weight: *weight, variance: share.unwrap_or(0.0) }
    };
    let intercept = Rule { weight: fit.shared.intercept, ..Rule::default() };
    let rules = fit.features.iter().zip(&fit.shared.weights).map(rule).chain([intercept]).collect();
    let mut pools = fit.pools.clone();
    for Linear { weights, .. } in pools.iter_mut().flat_map(BTreeMap::values_mut) {
        let last = weights.iter().take(fit.features.len()).rposition(|weight| *weight != 0.0);
        weights.truncate(last.map_or(0, |ix| ix + 1));
    }
    Rules { rules, per_expected, pools }
}

#[cfg(test)]
mod tests;
