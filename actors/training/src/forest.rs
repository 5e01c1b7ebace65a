//! Trains the boosted trees that predict acceptance.

use crate::boosting::{Residual, TreeParams};
use learning::TrainingExample;
use learning::binary_features::{BinaryFeature, FEATURES_MAX, active_features_of, derive_features};
use learning::boosting::{FEATURE_SET_MAX, FeatureSet};
use learning::drift::Drift;
use learning::forest::{Forest, OfferFeature, OfferFeatures, features_of};
use playbook::base::sort::SharedSort;
use playbook::base::value::Name;
use std::collections::BTreeMap;

const TREES: usize = 50;
/// Maximum features added to the relevant ones, chosen by how evenly they split customers.
const EXTRA_FEATURES_MAX: usize = 64;
const TREE_PARAMS: TreeParams =
    TreeParams { depth: 4, learning_rate: 0.25, ridge: 2.0, child_weight_min: 2.0, gain_min: 0.0 };

/// Trains on the features known to be relevant, plus some that may matter only in combination.
pub fn train(training_examples: &[&TrainingExample], relevant: &[BinaryFeature], drift: &Drift) -> Forest {
    let inputs: Vec<_> =
        training_examples.iter().map(|example| (Some(&example.channel), &example.tags[..])).collect();
    let extra = derive_features(&inputs, EXTRA_FEATURES_MAX)
        .into_iter()
        .filter(|feature| !relevant.contains(feature));
    let mut features: Vec<BinaryFeature> = relevant.iter().cloned().chain(extra).take(FEATURES_MAX).collect();
    features.shared_sort_by_key(BinaryFeature::tag);
    let age_weights = drift.weights(&training_examples.iter().map(|example| example.at).collect::<Vec<_>>());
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
        let tree = crate::boosting::grow(&rows, &residuals, forest.feature_count(), TREE_PARAMS);
        rows.iter().zip(&mut logits).for_each(|(row, logit)| *logit += tree.predict(row));
        forest.trees.push(tree);
    }
    forest
}

#[cfg(test)]
mod tests {
    use super::*;
    use learning::binary_features::active_features;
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
        let forest = train(&training_examples.iter().collect::<Vec<_>>(), &[], &Drift::default());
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
