//! Trains a table of history: tests the model on the latest purchases, and then fits it to all.

mod newton;
mod sample;
mod neighbours;
mod attributes;
mod components;
mod blend;
mod responses;

pub use sample::{CustomerHistory, HistorySample};

use crate::interactions::thousandths;
use components::{ATTRIBUTES, Components, NEIGHBOURS, RECENT_NEIGHBOURS, REPEATS, Scores, dot};
use learning::InteractionTable;
use learning::binary_features::{BinaryFeature, CUSTOMERS_MIN};
use learning::history::{
    HeldOutReport, HistoryBody, HistoryFeature, HistoryModel, HistoryReport, HistoryTable, OfferHistory,
    PurchaseStrengths, WEIGHTS_MAX,
};
use playbook::affinity::logit;
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, TagNumber, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The latest one in this many purchases is held out.
const HELD_OUT_DIVISOR: usize = 5;
/// The customers whose lists are computed, to weigh the components and to centre them.
const JUDGED_MAX: usize = 2_000;
const BISECTION_STEPS: usize = 30;

impl HistorySample {
    /// Returns no table if there is too little to learn from. `kept_tags` are used even if they predict responses suspiciously well.
    pub fn train(mut self, now: Timestamp, kept_tags: &[TagNumber]) -> (Option<HistoryTable>, HistoryReport) {
        self.derive_features();
        let report = HistoryReport {
            customers: self.customer_count as u64,
            purchases: self.purchase_count as u64,
            responses: self.response_count as u64,
            ..HistoryReport::default()
        };
        let mut body = HistoryBody {
            learned_at: now,
            report,
            strengths: PurchaseStrengths::default(),
            features: Vec::new(),
            offers: BTreeMap::new(),
            unbought: BTreeSet::new(),
            responses: Vec::new(),
            feature_means: None,
        };

        if self.buyers.len() >= CUSTOMERS_MIN {
            self.learn_purchases(&mut body);
        }
        let ids = self.playbook.offers.iter().map(|offer| &offer.id);
        body.unbought = ids.filter(|id| !body.offers.contains_key(*id)).cloned().collect();

        let purchases = HistoryModel::new(&self.playbook, &body, None);
        let responses = responses::train(&self, &purchases, kept_tags, &mut body.report);
        if body.offers.is_empty() && responses.is_none() {
            return (None, body.report);
        }

        add_responses(&mut body, responses.as_ref());
        (Some(HistoryTable::freeze(&body)), body.report)
    }

    fn learn_purchases(&self, body: &mut HistoryBody) {
        let purchases = self.buyers.iter().flat_map(|buyer| &buyer.purchases);
        let mut days: Vec<i32> = purchases.flat_map(|(_, days)| days).copied().collect();
        days.sort_unstable();
        let end = days[days.len() - 1] + 1;
        let held_out_from = days[days.len() - days.len() / HELD_OUT_DIVISOR];
        // The length of that period says how fast this business moves.
        let half_life_days = ((end - held_out_from) as f32 / 2.0).max(7.0);

        let mut coefficients = blend::DEFAULT;
        if held_out_from > days[0] {
            let earlier = Components::fit(self, held_out_from, half_life_days);
            let customers =
                (0..self.buyers.len()).filter(|customer| !earlier.later_purchases(*customer).is_empty());
            let customers: Vec<usize> = customers.take(JUDGED_MAX).collect();
            if customers.len() >= CUSTOMERS_MIN {
                let fitted = blend::fit(&earlier, &customers);
                let [model, popularity] = blend::hit_rates(&earlier, &customers, [&fitted, &blend::FALLBACK]);
                body.report.is_fallback = model.first + model.listed < popularity.first + popularity.listed;
                body.report.held_out = Some(HeldOutReport {
                    from: Timestamp::from_ms(i64::from(held_out_from) * DAY_MS),
                    days: (end - held_out_from) as u32,
                    customers: customers.len() as u64,
                    model,
                    popularity,
                });
                coefficients = if body.report.is_fallback { blend::FALLBACK } else { fitted };
            }
        }

        self.write_weights(&Components::fit(self, end, half_life_days), &coefficients, body);
    }

