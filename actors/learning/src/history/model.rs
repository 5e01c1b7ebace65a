//! A table of history, laid out to score the offers of one playbook. Its weights are affinities in an index of their own.

use super::{
    HistoryBody, HistoryFeature, PurchaseStrengths, dilution, is_repeatable, recency, repeat_inputs,
};
use crate::InteractionTable;
use crate::binary_features::TagTest;
use crate::interactions::log_odds;
use crate::offer_weights::{ActiveWeights, OfferWeights, ROUNDING_ERROR};
use playbook::affinity::Term;
use playbook::index::affinity::AffinityIndex;
use playbook::index::bits::Bits;
use playbook::offer::Offer;
use playbook::{Affinity, Name, Playbook, TagNumber, TagValue};
use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

#[derive(Debug)]
pub struct HistoryModel {
    index: AffinityIndex,
    /// The first of the index's features that read a tag. Those before it are purchases.
    first_tag_feature: usize,
    strengths: PurchaseStrengths,
    /// By offer index: for customers without consent to profiling, and for the others.
    popularity: [Vec<f32>; 2],
    /// The offers whose own purchase has a weight, by id and by index.
    repeatable: HashMap<Name, u32>,
    repeatable_ids: HashMap<u32, Name>,
    responses: Option<OfferWeights>,
    /// The offers with an imported model, which replaces the history.
    imported: Bits,
    /// The offers without a purchase or a response.
    unknown: Vec<u32>,
    /// Those of them that were added to the playbook after the history was learned.
    added: Vec<u32>,
    /// Bounds the error of a sum by postings.
    slack: f32,
}

/// A customer's purchases of one product.
#[derive(Clone, Copy, Debug)]
pub struct LatestPurchase<'a> {
    product: &'a str,
    last_day: i32,
    count: usize,
}

/// What the history reads of a customer. The default is a customer without consent to profiling.
#[derive(Clone, Debug, Default)]
pub struct HistoryFeatures {
    /// By feature; empty without consent.
    strengths: Vec<f32>,
    active: Vec<u32>,
    /// The log-odds of buying an offer again, sorted by its index.
    repeats: Vec<(u32, f32)>,
    /// `None` without consent.
    responses: Option<ActiveWeights>,
}

impl<'a> LatestPurchase<'a> {
    /// `days` are ascending. Returns `None` if there are none.
    pub fn new(product: &'a str, days: &[i32]) -> Option<Self> {
        Some(LatestPurchase { product, last_day: *days.last()?, count: days.len() })
    }
}

impl HistoryModel {
    /// Leaves out the products that the playbook has since excluded from learning.
    pub fn new(playbook: &Playbook, body: &HistoryBody, responses: Option<&Arc<InteractionTable>>) -> Self {
        let mut imported = Bits::empty(playbook.offers.len());
        playbook.offers_with_imported_model().for_each(|ix| imported.insert(ix as u32));

        let history_of = |(offer, ix): (&Offer, u32)| {
            body.offers
                .get(&offer.id)
                .filter(|_| playbook.is_learnable_product(&offer.id) && !imported.contains(ix))
        };
        let histories: Vec<_> = playbook.offers.iter().zip(0..).map(history_of).collect();
        let affinity = |(feature, weight): &(u32, i16)| {
            body.features[*feature as usize].affinity(log_odds(*weight), playbook)
        };
        let rows = histories.iter().map(|history| {
            history.iter().flat_map(|history| &history.weights).filter_map(affinity).collect()
        });
        let index = AffinityIndex::without_slots(&rows.collect::<Vec<_>>());

        let mut repeatable = HashMap::new();
        let mut unknown = Vec::new();
        for ((offer, history), ix) in playbook.offers.iter().zip(&histories).zip(0..) {
            let has_responses = responses.is_some_and(|table| table.body.offers.contains_key(&offer.id));
            if history.is_none() && !has_responses && !imported.contains(ix) {
                unknown.push(ix);
            } else if history.is_some()
                && body.strengths.repeats != [0.0; 3]
                && is_repeatable(playbook, ix as usize)
            {
                repeatable.insert(Name::clone(&offer.id), ix);
            }
        }

        let is_added = |ix: &u32| {
            let id = &playbook.offers[*ix as usize].id;
            !body.offers.contains_key(id) && !body.unbought.contains(id)
        };
        let added = unknown.iter().copied().filter(is_added).collect();

        let popularity = |ix: usize| {
            histories.iter().map(move |history| Some(log_odds(history.as_ref()?.popularity[ix]) as f32))
        };
        let anonymous = fill_with_means(playbook, &popularity(0).collect::<Vec<_>>());
        let profiled = popularity(1).zip(&anonymous).map(|(own, mean)| own.unwrap_or(*mean)).collect();
        HistoryModel {
            first_tag_feature: index.features.partition_point(|feature| feature.tag.is_none()),
            slack: index.slack.iter().copied().fold(0.0, f32::max),
            index,
            strengths: body.strengths,
            popularity: [anonymous, profiled],
            repeatable_ids: repeatable.iter().map(|(id, ix)| (*ix, Name::clone(id))).collect(),
            repeatable,
            responses: responses.map(|table| OfferWeights::new(playbook, table, std::iter::empty())),
            imported,
            unknown,
            added,
        }
    }

