//! Counts facts as a node's reports do, but for each customer, which intervals need.

use crate::report::{Comparison, Estimate, Figure, Figures, Measure};
use engine::state::fact::{Fact, FactKind};
use node_analytics::results::counts::{CountedBody, ENTERED};
use playbook::base::customer_id::CustomerId;
use playbook::base::msgpack;
use playbook::journeys::JourneyStep;
use playbook::{Journey, Name, Playbook};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Tally {
    /// By programme, measure, and the reason or order; that is empty for a measure without any.
    amounts: BTreeMap<(Name, Measure, Name), BTreeMap<CustomerId, f64>>,
    /// The sample's totals of each day that has begun.
    pub days: Vec<BTreeMap<Measure, f64>>,
    /// The day on which a programme has last withheld a customer's text for a reason. If the text is sent after all, that day is corrected.
    withheld_on: BTreeMap<(Name, Name, CustomerId), usize>,
    /// The journeys' steps at which somebody has arrived.
    visited_steps: BTreeSet<(Name, Name)>,
    /// The orders that take a reward back.
    reversals: BTreeSet<Name>,
    /// The channels that take orders.
    order_channels: BTreeSet<Name>,
}

impl Tally {
    pub fn new(playbook: &Playbook) -> Self {
        let reversals = playbook.offers.iter().filter_map(|offer| offer.accepted_by()?.on_reversal.clone());
        let order_channels = playbook.orders.values().map(|order| order.to.clone()).collect();
        Tally { reversals: reversals.collect(), order_channels, ..Tally::default() }
    }

    /// Call it before the day's facts are added.
    pub fn begin_day(&mut self) {
        self.days.push(BTreeMap::new());
    }

    pub fn add(&mut self, customer: &CustomerId, fact: &Fact) {
        let Some(programme) = programme_of(fact) else { return };
        let body: CountedBody =
            msgpack::from_slice(&msgpack::to_vec(&fact.body)).expect("reports can read every fact");
        let kind = fact.kind.as_str();
        self.visited_steps.extend(body.arrival(kind).map(|(journey, step)| (journey.clone(), step.clone())));

        for (measure, by, amount) in
            self.amounts_of(fact, &body).into_iter().filter(|(.., amount)| *amount != 0.0)
        {
            let mut day = self.days.len() - 1;
            if measure == Measure::WithheldTexts {
                let key = (programme.clone(), by.clone(), customer.clone());
                if amount > 0.0 {
                    self.withheld_on.insert(key, day);
                } else {
                    day = self.withheld_on.get(&key).copied().unwrap_or(day);
                }
            }

            let amounts = self.amounts.entry((programme.clone(), measure, by)).or_default();
            *amounts.entry(customer.clone()).or_default() += amount;
            *self.days[day].entry(measure).or_default() += amount;
        }
    }

    pub fn has_visited(&self, journey: &Journey, step: &JourneyStep) -> bool {
        self.visited_steps.contains(&(journey.id.clone(), step.id.clone()))
    }

    pub fn programmes(&self) -> impl Iterator<Item = &Name> {
        self.amounts.keys().map(|(programme, ..)| programme)
    }

