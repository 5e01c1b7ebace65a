//! The fourth model tier: one cross-channel policy that chooses an offer or no contact.
//!
//! Lower tiers predict an offer's immediate value. This one adds long-term effects: fatigue, opt-outs and better opportunities
//! later. It is trained on the earlier part of customers' histories and evaluated on the later part. For the decisions it applies
//! to, see `engine::decision::objectives::central`.

use crate::binary_features::{BinaryFeature, active_features_of, derive_features};
use crate::boosting::FeatureSet;
use crate::fitted_q::{ActionValues, Transition, TransitionBatch, best_action};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::statistics::means::AmountStats;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The minimum number of transitions for training.
pub const TRANSITIONS_MIN: usize = 1_000;
/// Context features are numbered from here, above all tags.
pub const CONTEXT_TAG_BASE: u32 = u32::MAX - 16;
/// The discount factor per decision, for a horizon of about ten decisions.
const DISCOUNT: f64 = 0.9;
/// The number of tag features, and of context features.
const FEATURES_MAX: usize = 48;
/// Maximum offer families with an action of their own. All others share one action.
const FAMILIES_MAX: usize = 12;
/// The action of sending nothing.
const NO_CONTACT: usize = 0;
/// The latest 1/N of the transitions is held out for evaluation.
const HOLDOUT_DIVISOR: usize = 3;
/// The significance threshold, in standard errors.
const Z_SCORE_MIN: f64 = 2.0;
/// Clips the importance weight of a transition.
const WEIGHT_MAX: f64 = 100.0;

/// An offer that could be sent.
#[derive(Clone, Debug, PartialEq)]
pub struct PolicyOption {
    pub offer: Name,
    pub family: Name,
    /// The immediate value predicted by the lower tiers.
    pub expected: f64,
    /// The expected value after levers and context weights.
    pub priority: f64,
}

/// An outbound decision.
#[derive(Clone, Debug)]
pub struct OutboundDecision {
    pub at: Timestamp,
    pub channel: Name,
    /// The tags and context features at the time, sorted by number.
    pub inputs: Vec<(TagNumber, TagValue)>,
    /// The offers that could be sent, best first.
    pub options: Vec<PolicyOption>,
    /// The offer that was sent, if any.
    pub sent: Option<PolicyOption>,
    /// The probability with which this action was chosen.
    pub probability: f64,
    /// The value of accepting this or other offers until the next decision, in units of the active KPI. Under the incremental objective:
    /// the net worth of that period, less the cost of the contact.
    pub reward: f64,
}

/// A decision and the same customer's next one, if any.
pub type DecisionPair<'a> = (&'a OutboundDecision, Option<&'a OutboundDecision>);

/// A trained policy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CentralPolicy {
    /// Its input features.
    pub features: Vec<BinaryFeature>,
    families: ActionFamilies,
    /// An action's value beyond what the lower tiers predict.
    #[serde(rename = "later")]
    long_term: ActionValues,
    /// The training time.
    pub learned_at: Timestamp,
    /// The number of training transitions.
    #[serde(rename = "learned_from")]
    pub training_size: u64,
    /// The number of held-out transitions on which it was evaluated.
    #[serde(rename = "judged")]
    pub evaluated: u64,
    /// The mean held-out gain over the tier below, in units of the active KPI.
    pub gain: f64,
    /// Whether the gain is significant and no constant policy, which always sends one family, is better.
    #[serde(rename = "leads")]
    pub passes_check: bool,
    /// The standard error of `gain`. Earlier policies have none.
    #[serde(default)]
    pub gain_error: Option<f64>,
}

/// The families of the actions from 1 on. The last action stands for all other families.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct ActionFamilies(Vec<Name>);

