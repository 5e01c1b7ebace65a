//! A learned model, laid out to score the offers of one playbook.
//!
//! Weights are stored in rows by offer index, so a score takes a few dozen additions. An offer without outcomes gets the mean
//! weights of its family, or else of its group.

use crate::binary_features::{ActiveFeatures, BinaryFeature, FEATURES_MAX, active_features};
use crate::boosting::FeatureSet;
use crate::forest::{Forest, OfferFeatures};
use crate::interactions::{InteractionBody, InteractionTable, log_odds};
use crate::pinned_priors::PinnedPrior;
use crate::sparse_weights::SparseWeights;
use crate::supplement::Touchpoint;
use crate::tiers::Scorer;
use playbook::affinity::logit;
use playbook::base::value::Name;
use playbook::offer::Offer;
use playbook::{Playbook, TagNumber, TagValue};
use std::collections::BTreeMap;
use std::sync::Arc;

/// An intercept, and a weight for each feature.
#[derive(Clone, Debug, Default, PartialEq)]
struct WeightRow {
    intercept: f64,
    weights: Box<[f32]>,
}

/// A learned model for one playbook.
#[derive(Clone, Debug, PartialEq)]
pub struct OfferModel {
    table: Arc<InteractionTable>,
    scorer: Scorer,
    /// Shared plus offer-specific weights. The first row is for offers without any data.
    rows: Vec<WeightRow>,
    /// The row of each offer, by offer index.
    row_by_offer: Box<[u32]>,
    /// Each channel's weights, which apply to every offer.
    touchpoints: Vec<(Name, WeightRow)>,
    /// By offer index: its features for the trees.
    offer_features: Box<[OfferFeatures]>,
    /// The number of outcomes, by offer index. Empty if the table has no such counts.
    outcomes_by_offer: Box<[u32]>,
    /// The rows, followed by the touchpoints, of a large table. Small tables are summed by feature, to reproduce their logged decisions.
    sparse: Option<SparseWeights>,
    /// By offer index: the pinned priors that differ from the playbook's.
    pinned_priors: BTreeMap<usize, PinnedPrior>,
}

/// A customer's active features.
#[derive(Clone, Debug, Default)]
pub struct CustomerFeatures {
    active: ActiveFeatures,
    /// The active features as a bit set, for trees.
    feature_set: FeatureSet,
    /// The index of the channel in the model's `touchpoints`.
    touchpoint: Option<usize>,
    /// With sparse weights, the bin of each tag; `active` then holds only channel features.
    bins: Vec<u8>,
}

impl OfferModel {
    /// Lays out the parts of a table that `scorer` needs, for the playbook's offers.
    pub fn new(playbook: &Playbook, table: Arc<InteractionTable>, scorer: Scorer) -> OfferModel {
        let (rows, row_by_offer) = weight_rows(playbook, &table.body);
        let to_row = |touchpoint: &Touchpoint| WeightRow {
            intercept: log_odds(touchpoint.intercept),
            weights: touchpoint.weights.iter().map(|weight| log_odds(*weight) as f32).collect(),
        };
        let touchpoints = table.supplement.touchpoints.iter().filter(|_| scorer == Scorer::Touchpoint);
        let touchpoints: Vec<_> =
            touchpoints.map(|(channel, touchpoint)| (Name::clone(channel), to_row(touchpoint))).collect();
        let forest = table.supplement.forest.as_ref().filter(|_| scorer == Scorer::Trees);
        let offer_features = forest.map_or_else(Box::default, |forest| {
            playbook.offers.iter().map(|offer| forest.offer_features(offer)).collect()
        });
        let outcomes_by_offer = count_outcomes_by_offer(playbook, &table);
        let all_weights = rows.iter().chain(touchpoints.iter().map(|(_, row)| row)).map(|row| &*row.weights);
        let sparse = (table.body.features.len() > FEATURES_MAX)
            .then(|| SparseWeights::new(&table.body.features, all_weights));
        let pinned_priors = playbook.offers.iter().enumerate().filter_map(|(ix, offer)| {
            Some((ix, table.pinned_prior(&offer.id).filter(|pinned| pinned.differs_from(offer))?.clone()))
        });
        let pinned_priors = pinned_priors.collect();
        OfferModel {
            sparse,
            pinned_priors,
            scorer,
            rows,
            row_by_offer,
            touchpoints,
            offer_features,
            outcomes_by_offer,
            table,
        }
    }

    /// The table that the model was built from.
    pub fn table(&self) -> &Arc<InteractionTable> {
        &self.table
    }

    /// The model's tier.
    pub fn scorer(&self) -> Scorer {
        self.scorer
    }

