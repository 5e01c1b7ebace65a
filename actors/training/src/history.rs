//! Trains a table of history: tests the model on the latest purchases, and then fits it to all.
//!
//! A bounded `sample` of customers gives each offer its popularity, a few products that precede it (`neighbours`) and, with enough buyers,
//! a regression (`first_purchases`). The latest purchases are held out to weigh these (`blend`), and priors set the `levels`. Imported
//! `responses` add a regression on tags. Offers that nobody bought are lowered (`unsold`), and the result is compared with its predecessor (`lead`).
//! The report also tests the lists that would be `served`.

mod newton;
mod columns;
mod sample;
mod neighbours;
mod attributes;
mod first_purchases;
mod components;
mod blend;
mod levels;
mod weights;
mod unsold;
mod responses;
mod lead;
mod served;

pub use sample::{CustomerHistory, HistorySample};

use attributes::ScreenedTags;
use components::Components;
use learning::InteractionTable;
use learning::binary_features::CUSTOMERS_MIN;
use learning::history::{
    HeldOutReport, HistoryBody, HistoryFindings, HistoryModel, HistoryReport, HistoryTable, PurchaseAgeTag,
    PurchaseStrengths, ReportDetails, WEIGHTS_MAX,
};
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, TagNumber, Timestamp};
use sample::JUDGED_MAX;
use std::collections::{BTreeMap, BTreeSet};
use unsold::Sales;

/// The latest one in this many purchases is held out.
const HELD_OUT_DIVISOR: usize = 5;
/// Raise it when the method changes: a table is compared only with one of the same method.
const METHOD_VERSION: u16 = 6;

/// The default is a first training, on request.
#[derive(Clone, Copy, Debug, Default)]
pub struct TrainingOptions<'a> {
    /// These are used even if they seem to follow from a purchase or a response.
    pub kept_tags: &'a [TagNumber],
    /// The table in use.
    pub previous: Option<&'a HistoryTable>,
    /// Whether nobody reads the report, so that the model is compared with `previous`.
    pub is_scheduled: bool,
}

impl HistorySample {
    /// Returns no table if there is too little to learn from.
    pub fn train(
        mut self,
        now: Timestamp,
        options: TrainingOptions<'_>,
    ) -> (Option<HistoryTable>, HistoryReport) {
        self.derive_columns();
        let tags = attributes::screen(&self, options);
        let mut ownership_tags = BTreeMap::new();
        for (screened, product) in tags.iter().zip(&self.products) {
            ownership_tags.extend(screened.ownership_tags.iter().map(|tag| (*tag, Name::clone(product))));
        }
        let findings =
            HistoryFindings { ownership_tags: Vec::from_iter(ownership_tags), first_places: Vec::new() };

        let report = HistoryReport {
            customers: self.customer_count as u64,
            purchases: self.purchase_count as u64,
            responses: self.response_count as u64,
            findings: Some(findings),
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
            feature_means: Some(Vec::new()),
            unsold: BTreeMap::new(),
        };

        let buyer_count = self.customers.iter().filter(|customer| !customer.purchases.is_empty()).count();
        let sales = (buyer_count >= CUSTOMERS_MIN).then(|| self.learn_purchases(&tags, options, &mut body));
        self.write_unsold(sales.as_ref(), options, &mut body);
        drop(sales);
        self.add_details(&tags, options, &mut body.report);

        let purchases = HistoryModel::new(&self.playbook, &body, None);
        let responses = responses::train(&self, &purchases, &tags, options.kept_tags, &mut body.report);
        if body.offers.is_empty() && responses.is_none() {
            return (None, body.report);
        }

        add_responses(&mut body, responses.as_ref());
        (Some(HistoryTable::freeze(&body)), body.report)
    }

