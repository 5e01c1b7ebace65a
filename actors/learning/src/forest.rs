//! The fallback for the second model tier: boosted trees that predict acceptance.
//!
//! They start from the playbook's prediction and split on customer features and on the offer's id, family and group. So they
//! generalise to new offers and capture feature interactions. They share no weights with the second tier, and fail independently
//! of it.

use crate::TrainingExample;
use crate::binary_features::{BinaryFeature, FEATURES_MAX, active_features_of, derive_features};
use crate::boosting::{FEATURE_SET_MAX, FeatureSet, Residual, Tree, TreeParams};
use crate::drift::Drift;
use playbook::base::sort::SharedSort;
use playbook::base::value::Name;
use playbook::offer::Offer;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::collections::BTreeMap;

const TREES: usize = 50;
/// Features beside the relevant ones at most: those that split customers most evenly.
const OTHERS_MAX: usize = 64;
const GROWTH: TreeParams =
    TreeParams { depth: 4, learning_rate: 0.25, ridge: 2.0, child_weight_min: 2.0, gain_min: 0.0 };

/// A binary feature of an offer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OfferFeature {
    /// Whether it is of this group.
    Group(Name),
    /// Whether it is of this family.
    Family(Name),
    /// Whether it is this one.
    Offer(Name),
}

/// Boosted trees for log-odds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Forest {
    /// The customer features.
    pub features: Vec<BinaryFeature>,
    /// The offer features, numbered after those.
    offers: Vec<OfferFeature>,
    trees: Vec<Tree>,
    /// Outcomes that it was learned from.
    pub learned_from: u64,
}

/// The indices of an offer's active features.
pub type OfferFeatures = SmallVec<[u16; 3]>;

