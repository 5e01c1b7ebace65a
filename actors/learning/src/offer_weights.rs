//! A table's linear weights, laid out in rows for the offers of one playbook.
//!
//! An offer's log-odds are the sum of a few rows: its own, its family's, the shared one and the channel's. An offer without outcomes
//! gets the mean weights of its family, or else of its group.

use crate::binary_features::{ActiveFeatures, BinaryFeature, FEATURES_MAX, active_features};
use crate::interactions::{InteractionTable, Weights, log_odds};
use crate::sparse_weights::SparseWeights;
use crate::supplement::Touchpoint;
use playbook::offer::Offer;
use playbook::{Name, Playbook, TagNumber, TagValue};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The row of an offer that has no weights of its own, or no family's.
const FIRST_ROW: u32 = 0;
/// Bounds the relative error of a few additions in `f32`.
pub const ROUNDING_ERROR: f32 = 1e-6;

/// An intercept, and a weight for each feature.
#[derive(Clone, Debug, Default, PartialEq)]
struct WeightRow {
    intercept: f64,
    weights: Box<[f32]>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct OfferWeights {
    table: Arc<InteractionTable>,
    rows: Vec<WeightRow>,
    /// The distinct pairs of an offer's own row and its family's.
    pairs: Box<[[u32; 2]]>,
    /// By offer index. Most offers of a catalogue share their pair with many others.
    pair_by_offer: Box<[u32]>,
    /// `None` for a table of an earlier release, whose offers' rows include the shared and the family's weights.
    shared: Option<u32>,
    /// Each channel's row, which applies to every offer.
    touchpoints: Vec<(Name, u32)>,
    /// Small tables of earlier releases are summed by feature instead, to reproduce their logged decisions.
    sparse: Option<SparseWeights>,
}

/// A customer's active features.
#[derive(Clone, Debug, Default)]
pub struct ActiveWeights {
    active: ActiveFeatures,
    /// The channel's row.
    touchpoint: Option<u32>,
    /// With sparse weights, the bin of each tag; `active` then holds only channel features.
    bins: Vec<u8>,
}

impl OfferWeights {
    /// Lays out the table's weights, and those of these channels.
    pub fn new<'a>(
        playbook: &Playbook,
        table: &Arc<InteractionTable>,
        touchpoints: impl Iterator<Item = (&'a Name, &'a Touchpoint)>,
    ) -> OfferWeights {
        let body = &table.body;
        let (mut rows, rows_by_offer) = offer_rows(playbook, table);
        let mut add_row = |intercept: i32, weights: &[i16]| {
            rows.push(WeightRow::from_stored(intercept, weights));
            rows.len() as u32 - 1
        };
        let shared = table.supplement.extension.is_some().then(|| add_row(body.intercept, &body.shared));
        let touchpoints = touchpoints
            .map(|(channel, touchpoint)| {
                (Name::clone(channel), add_row(touchpoint.intercept, &touchpoint.weights))
            })
            .collect();

        let is_sparse = shared.is_some() || body.features.len() > FEATURES_MAX;
        let sparse =
            is_sparse.then(|| SparseWeights::new(&body.features, rows.iter().map(|row| &*row.weights)));

        let pairs = Box::from_iter(BTreeSet::from_iter(rows_by_offer.iter().copied()));
        let pair_by_offer =
            rows_by_offer.iter().map(|pair| pairs.partition_point(|other| other < pair) as u32).collect();
        OfferWeights { table: Arc::clone(table), rows, pairs, pair_by_offer, shared, touchpoints, sparse }
    }

