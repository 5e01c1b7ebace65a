//! Tests the lists that customers would get, on the held-out purchases.
//!
//! The likeliest product is seldom served first: a decision weighs it by its value, withholds plans that are no upgrade, and limits each
//! family. Rules are left out, because they read today's tags and holdings, which follow from the held-out purchases.

use super::components::{Components, Scores, dot};
use super::sample::HistorySample;
use learning::history::{HistoryBody, HistoryFeatures, HistoryModel, Pool, ServedHits, ServedReport};
use playbook::affinity::logit;
use playbook::base::limits::ITEMS_MAX;
use playbook::offer::Offer;
use playbook::{Name, Playbook};
use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

/// A lead of this many standard errors is beyond chance.
const STANDARD_ERRORS: f64 = 2.0;

/// What is known of an offer without the customer.
struct Product {
    is_on_sale: bool,
    value: Option<f64>,
    /// Its price, or else its value.
    revenue: f64,
    /// Its log-odds, less the customer's score if it has been sold.
    level: f64,
    is_sold: bool,
    recent_buyers: f64,
}

/// An offer that a customer may get.
#[derive(Clone, Copy)]
struct Candidate {
    ix: usize,
    priority: f64,
    revenue: f64,
}

/// `body` has the weights of `components`, which end where the held-out period begins.
pub(super) fn test(
    sample: &HistorySample,
    components: &Components<'_>,
    coefficients: &Scores,
    body: &HistoryBody,
    customers: &[usize],
) -> ServedReport {
    let playbook = &*sample.playbook;
    let products = describe_products(sample, components, coefficients, body);
    let count = customers.len() as f64;

    let lists_among = |offers: &[usize], scores: &[Option<Scores>], owned: &HashMap<&Name, usize>| {
        let candidate = |&ix: &usize| {
            let product = &products[ix];
            let score = f64::from(dot(scores[ix].as_ref().filter(|_| product.is_on_sale)?, coefficients));
            let log_odds = product.level + if product.is_sold { score } else { 0.0 };
            let (value, revenue) = added_by(ix, playbook, &products, owned)?;
            let priority = value * playbook.offers[ix].lever_factor() / (1.0 + (-log_odds).exp());
            Some(Candidate { ix, priority, revenue })
        };
        lists(&Vec::from_iter(offers.iter().filter_map(candidate)), &products, playbook)
    };

    // Most offers rank alike for everybody. Those that lose among themselves are in nobody's list.
    let mut scores = components.common_scores();
    let is_personal =
        |ix: &usize| components.offers[*ix].buyer_count > 0 || playbook.offers[*ix].replaces_family();
    let (mut contenders, others): (Vec<usize>, Vec<usize>) = (0..products.len()).partition(is_personal);
    contenders
        .extend(lists_among(&others, &scores, &HashMap::new()).iter().flatten().map(|listed| listed.ix));
    contenders.sort_unstable();
    contenders.dedup();

    let mut totals = [ServedHits::default(); 3];
    let mut leads = Vec::new();
    for &customer in customers {
        components.score(customer, &mut scores);
        let owned = owned_plans(sample, customer, components.end);
        let bought = components.later_purchases(customer);
        let hits = lists_among(&contenders, &scores, &owned).map(|list| count_hits(&list, &bought));
        for (total, hits) in totals.iter_mut().zip(hits) {
            total.rates.first += hits.rates.first / count;
            total.rates.listed += hits.rates.listed / count;
            total.first_revenue += hits.first_revenue / count;
            total.listed_revenue += hits.listed_revenue / count;
        }

        // The first place counts twice. In a small catalogue, both lists have every offer.
        let [model, best_sellers, _] = hits.map(|hits| hits.first_revenue + hits.listed_revenue);
        leads.push(model - best_sellers);
    }

    let lead = leads.iter().sum::<f64>() / count;
    let error = leads.iter().map(|other| (other - lead).powi(2)).sum::<f64>().sqrt() / count;
    let [model, best_sellers, uncapped] = totals;
    ServedReport {
        model,
        best_sellers,
        uncapped_revenue: uncapped.listed_revenue,
        is_better: lead > STANDARD_ERRORS * error,
    }
}

