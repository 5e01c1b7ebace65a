//! What became of a message or a decision, asked of a real node by its id alone; and what an erasure reaches outside the store.

use crate::harness::{Gateway, GatewayResponse, Home, Node, rapport, until};
use serde_json::{Value as Json, json};

fn home(gateway: &Gateway) -> Home {
    let home = Home::new();
    let text = format!(
        r#"
tenant: {{zone: UTC, currency: EUR}}
kpi: {{active: clv}}
tags: [{{id: age, type: int}}]
events: [{{type: test.begin}}]
offers:
  - id: more-data
    purpose: marketing
    value: {{clv: "240"}}
    channels: [sms, pilot, app]
    content: {{sms: {{text: "More data"}}, pilot: {{text: "More data"}}, app: {{title: "More data"}}}}
explore: {{start: 0, steady: 0, ramp: 1d}}
channels:
  sms: {{kind: webhook, url: "{}", timeout: 1s, retry_first: 2s, retry_most: 2s}}
  pilot: {{kind: file, path: pilot.ndjson}}
  app: {{kind: inbound}}
journeys:
  - id: welcome
    purpose: service
    entry: {{on: test.begin}}
    steps:
      - {{id: hello, message: {{channel: sms, purpose: service, content: hello}}, then: rest}}
      - {{id: rest, wait: {{for: 30d}}, then: end}}
"#,
        gateway.url("sms")
    );
    let dir = home.path().join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), text).unwrap();
    home.with_playbook(dir)
}

fn deliver(node: &Node, customer: &str, channel: &str) -> Json {
    let decision_request =
        json!({"channel": channel, "direction": "outbound", "purpose": "marketing", "deliver": true});
    let decision = node.client().decide(customer, &decision_request).ok();
    assert!(decision["items"][0]["contact_id"].is_string(), "{decision}");
    decision
}

fn explain(node: &Node, customer: &str, id: &str) -> Json {
    rapport(&["customer", "explain", customer, id, "--json", "--server", node.server()])
        .assert_success()
        .json()
}

fn events(trace: &Json) -> Vec<&str> {
    trace["steps"].as_array().unwrap().iter().map(|step| step["event"].as_str().unwrap()).collect()
}

#[test]
fn a_message_is_explained_from_its_decision_to_its_answer_by_either_id() {
    let gateway = Gateway::new();
    let home = home(&gateway);
    let node = home.start();
    node.client().grant("ann");
    gateway.set_response(GatewayResponse::Status(503));
    let decision = deliver(&node, "ann", "sms");
    let contact = decision["items"][0]["contact_id"].as_str().unwrap();
    let waits = until("an attempt to fail at the gateway", || {
        let trace = explain(&node, "ann", contact);
        (trace["message"]["waiting"]["last_error"] == "the gateway answered 503").then_some(trace)
    });
    assert_eq!(events(&waits), ["not_taken"], "{waits}");
    gateway.set_response(GatewayResponse::Status(200));
    until("the message to be sent", || {
        (node.client().view("ann")["contacts"][0]["state"] == "sent").then_some(())
    });
    for response in ["delivered", "accepted"] {
        let response_body = json!({"contact_id": contact, "response": response});
        assert_eq!(node.client().respond("ann", &response_body).ok()["applied"], true);
    }
    let by_contact = explain(&node, "ann", contact);
    assert_eq!(events(&by_contact), ["not_taken", "sent", "delivered", "accepted"], "{by_contact}");
    assert!(by_contact["steps"].as_array().unwrap().iter().all(|step| step["at"].is_string()));
    assert_eq!(by_contact["message"]["answer"], "accepted");
    assert_eq!(by_contact["decision"]["decision_id"], decision["decision_id"]);
    assert_eq!(by_contact["decision"]["replay_matches"], true);
    assert_eq!(by_contact["decision"]["candidates"][0]["stage"], "shown");
    assert_eq!(explain(&node, "ann", decision["decision_id"].as_str().unwrap()), by_contact);
    let text =
        rapport(&["customer", "explain", "ann", contact, "--server", node.server()]).assert_success().stdout;
    let first = text.lines().next().unwrap();
    assert!(
        first.starts_with("ann got more-data by sms, sent ") && first.ends_with(", and accepted."),
        "{text}"
    );
    let unknown = node.client().get("/v1/customers/ann/explain/c-none");
    assert_eq!((unknown.status, unknown.json()["code"].as_str()), (404, Some("unknown_id")));
    // Everything is still known after a restart.
    node.kill();
    let node = home.start();
    assert_eq!(events(&explain(&node, "ann", contact)), events(&by_contact));
}

#[test]
fn journey_messages_and_impressions_are_explained() {
    let gateway = Gateway::new();
    let home = home(&gateway);
    let node = home.start();
    let begin =
        json!({"specversion": "1.0", "id": "1", "source": "/test", "type": "test.begin", "subject": "bob"});
    assert_eq!(node.client().send_event(&begin).rejected, 0);
    let contact = until("the journey's text to be sent", || {
        let listed = node.client().view("bob")["contacts"][0].clone();
        (listed["state"] == "sent").then(|| listed["contact_id"].as_str().unwrap().to_owned())
    });
    let trace = explain(&node, "bob", &contact);
    let message = &trace["message"];
    assert_eq!(
        (&message["from"], &message["journey"], &message["step"], &message["offer"]),
        (&json!("journey"), &json!("welcome"), &json!("hello"), &Json::Null),
        "{trace}"
    );
    assert!(trace["decision"].is_null() && trace["unexplained"].is_string(), "{trace}");

    node.client().grant("bob");
    let shown = node.client().decide("bob", &json!({"channel": "app"})).ok();
    let id = shown["decision_id"].as_str().unwrap();
    let response_body = json!({"decision_id": id, "offer": "more-data", "response": "rejected"});
    assert_eq!(node.client().respond("bob", &response_body).ok()["applied"], true);
    let trace = explain(&node, "bob", id);
    assert_eq!((&trace["message"], events(&trace)), (&Json::Null, vec!["rejected"]), "{trace}");
    assert_eq!(trace["steps"][0]["detail"], "more-data");
}

#[test]
fn erasure_covers_a_file_channels_output() {
    let gateway = Gateway::new();
    let home = home(&gateway);
    let node = home.start();
    let file = home.path().join("data/pilot.ndjson");
    for customer in ["ann", "bob"] {
        node.client().grant(customer);
        deliver(&node, customer, "pilot");
    }
    let before = until("both lines to be written", || {
        std::fs::read_to_string(&file).ok().filter(|text| text.lines().count() == 2)
    });
    assert!(before.contains("\"ann\""), "{before}");
    rapport(&["customer", "erase", "ann", "--yes", "--server", node.server()]).assert_success();
    let after = std::fs::read_to_string(&file).unwrap();
    assert!(
        !after.contains("\"ann\"") && after.contains("\"bob\"") && after.len() == before.len(),
        "{after}"
    );
}
