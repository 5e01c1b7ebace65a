//! A sum of rules as decisions use it: each rule adds its weight where all of its conditions hold.

use crate::binary_features::{BinaryFeature, held};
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

/// An effect in the tenant's currency.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rules {
    pub(super) rules: Vec<Rule>,
    /// What a unit of propensity times value adds. It carries over to all offers what the acceptance model knows of each.
    pub(super) per_expected: f64,
}

/// Each condition comes with whether it has to hold or to fail.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Rule {
    pub customer: Vec<(BinaryFeature, bool)>,
    /// The place in [`Pools`], and the name there.
    pub offer: Vec<(usize, Name, bool)>,
    pub weight: f64,
    /// The variance of what it adds, over the trials.
    pub variance: f64,
}

impl Rules {
    /// The rules whose conditions on the customer are met, as bits.
    pub fn matching<'a>(&self, channel: &str, tag: &dyn Fn(TagNumber) -> Option<&'a TagValue>) -> u128 {
        let is_met = |(one, wanted): &(BinaryFeature, bool)| {
            held(std::slice::from_ref(one), channel, tag).is_empty() != *wanted
        };
        let matching = self.rules.iter().enumerate().filter(|(_, rule)| rule.customer.iter().all(is_met));
        matching.fold(0, |bits, (place, _)| bits | 1 << place)
    }

    /// The effect of an offer on a customer with these [`matching`](Self::matching) rules.
    pub fn effect(&self, mut matching: u128, pools: Pools<'_>, expected: f64) -> f64 {
        let mut effect = self.per_expected * expected.min(EXPECTED_MAX);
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
        self.rules.len() <= RULES_MAX && self.per_expected.is_finite() && self.rules.iter().all(is_sound)
    }
}
