//! A hold is agreed on by all nodes, and outlives the one that was asked and the one that led.

use super::fleet::Fleet;
use crate::harness::{Gateway, Node, rapport, until};
use crate::holds::{received_by, until_settled, until_stopped, withdraw};
use crate::outbound::{customer_ids, deliver, grant_all, playbook};
use serde_json::json;

fn holds(node: &Node) -> usize {
    node.client().get("/v1/cluster").ok()["holds"].as_array().expect("a list").len()
}

#[test]
#[ignore = "long"]
fn a_hold_survives_node_failures_and_released_messages_are_sent_once() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let mut gateway = Gateway::new();
    let dir = playbook(&gateway.url("sms"), "{kind: inbound}", fleet.home(0).path());
    let dir = dir.to_str().expect("a path");
    rapport(&["playbook", "apply", dir, "--no-preflight", "--server", fleet.node(0).server()])
        .assert_success();
    until("every node to have the playbook", || {
        let has_it = |node: &Node| {
            node.client().get("/v1/playbooks/active").ok()["offers"]
                .as_array()
                .is_some_and(|all| all.len() == 1)
        };
        fleet.running().all(has_it).then_some(())
    });
    let customers = customer_ids(24);
    grant_all(fleet.node(0), &customers);
    // Nobody listens: what is decided now was certainly not sent when the hold comes.
    gateway.stop();
    for customer in &customers {
        deliver(fleet.node(1), customer);
    }
    let hold = json!({"scope": "channel", "id": "sms", "reason": "wrong price", "by": "ops"});
    let held = fleet.node(1).client().json("POST", "/v1/holds", &hold).ok();
    assert_eq!((&held["hold"], &held["in_flight"]), (&json!("channel:sms"), &json!(null)));
    until("every node to know of it", || fleet.running().all(|node| holds(node) == 1).then_some(()));
    until_stopped(fleet.node(0).client(), &customers);
    gateway.start();

    // The node that was asked is started again, and the one that leads dies: others take over its customers and their messages.
    fleet.take(1).kill();
    fleet.start(1);
    fleet.settle();
    let leader = fleet.leader();
    fleet.take(leader).kill();
    fleet.settle();
    fleet.start(leader);
    fleet.settle();
    assert!(fleet.running().all(|node| holds(node) == 1), "also who has just been started");
    assert_eq!(received_by(&gateway), [""; 0], "nothing has left");

    let (without_consent, others) = customers.split_at(4);
    without_consent.iter().for_each(|customer| withdraw(fleet.node(0).client(), customer));
    fleet.node(2).client().send("DELETE", "/v1/holds/channel:sms", &[], b"").ok();
    until_settled(fleet.node(0).client(), &customers);
    assert_eq!(received_by(&gateway), others, "each once, and nobody without consent");
}
