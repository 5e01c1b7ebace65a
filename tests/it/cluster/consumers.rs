//! The fact log and its consumers in a cluster, also through kills.

mod soak;

use super::fleet::Fleet;
use super::traffic::Traffic;
use crate::durability::{all_facts, assert_facts_equal_views};
use crate::feeds::{feed, playbook, webhook};
use crate::harness::{Gateway, Node, rapport, until};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use tests::rng::Rng;

const THREE: [&str; 3] = ["n1", "n2", "n3"];

fn with_parallel_feed(feed: &str) -> Fleet {
    let fleet = Fleet::with_failover(&THREE);
    let dir = playbook(fleet.home(0).path(), &format!("{feed}, parallel: true"));
    rapport(&[
        "playbook",
        "apply",
        dir.to_str().unwrap(),
        "--no-preflight",
        "--server",
        fleet.node(0).server(),
    ])
    .assert_success();
    fleet
}

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name)
        .map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name} is a whole number")))
}

/// The largest lag among a node's consumers.
fn lag_ms(node: &Node) -> u64 {
    let jobs = node.client().get("/v1/jobs").ok();
    jobs["jobs"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|job| job["consumer_lag_ms"].as_u64())
        .max()
        .unwrap_or(0)
}

/// Waits until the feed has delivered every fact, and checks that revisions give each customer's order.
fn assert_all_arrive(gateway: &Gateway, node: &Node) {
    let expected = all_facts(node.client());
    let received = until("every fact to arrive", || {
        let facts = gateway.received().into_iter().flat_map(|post| post.body.as_array().unwrap().clone());
        let received: BTreeMap<String, Json> = facts.map(|fact| (fact["id"].to_string(), fact)).collect();
        expected.iter().all(|fact| received.contains_key(&fact["id"].to_string())).then_some(received)
    });
    let others = received.values().filter(|fact| fact["subject"] != "the-last-one");
    assert_eq!(others.count(), expected.len(), "the feed sent what did not happen");
    let mut revisions = BTreeMap::new();
    for fact in &expected {
        let revision = received[&fact["id"].to_string()]["revision"].as_u64().expect("a revision");
        assert!(revisions.insert(fact["subject"].to_string(), revision) <= Some(revision), "{fact}");
    }
}

#[test]
fn every_node_sends_its_share_of_a_parallel_feed_and_a_stopped_node_hands_it_over() {
    tests::needs!("cql");
    let mut gateway = Gateway::new();
    let mut fleet = with_parallel_feed(&webhook(&gateway));
    (0..120).for_each(|number| fleet.node(0).client().grant(&format!("c{number}")));
    let sent = |node: &Node| {
        let metrics = String::from_utf8(node.client().get("/metrics").body).unwrap();
        let line = metrics.lines().find_map(|line| line.strip_prefix("node_feed_facts_total{feed=\"dwh\"} "));
        line.map_or(0, |count| count.parse::<u64>().unwrap())
    };
    let shares = until("two facts of each customer to be sent", || {
        Some(fleet.running().map(sent).collect::<Vec<_>>()).filter(|shares| shares.iter().sum::<u64>() >= 240)
    });
    assert!(shares.iter().all(|share| *share <= 240 * 45 / 100), "{shares:?}");
    assert_eq!(feed(fleet.node(1))["node"], "n1,n2,n3");

    gateway.stop();
    (120..150).for_each(|number| fleet.node(0).client().grant(&format!("c{number}")));
    until("one node to show that all three are behind", || {
        let cluster = fleet.node(0).client().get("/v1/cluster").ok();
        let behind =
            cluster["consumers"].as_array().unwrap().iter().filter(|it| it["name"] == "parallel_feeds");
        (behind.map(|it| it["node"].to_string()).collect::<BTreeSet<_>>().len() == 3).then_some(())
    });
    assert_eq!(fleet.take(2).terminate().code(), Some(0));
    gateway.start();
    assert_all_arrive(&gateway, fleet.node(0));
}

#[test]
#[ignore = "long"]
fn after_twenty_kills_facts_equal_the_customers_views_and_consumers_catch_up() {
    tests::needs!("cql");
    let gateway = Gateway::new();
    let mut rng = Rng::for_test("after_twenty_kills");
    let mut fleet = with_parallel_feed(&webhook(&gateway));
    let crowd = Traffic::begin(fleet.running());
    for _ in 0..setting("RAPPORT_TEST_KILLS", 20) {
        crowd.wait_for_responses(rng.within(20, 120));
        let victim = rng.below(3) as usize;
        crowd.avoid_node(victim);
        fleet.take(victim).kill();
        // Half of them are back before their shards have moved.
        if rng.percent(50) {
            crowd.wait_for_responses(60);
        }
        crowd.use_node(victim, fleet.start(victim));
        fleet.settle();
    }
    let observations = crowd.end();
    assert_facts_equal_views(fleet.node(0).client(), observations.customers());
    assert_all_arrive(&gateway, fleet.node(1));
    until("all consumers to catch up", || fleet.running().all(|node| lag_ms(node) < 5_000).then_some(()));
    until("the feed to say so", || (feed(fleet.node(2))["behind_seconds"] == 0.0).then_some(()));
}
