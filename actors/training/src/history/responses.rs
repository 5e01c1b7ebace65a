//! Learns from imported responses with the regression of live outcomes, on top of what purchases say.
//!
//! Tags are as they are today, not as they were at the response. One that was set by the acceptance would predict it perfectly, and be useless.

use super::attributes::ScreenedTags;
use super::sample::HistorySample;
use learning::binary_features::{CUSTOMERS_MIN, value_of};
use learning::challenger::ChallengerResult;
use learning::history::{HistoryModel, HistoryReport, LatestPurchase};
use learning::offer_weights::OfferWeights;
use learning::supplement::TableSupplement;
use learning::{InteractionTable, TrainingExample};
use playbook::affinity::{logit, tag_as_f64};
use playbook::base::splitmix::SplitMix64;
use playbook::{Name, Playbook, TagNumber, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A tag that reaches this AUC alone is left out.
const LEAK_AUC: f64 = 0.95;
/// One customer in this many is held out for the report.
const HELD_OUT_DIVISOR: u64 = 5;

/// Returns `None` if too few customers responded. Completes the report.
pub(super) fn train(
    sample: &HistorySample,
    purchases: &HistoryModel,
    screened: &[ScreenedTags],
    kept_tags: &[TagNumber],
    report: &mut HistoryReport,
) -> Option<InteractionTable> {
    let mut examples = examples(sample, purchases);
    let has_both_labels =
        [true, false].iter().all(|label| examples.iter().any(|example| example.accepted == *label));
    if sample.responders.len() < CUSTOMERS_MIN || !has_both_labels {
        return None;
    }

    report.left_out = leaking_tags(&examples);
    report.left_out.retain(|(tag, _)| !kept_tags.contains(tag));
    // Offers share this regression's weights, so a tag can't be left out for only some of them.
    let offers = examples.iter().filter_map(|example| sample.playbook.offer_ix(&example.offer));
    let of_ages = offers.flat_map(|ix| &screened[ix].purchase_age_tags);
    let left_out = BTreeSet::from_iter(of_ages.chain(report.left_out.iter().map(|(tag, _)| tag)).copied());
    for example in &mut examples {
        example.tags.retain(|(tag, _)| !left_out.contains(tag));
    }

    let is_held_out =
        |example: &&TrainingExample| SplitMix64::spread(example.customer).is_multiple_of(HELD_OUT_DIVISOR);
    let (held_out, others): (Vec<_>, Vec<_>) = examples.iter().partition(is_held_out);
    report.response_auc = held_out_auc(&sample.playbook, &Arc::new(fit(&others)), &held_out);
    Some(fit(&examples.iter().collect::<Vec<_>>()))
}

fn fit(examples: &[&TrainingExample]) -> InteractionTable {
    let outcomes = examples.len() as u64;
    crate::interactions::train(
        examples,
        outcomes,
        Timestamp::from_ms(0),
        ChallengerResult::default(),
        TableSupplement::default(),
    )
}

fn examples(sample: &HistorySample, purchases: &HistoryModel) -> Vec<TrainingExample> {
    let playbook = &sample.playbook;
    let index = &playbook.index.affinity;
    let mut examples = Vec::new();
    for customer in &sample.responders {
        let tag = |tag| value_of(&customer.tags, tag);
        for (offer, day, accepted) in &customer.responses {
            let Some(ix) = playbook.offer_ix(offer).filter(|ix| purchases.applies_to(*ix)) else { continue };
            let earlier = customer.purchases.iter().filter_map(|(product, days)| {
                LatestPurchase::new(product, &days[..days.partition_point(|bought| bought < day)])
            });
            let affinities = index.exact_row(ix as u32).filter_map(|(feature, weight)| {
                let feature = &index.features[feature as usize];
                Some(weight * feature.strength(tag(feature.tag?)?)?)
            });

            let offer = &playbook.offers[ix];
            let history = purchases.logit(ix, &purchases.customer_features(*day, earlier, tag));
            examples.push(TrainingExample {
                customer: customer.hash,
                offer: Name::clone(&offer.id),
                family: Name::clone(&offer.family),
                prior_logit: logit(offer.prior_default) + affinities.sum::<f64>() + history,
                tags: customer.tags.clone(),
                accepted: *accepted,
                ..TrainingExample::default()
            });
        }
    }
    examples
}

fn held_out_auc(
    playbook: &Playbook,
    table: &Arc<InteractionTable>,
    examples: &[&TrainingExample],
) -> Option<f64> {
    let weights = OfferWeights::new(playbook, table, std::iter::empty());
    let score = |example: &&TrainingExample| {
        let ix = playbook.offer_ix(&example.offer)?;
        let customer = weights.active("", |tag| value_of(&example.tags, tag));
        Some((weights.add_all(example.prior_logit, ix, &customer), example.accepted))
    };
    auc(examples.iter().filter_map(score).collect())
}

/// The tags that reach [`LEAK_AUC`] on all responses or on those of one offer.
fn leaking_tags(examples: &[TrainingExample]) -> Vec<(TagNumber, f64)> {
    let mut by_offer: BTreeMap<Option<&Name>, Vec<&TrainingExample>> = BTreeMap::new();
    for example in examples {
        [None, Some(&example.offer)]
            .into_iter()
            .for_each(|offer| by_offer.entry(offer).or_default().push(example));
    }

    let tags: BTreeSet<TagNumber> =
        examples.iter().flat_map(|example| &example.tags).map(|(tag, _)| *tag).collect();
    let highest = |tag| by_offer.values().filter_map(|examples| tag_auc(examples, tag)).fold(0.0, f64::max);
    tags.into_iter().map(|tag| (tag, highest(tag))).filter(|(_, auc)| *auc >= LEAK_AUC).collect()
}

/// Numbers are ordered by size, with missing ones at either end. Other values are ordered by their acceptance rate.
fn tag_auc(examples: &[&TrainingExample], tag: TagNumber) -> Option<f64> {
    let values = || examples.iter().map(|example| (value_of(&example.tags, tag), example.accepted));
    if values().any(|(value, _)| value.and_then(tag_as_f64).is_some()) {
        let with_missing = |missing| {
            let auc = auc(values()
                .map(|(value, label)| (value.and_then(tag_as_f64).unwrap_or(missing), label))
                .collect())?;
            Some(auc.max(1.0 - auc))
        };
        return Some(with_missing(f64::MIN)?.max(with_missing(f64::MAX)?));
    }

    let keys: Vec<(String, bool)> = values().map(|(value, label)| (format!("{value:?}"), label)).collect();
    let mut counts: BTreeMap<&str, [usize; 2]> = BTreeMap::new();
    keys.iter().for_each(|(key, label)| counts.entry(key).or_default()[usize::from(*label)] += 1);
    // Rare values, such as ids or times, share one rate.
    let is_common = |[rejected, accepted]: &[usize; 2]| rejected + accepted >= CUSTOMERS_MIN;
    let rare = counts
        .values()
        .filter(|count| !is_common(count))
        .fold([0; 2], |sum, count| [sum[0] + count[0], sum[1] + count[1]]);
    let rate = |key: &str| {
        let [rejected, accepted] = if is_common(&counts[key]) { counts[key] } else { rare };
        accepted as f64 / (rejected + accepted) as f64
    };
    auc(keys.iter().map(|(key, label)| (rate(key), *label)).collect())
}

/// The share of pairs of an acceptance and a rejection that the scores put in the right order; `None`: too few of either.
fn auc(scored: Vec<(f64, bool)>) -> Option<f64> {
    let acceptances = scored.iter().filter(|(_, label)| *label).count();
    let (scores, labels): (Vec<f64>, Vec<f64>) =
        scored.into_iter().map(|(score, label)| (score, f64::from(label))).unzip();
    (acceptances.min(labels.len() - acceptances) >= CUSTOMERS_MIN)
        .then(|| crate::prediction::quality::auc(&scores, &labels))
}