    /// The number of outcomes behind the model's scores in a channel.
    #[inline]
    pub fn outcomes(&self, channel: &str) -> u64 {
        let touchpoint =
            || self.table.supplement.touchpoints.get(channel).map_or(0, |touchpoint| touchpoint.outcomes);
        if self.scorer == Scorer::Touchpoint { touchpoint() } else { self.table.body.outcomes }
    }

    /// The number of outcomes of an offer, if the table has such counts.
    #[inline]
    pub fn offer_outcome_count(&self, offer_ix: usize) -> Option<u32> {
        self.outcomes_by_offer.get(offer_ix).copied()
    }

    /// Evaluates the model's features for a customer.
    pub fn customer_features<'a>(
        &self,
        channel: &str,
        tag: impl FnMut(TagNumber) -> Option<&'a TagValue>,
    ) -> CustomerFeatures {
        match self.forest() {
            Some(forest) => {
                let feature_set = active_features(&forest.features, channel, tag).into_iter().collect();
                CustomerFeatures { feature_set, ..CustomerFeatures::default() }
            }
            None => {
                let features = &self.table.body.features;
                let (active, bins) = match &self.sparse {
                    None => (active_features(features, channel, tag), Vec::new()),
                    Some(sparse) => {
                        let channels =
                            &features[..features.partition_point(|feature| feature.tag().is_none())];
                        (active_features(channels, channel, |_| None), sparse.bins(tag))
                    }
                };
                let touchpoint = self.touchpoints.iter().position(|(name, _)| **name == *channel);
                CustomerFeatures { active, bins, touchpoint, feature_set: FeatureSet::default() }
            }
        }
    }

    /// The worst case for scoring: all features are active.
    pub(super) fn all_active(&self) -> CustomerFeatures {
        let all = |features: &[BinaryFeature]| 0..features.len() as u16;
        CustomerFeatures {
            active: all(&self.table.body.features).collect(),
            feature_set: self
                .forest()
                .map_or_else(FeatureSet::default, |forest| all(&forest.features).collect()),
            touchpoint: self.touchpoints.first().map(|_| 0),
            bins: vec![1; self.table.body.features.len()],
        }
    }

    /// The log-odds of an acceptance, given the affinities' `terms`.
    pub fn logit(
        &self,
        (offer, offer_ix, channel): (&Offer, usize, &str),
        customer: &CustomerFeatures,
        terms: impl Iterator<Item = f64>,
    ) -> f64 {
        if let Some(forest) = self.forest() {
            let baseline = terms.fold(self.prior_logit(offer, offer_ix, channel), |sum, term| sum + term);
            return baseline + forest.predict(&self.feature_set(offer_ix, customer));
        }
        let baseline = self.baseline_logit(offer, offer_ix, channel, customer);
        let mut logit = terms.fold(baseline, |sum, term| sum + term);
        self.for_each_weight(offer_ix, customer, |_, weight| logit += weight);
        logit
    }

    /// An offer's baseline log-odds in a channel: the playbook's prior plus the learned customer-independent terms.
    pub fn baseline_logit(
        &self,
        offer: &Offer,
        offer_ix: usize,
        channel: &str,
        customer: &CustomerFeatures,
    ) -> f64 {
        let prior_logit = self.prior_logit(offer, offer_ix, channel);
        if let Some(forest) = self.forest() {
            let mut channel_effect = 0.0;
            let baseline = forest.contributions(&self.feature_set(offer_ix, customer), |feature, share| {
                channel_effect += if matches!(feature, BinaryFeature::Channel(_)) { share } else { 0.0 };
            });
            return prior_logit + baseline + channel_effect;
        }
        let is_channel = |feature: &&u16| {
            matches!(self.table.body.features[usize::from(**feature)], BinaryFeature::Channel(_))
        };
        // Channel features are sorted before all tag features.
        let channel_effect = |row: &WeightRow| {
            let weights = customer.active.iter().take_while(is_channel);
            weights.map(|feature| f64::from(row.weights[usize::from(*feature)])).sum::<f64>()
        };
        let row = &self.rows[self.row_by_offer[offer_ix] as usize];
        let baseline = prior_logit + row.intercept + channel_effect(row);
        match customer.touchpoint.map(|index| &self.touchpoints[index].1) {
            Some(touchpoint) => baseline + touchpoint.intercept + channel_effect(touchpoint),
            None => baseline,
        }
    }

    /// Calls `visit` with each tag's contribution to an offer's log-odds.
    pub fn contributions(
        &self,
        offer_ix: usize,
        customer: &CustomerFeatures,
        mut visit: impl FnMut(TagNumber, f64),
    ) {
        let Some(forest) = self.forest() else { return self.for_each_weight(offer_ix, customer, visit) };
        let mut by_tag: BTreeMap<u32, f64> = BTreeMap::new();
        forest.contributions(&self.feature_set(offer_ix, customer), |feature, share| {
            if let BinaryFeature::Tag(tag, _) = feature {
                *by_tag.entry(tag.0).or_default() += share;
            }
        });
        by_tag.into_iter().for_each(|(tag, share)| visit(TagNumber(tag), share));
    }

    #[inline]
    fn prior_logit(&self, offer: &Offer, offer_ix: usize, channel: &str) -> f64 {
        let pinned = self.pinned_priors.get(&offer_ix);
        logit(pinned.map_or_else(|| offer.prior_in(channel), |pinned| pinned.in_channel(channel)))
    }

    fn for_each_weight(
        &self,
        offer_ix: usize,
        customer: &CustomerFeatures,
        mut visit: impl FnMut(TagNumber, f64),
    ) {
        if let Some(sparse) = &self.sparse {
            let rows = [
                Some(self.row_by_offer[offer_ix] as usize),
                customer.touchpoint.map(|ix| self.rows.len() + ix),
            ];
            return rows
                .into_iter()
                .flatten()
                .for_each(|row| sparse.contributions(row, &customer.bins, &mut visit));
        }
        let row = &self.rows[self.row_by_offer[offer_ix] as usize];
        let touchpoint = customer.touchpoint.map(|index| &self.touchpoints[index].1.weights);
        for feature in &customer.active {
            if let BinaryFeature::Tag(tag, _) = &self.table.body.features[usize::from(*feature)] {
                let channel_weight = touchpoint.map_or(0.0, |weights| weights[usize::from(*feature)]);
                visit(*tag, f64::from(row.weights[usize::from(*feature)] + channel_weight));
            }
        }
    }

    #[inline]
    fn forest(&self) -> Option<&Forest> {
        self.table.supplement.forest.as_ref().filter(|_| self.scorer == Scorer::Trees)
    }

    fn feature_set(&self, offer_ix: usize, customer: &CustomerFeatures) -> FeatureSet {
        let mut feature_set = customer.feature_set;
        self.offer_features[offer_ix].iter().for_each(|feature| feature_set.insert(*feature));
        feature_set
    }
}

