//! A sum of rules as decisions use it: each rule adds its weight where all of its conditions hold.

use super::TrialExample;
use crate::binary_features::{BinaryFeature, TagTest};
use crate::regression::{Linear, Regression};
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Rules of one sum at most: a customer's fit into one word.
pub(super) const RULES_MAX: usize = u128::BITS as usize;
/// A larger expected value counts as this, so that effects stay finite.
pub(super) const EXPECTED_MAX: f64 = 1e9;

/// An offer's group, family and id.
pub type Pools<'a> = [&'a Name; 3];

/// Conditions on a customer, each with whether it has to hold or to fail.
pub(super) type Conjunction = Vec<(BinaryFeature, bool)>;

/// An effect in the tenant's currency.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rules {
    pub(super) rules: Vec<Rule>,
    /// What a unit of propensity times value adds. It carries over to all offers what the acceptance model knows of each.
    pub(super) per_expected: f64,
    /// What each group, family and offer adds, with weights by rule. Only accumulated models have it.
    #[serde(default)]
    pub(super) pools: [BTreeMap<Name, Linear>; 3],
}

/// Each condition comes with whether it has to hold or to fail.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Rule {
    pub customer: Conjunction,
    /// The place in [`Pools`], and the name there.
    pub offer: Vec<(usize, Name, bool)>,
    pub weight: f64,
    /// The variance of what it adds, over the trials.
    pub variance: f64,
}

impl Rules {
    /// A rule for each feature of a regression, whose tags may stand for conjunctions, and one for its intercept.
    pub(super) fn of(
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

    pub(super) fn of_trial(&self, trial: &TrialExample) -> f64 {
        let tag = |tag| Some(&trial.tags[trial.tags.binary_search_by_key(&tag, |one| one.0).ok()?].1);
        self.effect(self.matching(&trial.channel, &tag), trial.pools.each_ref(), trial.expected)
    }

    /// The rules whose conditions on the customer are met, as bits.
    pub fn matching<'a>(&self, channel: &str, tag: &dyn Fn(TagNumber) -> Option<&'a TagValue>) -> u128 {
        let mut last = (None, None);
        let mut is_met = |(feature, wanted): &(BinaryFeature, bool)| match feature {
            BinaryFeature::Channel(name) => (**name == *channel) == *wanted,
            BinaryFeature::Tag(number, test) => {
                if last.0 != Some(*number) {
                    last = (Some(*number), tag(*number));
                }
                last.1.is_some_and(|value| test.matches(value)) == *wanted
            }
        };
        let matching =
            self.rules.iter().enumerate().filter(|(_, rule)| rule.customer.iter().all(&mut is_met));
        matching.fold(0, |bits, (place, _)| bits | 1 << place)
    }

    /// The effect of an offer on a customer with these [`matching`](Self::matching) rules.
    pub fn effect(&self, mut matching: u128, pools: Pools<'_>, expected: f64) -> f64 {
        let mut effect = self.per_expected * expected.min(EXPECTED_MAX);
        for own in self.pools.iter().zip(pools).filter_map(|(level, name)| level.get(name)) {
            let met = own.weights.iter().zip(0..u128::BITS).filter(|(_, rule)| matching >> rule & 1 == 1);
            effect += own.intercept + met.map(|(weight, _)| weight).sum::<f64>();
        }
        while matching != 0 {
            let rule = &self.rules[matching.trailing_zeros() as usize];
            if rule.offer.iter().all(|(level, name, wanted)| (pools[*level] == name) == *wanted) {
                effect += rule.weight;
            }
            matching &= matching - 1;
        }
        effect
    }

    /// The tags that it reads, with shares that add up to 1, largest first. The tags of a rule split its variance evenly.
    pub fn importance(&self) -> Vec<(TagNumber, f64)> {
        let mut sums: BTreeMap<u32, f64> = BTreeMap::new();
        for rule in &self.rules {
            for (one, _) in &rule.customer {
                if let BinaryFeature::Tag(tag, _) = one {
                    *sums.entry(tag.0).or_default() += rule.variance / rule.customer.len() as f64;
                }
            }
        }
        let total = sums.values().sum::<f64>().max(f64::MIN_POSITIVE);
        let mut shares: Vec<_> = sums.into_iter().map(|(tag, sum)| (TagNumber(tag), sum / total)).collect();
        shares.sort_unstable_by(|a, b| b.1.total_cmp(&a.1));
        shares
    }

    pub(super) fn is_sound(&self) -> bool {
        let is_sound = |rule: &Rule| rule.weight.is_finite() && rule.offer.iter().all(|one| one.0 < 3);
        let mut pooled = self
            .pools
            .iter()
            .flat_map(BTreeMap::values)
            .flat_map(|own| own.weights.iter().chain([&own.intercept]));
        pooled.all(|weight| weight.is_finite())
            && self.rules.len() <= RULES_MAX
            && self.per_expected.is_finite()
            && self.rules.iter().all(is_sound)
    }
}