    pub fn active<'a>(
        &self,
        channel: &str,
        tag: impl FnMut(TagNumber) -> Option<&'a TagValue>,
    ) -> ActiveWeights {
        let features = &self.table.body.features;
        let (active, bins) = match &self.sparse {
            None => (active_features(features, channel, tag), Vec::new()),
            Some(sparse) => {
                let channels = &features[..features.partition_point(|feature| feature.tag().is_none())];
                (active_features(channels, channel, |_| None), sparse.bins(tag))
            }
        };
        let touchpoint = self.touchpoints.iter().find(|(name, _)| **name == *channel).map(|(_, row)| *row);
        ActiveWeights { active, touchpoint, bins }
    }

    /// The worst case for scoring.
    pub fn all_active(&self) -> ActiveWeights {
        let count = self.table.body.features.len();
        let touchpoint = self.touchpoints.first().map(|(_, row)| *row);
        ActiveWeights { active: (0..count as u16).collect(), touchpoint, bins: vec![1; count] }
    }

    pub(crate) fn read_tags(&self) -> impl Iterator<Item = TagNumber> {
        self.table.body.features.iter().filter_map(BinaryFeature::tag)
    }

    /// Offers with equal rows get equal weights.
    pub fn rows_of(&self, offer_ix: usize) -> [u32; 2] {
        self.pairs[self.pair_by_offer[offer_ix] as usize]
    }

    /// Adds the terms that read no tag to `logit`.
    pub fn add_baseline(&self, logit: f64, offer_ix: usize, customer: &ActiveWeights) -> f64 {
        self.summed_rows(offer_ix, customer).fold(logit, |sum, row| self.add_row_baseline(sum, row, customer))
    }

    /// Calls `visit` with the contributions of the customer's tags.
    pub fn contributions(
        &self,
        offer_ix: usize,
        customer: &ActiveWeights,
        mut visit: impl FnMut(TagNumber, f64),
    ) {
        match &self.sparse {
            Some(sparse) => self
                .summed_rows(offer_ix, customer)
                .for_each(|row| sparse.contributions(row, &customer.bins, &mut visit)),
            None => self.dense_contributions(
                self.rows_of(offer_ix)[0] as usize,
                customer.touchpoint,
                customer,
                visit,
            ),
        }
    }

    /// Like [`Self::contributions`], without the rows that all offers share.
    pub fn own_contributions(
        &self,
        offer_ix: usize,
        customer: &ActiveWeights,
        mut visit: impl FnMut(TagNumber, f64),
    ) {
        let (Some(sparse), Some(_)) = (&self.sparse, self.shared) else {
            return self.contributions(offer_ix, customer, visit);
        };
        for row in self.rows_of(offer_ix) {
            sparse.contributions(row as usize, &customer.bins, &mut visit);
        }
    }

    /// Adds all of an offer's weights to `logit`.
    pub fn add_all(&self, logit: f64, offer_ix: usize, customer: &ActiveWeights) -> f64 {
        let mut logit = self.add_baseline(logit, offer_ix, customer);
        self.contributions(offer_ix, customer, |_, weight| logit += weight);
        logit
    }

    /// Adds `scale` times every offer's weights to `sums`, summing each row once. Returns a bound on the rounding error.
    pub fn add_to(&self, customer: &ActiveWeights, scale: f64, sums: &mut [f32]) -> f32 {
        let row_sum = |row: usize| {
            let mut sum = self.add_row_baseline(0.0, row, customer);
            let add = |_, weight| sum += weight;
            match &self.sparse {
                Some(sparse) => sparse.contributions(row, &customer.bins, add),
                None => self.dense_contributions(row, None, customer, add),
            }
            (scale * sum) as f32
        };
        let row_sums: Vec<f32> = (0..self.rows.len()).map(row_sum).collect();
        let common: f32 =
            self.shared.into_iter().chain(customer.touchpoint).map(|row| row_sums[row as usize]).sum();

        let family_share = f32::from(self.shared.is_some());
        let pair_sum = |[own, family]: &[u32; 2]| {
            common + row_sums[*own as usize] + family_share * row_sums[*family as usize]
        };
        let pair_sums = Vec::from_iter(self.pairs.iter().map(pair_sum));

        // Eight at a time, so that the additions use vector instructions.
        let ((chunks, rest), (pair_chunks, rest_pairs)) =
            (sums.as_chunks_mut::<8>(), self.pair_by_offer.as_chunks::<8>());
        for (chunk, pairs) in chunks.iter_mut().zip(pair_chunks) {
            let added = pairs.map(|pair| pair_sums[pair as usize]);
            chunk.iter_mut().zip(added).for_each(|(sum, added)| *sum += added);
        }
        rest.iter_mut().zip(rest_pairs).for_each(|(sum, pair)| *sum += pair_sums[*pair as usize]);

        4.0 * ROUNDING_ERROR * row_sums.iter().fold(0.0, |largest, sum| sum.abs().max(largest))
    }

    /// The rows that apply, in the order of their addition.
    fn summed_rows(&self, offer_ix: usize, customer: &ActiveWeights) -> impl Iterator<Item = usize> {
        let [own, family] = self.rows_of(offer_ix);
        let family = (family != FIRST_ROW).then_some(family);
        [Some(own), family, self.shared, customer.touchpoint].into_iter().flatten().map(|row| row as usize)
    }

    fn add_row_baseline(&self, logit: f64, row: usize, customer: &ActiveWeights) -> f64 {
        let row = &self.rows[row];
        let features = customer.active.iter().map(|feature| usize::from(*feature));
        // Channel features are sorted before all tag features.
        let channels = features.take_while(|feature| self.table.body.features[*feature].tag().is_none());
        logit + row.intercept + channels.map(|feature| f64::from(row.weights[feature])).sum::<f64>()
    }

    fn dense_contributions(
        &self,
        row: usize,
        touchpoint: Option<u32>,
        customer: &ActiveWeights,
        mut visit: impl FnMut(TagNumber, f64),
    ) {
        for feature in customer.active.iter().map(|feature| usize::from(*feature)) {
            if let BinaryFeature::Tag(tag, _) = &self.table.body.features[feature] {
                let channel_weight = touchpoint.map_or(0.0, |row| self.rows[row as usize].weights[feature]);
                visit(*tag, f64::from(self.rows[row].weights[feature] + channel_weight));
            }
        }
    }
}

