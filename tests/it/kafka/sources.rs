//! Events from topics: each counts once, through kills, a second reader, a broker that is gone, and a group that was set back.
//!
//! Digit k of the tag `ledger`, in base 16, is how often a customer's event with 16^k was applied: every digit has to be 1.

use super::broker::Broker;
use crate::harness::{Home, Node, playbook_dir, rapport, until};
use serde_json::{Value as Json, json};
use std::fmt::Write;
use std::path::{Path, PathBuf};

const CUSTOMERS: usize = 12;
const LOGIN: [(&str, &str); 1] = [("RAPPORT_SOURCE_SECRET_PLAIN", "s3cret")];

fn broker_with_topics() -> Broker {
    let broker = Broker::start();
    for (topic, compression) in [("events", "compression.type=zstd"), ("plain", "compression.type=gzip")] {
        broker.make_topic(topic, &["--partitions", "4", "--config", compression]);
    }
    broker
}

#[test]
#[ignore = "long"]
fn events_of_two_topics_count_once_when_the_reader_is_killed() {
    tests::needs!("kafka");
    let broker = broker_with_topics();
    let home = Home::with(&LOGIN);
    let dir = playbook(&broker, home.path());
    let home = home.with_playbook(dir);
    let node = home.start();
    broker.write("events", &cloud_events(0));
    broker.write("plain", &plain_records(1));
    all_count_once(&[&node], 2);
    node.kill();
    let node = home.start();
    broker.write("events", &cloud_events(2));
    broker.write("plain", &plain_records(3));
    all_count_once(&[&node], 4);
}

#[test]
#[ignore = "long"]
fn every_event_of_a_topic_counts_once_though_readers_and_brokers_die() {
    tests::needs!("kafka");
    let broker = broker_with_topics();
    let home = Home::with(&LOGIN);
    let home_of = |home: Home| {
        let dir = playbook(&broker, home.path());
        home.with_playbook(dir)
    };
    let home = home_of(home);
    let mut node = home.start();
    let mut digits = 0;
    let mut send = || {
        broker.write("events", &cloud_events(digits));
        broker.write("plain", &plain_records(digits + 1));
        digits += 2;
        digits
    };

    all_count_once(&[&node], send());
    repeated_events_have_no_effect(&broker, &node);
    check_invalid_record_waits_for_the_dead_letter_topic(&broker, &node);

    // While it reads.
    let digits = send();
    node.kill();
    node = home.start();
    all_count_once(&[&node], digits);
    // The records behind them are counted only when all before them were read again.
    all_count_once(&[&node], send());

    broker.kill();
    until("the node to say that no broker answers", || {
        let reason = source(&node, "events")["last_error"].as_str()?.to_owned();
        reason.contains(&broker.address).then_some(())
    });
    broker.start_again();
    all_count_once(&[&node], send());

    let second_home = home_of(home.sibling("n2"));
    let second = second_home.start();
    until("both nodes to read", || {
        let reads = |node: &Node| source(node, "events")["partitions"].as_u64() == Some(2);
        (reads(&node) && reads(&second)).then_some(())
    });
    all_count_once(&[&node, &second], send());
    let seen_by_second = ledgers(&second);
    assert!(second.terminate().success());
    let digits = send();
    until("the first node to count what the second did not", || {
        (sum(&[ledgers(&node), seen_by_second.clone()]) == vec![ones(digits); CUSTOMERS]).then_some(())
    });

    let before = ledgers(&node);
    assert!(node.terminate().success());
    broker.reset_offsets("rapport", "plain");
    node = home.start();
    until("the node to say that the group was set back", || {
        (metric(&node, "node_source_resets_total{source=\"plain\"}") > 0.0).then_some(())
    });
    broker.write("plain", &plain_records(digits));
    let last = 1_u64 << (4 * digits);
    let expected: Vec<u64> = before.iter().map(|ledger| ledger + last).collect();
    until("only the new records to count", || (ledgers(&node) == expected).then_some(()));

    let lost = |node: &Node| metric(node, "node_source_records_total{outcome=\"lost\",source=\"plain\"}");
    assert!(lost(&node) == 0.0 && node.terminate().success());
    broker.write("plain", &plain_records(0));
    broker.delete_records("plain", 4);
    broker.write("plain", &plain_records(0));
    node = home.start();
    until("the deleted records to be counted", || (lost(&node) >= CUSTOMERS as f64).then_some(()));
}

#[test]
#[ignore = "long"]
fn a_paused_partition_is_read_again_when_it_returns_from_another_node() {
    tests::needs!("kafka");
    let broker = broker_with_topics();
    let home_of = |home: Home| {
        let dir = playbook(&broker, home.path());
        home.with_playbook(dir)
    };
    let status = |node: &Node, field: &str| source(node, "plain")[field].as_u64().unwrap_or(0) as usize;

    // Without their dead-letter topic, the invalid records pause all partitions, as a store failure would.
    let invalid = plain_records(0).replace("\"n\":1", "\"n\":\"many\"");
    broker.write("plain", &(plain_records(0) + &invalid));
    let home = home_of(Home::with(&LOGIN));
    let node = home.start();
    all_count_once(&[&node], 1);
    until("all partitions to be paused", || (status(&node, "lag") == CUSTOMERS).then_some(()));

    let second_home = home_of(home.sibling("n2"));
    let second = second_home.start();
    until("each node to report the lag of its own partitions", || {
        let lags = [&node, &second].map(|node| status(node, "lag"));
        (!lags.contains(&0) && lags[0] + lags[1] == CUSTOMERS).then_some(())
    });
    assert!(second.terminate().success());
    until("the partitions to return", || (status(&node, "partitions") == 4).then_some(()));

    broker.make_topic("unused", &[]);
    broker.write("plain", &plain_records(1));
    all_count_once(&[&node], 2);
    until("the lag to end", || (status(&node, "lag") == 0).then_some(()));
}

