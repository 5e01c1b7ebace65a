//! A busy channel in a cluster of two releases.

use super::features::complete_scan;
use super::mixed_cluster::{NEW, OLD, start_mixed_cluster};
use super::{Build, cluster};
use crate::cluster::fleet::Fleet;
use crate::harness::{Gateway, rapport, until};
use crate::outbound::{customer_ids, deliver, grant_all, playbook};
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;

const CUSTOMERS: usize = 150;

#[test]
#[ignore = "long"]
fn an_owner_from_the_previous_release_sends_parked_messages_and_slows_a_scan() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let mut fleet = start_mixed_cluster("+0", "+0");
    let mut gateway = Gateway::new();
    let slow = format!("{{kind: webhook, url: '{}', rate: 40, in_flight: 1}}", gateway.url("push"));
    let dir = playbook(&gateway.url("sms"), &slow, fleet.home(0).path());
    publish(&fleet, &dir);

    let customers = customer_ids(CUSTOMERS);
    grant_all(fleet.node(1), &customers);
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

#[test]
#[ignore = "long"]
fn messages_that_either_release_has_parked_leave_after_finalising() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let mut fleet = start_mixed_cluster("+0", "+0");
    let mut gateway = Gateway::new();
    let push = format!("{{kind: webhook, url: '{}'}}", gateway.url("push"));
    publish(&fleet, &playbook(&gateway.url("sms"), &push, fleet.home(OLD).path()));

    gateway.stop();
    let customers = customer_ids(CUSTOMERS);
    grant_all(fleet.node(NEW), &customers);
    for customer in &customers {
        deliver(fleet.node(NEW), customer);
    }
    for node in [OLD, NEW] {
        let page = fleet.node(node).client().get("/v1/messages/waiting").ok();
        let parked = page["waiting"].as_array().unwrap().iter().filter(|message| message["attempts"] == 0);
        assert!(
            parked.filter(|message| message["reason"] == "gateway_down").count() > CUSTOMERS / 2,
            "{page}"
        );
    }

    assert!(fleet.take(OLD).terminate().success());
    fleet.start_with(OLD, &[("RAPPORT_BIN", &Build::this().program)]);
    fleet.settle();
    until("the upgrade to be finalised", || {
        (cluster(fleet.node(NEW), "finalize").exit_code == 0).then_some(())
    });

    gateway.start();
    until("all messages to arrive", || (count_keys(&gateway) == CUSTOMERS).then_some(()));
}

/// Returns once both nodes have it.
pub fn publish(fleet: &Fleet, dir: &Path) {
    let server = fleet.node(NEW).server();
    let dir = dir.to_str().unwrap();
    rapport(&["playbook", "apply", dir, "--no-preflight", "--accept-breaks", "--server", server])
        .assert_success();
    let active = |ix| fleet.node(ix).client().get("/v1/cluster").ok()["playbook"].take();
    until("both nodes to have the playbook", || (active(OLD) == active(NEW)).then_some(()));
}

fn count_keys(gateway: &Gateway) -> usize {
    BTreeSet::from_iter(gateway.received().into_iter().map(|post| post.key)).len()
}
