//! A learned model, laid out to score the offers of one playbook.
//!
//! Weights are stored in rows by offer index, so a score takes a few dozen additions. An offer without outcomes gets the mean
//! weights of its family, or else of its group.

use crate::binary_features::{ActiveFeatures, BinaryFeature, FEATURES_MAX, active_features};
use crate::boosting::FeatureSet;
use crate::forest::{Forest, OfferFeatures};
use crate::interactions::{InteractionBody, InteractionTable, log_odds};
use crate::sparse_weights::SparseWeights;
use crate::tiers::Scorer;
use crate::upper::Touchpoint;
use playbook::affinity::logit;
use playbook::base::value::Name;
use playbook::offer::Offer;
use playbook::{Playbook, TagNumber, TagValue};
use std::collections::BTreeMap;
use std::sync::Arc;

/// An intercept, and a weight for each feature.
#[derive(Clone, Debug, Default, PartialEq)]
struct WeightRow {
    start: f64,
    weights: Box<[f32]>,
}

/// A learned model for one playbook.
#[derive(Clone, Debug, PartialEq)]
pub struct OfferModel {
    table: Arc<InteractionTable>,
    scorer: Scorer,
    /// What offers add of their own and share; the first is that of offers nobody knows.
    rows: Vec<WeightRow>,
    /// By place in the playbook: which row.
    row_of: Box<[u32]>,
    /// By channel: what it adds for every offer.
    touchpoints: Vec<(Name, WeightRow)>,
    /// By offer index: its features for the trees.
    of_offers: Box<[OfferFeatures]>,
    /// By place in the playbook: outcomes of the offer. Empty where the table does not say.
    outcomes_of: Box<[u32]>,
    /// The rows and then the touchpoints of a large table. Small ones are summed by feature, as their logged decisions were.
    sparse: Option<SparseWeights>,
}

/// A customer's active features.
#[derive(Clone, Debug, Default)]
pub struct CustomerFeatures {
    held: ActiveFeatures,
    /// The same for trees.
    feature_set: FeatureSet,
    /// The place of what the channel adds.
    touchpoint: Option<usize>,
    /// By tag of the sparse weights, which leave only channels to `held`.
    bins: Vec<u8>,
}

impl OfferModel {
    /// Lays out what a scorer needs of a table for a playbook.
    pub fn new(playbook: &Playbook, table: Arc<InteractionTable>, scorer: Scorer) -> OfferModel {
        let (rows, row_of) = weight_rows(playbook, &table.body);
        let added = |touchpoint: &Touchpoint| WeightRow {
            start: log_odds(touchpoint.start),
            weights: touchpoint.weights.iter().map(|weight| log_odds(*weight) as f32).collect(),
        };
        let touchpoints = table.upper.touchpoints.iter().filter(|_| scorer == Scorer::Touchpoint);
        let touchpoints: Vec<_> =
            touchpoints.map(|(channel, one)| (Name::clone(channel), added(one))).collect();
        let forest = table.upper.forest.as_ref().filter(|_| scorer == Scorer::Trees);
        let of_offers = forest.map_or_else(Box::default, |forest| {
            playbook.offers.iter().map(|offer| forest.offer_features(offer)).collect()
        });
        let outcomes_of = outcomes_by_place(playbook, &table);
        let all = rows.iter().chain(touchpoints.iter().map(|(_, row)| row)).map(|row| &*row.weights);
        let sparse =
            (table.body.features.len() > FEATURES_MAX).then(|| SparseWeights::new(&table.body.features, all));
        OfferModel { sparse, scorer, rows, row_of, touchpoints, of_offers, outcomes_of, table }
    }

    /// The table that it was made of.
    pub fn table(&self) -> &Arc<InteractionTable> {
        &self.table
    }

    /// The model's tier.
    pub fn scorer(&self) -> Scorer {
        self.scorer
    }