    /// The amounts of one programme, or of all, by their reason or order.
    pub fn parts<'a>(
        &'a self,
        programme: Option<&'a Name>,
        measure: Measure,
    ) -> impl Iterator<Item = (&'a Name, &'a BTreeMap<CustomerId, f64>)> {
        let lowest = (programme.cloned().unwrap_or_default(), Measure::Entries, Name::default());
        let of_programme = self
            .amounts
            .range(lowest..)
            .take_while(move |((id, ..), _)| programme.is_none_or(|wanted| wanted == id));
        of_programme
            .filter(move |((_, other, _), _)| *other == measure)
            .map(|((.., by), amounts)| (by, amounts))
    }

    /// The sum over the sample.
    pub fn sum(&self, programme: &Name, measure: Measure) -> f64 {
        self.parts(Some(programme), measure).flat_map(|(_, amounts)| amounts.values()).sum()
    }

    pub fn figures(&self, programme: Option<&Name>, other: Option<&Tally>, share: f64) -> Figures {
        let figure = |measure| {
            let compare = |by: Option<&Name>| {
                let amounts = |tally: &Tally| tally.by_customer(programme, measure, by);
                compare(amounts(self), other.map(amounts), share)
            };
            let parts = [self].into_iter().chain(other).flat_map(|tally| tally.parts(programme, measure));
            let names = BTreeSet::from_iter(parts.map(|(by, _)| by).filter(|by| !by.is_empty()));
            let by = names.into_iter().map(|by| (by.clone(), compare(Some(by))));
            Figure { whole: compare(None), by: by.filter(|(_, part)| !part.is_zero()).collect() }
        };
        Measure::ALL.into_iter().map(|measure| (measure, figure(measure))).collect()
    }

    fn by_customer(
        &self,
        programme: Option<&Name>,
        measure: Measure,
        by: Option<&Name>,
    ) -> BTreeMap<CustomerId, f64> {
        let mut sums = BTreeMap::<CustomerId, f64>::new();
        let parts =
            self.parts(programme, measure).filter(|(name, _)| by.is_none_or(|wanted| wanted == *name));
        for (customer, amount) in parts.flat_map(|(_, amounts)| amounts) {
            *sums.entry(customer.clone()).or_default() += amount;
        }
        sums
    }

    fn amounts_of(&self, fact: &Fact, body: &CountedBody) -> Vec<(Measure, Name, f64)> {
        let kind = fact.kind.as_str();
        let totals = body.totals(kind, fact.at);
        let plain = |measure, amount| (measure, Name::default(), amount);
        let is_entry =
            fact.body.text("event").is_some_and(|event| **event == *ENTERED) && body.arrival(kind).is_some();
        let mut amounts = vec![
            plain(Measure::Entries, f64::from(is_entry)),
            plain(Measure::Texts, totals.sent as f64),
            plain(Measure::TargetsMet, totals.accepted as f64),
            plain(Measure::TextCost, totals.message_cost),
            plain(Measure::RewardCost, totals.cost - totals.message_cost),
            plain(Measure::Cost, totals.cost),
            plain(Measure::Reserved, fact.body.number("reserved").unwrap_or(0.0)),
        ];
        amounts
            .extend(body.missed_entry(kind).map(|(_, reason)| (Measure::MissedEntries, reason.clone(), 1.0)));

        // The counts of retractions wrap below zero.
        let signed = |count: u64| count.cast_signed() as f64;
        let is_order = fact.body.text("channel").is_some_and(|channel| self.order_channels.contains(channel));
        let withheld = if is_order { Measure::RefusedRewards } else { Measure::WithheldTexts };
        for (measure, codes) in [(withheld, &totals.withheld), (Measure::AbandonedTexts, &totals.not_sent)] {
            amounts.extend(codes.iter().map(|(code, count)| (measure, code.as_str().into(), signed(*count))));
        }

        match (fact.kind, fact.body.text("order"), fact.body.text("code")) {
            (FactKind::Order, Some(order), _) => {
                let failed = signed(totals.failed_orders);
                let measure =
                    if self.reversals.contains(order) { Measure::ReversedRewards } else { Measure::Rewards };
                amounts.push((measure, order.clone(), totals.orders as f64 - failed));
                let code = fact.personal.text("code").cloned().unwrap_or_else(|| "failed".into());
                amounts.push((Measure::RefusedRewards, code, failed));
            }
            (FactKind::Response, _, Some(code)) => {
                amounts
                    .extend([plain(Measure::TargetsMet, 1.0), (Measure::RefusedRewards, code.clone(), 1.0)]);
            }
            _ => {}
        }
        amounts
    }
}

impl Comparison {
    pub fn is_zero(&self) -> bool {
        self.estimate.in_sample == 0.0 && self.against.is_none_or(|against| against.in_sample == 0.0)
    }
}

pub fn journey_programme(journey: &str) -> Name {
    format!("journey:{journey}").into()
}

/// The fact's origin without its step or text, or else its journey.
fn programme_of(fact: &Fact) -> Option<Name> {
    match fact.body.text("origin") {
        Some(origin) => origin.split('/').next().map(Name::from),
        None if fact.kind == FactKind::Order && fact.body.text("journey").is_none() => {
            fact.body.text("order").map(|order| format!("order:{order}").into())
        }
        None => fact.body.text("journey").map(|journey| journey_programme(journey)),
    }
}

fn compare(
    mut amounts: BTreeMap<CustomerId, f64>,
    other: Option<BTreeMap<CustomerId, f64>>,
    share: f64,
) -> Comparison {
    let estimate = Estimate::of_total(amounts.values().copied(), share);
    let against = other.as_ref().map(|other| Estimate::of_total(other.values().copied(), share));
    let difference = other.map(|other| {
        for (customer, amount) in other {
            *amounts.entry(customer).or_default() -= amount;
        }
        Estimate::of_difference(amounts.into_values(), share)
    });
    Comparison { estimate, against, difference }
}
