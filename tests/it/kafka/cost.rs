//! What an event from Kafka costs the node's CPU, beside one that is streamed over HTTP in the same run; and the rate of a feed to a slow
//! broker, beside the same feed to a file.
//!
//! Measured on demand, on an optimised node:
//!
//! ```text
//! cargo build --release -p ops --features kafka
//! RAPPORT_BIN=$PWD/target/release/rapport RAPPORT_KAFKA_COST=200000 ./tests/run --nocapture cost_of_events rate_of_a_feed
//! ```

use super::broker::Broker;
use super::feeds;
use super::proxy::Proxy;
use super::sources::{metric, playbook};
use crate::harness::{Home, Node, until};
use serde_json::json;
use std::fmt::Write;
use std::time::Duration;
use tokio::time::Instant;

/// Customers that the events are about.
const CUSTOMERS: usize = 2_000;

#[test]
fn cost_of_events_from_kafka_beside_http() {
    tests::needs!("kafka", "RAPPORT_KAFKA_COST");
    let count: usize = std::env::var("RAPPORT_KAFKA_COST").unwrap().parse().expect("a number of events");
    let broker = Broker::start();
    for topic in ["events", "plain"] {
        broker.make_topic(topic, &["--partitions", "4"]);
    }
    let home = Home::with(&[]);
    let dir = playbook(&broker, home.path());
    let home = home.with_playbook(dir);
    let node = home.start();
    // Every customer exists by then.
    node.client().lines("/v1/events", &events("warm", CUSTOMERS)).ok();
    let before = cpu_ticks(&node);
    node.client().lines("/v1/events", &events("http", count)).ok();
    let by_http = cpu_ticks(&node) - before;

    // The node finds them all there, as the body was.
    assert!(node.terminate().success());
    let events = events("kafka", count);
    let records = events.lines().enumerate().fold(String::new(), |mut records, (number, event)| {
        let _ = writeln!(records, "from:test\tcost-{}\t{event}", number % CUSTOMERS);
        records
    });
    broker.write("events", &records);
    let node = home.start();
    let before = cpu_ticks(&node);
    until("all events to be applied", || {
        // Each look costs the node something.
        std::thread::sleep(Duration::from_millis(500));
        let applied = metric(&node, "node_source_records_total{outcome=\"accepted\",source=\"events\"}");
        (applied as usize == count).then_some(())
    });
    let by_kafka = cpu_ticks(&node) - before;
    println!(
        "{count} events: {by_http} ticks of CPU over HTTP, {by_kafka} from Kafka, {:.2} times as many",
        by_kafka as f64 / by_http as f64
    );
}

#[test]
fn rate_of_a_feed_to_kafka_beside_a_file() {
    tests::needs!("kafka", "RAPPORT_KAFKA_COST");
    let count: usize = std::env::var("RAPPORT_KAFKA_COST").unwrap().parse().expect("a number of facts");
    let broker = Broker::start();
    broker.make_topic("facts", &["--partitions", "3"]);
    let proxy = Proxy::start(&broker, Duration::from_millis(10));
    let home = Home::new();
    let feeds = [feeds::kafka_feed(&proxy.address), "{id: file, kind: file, path: facts.ndjson}".to_owned()];
    let home = feeds::with_feeds(home, &feeds.join(", "));
    let node = home.start();
    feeds::record_facts(&node, 0..count, CUSTOMERS);
    for feed in ["file", "dwh"] {
        until("the feed to catch up", || (feeds::acknowledged(&node, feed) == count).then_some(()));
    }

    for round in 1..=3 {
        let requests_before = proxy.produce_requests();
        let [to_file, to_kafka] = ["file", "dwh"].map(|feed| replay_rate(&node, feed, round, count));
        println!(
            "{count} facts: {to_file:.0} a second to a file, {to_kafka:.0} to Kafka in {} requests, {:.2} times as many",
            proxy.produce_requests() - requests_before,
            to_kafka / to_file
        );
    }
}

/// Facts per second from the first acknowledgement on, for a feed that has sent all `count` facts `round` times.
fn replay_rate(node: &Node, feed: &str, round: usize, count: usize) -> f64 {
    let reach = |total: usize| {
        until("the feed to advance", || {
            // Each look costs the node something.
            std::thread::sleep(Duration::from_millis(40));
            let acknowledged = feeds::acknowledged(node, feed);
            (acknowledged >= total).then(|| (acknowledged, Instant::now()))
        })
    };
    feeds::replay(node, feed, None);
    let (first, started) = reach(round * count + 1);
    let (last, ended) = reach((round + 1) * count);
    (last - first) as f64 / (ended - started).as_secs_f64()
}

fn events(run: &str, count: usize) -> String {
    (0..count).fold(String::new(), |mut lines, number| {
        let customer = format!("cost-{}", number % CUSTOMERS);
        let event = json!({"specversion": "1.0", "id": format!("{run}-{number}"), "source": "/test", "type": "test.usage",
                           "subject": customer, "data": {"mb": 1.5}});
        let _ = writeln!(lines, "{event}");
        lines
    })
}

/// User and system time of the node's process, in ticks of the system.
fn cpu_ticks(node: &Node) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", node.pid())).expect("a running process");
    let (_, after_name) = stat.rsplit_once(") ").expect("a name in brackets");
    after_name.split(' ').skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("a number")).sum()
}