    fn learn_purchases(
        &self,
        tags: &[ScreenedTags],
        options: TrainingOptions<'_>,
        body: &mut HistoryBody,
    ) -> Sales<'_> {
        let purchases = self.customers.iter().flat_map(|buyer| &buyer.purchases);
        let mut days: Vec<i32> = purchases.flat_map(|(_, days)| days).copied().collect();
        days.sort_unstable();
        let end = days[days.len() - 1] + 1;
        let held_out_from = days[days.len() - days.len() / HELD_OUT_DIVISOR];
        // The length of that period says how fast this business moves.
        let half_life_days = ((end - held_out_from) as f32 / 2.0).max(7.0);

        let mut coefficients = blend::DEFAULT;
        if held_out_from > days[0] {
            let earlier = Components::fit(self, tags, held_out_from, half_life_days);
            let customers =
                (0..self.customers.len()).filter(|customer| !earlier.later_purchases(*customer).is_empty());
            let customers: Vec<usize> = customers.take(JUDGED_MAX).collect();
            if customers.len() >= CUSTOMERS_MIN {
                let fitted = blend::raise_repeats(&earlier, &customers, blend::fit(&earlier, &customers));
                let [model, popularity] = blend::hit_rates(&earlier, &customers, [&fitted, &blend::FALLBACK]);
                // An effect on a few customers is not given up for a difference within the noise.
                body.report.is_fallback = blend::is_clearly_better(popularity, model, customers.len());
                body.report.held_out = Some(HeldOutReport {
                    from: Timestamp::from_ms(i64::from(held_out_from) * DAY_MS),
                    days: (end - held_out_from) as u32,
                    customers: customers.len() as u64,
                    model,
                    popularity,
                });
                coefficients = if body.report.is_fallback { blend::FALLBACK } else { fitted };

                let days = days[..days.partition_point(|day| *day < held_out_from)].to_vec();
                let sales = Sales { components: earlier, coefficients, days };
                let mut earlier_body = body.clone();
                weights::write(self, &sales.components, &coefficients, &mut earlier_body);
                self.write_unsold(Some(&sales), options, &mut earlier_body);
                body.report.served =
                    Some(served::test(self, &sales.components, &coefficients, &earlier_body, &customers));
            }
        }

        let mut components = Components::fit(self, tags, end, half_life_days);
        if body.report.held_out.is_none() {
            components.prefer_regressions();
        }
        weights::write(self, &components, &coefficients, body);
        Sales { components, coefficients, days }
    }

    fn write_unsold(&self, sales: Option<&Sales<'_>>, options: TrainingOptions<'_>, body: &mut HistoryBody) {
        let ids = self.playbook.offers.iter().map(|offer| &offer.id);
        body.unbought = ids.filter(|id| !body.offers.contains_key(*id)).cloned().collect();
        body.unsold = unsold::list(body, options.previous);
        if let Some(sales) = sales {
            unsold::lower(self, sales, body);
        }
    }

    fn add_details(&self, tags: &[ScreenedTags], options: TrainingOptions<'_>, report: &mut HistoryReport) {
        let mut purchase_age_tags = BTreeMap::new();
        for (screened, offer) in tags.iter().zip(&self.products) {
            for &tag in &screened.purchase_age_tags {
                let first = PurchaseAgeTag { tag, offer: Name::clone(offer), offer_count: 0 };
                purchase_age_tags.entry(tag).or_insert(first).offer_count += 1;
            }
        }
        let details = ReportDetails {
            version: METHOD_VERSION,
            newest_purchase_at: self.last_reported_day.map(|day| Timestamp::from_ms(i64::from(day) * DAY_MS)),
            purchase_age_tags: purchase_age_tags.into_values().collect(),
            lost_lead: None,
        };
        report.details = Some(details.clone());

        if let Some(previous) = options.previous.filter(|_| options.is_scheduled) {
            let lost_lead = lead::lost_lead(previous, report, &self.playbook);
            report.details = Some(ReportDetails { lost_lead, ..details });
        }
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

#[cfg(test)]
mod tests;
