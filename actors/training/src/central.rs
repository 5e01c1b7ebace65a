//! Trains the central policy on the earlier part of customers' histories, and evaluates it on the later part.

use crate::fitted_q::{Transition, TransitionBatch, best_action};
use learning::binary_features::{BinaryFeature, active_features_of, derive_features};
use learning::boosting::FeatureSet;
use learning::central::{
    ActionFamilies, CONTEXT_TAG_BASE, CentralPolicy, FEATURES_MAX, NO_CONTACT, OutboundDecision,
};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::statistics::means::AmountStats;
use std::collections::BTreeMap;

/// The minimum number of transitions for training.
pub const TRANSITIONS_MIN: usize = 1_000;
/// The discount factor per decision, for a horizon of about ten decisions.
const DISCOUNT: f64 = 0.9;
/// Maximum offer families with an action of their own. All others share one action.
const FAMILIES_MAX: usize = 12;
/// The latest 1/N of the transitions is held out for evaluation.
const HOLDOUT_DIVISOR: usize = 3;
/// The significance threshold, in standard errors.
const Z_SCORE_MIN: f64 = 2.0;
/// Clips the importance weight of a transition.
const WEIGHT_MAX: f64 = 100.0;

/// A decision and the same customer's next one, if any.
pub type DecisionPair<'a> = (&'a OutboundDecision, Option<&'a OutboundDecision>);

/// Trains and evaluates a policy. Returns `None` if there are too few transitions.
pub fn train(mut pairs: Vec<DecisionPair<'_>>, now: Timestamp) -> Option<CentralPolicy> {
    if pairs.len() < TRANSITIONS_MIN {
        return None;
    }
    pairs.shared_sort_by_key(|(decision, _)| decision.at);
    let training_len = pairs.len() - pairs.len() / HOLDOUT_DIVISOR;
    let features = select_features(&pairs[..training_len]);
    let families = select_families(&pairs[..training_len]);
    let state = |decision: &OutboundDecision| {
        active_features_of(&features, &decision.channel, &decision.inputs).into_iter().collect()
    };
    let step = |(decision, next): &DecisionPair<'_>| Transition {
        state: state(decision),
        action: decision.sent.as_ref().map_or(NO_CONTACT, |sent| families.action(sent)),
        reward: decision.reward,
        next: next.map(|next| (state(next), families.available_actions(next))),
    };
    let steps: Vec<Transition> = pairs.iter().map(step).collect();
    let experience = TransitionBatch::new(&steps[..training_len], features.len(), families.action_count());
    let values = experience.iterate(DISCOUNT);
    let state_value =
        |(state, available): (FeatureSet, u64)| best_action(&values.predict(&state), available).1;
    let future_value = |step: &Transition| DISCOUNT * step.next.map_or(0.0, state_value);
    let decisions_and_steps = || pairs.iter().map(|(decision, _)| *decision).zip(&steps);
    // The target includes the lower tiers' errors. They ignore past contacts, and if they underestimated the immediate value, waiting
    // would always look better.
    let expected = |decision: &OutboundDecision| decision.sent.as_ref().map_or(0.0, |sent| sent.expected);
    let long_term = experience.fit(
        decisions_and_steps().map(|(decision, step)| step.reward - expected(decision) + future_value(step)),
    );
    let trial = |(decision, step): (_, &Transition)| {
        let td_error = step.reward + future_value(step)
            - state_value((step.state, families.available_actions(decision)));
        PolicyTrial { decision, state: step.state, td_error }
    };
    let trials: Vec<PolicyTrial<'_>> = decisions_and_steps().skip(training_len).map(trial).collect();
    let training_count = training_len as u64;
    let holdout_count = trials.len() as u64;
    let policy = CentralPolicy {
        features,
        families,
        long_term,
        learned_at: now,
        training_size: training_count,
        evaluated: holdout_count,
        gain: 0.0,
        passes_check: false,
        gain_error: None,
    };
    Some(evaluate(policy, &trials))
}

fn evaluate(policy: CentralPolicy, trials: &[PolicyTrial<'_>]) -> CentralPolicy {
    let estimates: Vec<f64> = trials
        .iter()
        .map(|trial| trial.weighted_estimate(policy.choose(&trial.state, &trial.decision.options)))
        .collect();
    // The baseline always sends the family's offer if there is one, and otherwise the best offer.
    let gain_over = |family: Option<&Name>| {
        let gains = trials.iter().zip(&estimates).map(|(trial, estimate)| {
            let index = trial.decision.options.iter().position(|option| Some(&option.family) == family);
            estimate - trial.weighted_estimate(index.or(Some(0)))
        });
        AmountStats {
            customers: policy.evaluated,
            sum: gains.clone().sum(),
            squares: gains.map(|gain| gain * gain).sum(),
        }
    };
    let over_lower_tier = gain_over(None);
    let mut constants = policy.families.0.iter().map(Some).map(gain_over);
    let is_beaten = constants.any(|gain| gain.mean() < -Z_SCORE_MIN * gain.standard_error());
    CentralPolicy {
        gain: over_lower_tier.mean(),
        gain_error: Some(over_lower_tier.standard_error()),
        passes_check: over_lower_tier.mean() > Z_SCORE_MIN * over_lower_tier.standard_error() && !is_beaten,
        ..policy
    }
}

/// A held-out transition.
struct PolicyTrial<'a> {
    decision: &'a OutboundDecision,
    state: FeatureSet,
    /// The reward plus the discounted value of the next state, minus the value of this state.
    td_error: f64,
}

impl PolicyTrial<'_> {
    /// The importance-weighted TD error for a policy that chooses the option at `index`; 0 unless that was the logged action.
    fn weighted_estimate(&self, index: Option<usize>) -> f64 {
        let OutboundDecision { options, sent, probability, .. } = self.decision;
        let chosen = index.and_then(|index| options.get(index));
        if chosen.map(|option| &option.offer) == sent.as_ref().map(|option| &option.offer) {
            self.td_error * probability.recip().min(WEIGHT_MAX)
        } else {
            0.0
        }
    }
}

/// Selects the families that were sent most often.
fn select_families(pairs: &[DecisionPair<'_>]) -> ActionFamilies {
    let mut counts: BTreeMap<&Name, usize> = BTreeMap::new();
    pairs
        .iter()
        .flat_map(|(decision, _)| &decision.sent)
        .for_each(|sent| *counts.entry(&sent.family).or_default() += 1);
    let mut by_frequency: Vec<&Name> = counts.keys().copied().collect();
    by_frequency.shared_sort_by_key(|family| std::cmp::Reverse(counts[family]));
    ActionFamilies(by_frequency.into_iter().take(FAMILIES_MAX).cloned().collect())
}

/// Channel and contact features have their own quota, since hundreds of tags would crowd them out.
fn select_features(pairs: &[DecisionPair<'_>]) -> Vec<BinaryFeature> {
    let parts = pairs.iter().map(|(decision, _)| {
        let (tags, context) =
            decision.inputs.split_at(decision.inputs.partition_point(|(tag, _)| tag.0 < CONTEXT_TAG_BASE));
        ((None, tags), (Some(&decision.channel), context))
    });
    let (tags, context): (Vec<_>, Vec<_>) = parts.unzip();
    [derive_features(&context, FEATURES_MAX), derive_features(&tags, FEATURES_MAX)].concat()
}