fn count_outcomes_by_offer(playbook: &Playbook, table: &InteractionTable) -> Box<[u32]> {
    let counts: BTreeMap<&Name, &u32> =
        table.body.offers.keys().zip(&table.supplement.outcomes_by_offer).collect();
    let offers = playbook.offers.iter().filter(|_| !counts.is_empty());
    offers.map(|offer| counts.get(&offer.id).map_or(0, |count| **count)).collect()
}

/// Rows of weights, and which row each offer of the playbook has.
fn weight_rows(playbook: &Playbook, body: &InteractionBody) -> (Vec<WeightRow>, Box<[u32]>) {
    let mut rows = vec![row(body, &[])];
    let mut row_by_id = BTreeMap::new();
    let mut families = BTreeMap::<&Name, Vec<&Name>>::new();
    let mut groups = BTreeMap::<&Name, Vec<&Name>>::new();
    for offer in playbook.offers.iter().filter(|offer| body.offers.contains_key(&offer.id)) {
        row_by_id.insert(&offer.id, rows.len() as u32);
        rows.push(row(body, &[&offer.id]));
        families.entry(&offer.family).or_default().push(&offer.id);
        groups.entry(&offer.group).or_default().push(&offer.id);
    }
    let mut mean = |relatives: &BTreeMap<&Name, Vec<&Name>>| -> BTreeMap<Name, u32> {
        let mut add = |(name, offers): (&&Name, &Vec<&Name>)| {
            rows.push(row(body, offers));
            (Name::clone(name), rows.len() as u32 - 1)
        };
        relatives.iter().map(&mut add).collect()
    };
    let families = mean(&families);
    let groups = mean(&groups);
    let row_of = |offer: &Offer| {
        let related = || families.get(&offer.family).or_else(|| groups.get(&offer.group));
        row_by_id.get(&offer.id).or_else(related).copied().unwrap_or(0)
    };
    let row_of = playbook.offers.iter().map(row_of).collect();
    (rows, row_of)
}

/// The shared weights plus the mean of the given offers' own weights.
fn row(body: &InteractionBody, offers: &[&Name]) -> WeightRow {
    let offer_weights: Vec<&(i32, Vec<i16>)> =
        offers.iter().filter_map(|offer| body.offers.get(*offer)).collect();
    let share = 1.0 / offer_weights.len().max(1) as f64;
    let intercept = offer_weights.iter().map(|(intercept, _)| log_odds(*intercept)).sum::<f64>() * share;
    let weight = |(ix, shared): (usize, &i16)| {
        (log_odds(*shared)
            + offer_weights.iter().map(|(_, weights)| log_odds(weights[ix])).sum::<f64>() * share)
            as f32
    };
    WeightRow {
        intercept: log_odds(body.intercept) + intercept,
        weights: body.shared.iter().enumerate().map(weight).collect(),
    }
}
