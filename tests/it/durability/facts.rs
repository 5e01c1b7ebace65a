//! Compares the fact log with the customer views.

use crate::harness::Client;
use crate::harness::wait::Deadline;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// Reads all facts up to something that happens now: whatever happened before can be read then.
pub fn all_facts(client: &Client) -> Vec<Json> {
    let marker =
        json!({"purpose": "marketing", "channel": "any", "state": "denied", "at": "2026-01-01T00:00:00Z"});
    client.json("PUT", "/v1/customers/the-last-one/consents", &json!([marker])).ok();
    let is_marker = |fact: &Json| fact["subject"] == "the-last-one";
    let mut facts = Vec::<Json>::new();
    let mut after = String::new();
    let deadline = Deadline::after_s(120);
    while !facts.last().is_some_and(is_marker) {
        let page = client.get(&format!("/v1/facts?limit=700{after}"));
        assert_eq!(page.status, 200, "{page}");
        let lines = page.body.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let count = facts.len();
        facts.extend(lines.map(|line| serde_json::from_slice::<Json>(line).expect("a line of JSON")));
        after = format!("&after={}", page.header("x-rapport-position"));
        if facts.len() == count {
            deadline.pause("facts");
        }
    }
    facts.retain(|fact| !is_marker(fact));
    facts
}

/// Asserts that the log has exactly these customers' decisions and contacts, once each and in per-customer order.
pub fn assert_facts_equal_views<'a>(client: &Client, customers: impl Iterator<Item = &'a String>) {
    let facts = all_facts(client);
    let ids: BTreeSet<&str> = facts.iter().filter_map(|fact| fact["id"].as_str()).collect();
    assert_eq!(ids.len(), facts.len(), "a fact was told twice");
    let mut ids_by_kind: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
    let mut last_decisions: BTreeMap<&str, &str> = BTreeMap::new();
    for fact in &facts {
        let text = |value: &'_ Json| value.as_str().map(str::len).is_some();
        // The fact of an erased customer has no subject.
        assert!(text(&fact["time"]) && text(&fact["position"]), "{fact}");
        let id = match fact["type"].as_str() {
            Some("rapport.decision") => &fact["data"]["decision_id"],
            Some("rapport.contact") if fact["data"]["state"] == "reserved" => &fact["data"]["contact_id"],
            _ => continue,
        };
        if fact["type"] == "rapport.decision" {
            let text = |key: &str| fact[key].as_str().expect("text").trim_end_matches('Z');
            let customer = text("subject");
            let time = text("time");
            let before = last_decisions.insert(customer, time);
            assert!(before.is_none_or(|before| before <= time), "out of order: {before:?} before {fact}");
        }
        let key = (fact["subject"].as_str().expect("text"), fact["type"].as_str().expect("text"));
        ids_by_kind.entry(key).or_default().push(id.as_str().expect("an id"));
    }
    let mut complaints = Vec::new();
    for customer in customers {
        for (kind, id, rows) in [
            ("rapport.decision", "decision_id", client.decisions(customer)),
            ("rapport.contact", "contact_id", client.contacts(customer)),
        ] {
            let mut seen: Vec<&str> = rows.iter().filter_map(|row| row[id].as_str()).collect();
            let mut fact_ids = ids_by_kind.get(&(customer.as_str(), kind)).cloned().unwrap_or_default();
            seen.sort_unstable();
            fact_ids.sort_unstable();
            if seen != fact_ids {
                complaints
                    .push(format!("{customer}: {kind}: told {fact_ids:?}, and the customer has {seen:?}"));
            }
        }
    }
    assert!(complaints.is_empty(), "{} complaints:\n{}", complaints.len(), complaints.join("\n"));
}
