//! Counts the rows whose product is an offer, which shows a file with the wrong ids.

use crate::client::Client;
use crate::cmd::import::declared_types::offer_ids;
use crate::output::{Show, format_count, print_status};
use node_tables::row::Row;
use playbook::base::nearest::nearest;
use serde::Deserialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Bounds the memory if every row has another id. The common ones come early.
const COUNTED_MISSES_MAX: usize = 100_000;
const SHOWN_MISSES_MAX: usize = 5;

pub struct OfferMatches {
    /// `None` without a node, or without the right to read its playbook.
    offers: Option<BTreeSet<String>>,
    row_count: u64,
    matched_count: u64,
    misses: BTreeMap<String, u64>,
}

#[derive(Deserialize)]
struct Line {
    product: String,
}

impl OfferMatches {
    pub fn new(client: &Client) -> Self {
        let offers = offer_ids(&client.clone().without_retries()).ok();
        OfferMatches { offers, row_count: 0, matched_count: 0, misses: BTreeMap::new() }
    }

    pub fn count(&mut self, row: &Row) {
        let (Some(offers), Row::Ready(row)) = (&self.offers, row) else { return };
        let Ok(Line { product }) = serde_json::from_slice(&row.json) else { return };

        self.row_count += 1;
        if offers.contains(&product) {
            self.matched_count += 1;
        } else if self.misses.len() < COUNTED_MISSES_MAX || self.misses.contains_key(&product) {
            *self.misses.entry(product).or_default() += 1;
        }
    }

    pub fn print(&self) {
        let Some(percent) = (100 * self.matched_count).checked_div(self.row_count) else { return };
        print_status(&format_args!(
            "rows that match an offer: {} of {} ({percent}%)",
            format_count(self.matched_count),
            format_count(self.row_count)
        ));

        if !self.misses.is_empty() {
            print_status(&format_args!("unknown products: {}", format_count(self.misses.len() as u64)));
        }

        let mut misses = Vec::from_iter(&self.misses);
        misses.sort_by_key(|(_, count)| Reverse(**count));
        for (product, count) in misses.into_iter().take(SHOWN_MISSES_MAX) {
            let closest = nearest(product, self.offers.iter().flatten().map(String::as_str));
            let suggestion = closest.map_or_else(String::new, |offer| format!("; did you mean {offer}?"));
            print_status(&format_args!(
                "  no offer: {} ({}){suggestion}",
                product.show(),
                format_count(*count)
            ));
        }
    }
}