    /// Evaluates the features of a customer who consents to profiling, on a day (since 1970, UTC).
    pub fn customer_features<'a, 'b>(
        &self,
        day: i32,
        purchases: impl Iterator<Item = LatestPurchase<'a>>,
        mut tag: impl FnMut(TagNumber) -> Option<&'b TagValue>,
    ) -> HistoryFeatures {
        let PurchaseStrengths { half_life_days, fading_share, repeats } = self.strengths;
        let mut customer =
            HistoryFeatures { strengths: vec![0.0; self.index.features.len()], ..Default::default() };
        for purchase in purchases {
            let recency = || recency(day - purchase.last_day, half_life_days);
            if let Some(feature) = self.index.purchase_feature(purchase.product) {
                customer.strengths[feature as usize] = 1.0 - fading_share + fading_share * recency();
                customer.active.push(feature);
            }
            if let Some(offer) = self.repeatable.get(purchase.product) {
                let terms = repeat_inputs(purchase.count, recency()).into_iter().zip(repeats);
                customer.repeats.push((*offer, terms.map(|(input, weight)| input * weight).sum()));
            }
        }
        let dilution = dilution(customer.active.len());
        customer.active.iter().for_each(|feature| customer.strengths[*feature as usize] *= dilution);
        customer.repeats.sort_unstable_by_key(|(offer, _)| *offer);

        let mut number = self.first_tag_feature;
        for features in self.index.features[number..].chunk_by(|a, b| a.tag == b.tag) {
            let value = features[0].tag.and_then(&mut tag);
            for feature in features {
                if value.is_some_and(|value| feature.strength(value).is_some()) {
                    customer.strengths[number] = 1.0;
                    customer.active.push(number as u32);
                }
                number += 1;
            }
        }

        customer.responses =
            Some(self.responses.as_ref().map(|weights| weights.active("", tag)).unwrap_or_default());
        customer
    }

    /// The sum of [`HistoryModel::contributions`].
    pub fn logit(&self, offer_ix: usize, customer: &HistoryFeatures) -> f64 {
        let mut logit = 0.0;
        self.contributions(offer_ix, customer, |_, contribution| logit += contribution);
        logit
    }

    /// Calls `visit` with what the history adds to an offer's log-odds.
    pub fn contributions<'a>(
        &'a self,
        offer_ix: usize,
        customer: &HistoryFeatures,
        mut visit: impl FnMut(Term<'a>, f64),
    ) {
        if !self.applies_to(offer_ix) {
            return;
        }

        let mut popularity = f64::from(self.popularity(customer)[offer_ix]);
        if let Some(weights) = &self.responses {
            let active = Self::active_responses(weights, customer);
            popularity = weights.add_baseline(popularity, offer_ix, &active);
            weights.contributions(offer_ix, &active, |tag, weight| visit(Term::Tag(tag), weight));
        }
        visit(Term::Named("popularity"), popularity);

        if !customer.active.is_empty() {
            for (feature, weight) in self.index.exact_row(offer_ix as u32) {
                let strength = customer.strengths[feature as usize];
                if strength != 0.0 {
                    visit(self.index.features[feature as usize].term(), weight * f64::from(strength));
                }
            }
        }
        if let Ok(position) = customer.repeats.binary_search_by_key(&(offer_ix as u32), |(offer, _)| *offer) {
            let (offer, weight) = customer.repeats[position];
            visit(Term::Purchase(&self.repeatable_ids[&offer]), weight.into());
        }
    }

