//! Writes the weighted components as a table's weights.

use super::components::{Components, NEIGHBOURS, RECENT_NEIGHBOURS, REGRESSION, REPEATS, Scores, dot};
use super::first_purchases::Input;
use super::levels::{self, Level};
use super::sample::HistorySample;
use crate::interactions::thousandths;
use learning::binary_features::CUSTOMERS_MIN;
use learning::history::{HistoryBody, HistoryFeature, OfferDetails, OfferHistory, PurchaseStrengths};
use playbook::Name;
use std::collections::BTreeMap;

/// Best sellers are the top tenth by recent sales, and at most this many.
const BEST_SELLERS_MAX: usize = 100;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Regression(Input),
    Neighbour(u32),
}

pub(super) fn write(
    sample: &HistorySample,
    components: &Components<'_>,
    coefficients: &Scores,
    body: &mut HistoryBody,
) {
    let of_neighbours = coefficients[NEIGHBOURS] + coefficients[RECENT_NEIGHBOURS];
    body.strengths = PurchaseStrengths {
        half_life_days: components.half_life_days,
        fading_share: coefficients[RECENT_NEIGHBOURS] / of_neighbours.max(f32::MIN_POSITIVE),
        repeats: std::array::from_fn(|ix| coefficients[REPEATS + ix]),
    };

    // Features are numbered on first use, so that the table names no rare product or value.
    let mut numbers = BTreeMap::new();
    let mut number_of = |source: Source| {
        *numbers.entry(source).or_insert_with(|| {
            body.features.push(source.feature(sample));
            if let Some(means) = &mut body.feature_means {
                means.push(source.mean(sample, components.end));
            }
            body.features.len() as u32 - 1
        })
    };

    let mut recent_sales = Vec::from_iter(
        components.offers.iter().filter(|offer| offer.buyer_count > 0).map(|offer| offer.sales[1]),
    );
    recent_sales.sort_unstable_by(|a, b| b.total_cmp(a));
    let ordinary_sales = recent_sales.get(recent_sales.len().div_ceil(10).min(BEST_SELLERS_MAX));

    let levels = levels::fit(sample, components, coefficients);
    for ((offer, id), level) in components.offers.iter().zip(&sample.products).zip(levels) {
        let Some(Level { centre, is_alone }) = level else { continue };
        let terms = offer.regression.terms.iter();
        let terms = terms.map(|term| {
            (Source::Regression(term.input), term.weight * coefficients[REGRESSION], term.is_cause)
        });
        let neighbours = offer
            .neighbours
            .iter()
            .map(|link| (Source::Neighbour(link.product), link.weight * of_neighbours, link.is_cause));

        let mut weights = Vec::new();
        let mut causes = 0;
        for (source, weight, is_cause) in terms.chain(neighbours) {
            let weight = thousandths(weight.into());
            if weight != 0 {
                causes |= u32::from(is_cause) << weights.len();
                weights.push((number_of(source), weight));
            }
        }

        let shifted = |score: f32| thousandths(f64::from(score) - centre);
        let profiled = dot(&offer.scores, coefficients);
        let anonymous = if is_alone {
            0
        } else {
            shifted(profiled - offer.scores[REGRESSION] * coefficients[REGRESSION])
        };
        let details = Some(OfferDetails {
            causes,
            repeat_popularity: shifted(dot(&offer.repeat_scores(), coefficients)),
            is_best_seller: offer.buyer_count >= CUSTOMERS_MIN
                && ordinary_sales.is_some_and(|sales| offer.sales[1] > *sales),
        });
        body.offers.insert(
            Name::clone(id),
            OfferHistory { popularity: [anonymous, shifted(profiled)], weights, details },
        );
    }
}

impl Source {
    fn feature(self, sample: &HistorySample) -> HistoryFeature {
        let name = |product: u32| Name::clone(&sample.products[product as usize]);
        match self {
            Source::Neighbour(product) => HistoryFeature::Bought(name(product)),
            Source::Regression(Input::Purchase { product, within_days }) => {
                HistoryFeature::BoughtWithin(name(product), within_days)
            }
            Source::Regression(Input::Tag { column, shape }) => sample.columns[column].feature(shape),
        }
    }

    /// The average customer's strength on a day. That of a neighbour is negligible.
    fn mean(self, sample: &HistorySample, day: i32) -> f32 {
        let Source::Regression(input) = self else { return 0.0 };
        let sum: f64 = sample.judged().iter().map(|customer| input.strength(sample, customer, day)).sum();
        (sum / sample.judged().len() as f64) as f32
    }
}
