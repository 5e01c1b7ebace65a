//! Feeds to Kafka: records share requests, and each customer's facts arrive in order whatever fails.

use super::broker::{Broker, Reader, Record};
use super::proxy::Proxy;
use super::sources::metric;
use crate::durability::all_facts;
use crate::harness::{Home, Node, until};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::ops::Range;
use std::time::Duration;

/// Few, so that each has many facts in a batch.
const CUSTOMERS: usize = 20;

#[test]
fn a_feed_batches_its_records_and_keeps_their_order_when_requests_fail() {
    tests::needs!("kafka");
    let broker = Broker::start();
    let proxy = Proxy::start(&broker, Duration::ZERO);
    proxy.inject_faults();
    let home = with_feeds(Home::new(), &kafka_feed(&proxy.address));
    let node = home.start();
    // The facts wait for their topic, so that there are enough for a batch.
    record_facts(&node, 0..1_000, CUSTOMERS);
    broker.make_topic("facts", &["--partitions", "3"]);

    all_arrive_in_order(&node, &broker.read("facts"), 1_000);
    assert!(proxy.produce_requests() < 500, "{} requests for 1,000 facts", proxy.produce_requests());
}

#[test]
#[ignore = "long"]
fn a_feed_loses_no_fact_when_the_broker_restarts() {
    tests::needs!("kafka");
    let broker = Broker::start();
    let proxy = Proxy::start(&broker, Duration::from_millis(100));
    let home = with_feeds(Home::new(), &kafka_feed(&proxy.address));
    let node = home.start();
    record_facts(&node, 0..4_000, CUSTOMERS);
    broker.make_topic("facts", &["--partitions", "3"]);

    until("batches to be in flight", || (proxy.produce_requests() > 4).then_some(()));
    broker.kill();
    record_facts(&node, 4_000..4_500, CUSTOMERS);
    until("the feed to report the outage", || {
        feed_status(&node)["last_error"].as_str()?.contains(&proxy.address).then_some(())
    });
    broker.start_again();
    all_arrive_in_order(&node, &broker.read("facts"), 4_500);
}

#[test]
#[ignore = "long"]
fn a_feed_splits_batches_for_a_narrow_topic_and_stops_at_a_rejected_record() {
    tests::needs!("kafka");
    let broker = Broker::start();
    let home = with_feeds(Home::new(), &kafka_feed(&broker.address));
    let node = home.start();
    record_facts(&node, 0..100, CUSTOMERS);
    let long_text = "x".repeat(64);
    let large = json!([{"purpose": "profiling", "channel": "any", "state": "denied", "source": long_text,
                        "text_version": long_text}]);
    node.client().json("PUT", "/v1/customers/c7/consents", &large).ok();
    record_facts(&node, 100..200, CUSTOMERS);
    // A batch of one record has about 490 bytes, or 650 with the long texts.
    broker.make_topic("facts", &["--partitions", "3", "--config", "max.message.bytes=570"]);

    let status =
        until("the feed to stop", || Some(feed_status(&node)).filter(|feed| feed["stopped"] == true));
    let mut facts = all_facts(node.client());
    let rejected = facts.remove(100);
    let position = rejected["position"].as_str().unwrap();
    let error = status["last_error"].as_str().unwrap();
    assert!(error.contains("MessageSizeTooLarge") && error.contains(position), "{error}");
    assert_eq!(status["position"], facts[99]["position"]);

    // A marker in each partition shows that the reader has seen all that the feed has written.
    let markers: String = (0..CUSTOMERS).fold(String::new(), |mut lines, number| {
        let _ = writeln!(lines, "from:test\tc{number}\t{{}}");
        lines
    });
    broker.write("facts", &markers);
    let reader = broker.read("facts");
    let records = reader.until_read("the markers", |records| {
        records.iter().filter(|record| record.header("from") == "test").count() == CUSTOMERS
    });
    assert_eq!(
        published(&records)["c7"],
        by_customer(&facts[..100])["c7"],
        "nothing passes the rejected fact"
    );

    replay(&node, "dwh", Some(position));
    assert_published(&reader, &facts);
}

/// The feed `dwh`, to the topic `facts`.
pub fn kafka_feed(brokers: &str) -> String {
    format!("{{id: dwh, kind: kafka, brokers: \"{brokers}\", topic: facts, retry_most: 1s}}")
}

/// A home whose playbook has little but these feeds.
pub fn with_feeds(home: Home, feeds: &str) -> Home {
    let dir = home.path().join("playbook");
    let text = format!(
        r#"
tenant: {{zone: UTC, currency: EUR}}
kpi: {{active: clv}}
tags: [{{id: age, type: int}}]
offers: [{{id: data, purpose: marketing, value: {{clv: "1"}}, prior: {{default: 0.03}}, channels: [app]}}]
channels: {{app: {{kind: inbound}}}}
feeds: [{feeds}]
"#
    );
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), text).unwrap();
    home.with_playbook(dir)
}

/// Records a fact for each number: the customers grant and withdraw a consent in turn.
pub fn record_facts(node: &Node, numbers: Range<usize>, customers: usize) {
    let mut lines = Vec::new();
    for number in numbers {
        let round = number / customers;
        let state = ["granted", "withdrawn"][round % 2];
        let consent = json!({"customer": format!("c{}", number % customers), "purpose": "marketing", "channel": "any",
                             "state": state, "at": format!("2020-01-01T{:02}:{:02}:00Z", round / 60, round % 60)});
        lines.push(consent.to_string());
    }
    for part in lines.chunks(500) {
        node.client().lines("/v1/imports/consents?force=true", &part.join("\n")).ok();
    }
}

pub fn acknowledged(node: &Node, feed: &str) -> usize {
    metric(node, &format!("node_feed_facts_total{{feed=\"{feed}\"}}")) as usize
}

pub fn replay(node: &Node, feed: &str, after: Option<&str>) {
    node.client().json("POST", &format!("/v1/feeds/{feed}/replay"), &json!({"after": after})).ok();
}

fn feed_status(node: &Node) -> Json {
    node.client().get("/v1/feeds").ok()["feeds"][0].clone()
}

fn all_arrive_in_order(node: &Node, reader: &Reader, count: usize) {
    let facts = all_facts(node.client());
    assert_eq!(facts.len(), count);
    assert_published(reader, &facts);
}

fn assert_published(reader: &Reader, facts: &[Json]) {
    let records = reader.until_read("every fact to arrive", |records| {
        published(records).values().map(Vec::len).sum::<usize>() >= facts.len()
    });
    assert_eq!(published(&records), by_customer(facts));
}

/// The ids of each customer's facts, in the order of their first records.
fn published(records: &[Record]) -> BTreeMap<&str, Vec<&str>> {
    let mut seen = BTreeSet::new();
    let mut ids = BTreeMap::<&str, Vec<&str>>::new();
    for record in records {
        let Some(id) = record.body["id"].as_str() else { continue };
        // `all_facts` adds the last one.
        if record.key != "the-last-one" && seen.insert(id) {
            ids.entry(&record.key).or_default().push(id);
        }
    }
    ids
}

fn by_customer(facts: &[Json]) -> BTreeMap<&str, Vec<&str>> {
    let mut ids = BTreeMap::<&str, Vec<&str>>::new();
    for fact in facts {
        ids.entry(fact["subject"].as_str().unwrap()).or_default().push(fact["id"].as_str().unwrap());
    }
    ids
}
