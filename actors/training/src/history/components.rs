//! The scores that the purchases before some day give each offer: popularity, neighbours, attributes and repeats.

use super::attributes::{AttributeWeights, Attributes};
use super::neighbours;
use super::sample::HistorySample;
use learning::history::{dilution, is_repeatable, recency, repeat_inputs};

/// The positions in [`Scores`].
pub(super) const POPULARITY: usize = 0;
pub(super) const RECENT_POPULARITY: usize = 1;
pub(super) const NEIGHBOURS: usize = 2;
pub(super) const RECENT_NEIGHBOURS: usize = 3;
pub(super) const ATTRIBUTES: usize = 4;
/// The first of three.
pub(super) const REPEATS: usize = 5;
pub(super) const COMPONENTS: usize = 8;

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
    end: i32,
    /// Of a customer's purchases. Popularity fades twice as fast.
    pub half_life_days: f32,
    /// By customer.
    baskets: Vec<Vec<Bought>>,
    pub offers: Vec<OfferComponents>,
    /// By product, and by feature: the offers with a weight for it.
    by_product: Vec<Vec<(u32, f32)>>,
    by_feature: Vec<Vec<(u32, f32)>>,
}

pub(super) struct OfferComponents {
    pub buyer_count: usize,
    /// The scores that are the same for all customers.
    pub scores: Scores,
    pub neighbours: Vec<(u32, f32)>,
    pub attributes: AttributeWeights,
    is_repeatable: bool,
}

impl<'a> Components<'a> {
    /// Learns from the purchases before the day `end`.
    pub fn fit(sample: &'a HistorySample, end: i32, half_life_days: f32) -> Self {
        let baskets: Vec<Vec<Bought>> =
            sample.buyers.iter().map(|buyer| basket(&buyer.purchases, end)).collect();
        let mut buyers = vec![Vec::new(); sample.products.len()];
        for (basket, customer) in baskets.iter().zip(0..) {
            basket.iter().for_each(|bought| buyers[bought.product as usize].push((customer, *bought)));
        }

        let attributes = Attributes::new(sample);
        let offer = |(ix, neighbours): (usize, Vec<(u32, f32)>)| {
            let buyers: &[(u32, Bought)] = &buyers[ix];
            let attributes = attributes.fit(buyers.iter().map(|(customer, _)| *customer));
            let recent =
                buyers.iter().map(|(_, bought)| recency(end - bought.last_day, half_life_days / 2.0));

            let mut scores = Scores::default();
            scores[POPULARITY] = (buyers.len() as f32).ln_1p();
            scores[RECENT_POPULARITY] = (recent.sum::<f32>() + 0.5).ln();
            scores[ATTRIBUTES] = attributes.intercept;
            let is_repeatable = is_repeatable(&sample.playbook, ix);
            OfferComponents { buyer_count: buyers.len(), scores, neighbours, attributes, is_repeatable }
        };
        let neighbours = neighbours::fit(&baskets, &buyers, sample.playbook.offers.len());
        let offers: Vec<OfferComponents> = neighbours.into_iter().enumerate().map(offer).collect();

        let by_product = transpose(offers.iter().map(|offer| &offer.neighbours[..]), sample.products.len());
        let by_feature =
            transpose(offers.iter().map(|offer| &offer.attributes.weights[..]), sample.features.len());
        Components { sample, end, half_life_days, baskets, offers, by_product, by_feature }
    }

    /// Sets `scores` to those of a customer, by offer; `None` for an offer that the customer has and can't buy again.
    pub fn score(&self, customer: usize, scores: &mut Vec<Option<Scores>>) {
        scores.clear();
        scores.extend(self.offers.iter().map(|offer| Some(offer.scores)));
        let basket = &self.baskets[customer];
        let recency = |bought: &Bought| recency(self.end - bought.last_day, self.half_life_days);

        for bought in basket.iter().filter(|bought| (bought.product as usize) < self.offers.len()) {
            let ix = bought.product as usize;
            match &mut scores[ix] {
                Some(scores) if self.offers[ix].is_repeatable => {
                    scores[REPEATS..].copy_from_slice(&repeat_inputs(bought.count as usize, recency(bought)));
                }
                owned => *owned = None,
            }
        }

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
        for feature in self.sample.buyers[customer].features.iter() {
            add(&self.by_feature[feature as usize], ATTRIBUTES, 1.0);
        }
    }

    /// The offers that a customer bought from `end` on, and could have been shown.
    pub fn later_purchases(&self, customer: usize) -> Vec<usize> {
        let is_candidate = |ix: usize, first_day| {
            self.offers.get(ix).is_some_and(|offer| offer.is_repeatable || first_day >= self.end)
        };
        let purchases = self.sample.buyers[customer].purchases.iter();
        let later = purchases.filter(|(product, days)| {
            days[days.len() - 1] >= self.end && is_candidate(*product as usize, days[0])
        });
        later.map(|(product, _)| *product as usize).collect()
    }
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

fn transpose<'a>(rows: impl Iterator<Item = &'a [(u32, f32)]>, column_count: usize) -> Vec<Vec<(u32, f32)>> {
    let mut columns = vec![Vec::new(); column_count];
    for (row, ix) in rows.zip(0..) {
        row.iter().for_each(|(column, weight)| columns[*column as usize].push((ix, *weight)));
    }
    columns
}