    /// Outcomes that it knows of a channel.
    #[inline]
    pub fn outcomes(&self, channel: &str) -> u64 {
        let touchpoint = || self.table.upper.touchpoints.get(channel).map_or(0, |one| one.outcomes);
        if self.scorer == Scorer::Touchpoint { touchpoint() } else { self.table.body.outcomes }
    }

    /// Outcomes that it knows of an offer, if its table says so.
    #[inline]
    pub fn outcomes_of(&self, offer_ix: usize) -> Option<u32> {
        self.outcomes_of.get(offer_ix).copied()
    }

    /// Evaluates the model's features for a customer.
    pub fn held<'a>(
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
                let (held, bins) = match &self.sparse {
                    None => (active_features(features, channel, tag), Vec::new()),
                    Some(sparse) => {
                        let channels = &features[..features.partition_point(|one| one.tag().is_none())];
                        (active_features(channels, channel, |_| None), sparse.bins(tag))
                    }
                };
                let touchpoint = self.touchpoints.iter().position(|(name, _)| **name == *channel);
                CustomerFeatures { held, bins, touchpoint, feature_set: FeatureSet::default() }
            }
        }
    }

    /// The worst case for scoring: all features are active.
    pub(super) fn all_active(&self) -> CustomerFeatures {
        let all = |features: &[BinaryFeature]| 0..features.len() as u16;
        CustomerFeatures {
            held: all(&self.table.body.features).collect(),
            feature_set: self
                .forest()
                .map_or_else(FeatureSet::default, |forest| all(&forest.features).collect()),
            touchpoint: self.touchpoints.first().map(|_| 0),
            bins: vec![1; self.table.body.features.len()],
        }
    }

    /// The log-odds of an acceptance, when the affinities add these terms.
    pub fn logit(
        &self,
        (offer, offer_ix, channel): (&Offer, usize, &str),
        held: &CustomerFeatures,
        terms: impl Iterator<Item = f64>,
    ) -> f64 {
        if let Some(forest) = self.forest() {
            let start = terms.fold(logit(offer.prior_in(channel)), |sum, term| sum + term);
            return start + forest.value(&self.feature_set(offer_ix, held));
        }
        let start = self.start(offer, offer_ix, channel, held);
        let mut logit = terms.fold(start, |sum, term| sum + term);
        self.weights(offer_ix, held, |_, weight| logit += weight);
        logit
    }

    /// An offer's baseline log-odds in a channel: the playbook's prior plus the learned customer-independent terms.
    pub fn start(&self, offer: &Offer, offer_ix: usize, channel: &str, held: &CustomerFeatures) -> f64 {
        let written = logit(offer.prior_in(channel));
        if let Some(forest) = self.forest() {
            let mut of_channel = 0.0;
            let start = forest.parts(&self.feature_set(offer_ix, held), |one, part| {
                of_channel += if matches!(one, BinaryFeature::Channel(_)) { part } else { 0.0 };
            });
            return written + start + of_channel;
        }
        let is_channel =
            |one: &&u16| matches!(self.table.body.features[usize::from(**one)], BinaryFeature::Channel(_));
        // Channels stand before all tags.
        let of_channel = |row: &WeightRow| {
            let weights = held.held.iter().take_while(is_channel);
            weights.map(|one| f64::from(row.weights[usize::from(*one)])).sum::<f64>()
        };
        let row = &self.rows[self.row_of[offer_ix] as usize];
        let start = written + row.start + of_channel(row);
        match held.touchpoint.map(|place| &self.touchpoints[place].1) {
            Some(touchpoint) => start + touchpoint.start + of_channel(touchpoint),
            None => start,
        }
    }

    /// Calls `each` with what every tag adds to the log-odds of an offer.
    pub fn contributions(
        &self,
        offer_ix: usize,
        held: &CustomerFeatures,
        mut each: impl FnMut(TagNumber, f64),
    ) {
        let Some(forest) = self.forest() else { return self.weights(offer_ix, held, each) };
        let mut by_tag: BTreeMap<u32, f64> = BTreeMap::new();
        forest.parts(&self.feature_set(offer_ix, held), |one, part| {
            if let BinaryFeature::Tag(tag, _) = one {
                *by_tag.entry(tag.0).or_default() += part;
            }
        });
        by_tag.into_iter().for_each(|(tag, part)| each(TagNumber(tag), part));
    }

    fn weights(&self, offer_ix: usize, held: &CustomerFeatures, mut each: impl FnMut(TagNumber, f64)) {
        if let Some(sparse) = &self.sparse {
            let rows = [Some(self.row_of[offer_ix] as usize), held.touchpoint.map(|ix| self.rows.len() + ix)];
            return rows
                .into_iter()
                .flatten()
                .for_each(|row| sparse.contributions(row, &held.bins, &mut each));
        }
        let row = &self.rows[self.row_of[offer_ix] as usize];
        let touchpoint = held.touchpoint.map(|place| &self.touchpoints[place].1.weights);
        for one in &held.held {
            if let BinaryFeature::Tag(tag, _) = &self.table.body.features[usize::from(*one)] {
                let added = touchpoint.map_or(0.0, |weights| weights[usize::from(*one)]);
                each(*tag, f64::from(row.weights[usize::from(*one)] + added));
            }
        }
    }

    #[inline]
    fn forest(&self) -> Option<&Forest> {
        self.table.upper.forest.as_ref().filter(|_| self.scorer == Scorer::Trees)
    }

    fn feature_set(&self, offer_ix: usize, held: &CustomerFeatures) -> FeatureSet {
        let mut feature_set = held.feature_set;
        self.of_offers[offer_ix].iter().for_each(|one| feature_set.insert(*one));
        feature_set
    }
}

