//! A node whose store is slow: another program holds it.

use super::{Json, RawClient, json, start};
use node::NodeOptions;
use node::harness::{Site, test_options};
use playbook::Timestamp;
use rusqlite::Connection;
use storage::faulty::{Fault, Gate, Operation};

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
kpi: {active: clv}
offers:
  - {id: data-xl, family: data, group: growth, value: {clv: "240"}, prior: {default: 0.03}}
  - {id: data-s, family: data, group: growth, value: {clv: "60"}, prior: {default: 0.03}}
  - {id: bill-help, family: help, group: service, kind: service, purpose: service, value: {clv: "1"}, prior: {default: 0.1}}
explore: {start: 0, steady: 0, ramp: 60d}
channels: {app: {kind: inbound}, web: {kind: inbound}}
"#;

#[test]
fn a_late_decision_falls_back_to_the_last_presented_offer() {
    tests::isolate!();
    let dir = tempfile::tempdir().unwrap();
    let playbook = dir.path().join("playbook");
    std::fs::create_dir_all(&playbook).unwrap();
    std::fs::write(playbook.join("all.yaml"), PLAYBOOK).unwrap();
    let (node, client) = start(dir.path(), |options| {
        options.playbook_dir = Some(playbook);
        options.deadline_ms = 2_000;
    });
    let granted = |purpose: &str| json!({"purpose": purpose, "channel": "any", "state": "granted"});
    let consents = json!([granted("marketing"), granted("profiling")]);
    assert_eq!(client.json("PUT", "/v1/customers/ann/consents", &consents).status, 200);
    let decide = |request: Json| client.json("POST", "/v1/customers/ann/decisions", &request);
    let first = decide(json!({"channel": "app", "fallback": true})).json();
    assert_eq!((&first["basis"], &first["items"][0]["offer"]), (&json!("full"), &json!("data-xl")));

    let held = Connection::open(dir.path().join("data/store.db")).unwrap();
    held.execute_batch("begin immediate").unwrap();
    assert_eq!(decide(json!({"channel": "web"})).status, 503);
    let answer = decide(json!({"channel": "Web", "fallback": true}));
    assert_eq!(answer.status, 200);
    let answer = answer.json();
    assert_eq!(answer["basis"], "fallback", "{answer}");
    assert_eq!(answer["understood"], json!([{"field": "channel", "written": "Web", "as": "web"}]));
    let offers: Vec<&Json> = answer["items"].as_array().unwrap().iter().map(|item| &item["offer"]).collect();
    assert_eq!(offers, ["data-xl", "bill-help"]);
    assert_eq!(answer["lineage"]["decision_id"], first["decision_id"]);
    held.execute_batch("rollback").unwrap();

    let response = json!({"decision_id": answer["decision_id"], "offer": "data-xl", "response": "accepted"});
    let refused = client.json("POST", "/v1/customers/ann/responses", &response);
    assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("fallback_decision")));
    assert_eq!(client.metric("node_fallbacks_total"), Some(1.0));
    node.stop().unwrap();
}

#[test]
fn a_request_sets_its_own_deadline() {
    let options = NodeOptions { deadline_ms: 600_000, shard_count: 4, ..test_options() };
    let site = Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options).with_playbook(PLAYBOOK);
    let cluster = site.start(1);
    let client = RawClient(cluster.nodes[0].address());
    let decide = |request: Json| client.json("POST", "/v1/customers/ann/decisions", &request).json();
    assert_eq!(decide(json!({"channel": "app", "deadline_ms": 0}))["code"], "bad_request");
    assert!(decide(json!({"channel": "app", "deadline_ms": u32::MAX}))["decision_id"].is_string());
    let gate = Gate::new();
    site.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    assert_eq!(decide(json!({"channel": "app", "fallback": true, "deadline_ms": 50}))["basis"], "fallback");
    assert_eq!(decide(json!({"channel": "app", "deadline_ms": 50}))["status"], 503);
    gate.open();
    cluster.stop().unwrap();
}

#[test]
fn a_fallback_leaves_out_a_stopped_offer() {
    let options = NodeOptions { deadline_ms: 600_000, shard_count: 4, ..test_options() };
    let site = Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options).with_playbook(PLAYBOOK);
    let cluster = site.start(1);
    let client = RawClient(cluster.nodes[0].address());
    let decide = |request: Json| client.json("POST", "/v1/customers/ann/decisions", &request).json();
    let granted = |purpose: &str| json!({"purpose": purpose, "channel": "any", "state": "granted"});
    client.json("PUT", "/v1/customers/ann/consents", &json!([granted("marketing"), granted("profiling")]));
    assert_eq!(decide(json!({"channel": "app"}))["items"][0]["offer"], "data-xl");

    let gate = Gate::new();
    site.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    let fallback_offers = || {
        let fallback = decide(json!({"channel": "web", "fallback": true, "deadline_ms": 1_000}));
        assert_eq!(fallback["basis"], "fallback", "{fallback}");
        Vec::from_iter(fallback["items"].as_array().unwrap().iter().map(|item| item["offer"].clone()))
    };
    assert!(fallback_offers().contains(&json!("bill-help")));

    for offer in ["data-xl", "bill-help"] {
        let stop = json!({"scope": "offer", "id": offer, "stop": true, "reason": "wrong price"});
        assert_eq!(client.json("POST", "/v1/holds", &stop).status, 200);
    }
    assert_eq!(fallback_offers(), [Json::Null; 0]);
    gate.open();
    cluster.stop().unwrap();
}
