//! A busy channel in a cluster of two releases.

use super::features::complete_scan;
use super::mixed_cluster::start_mixed_cluster;
use crate::harness::{Gateway, rapport, until};
use crate::outbound::{customer_ids, deliver, grant_all, playbook};
use serde_json::json;
use std::collections::BTreeSet;

const CUSTOMERS: usize = 150;

#[test]
#[ignore = "long"]
fn an_owner_from_the_previous_release_sends_parked_messages_and_slows_a_scan() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let mut fleet = start_mixed_cluster("+0", "+0");
    let mut gateway = Gateway::new();
    let slow = format!("{{kind: webhook, url: '{}', rate: 40, in_flight: 1}}", gateway.url("push"));
    let dir = playbook(&gateway.url("sms"), &slow, fleet.home(0).path());
    rapport(&[
        "playbook",
        "apply",
        dir.to_str().unwrap(),
        "--no-preflight",
        "--server",
        fleet.node(1).server(),
    ])
    .assert_success();
    let active = |ix| fleet.node(ix).client().get("/v1/cluster").ok()["playbook"].take();
    until("both nodes to have the playbook", || (active(0) == active(1)).then_some(()));

    let customers = customer_ids(CUSTOMERS);
    grant_all(fleet.node(1), &customers);
    let count_keys =
        |gateway: &Gateway| BTreeSet::from_iter(gateway.received().into_iter().map(|post| post.key)).len();
    fleet
        .node(1)
        .client()
        .json("POST", "/v1/campaigns", &json!({"run": "all", "channel": "preferred", "rate": 10_000}))
        .ok();
    until("the run to reach everybody", || (count_keys(&gateway) == CUSTOMERS).then_some(()));

    gateway.stop();
    for customer in &customers {
        deliver(fleet.node(1), customer);
    }
    let waiting = fleet.node(1).client().get("/v1/messages/waiting").ok();
    assert!(
        waiting["waiting"].as_array().unwrap().iter().any(|message| message["attempts"] == 0),
        "{waiting}"
    );
    complete_scan(fleet.node(1).client(), fleet.node(0).client(), "/v1/unsent/retries", &json!({}));

    // It restarts with the previous release.
    assert!(fleet.take(1).terminate().success());
    fleet.start(1);
    gateway.start();
    until("all messages to arrive", || (count_keys(&gateway) == 2 * CUSTOMERS).then_some(()));
}
