//! The baselines: linear scans of all offers, with the customer's tags in a hash map.
//!
//! They implement only rules and scores: no consent, caps, families or reasons.

use super::catalogue::Catalogue;
use engine::decision::ranking::propensity::{affinities, probability};
use engine::state::Customer;
use playbook::offer::Offer;
use playbook::{Playbook, RuleInputs, Scalar, TagNumber, TagValue, Timestamp};
use std::collections::HashMap;

/// The inputs of a scan.
pub struct ScanInputs<'a> {
    playbook: &'a Playbook,
    priors: &'a [f64],
    tags: HashMap<TagNumber, &'a TagValue>,
    now: Timestamp,
}

impl<'a> ScanInputs<'a> {
    pub fn new(customer: &'a Customer, catalogue: &'a Catalogue) -> Self {
        ScanInputs {
            playbook: &catalogue.playbook,
            priors: catalogue.moment.priors.column("app"),
            tags: customer.tags.iter().map(|entry| (entry.number, &entry.value)).collect(),
            now: catalogue.moment.now,
        }
    }
}

impl RuleInputs for ScanInputs<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.tags.get(&tag).copied()
    }

    fn context(&self, _path: &str) -> Option<Scalar<'_>> {
        None
    }

    fn owns(&self, _product: &str) -> bool {
        false
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}

/// Filters by rules, scores the remaining offers and keeps the best 13.
pub fn rules_first(inputs: &ScanInputs<'_>) -> Vec<(f64, usize)> {
    let offers = inputs.playbook.offers.iter().enumerate();
    best(offers.filter(|(_, offer)| passes(inputs, offer)).map(|(ix, offer)| (score(inputs, ix, offer), ix)))
}

/// Scores all offers, filters by rules and keeps the best 13.
pub fn score_all(inputs: &ScanInputs<'_>) -> Vec<(f64, usize)> {
    let scored: Vec<(f64, usize)> =
        inputs.playbook.offers.iter().enumerate().map(|(ix, offer)| (score(inputs, ix, offer), ix)).collect();
    best(scored.into_iter().filter(|(_, ix)| passes(inputs, &inputs.playbook.offers[*ix])))
}

fn passes(inputs: &ScanInputs<'_>, offer: &Offer) -> bool {
    let rules = [&offer.eligible, &offer.applicable, &offer.suitable];
    rules.into_iter().flatten().all(|rule| rule.holds(inputs) == Some(true))
}

fn score(inputs: &ScanInputs<'_>, ix: usize, offer: &Offer) -> f64 {
    let mut logit = inputs.priors[ix];
    affinities(&inputs.playbook.index.affinity, ix, inputs, |_, contribution| logit += contribution);
    let value = offer.value.as_ref().and_then(|value| value.value(inputs)).unwrap_or(0.0);
    probability(logit) * value * offer.lever_factor()
}

fn best(scored: impl Iterator<Item = (f64, usize)>) -> Vec<(f64, usize)> {
    let mut best: Vec<(f64, usize)> = scored.collect();
    let count = best.len().min(13);
    if best.len() > 13 {
        best.select_nth_unstable_by(13, |a, b| b.0.total_cmp(&a.0));
    }
    best.truncate(count);
    best.sort_unstable_by(|a, b| b.0.total_cmp(&a.0));
    best
}
