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
/// Maximum features added to the relevant ones, chosen by how evenly they split customers.
const EXTRA_FEATURES_MAX: usize = 64;
const TREE_PARAMS: TreeParams =
    TreeParams { depth: 4, learning_rate: 0.25, ridge: 2.0, child_weight_min: 2.0, gain_min: 0.0 };

/// A binary feature of an offer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OfferFeature {
    /// The offer is in this group.
    Group(Name),
    /// The offer is in this family.
    Family(Name),
    /// The offer has this id.
    Offer(Name),
}

/// Boosted trees for log-odds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Forest {
    /// The customer features.
    pub features: Vec<BinaryFeature>,
    /// The offer features, numbered after the customer features.
    offers: Vec<OfferFeature>,
    trees: Vec<Tree>,
    /// The number of training examples.
    #[serde(rename = "learned_from")]
    pub training_size: u64,
}

/// The indices of an offer's active features.
pub type OfferFeatures = SmallVec<[u16; 3]>;

impl Forest {
    /// Trains on the features known to be relevant, plus some that may matter only in combination.
    pub fn train(
        training_examples: &[&TrainingExample],
        relevant: &[BinaryFeature],
        drift: &Drift,
    ) -> Forest {
        let inputs: Vec<_> =
            training_examples.iter().map(|example| (Some(&example.channel), &example.tags[..])).collect();
        let extra = derive_features(&inputs, EXTRA_FEATURES_MAX)
            .into_iter()
            .filter(|feature| !relevant.contains(feature));
        let mut features: Vec<BinaryFeature> =
            relevant.iter().cloned().chain(extra).take(FEATURES_MAX).collect();
        features.shared_sort_by_key(BinaryFeature::tag);
        let age_weights =
            drift.weights(&training_examples.iter().map(|example| example.at).collect::<Vec<_>>());
        let mut counts: BTreeMap<OfferFeature, usize> = BTreeMap::new();
        for example in training_examples {
            for feature in features_of(&example.offer, &example.family, &example.group) {
                *counts.entry(feature).or_default() += 1;
            }
        }
        let mut by_frequency: Vec<(OfferFeature, usize)> = counts.into_iter().collect();
        by_frequency.shared_sort_by(|a, b| b.1.cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
        by_frequency.truncate(FEATURE_SET_MAX - features.len());
        let offers: Vec<OfferFeature> = by_frequency.into_iter().map(|(feature, _)| feature).collect();
        let mut forest =
            Forest { features, offers, trees: Vec::new(), training_size: training_examples.len() as u64 };
        let mut features_by_offer: BTreeMap<Name, OfferFeatures> = BTreeMap::new();
        let row = |example: &&TrainingExample| {
            let active = active_features_of(&forest.features, &example.channel, &example.tags).into_iter();
            let slot = features_by_offer.entry(Name::clone(&example.offer));
            let offer_features =
                slot.or_insert_with(|| forest.features_for(&example.offer, &example.family, &example.group));
            active.chain(offer_features.iter().copied()).collect()
        };
        let rows: Vec<FeatureSet> = training_examples.iter().map(row).collect();
        let mut logits: Vec<f64> =
            training_examples.iter().map(|example| example.prior_logit + example.history_logit).collect();
        for _ in 0..TREES {
            let residual = |((example, logit), age_weight): ((&&TrainingExample, &f64), &f64)| {
                let predicted = 1.0 / (1.0 + (-logit).exp());
                let slope = f64::from(u8::from(example.accepted)) - predicted;
                let weight = example.weight * age_weight;
                Residual { slope: weight * slope, curvature: weight * predicted * (1.0 - predicted) }
            };
            let residuals: Vec<Residual> =
                training_examples.iter().zip(&logits).zip(&age_weights).map(residual).collect();
            let tree = Tree::grow(&rows, &residuals, forest.feature_count(), TREE_PARAMS);
            rows.iter().zip(&mut logits).for_each(|(row, logit)| *logit += tree.predict(row));
            forest.trees.push(tree);
        }
        forest
    }

    fn feature_count(&self) -> usize {
        self.features.len() + self.offers.len()
    }

    fn features_for(&self, offer: &Name, family: &Name, group: &Name) -> OfferFeatures {
        let index_of = |feature| self.offers.iter().position(|other| *other == feature);
        let indices = features_of(offer, family, group).into_iter().filter_map(index_of);
        indices.map(|index| (self.features.len() + index) as u16).collect()
    }

    /// An offer's active features.
    pub fn offer_features(&self, offer: &Offer) -> OfferFeatures {
        self.features_for(&offer.id, &offer.family, &offer.group)
    }

    /// The log-odds shift for a customer and an offer.
    pub fn predict(&self, feature_set: &FeatureSet) -> f64 {
        self.trees.iter().map(|tree| tree.predict(feature_set)).sum()
    }

    /// Decomposes the prediction: calls `visit` with every customer feature on the path and its share.
    /// Returns the remainder: the intercept and the offer's share.
    pub fn contributions(&self, feature_set: &FeatureSet, mut visit: impl FnMut(&BinaryFeature, f64)) -> f64 {
        let mut remainder = 0.0;
        for tree in &self.trees {
            let mut offer_share = 0.0;
            let root_value = tree.contributions(feature_set, |feature, share| {
                match self.features.get(usize::from(feature)) {
                    Some(feature) => visit(feature, share),
                    None => offer_share += share,
                }
            });
            remainder += root_value + offer_share;
        }
        remainder
    }

    /// Validates a forest that was read from the store.
    pub fn is_valid(&self) -> bool {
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
            let young = n & 1 == 1;
            let prepaid = n & 2 == 2;
            let offer = ["a", "b"][n >> 2 & 1];
            let preferred = if young && prepaid { "a" } else { "b" };
            TrainingExample {
                offer: offer.into(),
                channel: "app".into(),
                prior_logit: -1.0,
                tags: vec![(TagNumber(1), TagValue::Bool(young)), (TagNumber(2), TagValue::Bool(prepaid))],
                accepted: (offer == preferred) != (n / 8).is_multiple_of(10),
                ..TrainingExample::default()
            }
        };
        let training_examples: Vec<TrainingExample> = (0..1_600).map(example).collect();
        let forest = Forest::train(&training_examples.iter().collect::<Vec<_>>(), &[], &Drift::default());
        assert!(forest.is_valid());
        for example in &training_examples[..8] {
            let tag = |tag: TagNumber| example.tags.get(tag.0 as usize - 1).map(|pair| &pair.1);
            let customer_features = active_features(&forest.features, "app", tag).into_iter();
            let offer_features = forest.features_for(&example.offer, &example.family, &example.group);
            let feature_set: FeatureSet = customer_features.chain(offer_features).collect();
            let mut customer_effect = 0.0;
            let logit = example.prior_logit
                + forest.contributions(&feature_set, |_, contribution| customer_effect += contribution)
                + customer_effect;
            let predicted = 1.0 / (1.0 + (-logit).exp());
            let expected = if example.accepted { 0.1 } else { 0.9 };
            // The first eight examples are among the 10 % with a flipped label.
            assert!((predicted - expected).abs() < 0.04, "{predicted} for {expected}");
        }
    }
}
