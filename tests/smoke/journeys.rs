//! Journeys over real processes: the node is killed again and again while customers are on their way, and yet every step has its
//! effect once and every timer fires.

use crate::harness::{Gateway, GatewayResponse, Home, Node, until};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// Each customer gets three messages, with waits between them.
fn playbook(gateway: &Gateway) -> String {
    format!(
        r#"
tenant: {{zone: UTC, currency: EUR}}
kpi: {{active: clv}}
tags: [{{id: age, type: int}}, {{id: told, type: bool}}]
events: [{{type: test.begin}}, {{type: test.answer}}]
offers: [{{id: none, value: {{clv: "1"}}, channels: [app]}}]
channels: {{sms: {{kind: webhook, url: "{}", timeout: 1s, retry_first: 2s, retry_most: 2s, in_flight: 4}}, app: {{kind: inbound}}}}
journeys:
  - id: talk
    purpose: service
    entry: {{on: test.begin}}
    steps:
      - {{id: one, message: {{channel: sms, purpose: service, content: one}}, then: rest}}
      - {{id: rest, wait: {{for: 2s}}, then: two}}
      - {{id: two, message: {{channel: sms, purpose: service, content: two}}, then: listen}}
      - {{id: listen, wait: {{event: test.answer, timeout: 2s}}, then: end, else: three}}
      - {{id: three, message: {{channel: sms, purpose: service, content: three}}, then: note}}
      - {{id: note, set_tag: {{told: true}}, then: end}}
"#,
        gateway.url("sms")
    )
}

/// The messages sent to each customer so far, with their idempotency keys.
fn received_messages(gateway: &Gateway) -> BTreeMap<String, BTreeSet<(String, String)>> {
    let mut messages: BTreeMap<String, BTreeSet<(String, String)>> = BTreeMap::new();
    for post in gateway.received() {
        let text = |field: &str| post.body[field].as_str().unwrap().to_owned();
        messages.entry(text("customer")).or_default().insert((text("content"), post.key));
    }
    messages
}

fn count_sent(gateway: &Gateway, content: &str) -> usize {
    received_messages(gateway).values().flatten().filter(|(known, _)| known == content).count()
}

fn begin(node: &Node, customer: &str) {
    let event = json!({
        "specversion": "1.0", "id": format!("begin {customer}"), "source": "/test", "type": "test.begin", "subject": customer
    });
    assert_eq!(node.client().send_event(&event).rejected, 0);
}

#[test]
fn every_step_has_its_effect_once_and_every_timer_fires_though_the_node_is_killed() {
    let gateway = Gateway::new();
    let home = Home::new();
    let dir = home.path().join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), playbook(&gateway)).unwrap();
    let home = home.with_playbook(dir);
    let customers: Vec<String> = (0..40).map(|number| format!("c{number:02}")).collect();
    let mut node = home.start();
    customers.iter().for_each(|customer| begin(&node, customer));
    // Killed in the middle of each round of messages: some have left, some are on their way, some wait.
    for content in ["one", "two", "three"] {
        until("some to be told", || (count_sent(&gateway, content) > 3).then_some(()));
        node.kill();
        node = home.start();
    }
    // A duplicate event starts no second journey.
    customers.iter().for_each(|customer| begin(&node, customer));
    for customer in &customers {
        let view: Json = until("the journey to end", || {
            let view = node.client().view(customer);
            let sent = view["contacts"]
                .as_array()
                .unwrap()
                .iter()
                .filter(|contact| contact["state"] == "sent")
                .count();
            (view["journeys"] == json!([]) && sent == 3).then_some(view)
        });
        assert_eq!(view["contacts"].as_array().unwrap().len(), 3, "{view}");
        assert_eq!(view["tags"]["told"]["value"], true, "{view}");
        let received = &received_messages(&gateway)[customer];
        let contents: Vec<&str> = received.iter().map(|(content, _)| content.as_str()).collect();
        assert_eq!(contents, ["one", "three", "two"], "each under one key: {received:?}");
    }
}

/// Updates about an order arrive in sequence, despite gateway errors and a node crash.
#[test]
fn delivered_never_arrives_before_packed() {
    let gateway = Gateway::new();
    let home = Home::new();
    let dir = home.path().join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    let tells = |what: &str| {
        format!(
            "  - {{id: {what}, purpose: service, entry: {{on: test.{what}}}, steps: [{{id: tell, message: {{channel: sms, purpose: service, \
             content: {what}}}, then: end}}]}}\n"
        )
    };
    let (old, _) = playbook(&gateway)
        .split_once("journeys:")
        .map(|(old, new)| (old.to_owned(), new.to_owned()))
        .unwrap();
    let events = "events: [{type: test.packed}, {type: test.delivered}, ";
    let text = old.replace("events: [", events) + "journeys:\n" + &tells("packed") + &tells("delivered");
    std::fs::write(dir.join("all.yaml"), text).unwrap();
    let home = home.with_playbook(dir);
    let customers: Vec<String> = (0..12).map(|number| format!("c{number:02}")).collect();
    gateway.set_response(GatewayResponse::Status(503));
    let node = home.start();
    for what in ["packed", "delivered"] {
        for customer in &customers {
            let event = json!({
                "specversion": "1.0", "id": format!("{what} {customer}"), "source": "/test", "type": format!("test.{what}"),
                "subject": customer
            });
            assert_eq!(node.client().send_event(&event).rejected, 0);
        }
    }
    until("a few attempts", || (count_sent(&gateway, "packed") > 3).then_some(()));
    assert_eq!(count_sent(&gateway, "delivered"), 0, "it waits for its turn");
    node.kill();
    gateway.set_response(GatewayResponse::Status(200));
    let refused = gateway.received().len();
    let node = home.start();
    until("everybody to be told all", || {
        (count_sent(&gateway, "delivered") == customers.len()).then_some(())
    });
    for customer in &customers {
        let received = gateway.received().split_off(refused);
        let mut contents: Vec<Json> = received
            .into_iter()
            .filter(|post| post.body["customer"] == **customer)
            .map(|post| post.body["content"].clone())
            .collect();
        contents.dedup();
        assert_eq!(contents, ["packed", "delivered"], "{customer}");
    }
    drop(node);
}
