//! The scores that the purchases before some day give each offer: popularity, neighbours, its regression and repeats.

use super::attributes::ScreenedTags;
use super::first_purchases::{FirstPurchaseModel, Input, Rows};
use super::neighbours::{self, Neighbour};
use super::sample::HistorySample;
use learning::binary_features::CUSTOMERS_MIN;
use learning::history::{WEIGHTS_MAX, dilution, is_repeatable, recency, repeat_inputs};
use playbook::Name;
use std::collections::HashMap;

/// The positions in [`Scores`].
pub(super) const POPULARITY: usize = 0;
pub(super) const RECENT_POPULARITY: usize = 1;
pub(super) const NEIGHBOURS: usize = 2;
pub(super) const RECENT_NEIGHBOURS: usize = 3;
pub(super) const REGRESSION: usize = 4;
/// The first of three.
pub(super) const REPEATS: usize = 5;
/// The first of two. With the three before, they are the one regression that serves all repeats.
pub(super) const REPEAT_POPULARITY: usize = 8;
pub(super) const COMPONENTS: usize = 10;

/// The neighbours that an offer's regression tries.
const REGRESSED_NEIGHBOURS: usize = 8;
/// The plans of its family that it tries too, if the offer replaces them.
const REGRESSED_PLANS: usize = 12;
/// Bounds the factor by which few remaining customers raise an offer's rate of sales.
const OWNER_SHARE_MAX: f32 = 0.9;

/// An offer's scores for one customer, or their coefficients.
pub(super) type Scores = [f32; COMPONENTS];

/// A customer's purchases of one product.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bought {
    pub product: u32,
    pub first_day: i32,
    pub last_day: i32,
    pub count: u32,
}

pub(super) struct Components<'a> {
    sample: &'a HistorySample,
    /// The first day that is not included.
    pub end: i32,
    /// Of a customer's purchases. Popularity fades twice as fast.
    pub half_life_days: f32,
    /// By customer.
    baskets: Vec<Vec<Bought>>,
    pub offers: Vec<OfferComponents>,
    /// The indices of the offers that have buyers. All others have the same scores, for every customer.
    pub sold: Vec<usize>,
    /// By product: the offers with a weight for it.
    by_product: Vec<Vec<(u32, f32)>>,
}

pub(super) struct OfferComponents {
    pub buyer_count: usize,
    /// The scores that are the same for all customers.
    pub scores: Scores,
    /// The logarithms of its buyers, overall and recently.
    pub sales: [f32; 2],
    pub neighbours: Vec<Neighbour>,
    pub regression: FirstPurchaseModel,
    is_repeatable: bool,
}

impl<'a> Components<'a> {
    /// Learns from the purchases before the day `end`.
    pub fn fit(sample: &'a HistorySample, tags: &[ScreenedTags], end: i32, half_life_days: f32) -> Self {
        let baskets: Vec<Vec<Bought>> =
            sample.customers.iter().map(|buyer| basket(&buyer.purchases, end)).collect();
        let mut buyers = vec![Vec::new(); sample.products.len()];
        for (basket, customer) in baskets.iter().zip(0..) {
            basket.iter().for_each(|bought| buyers[bought.product as usize].push((customer, *bought)));
        }

        let offer_count = buyers[..tags.len()].iter().filter(|buyers| buyers.len() >= CUSTOMERS_MIN).count();
        let families = commonest_by_family(sample, &buyers);
        let offer = |(ix, mut neighbours): (usize, Vec<Neighbour>)| {
            let buyers: &[(u32, Bought)] = &buyers[ix];
            let causes = neighbours.iter().filter(|neighbour| neighbour.is_cause);
            let mut products =
                Vec::from_iter(causes.take(REGRESSED_NEIGHBOURS).map(|neighbour| neighbour.product));

            // Plans exclude each other, so they share too few buyers to be neighbours. Yet the current plan best predicts the next.
            let own = &sample.playbook.offers[ix];
            if own.replaces_family() {
                let plans = &families[&own.family];
                products.retain(|product| !plans.contains(product));
                products.extend(plans.iter().filter(|plan| **plan as usize != ix));
            }

            let rows = Rows::draw(sample, ix as u32, buyers);
            let regression = rows
                .map(|rows| rows.regress(&tags[ix].candidates, &products, offer_count))
                .unwrap_or_default();

            neighbours.truncate(WEIGHTS_MAX - regression.terms.len());
            // Two products may only appeal to the same tag. The regression tells that from a cause, and neighbours can't.
            if regression.terms.iter().any(|term| term.is_cause && matches!(term.input, Input::Tag { .. })) {
                neighbours.iter_mut().for_each(|neighbour| neighbour.is_cause = false);
            }

            let recent =
                buyers.iter().map(|(_, bought)| recency(end - bought.last_day, half_life_days / 2.0));
            let sales = sales_scores(buyers.len(), recent.sum());

            // Rates count among those who could still buy: on average, and in the end.
            let is_repeatable = is_repeatable(&sample.playbook, ix);
            let population = sample.representative().len();
            let owners =
                buyers.partition_point(|(customer, _)| !is_repeatable && (*customer as usize) < population);
            let owner_share = (owners as f32 / population as f32).min(OWNER_SHARE_MAX);

            let mut scores = Scores::default();
            scores[POPULARITY] = sales[0] - (-owner_share / 2.0).ln_1p();
            scores[RECENT_POPULARITY] = sales[1] - (-owner_share).ln_1p();
            scores[REGRESSION] = regression.intercept;
            OfferComponents {
                buyer_count: buyers.len(),
                scores,
                sales,
                neighbours,
                regression,
                is_repeatable,
            }
        };
        let neighbours = neighbours::fit(&baskets, &buyers, sample.playbook.offers.len());
        let offers: Vec<OfferComponents> = neighbours.into_iter().enumerate().map(offer).collect();

        let by_product = transpose(&offers, sample.products.len());
        let sold = Vec::from_iter((0..offers.len()).filter(|ix| offers[*ix].buyer_count > 0));
        Components { sample, end, half_life_days, baskets, offers, sold, by_product }
    }