impl CentralPolicy {
    /// Trains and evaluates a policy. Returns `None` if there are too few transitions.
    pub fn train(mut pairs: Vec<DecisionPair<'_>>, now: Timestamp) -> Option<CentralPolicy> {
        if pairs.len() < TRANSITIONS_MIN {
            return None;
        }
        pairs.shared_sort_by_key(|(decision, _)| decision.at);
        let training_len = pairs.len() - pairs.len() / HOLDOUT_DIVISOR;
        let features = select_features(&pairs[..training_len]);
        let families = ActionFamilies::from_pairs(&pairs[..training_len]);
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
        let experience =
            TransitionBatch::new(&steps[..training_len], features.len(), families.action_count());
        let values = experience.iterate(DISCOUNT);
        let state_value =
            |(state, available): (FeatureSet, u64)| best_action(&values.predict(&state), available).1;
        let future_value = |step: &Transition| DISCOUNT * step.next.map_or(0.0, state_value);
        let decisions_and_steps = || pairs.iter().map(|(decision, _)| *decision).zip(&steps);
        // The target includes the lower tiers' errors. They ignore past contacts, and if they underestimated the immediate value, waiting
        // would always look better.
        let expected = |decision: &OutboundDecision| decision.sent.as_ref().map_or(0.0, |sent| sent.expected);
        let long_term = experience.fit(
            decisions_and_steps()
                .map(|(decision, step)| step.reward - expected(decision) + future_value(step)),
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
        Some(policy.evaluate(&trials))
    }

    /// The index of the option with the highest immediate plus long-term value, or `None` if no contact is best.
    pub fn choose(&self, state: &FeatureSet, options: &[PolicyOption]) -> Option<usize> {
        let long_term = self.long_term.predict(state);
        let values = options
            .iter()
            .map(|option| option.priority + long_term[self.families.action(option)])
            .enumerate();
        let (index, value) = values.rev().max_by(|a, b| a.1.total_cmp(&b.1))?;
        (value >= long_term[NO_CONTACT]).then_some(index)
    }

    /// Validates a policy that was read from the store.
    pub fn is_valid(&self) -> bool {
        self.features.len() <= 2 * FEATURES_MAX
            && self.long_term.is_valid(self.features.len(), self.families.action_count())
    }

    fn evaluate(self, trials: &[PolicyTrial<'_>]) -> CentralPolicy {
        let estimates: Vec<f64> = trials
            .iter()
            .map(|trial| trial.weighted_estimate(self.choose(&trial.state, &trial.decision.options)))
            .collect();
        // The baseline always sends the family's offer if there is one, and otherwise the best offer.
        let gain_over = |family: Option<&Name>| {
            let gains = trials.iter().zip(&estimates).map(|(trial, estimate)| {
                let index = trial.decision.options.iter().position(|option| Some(&option.family) == family);
                estimate - trial.weighted_estimate(index.or(Some(0)))
            });
            AmountStats {
                customers: self.evaluated,
                sum: gains.clone().sum(),
                squares: gains.map(|gain| gain * gain).sum(),
            }
        };
        let over_lower_tier = gain_over(None);
        let mut constants = self.families.0.iter().map(Some).map(gain_over);
        let is_beaten = constants.any(|gain| gain.mean() < -Z_SCORE_MIN * gain.standard_error());
        CentralPolicy {
            gain: over_lower_tier.mean(),
            gain_error: Some(over_lower_tier.standard_error()),
            passes_check: over_lower_tier.mean() > Z_SCORE_MIN * over_lower_tier.standard_error()
                && !is_beaten,
            ..self
        }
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

impl ActionFamilies {
    /// Selects the families that were sent most often.
    fn from_pairs(pairs: &[DecisionPair<'_>]) -> ActionFamilies {
        let mut counts: BTreeMap<&Name, usize> = BTreeMap::new();
        pairs
            .iter()
            .flat_map(|(decision, _)| &decision.sent)
            .for_each(|sent| *counts.entry(&sent.family).or_default() += 1);
        let mut by_frequency: Vec<&Name> = counts.keys().copied().collect();
        by_frequency.shared_sort_by_key(|family| std::cmp::Reverse(counts[family]));
        ActionFamilies(by_frequency.into_iter().take(FAMILIES_MAX).cloned().collect())
    }

    fn action_count(&self) -> usize {
        self.0.len() + 2
    }

    fn action(&self, option: &PolicyOption) -> usize {
        1 + self.0.iter().position(|family| *family == option.family).unwrap_or(self.0.len())
    }

    fn available_actions(&self, decision: &OutboundDecision) -> u64 {
        decision.options.iter().fold(1 << NO_CONTACT, |mask, option| mask | 1 << self.action(option))
    }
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
