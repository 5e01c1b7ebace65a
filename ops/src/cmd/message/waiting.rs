//! `rapport message waiting`: what was decided and has not left, by channel and reason, and the messages that wait longest.
//!
//! While a gateway is down a million messages may wait: a person is shown counts and the oldest few, of which alone are kept.

use crate::client::{pages, raw_items};
use crate::cmd::customer::labels;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Shape, Table, format_count, print, print_json, show_or};
use node_api::enums::EnumStr;
use node_api::time::Time;
use node_api::waiting::{WaitingDispatch, WaitingPage, WaitingQuery};
use playbook::Name;
use serde_json::json;
use std::collections::BTreeMap;

/// Messages shown to a person one by one.
const SHOWN_MAX: usize = 50;

/// Asks for all pages; of one channel where it is named.
pub fn run(channel: Option<&str>, call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.client_and_format();
    let (mut summary, mut raw) = (WaitSummary::default(), Vec::new());
    let query = |cursor| WaitingQuery { channel: channel.map(str::to_owned), limit: Some(1_000), cursor };
    for page in pages(|cursor| client.query::<WaitingPage>("/v1/messages/waiting", &query(cursor))) {
        let page = page?;
        match shape {
            Shape::Json => raw.extend(raw_items!(page.waiting)),
            Shape::Text => summary.add(&page.waiting),
        }
    }
    match shape {
        Shape::Json => print_json(&json!({ "waiting": raw })),
        Shape::Text => print(&summary.render()),
    }
    Ok(())
}

/// What waits, counted, and the messages that have waited longest.
#[derive(Default)]
struct WaitSummary {
    /// By channel and reason: how many, and since when the first.
    counts: BTreeMap<(Name, EnumStr), (u64, Time)>,
    oldest: Vec<WaitingDispatch>,
}

impl WaitSummary {
    fn add(&mut self, page: &[WaitingDispatch]) {
        for one in page {
            let (count, first) =
                self.counts.entry((one.channel.clone(), one.reason.clone())).or_insert((0, one.since));
            (*count, *first) = (*count + 1, one.since.min(*first));
        }
        self.oldest.extend(page.iter().cloned());
        self.oldest.sort_by_key(|one| one.since);
        self.oldest.truncate(SHOWN_MAX);
    }

    fn render(&self) -> String {
        let total: u64 = self.counts.values().map(|(count, _)| count).sum();
        if total == 0 {
            return "no messages are waiting".to_owned();
        }
        let mut counts = Table::new(&["channel", "messages>", "since", "why"]);
        for ((channel, reason), (count, first)) in &self.counts {
            counts.push(&[channel, &format_count(*count), first, &in_words(reason)]);
        }
        let mut table =
            Table::new(&["since", "customer", "channel", "about", "why", "tries>", "next", "contact", ""]);
        for one in &self.oldest {
            let WaitingDispatch { since, customer, channel, attempts, next_at, contact_id, .. } = one;
            let (why, error) = (one.reason.replace('_', " "), show_or(&one.last_error, ""));
            table.push(&[since, customer, channel, &about(one), &why, attempts, next_at, contact_id, &error]);
        }
        let shown = self.oldest.len() as u64;
        let rest = match total - shown {
            0 => String::new(),
            more => format!("\n... and {} more; --json lists all", format_count(more)),
        };
        format!("{counts}\n\n{table}{rest}")
    }
}

/// The offer, or the journey that writes.
fn about(one: &WaitingDispatch) -> String {
    match (&one.offer, &one.journey) {
        (Some(offer), Some(journey)) => format!("{offer} (journey {journey})"),
        (Some(offer), None) => offer.to_string(),
        (None, Some(journey)) => format!("journey {journey}"),
        (None, None) => "not chosen yet".to_owned(),
    }
}

/// Why messages wait, and what to do.
fn in_words(reason: &str) -> String {
    let words = labels::waiting(reason);
    match reason {
        "gateway_down" => format!("{words}: fix it, and they are sent automatically"),
        "retry" => format!("{words}; it is retried automatically"),
        "queue_full" => format!("{words}: raise in_flight if it can take more"),
        _ => words,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    fn waits(customer: usize, channel: &str, reason: &str) -> WaitingDispatch {
        fixture(
            json!({"customer": format!("c{customer}"), "channel": channel, "reason": reason, "offer": "data-m", "journey": null,
               "since": format!("2026-03-01T09:{:02}:{:02}.5Z", customer / 60, customer % 60), "attempts": 1,
               "next_at": "2026-03-01T10:00:00Z", "contact_id": format!("m{customer}"), "last_error": null}),
        )
    }

    #[test]
    fn many_that_wait_are_counted_and_the_oldest_are_listed() {
        let mut summary = WaitSummary::default();
        assert_eq!(summary.render(), "no messages are waiting");
        let page = |numbers: std::ops::Range<usize>| -> Vec<WaitingDispatch> {
            numbers.map(|n| waits(n, "sms", "gateway_down")).collect()
        };
        summary.add(&page(600..1_700));
        summary.add(&page(0..500));
        summary.add(&[waits(70, "push", "held_by_nobody_yet")]);
        let text = summary.render();
        for expected in [
            "channel  messages  since                 why\n",
            "push            1  2026-03-01 09:01:10Z  held by nobody yet\n",
            "sms         1,600  2026-03-01 09:00:00Z  the gateway is down",
            "2026-03-01 09:00:49Z  c49       sms      data-m  gateway down",
            "... and 1,551 more",
        ] {
            assert!(text.contains(expected), "{expected:?} in\n{text}");
        }
        assert!(!text.contains("c50 "), "{text}");
    }

    #[test]
    fn a_message_is_about_its_offer_or_its_journey() {
        let check = |offer: Option<&str>, journey: Option<&str>, expected: &str| {
            assert_eq!(about(&fixture(json!({"offer": offer, "journey": journey}))), expected);
        };
        check(Some("data-m"), None, "data-m");
        check(Some("data-m"), Some("hello"), "data-m (journey hello)");
        check(None, Some("hello"), "journey hello");
        check(None, None, "not chosen yet");
    }
}
