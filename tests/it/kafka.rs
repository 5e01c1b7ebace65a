//! The ways out to Kafka and in from there: a node that was built for it, a real broker, and readers and writers of Kafka's own.
//!
//! One story, because a broker takes long to start: each part leaves the node ready for the next.

mod broker;
mod proxy;
mod feeds;
mod sources;
mod formats;
mod cost;

use crate::durability::all_facts;
use crate::harness::{Home, Node, rapport, until};
use crate::outbound::{customer_ids, each_counts_once, grant_all};
use broker::{Broker, Reader, Record};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Takes no record that says anything.
const NARROW: [&str; 2] = ["--config", "max.message.bytes=100"];

#[test]
fn a_kafka_channel_writes_each_contact_under_its_customer() {
    tests::needs!("kafka");
    let broker = Broker::start();
    broker.make_topic("texts", &["--partitions", "3"]);
    let home = Home::with(&[("RAPPORT_CHANNEL_SECRET_SMS", "s3cret")]);
    let dir = playbook(&broker, home.path());
    let home = home.with_playbook(dir);
    let node = home.start();
    let customers = customer_ids(4);
    let mut contacts = BTreeMap::new();
    grant_all(&node, &customers);
    deliver_all(&node, &customers, &mut contacts);
    all_arrive(&broker.read("texts"), &contacts);
}

#[test]
#[ignore = "long"]
fn every_contact_is_keyed_by_customer_despite_a_broker_crash() {
    tests::needs!("kafka");
    let broker = Broker::start();
    broker.make_topic("texts", &["--partitions", "3"]);
    broker.make_topic("letters", &NARROW);
    broker.make_topic("facts", &["--partitions", "3"]);
    let home = Home::with(&[("RAPPORT_CHANNEL_SECRET_SMS", "s3cret")]);
    let dir = playbook(&broker, home.path());
    let home = home.with_playbook(dir);
    let node = home.start();
    let customers = customer_ids(24);
    let reader = broker.read("texts");
    grant_all(&node, &customers);

    let mut contacts = BTreeMap::new();
    deliver_all(&node, &customers[..12], &mut contacts);
    all_arrive(&reader, &contacts);
    check_oversized_message_is_dead_lettered(&node);
    check_message_waits_for_its_topic(&node, &broker);

    broker.kill();
    deliver_all(&node, &customers[12..], &mut contacts);
    until("somebody to have heard that no broker answers", || {
        let errors = customers[12..].iter().filter_map(|customer| last_error(&node, customer));
        errors.into_iter().find(|error| error.contains(&broker.address))
    });
    broker.start_again();
    all_arrive(&reader, &contacts);
    each_counts_once(&node, &contacts);
    check_facts_are_keyed_by_customer(&node, &broker);
}

fn playbook(broker: &Broker, dir: &Path) -> PathBuf {
    let way = |topic: &str| {
        let retry_settings = "timeout: 3s, retry_first: 6s, retry_most: 6s";
        format!("{{kind: kafka, brokers: \"{}\", topic: {topic}, {retry_settings}}}", broker.address)
    };
    let text = format!(
        r#"
tenant: {{zone: UTC, currency: EUR}}
kpi: {{active: clv}}
tags: [{{id: age, type: int}}]
offers:
  - id: more-data
    purpose: marketing
    value: {{clv: "240"}}
    prior: {{default: 0.03}}
    channels: [sms, letter, push]
    content: {{sms: {{text: "More data"}}, letter: {{text: "More data"}}, push: {{text: "More data"}}}}
caps: [{{id: month4, match: "c.purpose == 'marketing'", subject: customer, limit: 4, window: {{rolling: 30d}}}}]
explore: {{start: 0, steady: 0, ramp: 1d}}
channels: {{sms: {}, letter: {}, push: {}}}
feeds: [{{id: dwh, kind: kafka, brokers: "{}", topic: facts, timeout: 3s, retry_most: 2s}}]
"#,
        way("texts"),
        way("letters"),
        way("pushes"),
        broker.address,
    );
    let dir = dir.join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), text).unwrap();
    dir
}

