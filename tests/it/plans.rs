//! Price plans end to end, across a restart: presented, accepted, rated at any time, cancelled and reconciled.

use crate::harness::{Client, Home, rapport, until};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;

const PLAYBOOK: &str = r#"
tags:
  - {id: gb, type: number}
price_plans:
  - id: own-size
    unit: GB
    volume: {formula: t.gb, step: 0.1, min: 0.5, max: 50}
    price: {formula: "3 + 2.5 * c.volume", step: 0.1, round: up, min: 4.99}
    lasts: 30d
offers:
  - {id: own, purpose: service, value: {clv: 100}, price_plan: own-size, content: {app: {title: "{{ plan.volume }} {{ plan.unit }}"}}}
channels: {app: {kind: inbound}, desk: {kind: inbound}}
billing: {kind: file, path: BILLED}
"#;

fn plan_of(decision: &Json) -> &Json {
    &decision["items"][0]["plan"]
}

fn accept(client: &Client, customer: &str, decision: &Json, response_id: &str) -> Json {
    let yes = json!({"decision_id": decision["decision_id"], "offer": "own", "response": "accepted",
                     "response_id": response_id});
    client.respond(customer, &yes).ok()
}

fn rate(client: &Client, customer: &str, at: &str) -> Json {
    client.get(&format!("/v1/customers/{customer}/plans?at={at}")).ok()
}