fn outcomes_by_place(playbook: &Playbook, table: &InteractionTable) -> Box<[u32]> {
    let known: BTreeMap<&Name, &u32> = table.body.offers.keys().zip(&table.upper.outcomes_of).collect();
    let offers = playbook.offers.iter().filter(|_| !known.is_empty());
    offers.map(|offer| known.get(&offer.id).map_or(0, |count| **count)).collect()
}

/// Rows of weights, and which row each offer of the playbook has.
fn weight_rows(playbook: &Playbook, body: &InteractionBody) -> (Vec<WeightRow>, Box<[u32]>) {
    let mut rows = vec![row(body, &[])];
    let (mut known, mut families, mut groups) =
        (BTreeMap::new(), BTreeMap::<&Name, Vec<&Name>>::new(), BTreeMap::<&Name, Vec<&Name>>::new());
    for offer in playbook.offers.iter().filter(|offer| body.offers.contains_key(&offer.id)) {
        known.insert(&offer.id, rows.len() as u32);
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
    let (families, groups) = (mean(&families), mean(&groups));
    let row_of = |offer: &Offer| {
        let related = || families.get(&offer.family).or_else(|| groups.get(&offer.group));
        known.get(&offer.id).or_else(related).copied().unwrap_or(0)
    };
    let row_of = playbook.offers.iter().map(row_of).collect();
    (rows, row_of)
}

/// What all offers share, and the mean of what these have of their own.
fn row(body: &InteractionBody, offers: &[&Name]) -> WeightRow {
    let own: Vec<&(i32, Vec<i16>)> = offers.iter().filter_map(|offer| body.offers.get(*offer)).collect();
    let part = 1.0 / own.len().max(1) as f64;
    let start = own.iter().map(|(start, _)| log_odds(*start)).sum::<f64>() * part;
    let weight = |(ix, shared): (usize, &i16)| {
        (log_odds(*shared) + own.iter().map(|(_, weights)| log_odds(weights[ix])).sum::<f64>() * part) as f32
    };
    WeightRow {
        start: log_odds(body.start) + start,
        weights: body.shared.iter().enumerate().map(weight).collect(),
    }
}