fn describe_products(
    sample: &HistorySample,
    components: &Components<'_>,
    coefficients: &Scores,
    body: &HistoryBody,
) -> Vec<Product> {
    let model = HistoryModel::new(&sample.playbook, body, None);
    let product = |(ix, offer): (usize, &Offer)| {
        let own = &components.offers[ix];
        let history = body.offers.get(&offer.id);
        let shift = match history {
            Some(history) => {
                f64::from(history.popularity[1]) / 1_000.0 - f64::from(dot(&own.scores, coefficients))
            }
            None => model.logit(ix, &HistoryFeatures::default()),
        };

        let is_requested =
            offer.extras.as_ref().is_none_or(|extras| !extras.journey_only && !extras.campaign_only);
        let is_valid = offer.valid.from() <= Some(body.learned_at)
            && offer.valid.to().is_none_or(|end| body.learned_at < end);
        let value = sample.mean_value(ix);
        Product {
            is_on_sale: is_valid && is_requested && Pool::of(offer).is_some(),
            value,
            revenue: offer.price.or(value).unwrap_or(0.0),
            level: logit(offer.prior_default) + shift,
            is_sold: history.is_some(),
            recent_buyers: f64::from(own.sales[1].exp()),
        }
    };
    sample.playbook.offers.iter().enumerate().map(product).collect()
}

/// The index of the last product of each family that the customer bought before this day. The sample has no ends of contracts.
fn owned_plans(sample: &HistorySample, customer: usize, day: i32) -> HashMap<&Name, usize> {
    let customer = &sample.customers[customer];
    let mut purchases = Vec::from_iter(customer.purchases.iter().filter_map(|(product, _)| {
        let offer = sample.playbook.offers.get(*product as usize)?;
        Some((customer.last_purchase_before(*product, day)?, &offer.family, *product as usize))
    }));
    purchases.sort_unstable();
    purchases.into_iter().map(|(_, family, ix)| (family, ix)).collect()
}

/// The value and the revenue that an offer adds. `None` if a decision would withhold it for its value.
fn added_by(
    ix: usize,
    playbook: &Playbook,
    products: &[Product],
    owned: &HashMap<&Name, usize>,
) -> Option<(f64, f64)> {
    let offer = &playbook.offers[ix];
    let mut value = products[ix].value.filter(|value| *value > 0.0)?;
    let mut revenue = products[ix].revenue;

    if let Some(&replaced) = offer.replaces_family().then(|| owned.get(&offer.family)).flatten() {
        if offer
            .monthly_price()
            .zip(playbook.offers[replaced].monthly_price())
            .is_some_and(|(new, old)| new <= old)
        {
            return None;
        }
        value -= products[replaced].value?;
        revenue -= products[replaced].revenue;
    }
    (value > 0.0).then_some((value, revenue))
}

/// The model's list, that of the best sellers, and the model's without the limit for each family.
fn lists(by_model: &[Candidate], products: &[Product], playbook: &Playbook) -> [Vec<Candidate>; 3] {
    let by_sales = Vec::from_iter(by_model.iter().map(|candidate| Candidate {
        priority: candidate.revenue * products[candidate.ix].recent_buyers,
        ..*candidate
    }));
    [(by_model, playbook.family_max), (&by_sales[..], playbook.family_max), (by_model, ITEMS_MAX)]
        .map(|(candidates, family_max)| list(candidates, family_max, playbook))
}

fn list(candidates: &[Candidate], family_max: usize, playbook: &Playbook) -> Vec<Candidate> {
    // The bits of numbers that are not negative have their order.
    let key = |(position, candidate): (usize, &Candidate)| {
        (candidate.priority.max(0.0).to_bits(), Reverse(position))
    };
    let mut remaining = BinaryHeap::from_iter(candidates.iter().enumerate().map(key));

    let mut listed = Vec::<Candidate>::new();
    while listed.len() < ITEMS_MAX
        && let Some((_, Reverse(position))) = remaining.pop()
    {
        let family = &playbook.offers[candidates[position].ix].family;
        if listed.iter().filter(|other| playbook.offers[other.ix].family == *family).count() < family_max {
            listed.push(candidates[position]);
        }
    }
    listed
}

fn count_hits(list: &[Candidate], bought: &[usize]) -> ServedHits {
    let mut hits = ServedHits::default();
    for (place, hit) in list.iter().enumerate().filter(|(_, candidate)| bought.contains(&candidate.ix)) {
        if place == 0 {
            (hits.rates.first, hits.first_revenue) = (1.0, hit.revenue);
        }
        hits.rates.listed += 1.0 / list.len() as f64;
        hits.listed_revenue += hit.revenue;
    }
    hits
}
