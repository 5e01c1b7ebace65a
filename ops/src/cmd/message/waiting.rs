//! `rapport message waiting`: counts queued messages by channel and reason, and lists the oldest.
//!
//! A million messages may queue while a gateway is down, so text output keeps only the counts and the oldest few in memory.

use crate::client::{pages, raw_items};
use crate::cmd::customer::labels;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Table, format_count, print, print_json, show_or};
use node_api::enums::EnumStr;
use node_api::time::Time;
use node_api::waiting::{WaitingDispatch, WaitingPage, WaitingQuery};
use playbook::Name;
use serde_json::json;
use std::collections::BTreeMap;

/// Maximum messages listed individually in text output.
const SHOWN_MAX: usize = 50;

/// Fetches all pages, optionally for one channel, and prints the result.
pub fn run(channel: Option<&str>, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let mut summary = WaitSummary::default();
    let mut raw = Vec::new();
    let query = |cursor| WaitingQuery { channel: channel.map(str::to_owned), limit: Some(1_000), cursor };
    for page in pages(|cursor| client.query::<WaitingPage>("/v1/messages/waiting", &query(cursor))) {
        let page = page?;
        match format {
            OutputFormat::Json => raw.extend(raw_items!(page.waiting)),
            OutputFormat::Text => summary.add(&page.waiting),
        }
    }
    match format {
        OutputFormat::Json => print_json(&json!({ "waiting": raw })),
        OutputFormat::Text => print(&summary.render()),
    }
    Ok(())
}

/// Counts of the queued messages, and the oldest of them.
#[derive(Default)]
struct WaitSummary {
    /// The count and the earliest queueing time, by channel and reason.
    counts: BTreeMap<(Name, EnumStr), (u64, Time)>,
    oldest: Vec<WaitingDispatch>,
}

impl WaitSummary {
    fn add(&mut self, page: &[WaitingDispatch]) {
        for message in page {
            let (count, earliest) = self
                .counts
                .entry((message.channel.clone(), message.reason.clone()))
                .or_insert((0, message.since));
            (*count, *earliest) = (*count + 1, message.since.min(*earliest));
        }
        self.oldest.extend(page.iter().cloned());
        self.oldest.sort_by_key(|message| message.since);
        self.oldest.truncate(SHOWN_MAX);
    }

    fn render(&self) -> String {
        let total: u64 = self.counts.values().map(|(count, _)| count).sum();
        if total == 0 {
            return "no messages are waiting".to_owned();
        }
        let mut counts = Table::new(&["channel", "messages>", "since", "why"]);
        for ((channel, reason), (count, earliest)) in &self.counts {
            counts.push(&[channel, &format_count(*count), earliest, &describe_reason(reason)]);
        }
        let mut table =
            Table::new(&["since", "customer", "channel", "about", "why", "tries>", "next", "contact", ""]);
        for message in &self.oldest {
            let WaitingDispatch { since, customer, channel, attempts, contact_id, .. } = message;
            let reason = message.reason.replace('_', " ");
            let error = show_or(&message.last_error, "");
            table.push(&[
                since,
                customer,
                channel,
                &subject(message),
                &reason,
                attempts,
                &show_or(&message.next_attempt(), "when the gateway takes it"),
                contact_id,
                &error,
            ]);
        }
        let shown = self.oldest.len() as u64;
        let rest = match total - shown {
            0 => String::new(),
            more => format!("\n... and {} more; --json lists all", format_count(more)),
        };
        format!("{counts}\n\n{table}{rest}")
    }
}

/// The message's offer or journey.
fn subject(message: &WaitingDispatch) -> String {
    match (&message.offer, &message.journey) {
        (Some(offer), Some(journey)) => format!("{offer} (journey {journey})"),
        (Some(offer), None) => offer.to_string(),
        (None, Some(journey)) => format!("journey {journey}"),
        (None, None) => "not chosen yet".to_owned(),
    }
}

/// Describes a waiting reason, with its remedy.
fn describe_reason(reason: &str) -> String {
    let label = labels::waiting(reason);
    match reason {
        "gateway_down" => format!("{label}: fix it, and they are sent automatically"),
        "retry" => format!("{label}; it is retried automatically"),
        "queue_full" => format!("{label}: raise in_flight if it can take more"),
        _ => label,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    fn waiting_message(customer: usize, channel: &str, reason: &str) -> WaitingDispatch {
        fixture(
            json!({"customer": format!("c{customer}"), "channel": channel, "reason": reason, "offer": "data-m", "journey": null,
               "since": format!("2026-03-01T09:{:02}:{:02}.5Z", customer / 60, customer % 60), "attempts": 1,
               "next_at": "2026-03-01T10:00:00Z", "contact_id": format!("m{customer}"), "last_error": null}),
        )
    }

    #[test]
    fn counts_all_messages_and_lists_the_oldest() {
        let mut summary = WaitSummary::default();
        assert_eq!(summary.render(), "no messages are waiting");
        let page = |numbers: std::ops::Range<usize>| -> Vec<WaitingDispatch> {
            numbers.map(|n| waiting_message(n, "sms", "gateway_down")).collect()
        };
        summary.add(&page(600..1_700));
        summary.add(&page(0..500));
        summary.add(&[waiting_message(70, "push", "held_by_nobody_yet")]);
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
            assert_eq!(subject(&fixture(json!({"offer": offer, "journey": journey}))), expected);
        };
        check(Some("data-m"), None, "data-m");
        check(Some("data-m"), Some("hello"), "data-m (journey hello)");
        check(None, Some("hello"), "journey hello");
        check(None, None, "not chosen yet");
    }
}