fn deliver(node: &Node, customer: &str, channel: &str) -> String {
    let decision_request =
        json!({"channel": channel, "direction": "outbound", "purpose": "marketing", "deliver": true});
    let decision = node.client().decide(customer, &decision_request).ok();
    let contact = decision["items"][0]["contact_id"].as_str();
    contact.unwrap_or_else(|| panic!("nothing for {customer}: {decision}")).to_owned()
}

fn deliver_all(node: &Node, customers: &[String], contacts: &mut BTreeMap<String, String>) {
    for customer in customers {
        contacts.insert(customer.clone(), deliver(node, customer, "sms"));
    }
}

fn last_error(node: &Node, customer: &str) -> Option<String> {
    let view = node.client().view(customer);
    view["outbox"]["waiting"][0]["last_error"].as_str().map(str::to_owned)
}

/// Waits until each contact lies in the topic, and checks that every record is what it says it is.
fn all_arrive(reader: &Reader, contacts: &BTreeMap<String, String>) {
    let expected: BTreeSet<&str> = contacts.values().map(String::as_str).collect();
    let records = reader.until_read("every contact to arrive", |records| {
        expected.is_subset(&records.iter().map(|record| record.header("idempotency-key")).collect())
    });
    for record in records {
        let contact = record.header("idempotency-key");
        assert_eq!(contacts.get(&record.key).map(String::as_str), Some(contact), "{record:?}");
        assert_eq!(
            (&record.body["customer"], &record.body["contact_id"]),
            (&json!(record.key), &json!(contact))
        );
        assert_eq!(record.header("x-rapport-attempt"), record.body["attempt"].to_string());
        assert_eq!(record.header("x-rapport-epoch"), "1");
        assert!(record.header("x-rapport-signature").starts_with("v1="), "{record:?}");
    }
}

/// In their order, though some may lie there twice.
fn check_facts_are_keyed_by_customer(node: &Node, broker: &Broker) {
    let by_customer = |facts: &[Json]| {
        let mut seen = BTreeSet::new();
        let mut published = BTreeMap::<String, Vec<Json>>::new();
        for fact in facts.iter().filter(|fact| seen.insert(fact["id"].to_string())) {
            published.entry(fact["subject"].as_str().unwrap().to_owned()).or_default().push(fact.clone());
        }
        published.remove("the-last-one");
        published
    };
    let expected = by_customer(&all_facts(node.client()));
    let bodies = |records: &[Record]| records.iter().map(|record| record.body.clone()).collect::<Vec<Json>>();
    let count = |by_customer: &BTreeMap<String, Vec<Json>>| by_customer.values().map(Vec::len).sum::<usize>();
    let records = broker.read("facts").until_read("every fact to arrive", |records| {
        count(&by_customer(&bodies(records))) >= count(&expected)
    });
    assert_eq!(by_customer(&bodies(&records)), expected);
    for record in records {
        assert_eq!(record.body["subject"], json!(record.key));
        assert_eq!(record.header("content-type"), "application/cloudevents+json; charset=UTF-8");
    }
}

fn check_oversized_message_is_dead_lettered(node: &Node) {
    grant_all(node, &["ann".to_owned()]);
    let contact = deliver(node, "ann", "letter");
    let dead = until("the letter to be dead", || {
        let listed =
            rapport(&["message", "unsent", "--json", "--server", node.server()]).assert_success().json();
        listed["unsent"].as_array().and_then(|list| list.first().cloned())
    });
    assert_eq!((&dead["contact_id"], &dead["code"]), (&json!(contact), &json!("failed")), "{dead}");
    assert!(dead["detail"].as_str().unwrap().contains("MessageSizeTooLarge"), "{dead}");
    assert_eq!(node.client().view("ann")["caps"][0]["used"], 0, "its slot is free again");
}

fn check_message_waits_for_its_topic(node: &Node, broker: &Broker) {
    grant_all(node, &["bob".to_owned()]);
    let contact = deliver(node, "bob", "push");
    until("bob to hear that nobody knows the topic", || {
        last_error(node, "bob").filter(|error| error.contains("pushes"))
    });
    broker.make_topic("pushes", &[]);
    each_counts_once(node, &BTreeMap::from([("bob".to_owned(), contact)]));
}
