//! A sum of rules as decisions use it: each rule adds its weight where all of its conditions hold.

use super::TrialExample;
use crate::binary_features::{BinaryFeature, value_of};
use crate::linear::Linear;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum rules per sum, so that a customer's matches fit into a `u128`.
pub const RULES_MAX: usize = u128::BITS as usize;
/// Caps the expected value, so that effects stay finite.
pub const EXPECTED_MAX: f64 = 1e9;

/// An offer's group, family and id.
pub type Pools<'a> = [&'a Name; 3];

/// Conditions on a customer, each with whether it has to hold or to fail.
pub type Conjunction = Vec<(BinaryFeature, bool)>;

/// An effect in the tenant's currency.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rules {
    pub rules: Vec<Rule>,
    /// The effect per unit of propensity times value. It transfers the acceptance model's knowledge to every offer.
    pub per_expected: f64,
    /// The additional terms of each group, family and offer, with weights by rule. Only accumulated models have them.
    #[serde(default)]
    pub pools: [BTreeMap<Name, Linear>; 3],
}

/// A weighted conjunction. Each condition is paired with its required truth value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    pub customer: Conjunction,
    /// Conditions on the offer: an index into [`Pools`], a name, and whether they have to match.
    pub offer: Vec<(usize, Name, bool)>,
    pub weight: f64,
    /// The variance of the rule's contribution over the trials.
    pub variance: f64,
}

impl Rules {
    pub fn predict_trial(&self, trial: &TrialExample) -> f64 {
        let tag = |tag| value_of(&trial.tags, tag);
        self.effect(self.matching(&trial.channel, &tag), trial.pools.each_ref(), trial.expected)
    }

    /// The rules whose conditions on the customer are met, as bits.
    pub fn matching<'a>(&self, channel: &str, tag: &dyn Fn(TagNumber) -> Option<&'a TagValue>) -> u128 {
        let mut last = (None, None);
        let mut is_met = |(feature, must_hold): &(BinaryFeature, bool)| match feature {
            BinaryFeature::Channel(name) => (**name == *channel) == *must_hold,
            BinaryFeature::Tag(number, test) => {
                if last.0 != Some(*number) {
                    last = (Some(*number), tag(*number));
                }
                last.1.is_some_and(|value| test.matches(value)) == *must_hold
            }
        };
        let matching =
            self.rules.iter().enumerate().filter(|(_, rule)| rule.customer.iter().all(&mut is_met));
        matching.fold(0, |bits, (index, _)| bits | 1 << index)
    }

    /// The effect of an offer on a customer with these [`matching`](Self::matching) rules.
    pub fn effect(&self, mut matching: u128, pools: Pools<'_>, expected: f64) -> f64 {
        let mut effect = self.per_expected * expected.min(EXPECTED_MAX);
        for pool in self.pools.iter().zip(pools).filter_map(|(level, name)| level.get(name)) {
            let met = pool.weights.iter().zip(0..u128::BITS).filter(|(_, rule)| matching >> rule & 1 == 1);
            effect += pool.intercept + met.map(|(weight, _)| weight).sum::<f64>();
        }
        while matching != 0 {
            let rule = &self.rules[matching.trailing_zeros() as usize];
            if rule.offer.iter().all(|(level, name, must_hold)| (pools[*level] == name) == *must_hold) {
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
            for (feature, _) in &rule.customer {
                if let BinaryFeature::Tag(tag, _) = feature {
                    *sums.entry(tag.0).or_default() += rule.variance / rule.customer.len() as f64;
                }
            }
        }
        let total = sums.values().sum::<f64>().max(f64::MIN_POSITIVE);
        let mut shares: Vec<_> = sums.into_iter().map(|(tag, sum)| (TagNumber(tag), sum / total)).collect();
        shares.sort_unstable_by(|a, b| b.1.total_cmp(&a.1));
        shares
    }

    pub fn is_valid(&self) -> bool {
        let is_valid =
            |rule: &Rule| rule.weight.is_finite() && rule.offer.iter().all(|condition| condition.0 < 3);
        let mut pooled = self
            .pools
            .iter()
            .flat_map(BTreeMap::values)
            .flat_map(|pool| pool.weights.iter().chain([&pool.intercept]));
        pooled.all(|weight| weight.is_finite())
            && self.rules.len() <= RULES_MAX
            && self.per_expected.is_finite()
            && self.rules.iter().all(is_valid)
    }
}