impl WeightRow {
    fn from_stored(intercept: i32, weights: &[i16]) -> WeightRow {
        WeightRow {
            intercept: log_odds(intercept),
            weights: weights.iter().map(|weight| log_odds(*weight) as f32).collect(),
        }
    }
}

/// The rows of offers and families, and the two of each offer of the playbook.
fn offer_rows(playbook: &Playbook, table: &InteractionTable) -> (Vec<WeightRow>, Box<[[u32; 2]]>) {
    let no_families = BTreeMap::new();
    let stored_families =
        table.supplement.extension.as_ref().map_or(&no_families, |extension| &extension.families);
    let own_weights =
        |offers: &[&Offer]| Vec::from_iter(offers.iter().map(|offer| &table.body.offers[&offer.id]));
    let mut rows = vec![mean_row(table, &[], 1)];
    let mut add = |row: WeightRow| {
        rows.push(row);
        rows.len() as u32 - 1
    };

    let mut by_id = BTreeMap::new();
    let mut families = BTreeMap::<&Name, Vec<&Offer>>::new();
    let mut groups = BTreeMap::<&Name, Vec<&Offer>>::new();
    for offer in playbook.offers.iter().filter(|offer| table.body.offers.contains_key(&offer.id)) {
        by_id.insert(&offer.id, add(mean_row(table, &own_weights(&[offer]), 1)));
        families.entry(&offer.family).or_default().push(offer);
        groups.entry(&offer.group).or_default().push(offer);
    }

    let mut by_family = BTreeMap::new();
    for (family, offers) in families {
        let mean = match offers[..] {
            [only] => by_id[&only.id],
            _ => add(mean_row(table, &own_weights(&offers), offers.len())),
        };
        let stored = stored_families.get(family);
        by_family.insert(
            family,
            [
                mean,
                stored.map_or(FIRST_ROW, |(intercept, weights)| {
                    add(WeightRow::from_stored(*intercept, weights))
                }),
            ],
        );
    }

    let mut by_group = BTreeMap::new();
    for (group, offers) in groups {
        let mut weights = own_weights(&offers);
        weights.extend(offers.iter().filter_map(|offer| stored_families.get(&offer.family)));
        by_group.insert(group, add(mean_row(table, &weights, offers.len())));
    }

    let rows_of = |offer: &Offer| match by_family.get(&offer.family) {
        Some([mean, family]) => [*by_id.get(&offer.id).unwrap_or(mean), *family],
        None => [*by_group.get(&offer.group).unwrap_or(&FIRST_ROW), FIRST_ROW],
    };
    let rows_by_offer = playbook.offers.iter().map(rows_of).collect();
    (rows, rows_by_offer)
}

/// The sum of these weights divided by `count`. For a table of an earlier release, it includes the shared weights.
fn mean_row(table: &InteractionTable, summed: &[&Weights], count: usize) -> WeightRow {
    let body = &table.body;
    let shared_share = f64::from(table.supplement.extension.is_none());
    let share = 1.0 / count as f64;
    let intercept = summed.iter().map(|(intercept, _)| log_odds(*intercept)).sum::<f64>() * share;
    let weight = |(ix, shared): (usize, &i16)| {
        let own = summed.iter().map(|(_, weights)| log_odds(weights[ix])).sum::<f64>() * share;
        (shared_share * log_odds(*shared) + own) as f32
    };
    WeightRow {
        intercept: shared_share * log_odds(body.intercept) + intercept,
        weights: body.shared.iter().enumerate().map(weight).collect(),
    }
}