    /// Leaves neighbours to the offers without a regression. With nothing held out to weigh the two, they would count a link twice.
    pub fn prefer_regressions(&mut self) {
        let regressed = self.offers.iter_mut().filter(|offer| !offer.regression.terms.is_empty());
        regressed.for_each(|offer| offer.neighbours.clear());
        self.by_product = transpose(&self.offers, self.by_product.len());
    }

    /// The scores that are the same for all customers, by offer.
    pub fn common_scores(&self) -> Vec<Option<Scores>> {
        self.offers.iter().map(|offer| Some(offer.scores)).collect()
    }

    /// Turns the common scores, or another customer's, into this customer's; `None` for an offer that they have and can't buy again.
    pub fn score(&self, customer: usize, scores: &mut [Option<Scores>]) {
        for &ix in &self.sold {
            let own = scores[ix].insert(self.offers[ix].scores);
            for term in &self.offers[ix].regression.terms {
                own[REGRESSION] += term.weight
                    * term.input.strength(self.sample, &self.sample.customers[customer], self.end) as f32;
            }
        }

        let basket = &self.baskets[customer];
        let recency = |bought: &Bought| recency(self.end - bought.last_day, self.half_life_days);

        let mut add = |postings: &[(u32, f32)], component: usize, strength: f32| {
            for (offer, weight) in postings {
                if let Some(scores) = &mut scores[*offer as usize] {
                    scores[component] += strength * weight;
                }
            }
        };
        let postings = |bought: &Bought| &self.by_product[bought.product as usize];
        let strength = dilution(basket.iter().filter(|bought| !postings(bought).is_empty()).count());
        for bought in basket {
            add(postings(bought), NEIGHBOURS, strength);
            add(postings(bought), RECENT_NEIGHBOURS, strength * recency(bought));
        }

        for bought in basket.iter().filter(|bought| (bought.product as usize) < self.offers.len()) {
            let ix = bought.product as usize;
            match &mut scores[ix] {
                Some(scores) if self.offers[ix].is_repeatable => {
                    *scores = self.offers[ix].repeat_scores();
                    scores[REPEATS..REPEAT_POPULARITY]
                        .copy_from_slice(&repeat_inputs(bought.count as usize, recency(bought)));
                }
                owned => *owned = None,
            }
        }
    }

    /// The offers that a customer bought from `end` on, and could have been shown. Each repeat counts, so a habit outweighs a trial.
    pub fn later_purchases(&self, customer: usize) -> Vec<usize> {
        let mut later = Vec::new();
        for (product, days) in &self.sample.customers[customer].purchases {
            let Some(offer) = self.offers.get(*product as usize) else { continue };
            let count = match days.partition_point(|day| *day < self.end) {
                0 => 1,
                earlier if offer.is_repeatable => days.len() - earlier,
                _ => 0,
            };
            later.extend(std::iter::repeat_n(*product as usize, count));
        }
        later
    }
}

impl OfferComponents {
    /// The scores that are the same for all who have bought it before.
    pub fn repeat_scores(&self) -> Scores {
        let mut scores = Scores::default();
        scores[REPEAT_POPULARITY..].copy_from_slice(&self.sales);
        scores
    }
}

/// See [`OfferComponents::sales`].
pub(super) fn sales_scores(buyer_count: usize, recent_buyers: f32) -> [f32; 2] {
    [(buyer_count as f32).ln_1p(), (recent_buyers + 0.5).ln()]
}

pub(super) fn dot(scores: &Scores, coefficients: &Scores) -> f32 {
    scores.iter().zip(coefficients).map(|(score, coefficient)| score * coefficient).sum()
}

fn basket(purchases: &[(u32, impl AsRef<[i32]>)], end: i32) -> Vec<Bought> {
    let before_end = purchases.iter().filter_map(|(product, days)| {
        let days = days.as_ref();
        let count = days.partition_point(|day| *day < end);
        Some(Bought {
            product: *product,
            first_day: days[0],
            last_day: *days[..count].last()?,
            count: count as u32,
        })
    });
    before_end.collect()
}

/// The offers of each family that have the most buyers.
fn commonest_by_family<'a>(
    sample: &'a HistorySample,
    buyers: &[Vec<(u32, Bought)>],
) -> HashMap<&'a Name, Vec<u32>> {
    let mut families = HashMap::<_, Vec<u32>>::new();
    for (offer, ix) in sample.playbook.offers.iter().zip(0..) {
        let members = families.entry(&offer.family).or_default();
        let count = buyers[ix as usize].len();
        members.insert(members.partition_point(|other| buyers[*other as usize].len() >= count), ix);
        members.truncate(REGRESSED_PLANS);
    }
    families
}

fn transpose(offers: &[OfferComponents], product_count: usize) -> Vec<Vec<(u32, f32)>> {
    let mut by_product = vec![Vec::new(); product_count];
    for (offer, ix) in offers.iter().zip(0..) {
        offer
            .neighbours
            .iter()
            .for_each(|neighbour| by_product[neighbour.product as usize].push((ix, neighbour.weight)));
    }
    by_product
}