#[test]
fn billing_receives_the_agreed_terms_and_the_ledger_adds_up() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let dir = home.path().join("plans");
    fs::create_dir(&dir).expect("made");
    let billed = home.path().join("data/billed.ndjson");
    let path = billed.to_str().expect("text");
    fs::write(dir.join("playbook.yaml"), PLAYBOOK.replace("BILLED", path)).expect("written");
    let dir = dir.to_str().expect("text");
    rapport(&["playbook", "apply", dir, "--server", node.server()]).assert_success();

    client.grant("ann");
    client.tag("ann", &json!({"gb": 2.3})).ok();
    let presented = client.decide("ann", &json!({"channel": "app"})).ok();
    let plan = plan_of(&presented).clone();
    assert_eq!(
        (&plan["volume"], &plan["price_minor"], &presented["items"][0]["price"]),
        (&json!(2.3), &json!(880), &json!(8.8))
    );
    assert_eq!(presented["items"][0]["content"]["title"], "2.3 GB");
    let again = client.decide("ann", &json!({"channel": "desk"})).ok();
    assert_eq!(plan_of(&again), &plan, "the same terms at the desk");
    let explained = client
        .get(&format!("/v1/customers/ann/decisions/{}", again["decision_id"].as_str().expect("an id")))
        .ok();
    assert_eq!(explained["replay_matches"], json!(true), "{explained}");

    let instance = plan["instance"].as_str().expect("a name");
    for _ in 0..2 {
        let answer = accept(client, "ann", &presented, "r1");
        assert_eq!(answer["plan"], json!({"instance": instance, "issued": true, "reason": null}));
    }
    let rated = client.get("/v1/customers/ann/plans").ok();
    assert_eq!(rated["rates"][0]["plan"]["instance"], json!(instance), "{rated}");
    assert_eq!(rate(client, "ann", "2020-01-01T00:00:00Z")["rates"][0]["reason"], "not_begun");
    assert_eq!(rate(client, "ann", "2999-01-01T00:00:00Z")["rates"][0]["reason"], "expired");
    assert_eq!(client.get("/v1/customers/bob/plans").ok()["rates"], json!([]));
    assert_eq!(client.get("/v1/customers/ann/plans?at=soon").status, 400);

    // A merged customer's plans are the survivor's, and the ledger is read under both ids.
    client.grant("bea");
    client.tag("bea", &json!({"gb": 4.0})).ok();
    let hers = client.decide("bea", &json!({"channel": "app"})).ok();
    accept(client, "bea", &hers, "r2");
    let merge = json!({"from": "bea", "merge_id": "m1"});
    client.json("POST", "/v1/customers/ann/merge", &merge).ok();
    let rated = client.get("/v1/customers/ann/plans").ok();
    assert_eq!(rated["rates"][0]["plan"]["instance"], plan_of(&hers)["instance"], "the one that began last");

    // Cancelled by the survivor, it stays cancelled when the two part again, and nobody has the other's.
    let hers = plan_of(&hers)["instance"].as_str().expect("a name").to_owned();
    let result = rapport(&["plan", "cancel", "ann", &hers, "--reason", "moved", "--server", node.server()])
        .assert_success();
    assert!(result.stdout.contains("is cancelled"), "{result:?}");
    client.json("POST", "/v1/customers/ann/unmerge", &json!({"merge_id": "m1"})).ok();
    let of = |customer: &str| client.get(&format!("/v1/customers/{customer}/plans")).ok()["rates"][0].clone();
    assert_eq!((&of("bea")["plan"], &of("bea")["reason"]), (&Json::Null, &json!("cancelled")));
    assert_eq!(of("ann")["plan"]["instance"], json!(instance));
    assert_eq!(
        client.send("DELETE", "/v1/customers/ann/plans/p-none", &[], b"").json()["code"],
        "unknown_plan"
    );

    let node = {
        assert!(node.terminate().success());
        home.start()
    };
    let client = node.client();
    let list = rapport(&["plan", "list", "--json", "--server", node.server()]).assert_success();
    let entries: Vec<Json> =
        list.stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let mut kinds: Vec<_> =
        entries.iter().map(|entry| (entry["customer"].as_str(), entry["entry"].as_str())).collect();
    kinds.sort_unstable();
    let expected =
        [(Some("ann"), Some("cancelled")), (Some("ann"), Some("issued")), (Some("bea"), Some("issued"))];
    assert_eq!(kinds, expected, "{entries:?}");
    assert!(list.stderr.contains("3 entries of 2 customers"), "{list:?}");
    // Billing received every entry under its key, in per-customer order.
    let billing_events = until("billing has heard all", || {
        let lines = fs::read_to_string(&billed).unwrap_or_default();
        let billing_events: Vec<Json> =
            lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        let keys: BTreeSet<&str> = billing_events.iter().filter_map(|event| event["key"].as_str()).collect();
        (keys.len() == 3).then_some(billing_events)
    });
    let mut received: Vec<_> = billing_events
        .iter()
        .map(|event| (event["instruction"]["customer"].as_str(), event["instruction"]["entry"].as_str()))
        .collect();
    received.sort_unstable();
    received.dedup();
    assert_eq!(received, expected);
    let ann_events: Vec<_> =
        billing_events.iter().filter(|event| event["instruction"]["customer"] == "ann").collect();
    assert_eq!(ann_events[0]["instruction"]["plan"]["instance"], json!(instance), "issued first");
    until("nothing to wait for billing", || {
        client.get("/v1/customers/ann/plans").ok()["billing"].is_null().then_some(())
    });
    let shown = rapport(&["plan", "show", "ann", "--server", node.server()]).assert_success();
    assert!(shown.stdout.contains("2.3") && shown.stdout.contains("8.80 EUR"), "{shown:?}");
    assert_eq!(client.get("/v1/plans?cursor=3131").json()["code"], "bad_cursor");
    let export = client.get("/v1/customers/ann/export").ok();
    assert_eq!(export["plans"].as_array().map(Vec::len), Some(2), "{}", export["plans"]);

    // Erasure leaves nothing behind.
    let receipt = client.send("DELETE", "/v1/customers/ann", &[], b"").ok();
    assert_eq!(receipt["removed"]["plans"], json!(2), "{receipt}");
    let left = client.get("/v1/plans").ok();
    assert_eq!(left["entries"].as_array().map(Vec::len), Some(1), "{left}");
}
