//! A table of history, laid out to score the offers of one playbook. Its weights are affinities in an index of their own.

use super::pools::{Pool, family_means};
use super::weights::Weights;
use super::{HistoryBody, PurchaseStrengths, dilution, is_repeatable, recency, repeat_inputs};
use crate::InteractionTable;
use crate::interactions::log_odds;
use crate::offer_weights::{ActiveWeights, OfferWeights, ROUNDING_ERROR};
use playbook::affinity::Term;
use playbook::index::bits::Bits;
use playbook::offer::Offer;
use playbook::{Name, Playbook, TagNumber, TagValue};
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

#[derive(Debug)]
pub struct HistoryModel {
    weights: Weights,
    /// The first of the index's features that read a tag. Those before it are purchases.
    first_tag_feature: usize,
    strengths: PurchaseStrengths,
    /// By offer index: for customers without consent to profiling, and for the others.
    popularity: [Vec<f32>; 2],
    /// The offers whose own purchase has a weight: by id, with index and popularity, and by index.
    repeatable: HashMap<Name, (u32, f32)>,
    repeatable_ids: HashMap<u32, Name>,
    /// Whether a repeat's log-odds replace those of a first purchase. Tables of earlier releases add them.
    has_separate_repeats: bool,
    responses: Option<OfferWeights>,
    /// The offers to which `responses` don't apply, because their pool has none.
    without_responses: Bits,
    best_sellers: Bits,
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
    /// Indices of the sequels that apply, ascending.
    sequels: Vec<usize>,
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
    pub fn new(playbook: &Playbook, body: &HistoryBody, responses: Option<&Arc<InteractionTable>>) -> Self {
        let mut imported = Bits::empty(playbook.offers.len());
        playbook.offers_with_imported_model().for_each(|ix| imported.insert(ix as u32));

        let has_pools = body.feature_means.is_some();
        let history_of = |(offer, ix): (&Offer, u32)| {
            body.offers
                .get(&offer.id)
                .filter(|_| playbook.is_learnable_product(&offer.id) && !imported.contains(ix))
                .filter(|_| !has_pools || Pool::of(offer).is_some())
        };
        let histories: Vec<_> = playbook.offers.iter().zip(0..).map(history_of).collect();
        let weights = Weights::new(playbook, body, &histories);

        let has_responses =
            |offer: &Offer| responses.is_some_and(|table| table.body.offers.contains_key(&offer.id));
        let responding_pools: HashSet<Pool<'_>> =
            playbook.offers.iter().filter(|offer| has_responses(offer)).filter_map(Pool::of).collect();

        let mut without_responses = Bits::empty(playbook.offers.len());
        let mut best_sellers = Bits::empty(playbook.offers.len());
        let mut repeatable = HashMap::new();
        let mut unknown = Vec::new();
        for ((offer, history), ix) in playbook.offers.iter().zip(&histories).zip(0..) {
            if has_pools && Pool::of(offer).is_none_or(|pool| !responding_pools.contains(&pool)) {
                without_responses.insert(ix);
            }
            let details = history.and_then(|history| history.details);
            if details.is_some_and(|details| details.is_best_seller) {
                best_sellers.insert(ix);
            }

            if history.is_none() && !has_responses(offer) && !imported.contains(ix) {
                unknown.push(ix);
            } else if history.is_some()
                && body.strengths.repeats != [0.0; 3]
                && is_repeatable(playbook, ix as usize)
            {
                let popularity = details.map_or(0.0, |details| log_odds(details.repeat_popularity));
                repeatable.insert(Name::clone(&offer.id), (ix, popularity as f32));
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
        let anonymous = with_unsold_offers(playbook, body, &Vec::from_iter(popularity(0)));
        let profiled = popularity(1).zip(&anonymous).map(|(own, mean)| own.unwrap_or(*mean)).collect();
        HistoryModel {
            first_tag_feature: weights.index.features.partition_point(|feature| feature.tag.is_none()),
            slack: weights.index.slack.iter().copied().fold(0.0, f32::max),
            weights,
            strengths: body.strengths,
            popularity: [anonymous, profiled],
            repeatable_ids: repeatable.iter().map(|(id, (ix, _))| (*ix, Name::clone(id))).collect(),
            repeatable,
            has_separate_repeats: has_pools,
            without_responses,
            best_sellers,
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
            HistoryFeatures { strengths: vec![0.0; self.weights.index.features.len()], ..Default::default() };
        for purchase in purchases {
            let recency = || recency(day - purchase.last_day, half_life_days);
            if let Some(feature) = self.weights.index.purchase_feature(purchase.product) {
                customer.strengths[feature as usize] = 1.0 - fading_share + fading_share * recency();
                customer.active.push(feature);
            }
            if let Some(sequels) = self.weights.sequels_by_product.get(purchase.product) {
                let is_recent =
                    |ix: &&usize| day - purchase.last_day <= self.weights.sequels[**ix].within_days;
                customer.sequels.extend(sequels.iter().filter(is_recent));
            }
            if let Some((offer, popularity)) = self.repeatable.get(purchase.product) {
                let terms = repeat_inputs(purchase.count, recency()).into_iter().zip(repeats);
                customer
                    .repeats
                    .push((*offer, popularity + terms.map(|(input, weight)| input * weight).sum::<f32>()));
            }
        }
        let dilution = dilution(customer.active.len());
        customer.active.iter().for_each(|feature| customer.strengths[*feature as usize] *= dilution);
        customer.sequels.sort_unstable();
        customer.repeats.sort_unstable_by_key(|(offer, _)| *offer);

        let mut number = self.first_tag_feature;
        for features in self.weights.index.features[number..].chunk_by(|a, b| a.tag == b.tag) {
            let value = features[0].tag.and_then(&mut tag);
            for feature in features {
                if let Some(strength) = value.and_then(|value| feature.strength(value)) {
                    customer.strengths[number] = strength as f32;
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
        visit: impl FnMut(Term<'a>, f64),
    ) {
        self.terms(offer_ix, customer, false, visit);
    }

    /// Like [`Self::contributions`], but only those with enough evidence for a reason, each measured against the average customer's.
    pub fn causes<'a>(
        &'a self,
        offer_ix: usize,
        customer: &HistoryFeatures,
        visit: impl FnMut(Term<'a>, f64),
    ) {
        self.terms(offer_ix, customer, true, visit);
    }

    #[inline]
    fn terms<'a>(
        &'a self,
        offer_ix: usize,
        customer: &HistoryFeatures,
        as_causes: bool,
        mut visit: impl FnMut(Term<'a>, f64),
    ) {
        if !self.applies_to(offer_ix) {
            return;
        }

        let position = customer.repeats.binary_search_by_key(&(offer_ix as u32), |(offer, _)| *offer);
        let repeat = position.ok().map(|position| customer.repeats[position]);
        // A repeat is explained by how far it exceeds the offer's general popularity.
        let baseline = repeat.filter(|_| self.has_separate_repeats).map(|_| self.popularity[0][offer_ix]);

        let mut popularity = f64::from(baseline.unwrap_or(self.popularity(customer)[offer_ix]));
        if let Some(weights) = self.responses_of(offer_ix) {
            let active = Self::active_responses(weights, customer);
            popularity = weights.add_baseline(popularity, offer_ix, &active);
            weights.contributions(offer_ix, &active, |tag, weight| visit(Term::Tag(tag), weight));
        }
        visit(Term::Named("popularity"), popularity);

        if baseline.is_none() && customer.responses.is_some() {
            let Weights { index, cause_means, .. } = &self.weights;
            let measure = |strength: f32, mean: &Option<f32>| {
                f64::from(if as_causes { strength - mean.unwrap_or(strength) } else { strength })
            };

            for ((feature, weight), mean) in index.exact_row(offer_ix as u32).zip(&cause_means[offer_ix]) {
                let strength = measure(customer.strengths[feature as usize], mean);
                if strength != 0.0 {
                    visit(index.features[feature as usize].term(), weight * strength);
                }
            }
            for sequel in self.weights.sequels_of(offer_ix, &customer.sequels) {
                visit(Term::Purchase(&sequel.product), sequel.weight * measure(1.0, &sequel.cause_mean));
            }
        }
        if let Some((offer, weight)) = repeat {
            visit(Term::Purchase(&self.repeatable_ids[&offer]), f64::from(weight - baseline.unwrap_or(0.0)));
        }
    }

    /// Adds about `slope` times [`HistoryModel::logit`] to the sum of every offer without an imported model. Returns a bound on the error.
    pub fn add_to(&self, customer: &HistoryFeatures, slope: f64, sums: &mut [f32]) -> f32 {
        let scale = slope as f32;
        let repeated = customer.repeats.iter().filter(|_| self.has_separate_repeats).map(|(offer, _)| *offer);
        add_except(repeated, sums, |sums| {
            sums.iter_mut()
                .zip(self.popularity(customer))
                .for_each(|(sum, popularity)| *sum += scale * popularity);
            for feature in &customer.active {
                self.weights.index.postings.add_to(
                    *feature,
                    scale * customer.strengths[*feature as usize],
                    sums,
                );
            }
            for sequel in customer.sequels.iter().map(|ix| &self.weights.sequels[*ix]) {
                sums[sequel.offer_ix] += scale * sequel.weight as f32;
            }
        });

        let mut slack = scale.max(1.0) * self.slack;
        for (offer, weight) in &customer.repeats {
            sums[*offer as usize] += scale * weight;
            slack = slack.max(scale.max(1.0) * (self.slack + ROUNDING_ERROR * weight.abs()));
        }
        if let Some(weights) = &self.responses {
            let active = Self::active_responses(weights, customer);
            add_except(self.without_responses.iter(), sums, |sums| {
                slack += weights.add_to(&active, slope, sums);
            });
        }
        slack
    }

    /// Whether the offer has a purchase or a response.
    pub fn knows(&self, offer_ix: usize) -> bool {
        self.unknown.binary_search(&(offer_ix as u32)).is_err()
    }

    /// Whether the offer is among the few that sold most recently.
    pub fn is_best_seller(&self, offer_ix: usize) -> bool {
        self.best_sellers.contains(offer_ix as u32)
    }

    pub fn applies_to(&self, offer_ix: usize) -> bool {
        !self.imported.contains(offer_ix as u32)
    }

    /// The indices of the offers without a purchase or a response: those added after the history was learned, and all of them.
    pub(crate) fn unknown_offers(&self) -> [&[u32]; 2] {
        [&self.added, &self.unknown]
    }

    pub(crate) fn read_tags(&self) -> impl Iterator<Item = TagNumber> {
        let of_purchases = self.weights.index.features.iter().filter_map(|feature| feature.tag);
        of_purchases.chain(self.responses.iter().flat_map(OfferWeights::read_tags))
    }

    /// Equal for offers that the history scores alike for every customer.
    pub(crate) fn tie_key(&self, offer_ix: usize) -> (Option<usize>, [u32; 2], Option<[u32; 2]>) {
        let ix = offer_ix as u32;
        let has_weights = self.weights.has_any_for(offer_ix) || self.repeatable_ids.contains_key(&ix);
        let popularity = self.popularity.each_ref().map(|column| column[offer_ix].to_bits());
        (
            has_weights.then_some(offer_ix),
            popularity,
            self.responses_of(offer_ix).map(|weights| weights.rows_of(offer_ix)),
        )
    }

    fn responses_of(&self, offer_ix: usize) -> Option<&OfferWeights> {
        self.responses.as_ref().filter(|_| !self.without_responses.contains(offer_ix as u32))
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

/// Completes the popularity of the offers that have one. Any other gets its family's mean, less what training found for it.
fn with_unsold_offers(playbook: &Playbook, body: &HistoryBody, popularity: &[Option<f32>]) -> Vec<f32> {
    let shift = |offer: &Offer| {
        let unsold = body.unsold.get(&offer.id).filter(|_| playbook.is_learnable_product(&offer.id));
        unsold.map_or(0.0, |unsold| log_odds(unsold.shift) as f32)
    };
    let means = family_means(playbook, popularity, body.feature_means.is_some());
    let offers = playbook.offers.iter().zip(popularity).zip(means);
    offers.map(|((offer, own), mean)| own.or_else(|| Some(mean? + shift(offer))).unwrap_or(0.0)).collect()
}

/// Lets `add` change all sums but those of these offers.
fn add_except(offers: impl Iterator<Item = u32>, sums: &mut [f32], add: impl FnOnce(&mut [f32])) {
    let kept = Vec::from_iter(offers.map(|ix| (ix as usize, sums[ix as usize])));
    add(sums);
    kept.into_iter().for_each(|(ix, sum)| sums[ix] = sum);
}