    fn write_weights(&self, components: &Components<'_>, coefficients: &Scores, body: &mut HistoryBody) {
        let of_neighbours = coefficients[NEIGHBOURS] + coefficients[RECENT_NEIGHBOURS];
        body.strengths = PurchaseStrengths {
            half_life_days: components.half_life_days,
            fading_share: coefficients[RECENT_NEIGHBOURS] / of_neighbours.max(f32::MIN_POSITIVE),
            repeats: std::array::from_fn(|ix| coefficients[REPEATS + ix]),
        };

        // Features are numbered on first use, so that the table names no rare product or value.
        let mut numbers = BTreeMap::new();
        let mut number_of = |source: usize| {
            *numbers.entry(source).or_insert_with(|| {
                body.features.push(match self.features.get(source) {
                    Some(BinaryFeature::Tag(tag, test)) => HistoryFeature::Tag(*tag, test.clone()),
                    _ => HistoryFeature::Bought(Name::clone(&self.products[source - self.features.len()])),
                });
                body.features.len() as u32 - 1
            })
        };

        let centre = self.centre(components, coefficients);
        for (offer, id) in
            components.offers.iter().zip(&self.products).filter(|(offer, _)| offer.buyer_count > 0)
        {
            let attributes = offer
                .attributes
                .weights
                .iter()
                .map(|(feature, weight)| (*feature as usize, weight * coefficients[ATTRIBUTES]));
            let neighbours = offer
                .neighbours
                .iter()
                .map(|(product, weight)| (self.features.len() + *product as usize, weight * of_neighbours));
            let weights =
                attributes.chain(neighbours).map(|(source, weight)| (source, thousandths(weight.into())));
            let weights = weights
                .filter(|(_, weight)| *weight != 0)
                .map(|(source, weight)| (number_of(source), weight));

            let profiled = dot(&offer.scores, coefficients);
            let anonymous = profiled - offer.scores[ATTRIBUTES] * coefficients[ATTRIBUTES];
            let popularity = [anonymous, profiled].map(|score| thousandths(f64::from(score) - centre));
            body.offers.insert(
                Name::clone(id),
                OfferHistory { popularity, weights: weights.collect(), details: None },
            );
        }
    }

    /// Purchases give only relative odds. Returns the score to subtract, so that first places average their priors.
    fn centre(&self, components: &Components<'_>, coefficients: &Scores) -> f64 {
        let mut scores = Vec::new();
        let first_place = |customer: usize| {
            components.score(customer, &mut scores);
            let ix = *blend::best(&scores, coefficients, 1).first()?;
            Some((self.playbook.offers[ix].prior_default, f64::from(dot(&scores[ix]?, coefficients))))
        };
        let firsts: Vec<(f64, f64)> =
            (0..self.buyers.len().min(JUDGED_MAX)).filter_map(first_place).collect();

        let excess = |centre: f64| -> f64 {
            firsts
                .iter()
                .map(|(prior, score)| 1.0 / (1.0 + (centre - score - logit(*prior)).exp()) - prior)
                .sum()
        };
        let scores = || firsts.iter().map(|(_, score)| *score);
        let (mut low, mut high) = (scores().fold(0.0, f64::min), scores().fold(0.0, f64::max));
        for _ in 0..BISECTION_STEPS {
            let middle = f64::midpoint(low, high);
            if excess(middle) > 0.0 { low = middle } else { high = middle }
        }
        low
    }
}

/// Stores the responses' table, and keeps as many weights from purchases as it leaves each offer.
fn add_responses(body: &mut HistoryBody, responses: Option<&InteractionTable>) {
    let mut tag_counts = BTreeMap::new();
    if let Some(table) = responses {
        body.responses = table.bytes().to_vec();
        for (offer, (_, weights)) in &table.body.offers {
            let weighted = table.body.features.iter().zip(weights).filter(|(_, weight)| **weight != 0);
            let tags: BTreeSet<TagNumber> = weighted.filter_map(|(feature, _)| feature.tag()).collect();
            tag_counts.insert(Name::clone(offer), tags.len());
        }
    }

    for (offer, history) in &mut body.offers {
        let count = tag_counts.entry(Name::clone(offer)).or_default();
        history.weights.truncate(WEIGHTS_MAX.saturating_sub(*count));
        *count += history.weights.len();
    }
    body.report.offers = tag_counts.len() as u64;
    body.report.offers_with_weights = tag_counts.values().filter(|count| **count > 0).count() as u64;
}
