//! Pairs a customer's results in one round of a recurring run with those of its earlier rounds.
//!
//! From these pairs a report estimates how alike a customer's rounds are, and so clusters its variance by customer. A *series* is one
//! number per round: whether an outcome occurred (named like its metric), its amount, or the net value.

use crate::state::fact::FactFields;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The series that is 1 in every round.
pub const ROUNDS_SERIES: &str = "rounds";
pub const NET_SERIES: &str = "net";

pub fn amount_series(metric: &str) -> String {
    format!("{metric}/amount")
}

/// The total of each series over some rounds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct RoundTotals(BTreeMap<String, f64>);

impl RoundTotals {
    pub fn add(&mut self, values: Vec<(String, f64)>) {
        for (series, value) in values {
            *self.0.entry(series).or_default() += value;
        }
    }

    pub fn to_values(&self) -> Vec<(String, f64)> {
        self.0.clone().into_iter().collect()
    }

    /// The increments for a new round after these, whose results are all zero so far.
    pub fn pair_with_new_round(&self) -> Vec<FactFields> {
        self.0.iter().map(|(series, total)| increment(series, 0.0, *total)).collect()
    }

    /// The increments for results that are added to a round after these.
    pub fn pair_with(&self, values: &[(String, f64)]) -> Vec<FactFields> {
        let total = |series: &str| self.0.get(series).copied().unwrap_or(0.0);
        values
            .iter()
            .map(|(series, value)| increment(series, value * total(series), value * total(ROUNDS_SERIES)))
            .collect()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The non-zero contributions of a metric to the series.
pub(super) fn series_values(metric: &str, occurred: f64, amount: f64, worth: f64) -> Vec<(String, f64)> {
    let mut values = vec![(NET_SERIES.to_owned(), worth)];
    if super::is_outcome(metric) {
        values.extend([(metric.to_owned(), occurred), (amount_series(metric), amount)]);
    }
    values.retain(|(_, value)| *value != 0.0);
    values
}

/// Over all pairs of rounds with the values `a` and `b`, `products` adds up `a * b`, and `sums` adds up `a + b`. For [`ROUNDS_SERIES`],
/// `sums` is the number of pairs.
fn increment(series: &str, products: f64, sums: f64) -> FactFields {
    FactFields::new().with("series", series).with("products", products).with("sums", sums)
}