impl Forest {
    /// Learns from the features that are known to be relevant, and from some others, which may matter only together.
    pub fn learn(
        training_examples: &[&TrainingExample],
        relevant: &[BinaryFeature],
        drift: &Drift,
    ) -> Forest {
        let known: Vec<_> =
            training_examples.iter().map(|example| (Some(&example.channel), &example.tags[..])).collect();
        let others = derive_features(&known, OTHERS_MAX).into_iter().filter(|one| !relevant.contains(one));
        let mut features: Vec<BinaryFeature> =
            relevant.iter().cloned().chain(others).take(FEATURES_MAX).collect();
        features.shared_sort_by_key(BinaryFeature::tag);
        let ages = drift.weights(&training_examples.iter().map(|example| example.at).collect::<Vec<_>>());
        let mut counts: BTreeMap<OfferFeature, usize> = BTreeMap::new();
        for example in training_examples {
            for feature in features_of(&example.offer, &example.family, &example.group) {
                *counts.entry(feature).or_default() += 1;
            }
        }
        let mut most: Vec<(OfferFeature, usize)> = counts.into_iter().collect();
        most.shared_sort_by(|a, b| b.1.cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
        most.truncate(FEATURE_SET_MAX - features.len());
        let offers: Vec<OfferFeature> = most.into_iter().map(|(feature, _)| feature).collect();
        let mut forest =
            Forest { features, offers, trees: Vec::new(), learned_from: training_examples.len() as u64 };
        let mut of_offer: BTreeMap<Name, OfferFeatures> = BTreeMap::new();
        let row = |example: &&TrainingExample| {
            let held = active_features_of(&forest.features, &example.channel, &example.tags).into_iter();
            let of_offer = of_offer.entry(Name::clone(&example.offer));
            let of_offer = of_offer
                .or_insert_with(|| forest.features_for(&example.offer, &example.family, &example.group));
            held.chain(of_offer.iter().copied()).collect()
        };
        let rows: Vec<FeatureSet> = training_examples.iter().map(row).collect();
        let mut logits: Vec<f64> = training_examples.iter().map(|example| example.prior_logit).collect();
        for _ in 0..TREES {
            let rest = |((example, logit), age): ((&&TrainingExample, &f64), &f64)| {
                let predicted = 1.0 / (1.0 + (-logit).exp());
                let slope = f64::from(u8::from(example.accepted)) - predicted;
                let weight = example.weight * age;
                Residual { slope: weight * slope, curvature: weight * predicted * (1.0 - predicted) }
            };
            let rest: Vec<Residual> = training_examples.iter().zip(&logits).zip(&ages).map(rest).collect();
            let tree = Tree::grow(&rows, &rest, forest.feature_count(), GROWTH);
            rows.iter().zip(&mut logits).for_each(|(row, logit)| *logit += tree.predict(row));
            forest.trees.push(tree);
        }
        forest
    }

    fn feature_count(&self) -> usize {
        self.features.len() + self.offers.len()
    }

    fn features_for(&self, offer: &Name, family: &Name, group: &Name) -> OfferFeatures {
        let number = |feature| self.offers.iter().position(|one| *one == feature);
        let asked = features_of(offer, family, group).into_iter().filter_map(number);
        asked.map(|place| (self.features.len() + place) as u16).collect()
    }

    /// An offer's active features.
    pub fn offer_features(&self, offer: &Offer) -> OfferFeatures {
        self.features_for(&offer.id, &offer.family, &offer.group)
    }

    /// What is added to the log-odds for a customer and an offer.
    pub fn value(&self, feature_set: &FeatureSet) -> f64 {
        self.trees.iter().map(|tree| tree.predict(feature_set)).sum()
    }

    /// The same as contributions: calls `each` with every customer feature on the path and its share.
    /// Returns the remainder: the intercept and the offer's share.
    pub fn parts(&self, feature_set: &FeatureSet, mut each: impl FnMut(&BinaryFeature, f64)) -> f64 {
        let mut start = 0.0;
        for tree in &self.trees {
            let mut of_offer = 0.0;
            let all = tree.contributions(feature_set, |feature, part| {
                match self.features.get(usize::from(feature)) {
                    Some(one) => each(one, part),
                    None => of_offer += part,
                }
            });
            start += all + of_offer;
        }
        start
    }

    /// Whether a table that came from a store can be used.
    pub fn is_sound(&self) -> bool {
        let feature_count = self.feature_count();
        feature_count <= FEATURE_SET_MAX && self.trees.iter().all(|tree| tree.is_valid(feature_count))
    }
}

fn features_of(offer: &Name, family: &Name, group: &Name) -> [OfferFeature; 3] {
    [
        OfferFeature::Group(Name::clone(group)),
        OfferFeature::Family(Name::clone(family)),
        OfferFeature::Offer(Name::clone(offer)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::binary_features::active_features;
    use playbook::{TagNumber, TagValue};

    /// Young prepaid customers accept offer `a`, the others `b`: neither tag alone predicts that.
    #[test]
    fn trees_predict_preferences_from_interacting_tags() {
        let example = |n: usize| {
            let (young, prepaid, offer) = (n & 1 == 1, n & 2 == 2, ["a", "b"][n >> 2 & 1]);
            let likes = if young && prepaid { "a" } else { "b" };
            TrainingExample {
                offer: offer.into(),
                channel: "app".into(),
                prior_logit: -1.0,
                tags: vec![(TagNumber(1), TagValue::Bool(young)), (TagNumber(2), TagValue::Bool(prepaid))],
                accepted: (offer == likes) != (n / 8).is_multiple_of(10),
                ..TrainingExample::default()
            }
        };
        let training_examples: Vec<TrainingExample> = (0..1_600).map(example).collect();
        let forest = Forest::learn(&training_examples.iter().collect::<Vec<_>>(), &[], &Drift::default());
        assert!(forest.is_sound());
        for one in &training_examples[..8] {
            let tag = |tag: TagNumber| one.tags.get(tag.0 as usize - 1).map(|one| &one.1);
            let held = active_features(&forest.features, "app", tag).into_iter();
            let of_offer = forest.features_for(&one.offer, &one.family, &one.group);
            let feature_set: FeatureSet = held.chain(of_offer).collect();
            let mut of_customer = 0.0;
            let logit =
                one.prior_logit + forest.parts(&feature_set, |_, part| of_customer += part) + of_customer;
            let (predicted, expected) = (1.0 / (1.0 + (-logit).exp()), if one.accepted { 0.1 } else { 0.9 });
            // The first eight are the odd ones out of ten.
            assert!((predicted - expected).abs() < 0.04, "{predicted} for {expected}");
        }
    }
}
