//! A feed is sent by one node, and goes on by another one when that node dies.

use super::fleet::{Fleet, wait_until_drained};
use crate::feeds::{all_arrive, feed, playbook, webhook};
use crate::harness::{Gateway, GatewayResponse, Node, rapport, until};
use crate::warehouse::{all_written, assert_views_equal_report, files, lake_playbook, simulate_customer};

#[test]
#[ignore = "long"]
fn every_fact_arrives_in_order_though_the_node_that_sends_dies_twice() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let gateway = Gateway::new();
    let dir = playbook(fleet.home(0).path(), &webhook(&gateway));
    let dir = dir.to_str().expect("a path");
    rapport(&["playbook", "apply", dir, "--no-preflight", "--server", fleet.node(0).server()])
        .assert_success();
    let sender = |fleet: &Fleet| {
        until("all nodes to agree who sends", || {
            let named: Vec<String> = fleet
                .running()
                .map(|node: &Node| feed(node)["node"].as_str().unwrap_or_default().to_owned())
                .collect();
            let agree = !named[0].is_empty() && named.iter().all(|name| *name == named[0]);
            agree.then(|| fleet.index_of(&named[0]))
        })
    };
    for round in 0..2 {
        let first = sender(&fleet);
        for number in 0..12 {
            fleet.node(number % 3).client().grant(&format!("c{round}-{number}"));
        }
        gateway.set_response(GatewayResponse::Hold);
        fleet.node(first).client().grant(&format!("ann{round}"));
        until("a post that hangs", || (gateway.held() > 0).then_some(()));
        fleet.take(first).kill();
        gateway.set_response(GatewayResponse::Status(200));
        until("another node to send", || (sender(&fleet) != first).then_some(()));
        fleet.settle();
        fleet.running().next().expect("one of two").client().grant(&format!("bob{round}"));
        fleet.start(first);
        fleet.settle();
    }
    assert_eq!(all_arrive(&gateway, fleet.node(0)).len(), 56);
}

#[test]
#[ignore = "long"]
fn the_parquet_files_of_all_nodes_hold_each_fact_once_though_a_node_dies() {
    tests::needs!("cql", "duckdb");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let dir = lake_playbook(fleet.home(0).path(), ", parallel: true");
    rapport(&[
        "playbook",
        "apply",
        dir.to_str().unwrap(),
        "--no-preflight",
        "--server",
        fleet.node(0).server(),
    ])
    .assert_success();
    (0..12).for_each(|number| simulate_customer(fleet.node(0).client(), number));
    until("the node to write", || (!files(&fleet.home(2).path().join("data")).is_empty()).then_some(()));
    (12..16).for_each(|number| simulate_customer(fleet.node(0).client(), number));
    fleet.take(2).kill();
    wait_until_drained(fleet.node(0), "n3");
    fleet.settle();
    let ids = all_written(fleet.node(0));
    // Each node has a disk of its own, which is copied into one bucket.
    let bucket = tempfile::tempdir().unwrap();
    for home in (0..3).map(|index| fleet.home(index).path().join("data")) {
        for file in files(&home) {
            let copy = bucket.path().join(file.strip_prefix(&home).unwrap());
            std::fs::create_dir_all(copy.parent().unwrap()).unwrap();
            std::fs::copy(file, copy).unwrap();
        }
    }
    assert_views_equal_report(bucket.path(), fleet.node(0), &ids);
}
