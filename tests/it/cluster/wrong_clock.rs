//! A node whose system clock is two days ahead: after a jump, and from its start.

use super::fleet::{Fleet, cluster_state, member};
use crate::harness::wait::Deadline;
use crate::harness::{Gateway, Node, rapport, until};
use serde_json::json;
use std::process::Command;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
tags: [{id: age, type: int}]
explore: {start: 0, steady: 0, ramp: 1d}
quiet_hours: []
offers: [{id: notice, kind: service, purpose: service, value: {clv: 1}, content: {sms: {text: Hi}}}]
caps: [{id: daily, match: "c.purpose == 'service'", limit: 2, window: {rolling: 1d}, counts: reserved}]
channels: {sms: {kind: webhook, url: "GATEWAY"}}
"#;
/// Enough for every node to own some.
const CUSTOMERS: usize = 16;
const WRONG: usize = 2;
const REASON: &str = "ahead of the majority's";

#[test]
#[ignore = "long"]
fn a_process_that_is_two_days_ahead_exceeds_no_cap() {
    tests::needs!("cql", "faketime");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let gateway = Gateway::new();
    let dir = fleet.home(0).path().join("capped");
    std::fs::create_dir(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), PLAYBOOK.replace("GATEWAY", &gateway.url("sms"))).unwrap();
    rapport(&[
        "playbook",
        "apply",
        dir.to_str().unwrap(),
        "--no-preflight",
        "--server",
        fleet.node(0).server(),
    ])
    .assert_success();

    let offset = fleet.home(WRONG).path().join("offset");
    std::fs::write(&offset, "+0\n").unwrap();
    let preload = Command::new("faketime").args(["-f", "+0", "printenv", "LD_PRELOAD"]).output().unwrap();
    let preload = String::from_utf8(preload.stdout).unwrap();
    let settings = [
        ("LD_PRELOAD", preload.trim()),
        ("FAKETIME_TIMESTAMP_FILE", offset.to_str().unwrap()),
        ("FAKETIME_CACHE_DURATION", "1"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    assert!(fleet.take(WRONG).terminate().success());
    fleet.start_with(WRONG, &settings);
    fleet.settle();
    let granted: usize = (0..3).map(|round| request_texts(fleet.node(0), round)).sum();
    assert_eq!(granted, 2 * CUSTOMERS);

    // The node follows the jump after a minute, in the middle of these requests.
    std::fs::write(&offset, "+2d\n").unwrap();
    let deadline = Deadline::after_s(180);
    let mut round = 3;
    while member(&cluster_state(fleet.node(0)), "n3")["owned_count"] != 0 {
        assert_eq!(request_texts(fleet.node(0), round), 0, "round {round}");
        round += 1;
        deadline.pause("the node to give up its shards");
    }
    fleet.node(WRONG).until_not_ready(&[REASON]);

    fleet.take(WRONG).kill();
    let restarted = fleet.home(WRONG).with_settings(&settings).spawn().until_listening();
    restarted.until_not_ready(&[REASON]);
    assert_eq!(request_texts(&restarted, round), 0);
}

/// Requests one text for each customer, and returns how many are granted.
fn request_texts(node: &Node, round: usize) -> usize {
    let request = json!({"channel": "sms", "direction": "outbound", "deliver": true, "request_id": format!("r{round}")});
    let is_granted = |number: &usize| {
        let reply = until("a decision", || {
            Some(node.client().decide(&format!("c{number}"), &request)).filter(|reply| reply.status != 503)
        });
        reply.ok()["items"] != json!([])
    };
    (0..CUSTOMERS).filter(is_granted).count()
}