    /// Adds about `slope` times [`HistoryModel::logit`] to the sum of every offer without an imported model. Returns a bound on the error.
    pub fn add_to(&self, customer: &HistoryFeatures, slope: f64, sums: &mut [f32]) -> f32 {
        let scale = slope as f32;
        sums.iter_mut()
            .zip(self.popularity(customer))
            .for_each(|(sum, popularity)| *sum += scale * popularity);
        for feature in &customer.active {
            self.index.postings.add_to(*feature, scale * customer.strengths[*feature as usize], sums);
        }

        let mut slack = scale.max(1.0) * self.slack;
        for (offer, weight) in &customer.repeats {
            sums[*offer as usize] += scale * weight;
            slack = slack.max(scale.max(1.0) * (self.slack + ROUNDING_ERROR * weight.abs()));
        }
        if let Some(weights) = &self.responses {
            slack += weights.add_to(&Self::active_responses(weights, customer), slope, sums);
        }
        slack
    }

    /// Whether the offer has a purchase or a response.
    pub fn knows(&self, offer_ix: usize) -> bool {
        self.unknown.binary_search(&(offer_ix as u32)).is_err()
    }

    pub fn applies_to(&self, offer_ix: usize) -> bool {
        !self.imported.contains(offer_ix as u32)
    }

    /// The indices of the offers without a purchase or a response: those added after the history was learned, and all of them.
    pub(crate) fn unknown_offers(&self) -> [&[u32]; 2] {
        [&self.added, &self.unknown]
    }

    /// Equal for offers that the history scores alike for every customer.
    pub(crate) fn tie_key(&self, offer_ix: usize) -> (Option<usize>, [u32; 2], Option<[u32; 2]>) {
        let ix = offer_ix as u32;
        let has_weights = self.index.exact_row(ix).next().is_some() || self.repeatable_ids.contains_key(&ix);
        let popularity = self.popularity.each_ref().map(|column| column[offer_ix].to_bits());
        (
            has_weights.then_some(offer_ix),
            popularity,
            self.responses.as_ref().map(|weights| weights.rows_of(offer_ix)),
        )
    }

    fn popularity(&self, customer: &HistoryFeatures) -> &[f32] {
        &self.popularity[usize::from(customer.responses.is_some())]
    }

    fn active_responses<'a>(weights: &OfferWeights, customer: &'a HistoryFeatures) -> Cow<'a, ActiveWeights> {
        customer.responses.as_ref().map_or_else(|| Cow::Owned(weights.active("", |_| None)), Cow::Borrowed)
    }
}

/// Layouts are shared, so they are compared by identity.
impl PartialEq for HistoryModel {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl HistoryFeature {
    fn affinity(&self, weight: f64, playbook: &Playbook) -> Option<Affinity> {
        match self {
            HistoryFeature::Bought(product) => playbook
                .is_learnable_product(product)
                .then(|| Affinity::Bought { product: Name::clone(product), weight }),
            &HistoryFeature::Tag(tag, TagTest::AtLeast(threshold)) => {
                Some(Affinity::AtLeast { tag, weight, threshold })
            }
            HistoryFeature::Tag(tag, TagTest::Is(value)) => {
                Some(Affinity::Equals { tag: *tag, weight, value: value.clone() })
            }
            HistoryFeature::Tag(_, TagTest::Known) => None,
        }
    }
}

/// Gives each offer without a value the mean of its family, else of its group, else of the catalogue.
fn fill_with_means(playbook: &Playbook, values: &[Option<f32>]) -> Vec<f32> {
    fn pools(offer: &Offer) -> [(u8, &str); 3] {
        [(0, &offer.family), (1, &offer.group), (2, "")]
    }

    let mut sums: HashMap<(u8, &str), (f32, f32)> = HashMap::new();
    for (offer, value) in
        playbook.offers.iter().zip(values).filter_map(|(offer, value)| Some((offer, (*value)?)))
    {
        for pool in pools(offer) {
            let (sum, count) = sums.entry(pool).or_default();
            (*sum, *count) = (*sum + value, *count + 1.0);
        }
    }

    let mean =
        |offer| pools(offer).iter().find_map(|pool| sums.get(pool)).map_or(0.0, |(sum, count)| sum / count);
    playbook.offers.iter().zip(values).map(|(offer, value)| value.unwrap_or_else(|| mean(offer))).collect()
}