/// The tests' playbook with two sources: CloudEvents without a password, and plain JSON with one.
pub fn playbook(broker: &Broker, dir: &Path) -> PathBuf {
    let dir = dir.join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    for file in std::fs::read_dir(playbook_dir()).unwrap() {
        let file = file.unwrap();
        std::fs::copy(file.path(), dir.join(file.file_name())).unwrap();
    }
    let text = format!(
        "sources:\n\
         - {{id: events, kind: kafka, brokers: \"{}\", topic: events, group: rapport}}\n\
         - id: plain\n  kind: kafka\n  brokers: \"{}\"\n  user: rapport\n  topic: plain\n  group: rapport\n\
         \x20 mapping: {{type: test.ledger, customer: who, data: {{n: usage.n}}}}\n  dead_letter: unused\n",
        broker.address, broker.guarded
    );
    std::fs::write(dir.join("sources.yaml"), text).unwrap();
    dir
}

fn customer(number: usize) -> String {
    format!("kafka-{number}")
}

/// One event for each customer; every other one has its attributes as headers.
fn cloud_events(digit: u32) -> String {
    let mut lines = String::new();
    for number in 0..CUSTOMERS {
        let customer = customer(number);
        let n = 1_u64 << (4 * digit);
        if number % 2 == 0 {
            let event = json!({"specversion": "1.0", "id": format!("{customer}-{digit}"), "source": "/test",
                               "type": "test.ledger", "subject": customer, "data": {"n": n}});
            let _ = writeln!(lines, "content-type:application/cloudevents+json\t{customer}\t{event}");
        } else {
            let headers = format!(
                "ce_specversion:1.0,ce_id:{customer}-{digit},ce_source:/test,ce_type:test.ledger,ce_subject:{customer}"
            );
            let _ = writeln!(lines, "{headers}\t{customer}\t{{\"n\":{n}}}");
        }
    }
    lines
}

/// One record for each customer, without an id.
fn plain_records(digit: u32) -> String {
    let record = |number| {
        let customer = customer(number);
        let value = json!({"who": customer, "usage": {"n": 1_u64 << (4 * digit)}});
        format!("from:test\t{customer}\t{value}\n")
    };
    (0..CUSTOMERS).map(record).collect()
}

/// So many digits, each 1.
fn ones(digits: u32) -> u64 {
    (0..digits).map(|digit| 1 << (4 * digit)).sum()
}

fn ledgers(node: &Node) -> Vec<u64> {
    (0..CUSTOMERS)
        .map(|number| node.client().value(&customer(number), "ledger").as_u64().unwrap_or(0))
        .collect()
}

fn sum(nodes: &[Vec<u64>]) -> Vec<u64> {
    (0..CUSTOMERS).map(|number| nodes.iter().map(|ledgers| ledgers[number]).sum()).collect()
}

/// Nodes that share a group and no store: what one of them did not commit, the other would count again.
fn all_count_once(nodes: &[&Node], digits: u32) {
    let expected = vec![ones(digits); CUSTOMERS];
    let mut seen = Vec::new();
    until(&format!("{digits} events of each customer to count"), || {
        seen = sum(&nodes.iter().map(|node| ledgers(node)).collect::<Vec<_>>());
        let is_more = seen.iter().zip(&expected).any(|(seen, expected)| seen > expected);
        assert!(!is_more, "an event counts twice: {seen:x?}, not {expected:x?}");
        (seen == expected).then_some(())
    });
}

/// A metric's value; 0 while it is missing.
pub fn metric(node: &Node, name: &str) -> f64 {
    let metrics = String::from_utf8(node.client().get("/metrics").body).unwrap();
    let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
    value.unwrap_or(0.0)
}

fn source(node: &Node, id: &str) -> Json {
    let cluster = node.client().get("/v1/cluster").ok();
    let sources = cluster["sources"].as_array().cloned().unwrap_or_default();
    sources.into_iter().find(|source| source["source"] == id).unwrap_or_default()
}

fn repeated_events_have_no_effect(broker: &Broker, node: &Node) {
    broker.write("events", &cloud_events(0));
    until("the repeated events to be known", || {
        let known = metric(node, "node_source_records_total{outcome=\"duplicate\",source=\"events\"}");
        (known as usize == CUSTOMERS).then_some(())
    });
    all_count_once(&[node], 2);
}

fn check_invalid_record_waits_for_the_dead_letter_topic(broker: &Broker, node: &Node) {
    broker.write("plain", "from:test\tann\t{\"who\": \"ann\", \"usage\": {\"n\": \"many\"}}\n");
    until("the source to say that its dead letters have no topic", || {
        let reason = source(node, "plain")["last_error"].as_str()?.to_owned();
        reason.contains("unused").then_some(())
    });
    let status = rapport(&["cluster", "status", "--server", node.server()]).assert_success();
    assert!(status.stdout.contains("source plain: 4 partitions read here"), "{}", status.stdout);
    broker.make_topic("unused", &[]);
    let reader = broker.read("unused");
    let letters = reader.until_read("the dead letter to arrive", |records| !records.is_empty());
    let letter = &letters[0];
    assert_eq!((&*letter.key, letter.header("from")), ("ann", "test"));
    assert_eq!(letter.body["usage"]["n"], "many");
    assert_eq!(
        (letter.header("rapport-reason"), letter.header("rapport-topic")),
        ("bad_event_data", "plain")
    );
    assert_eq!(letter.header("rapport-source"), "plain");
    assert!(letter.header("rapport-offset").parse::<u64>().is_ok(), "{letter:?}");
}
