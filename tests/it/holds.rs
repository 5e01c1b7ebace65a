//! Holds with real processes: nothing is sent during one, despite restarts and crashes, and released messages are sent once.

use crate::harness::{Client, Gateway, Home, rapport, until};
use crate::outbound::{customer_ids, deliver, grant_all, playbook};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

/// To whom something was sent, each as often as it was.
pub fn received_by(gateway: &Gateway) -> Vec<String> {
    let mut customers: Vec<String> = gateway
        .received()
        .iter()
        .map(|post| post.body["customer"].as_str().expect("a customer").to_owned())
        .collect();
    customers.sort();
    customers
}

/// Waits until the message of each of these has met the hold.
pub fn until_stopped(client: &Client, customers: &[String]) {
    until("every message to have met the hold", || {
        let is_held = |customer: &String| {
            let waiting = client.view(customer)["outbox"]["waiting"][0].clone();
            waiting["last_error"].as_str().is_some_and(|reason| reason.contains("held by ops: wrong price"))
        };
        customers.iter().all(is_held).then_some(())
    });
}

/// Waits until none of these has a message that waits.
pub fn until_settled(client: &Client, customers: &[String]) {
    let waits = |customer: &String| client.view(customer)["outbox"]["waiting"][0].is_object();
    until("every message to be sent or given up", || (!customers.iter().any(waits)).then_some(()));
}

pub fn withdraw(client: &Client, customer: &str) {
    let consents = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn", "at": "2026-02-01T00:00:00Z"}]);
    client.json("PUT", &format!("/v1/customers/{customer}/consents"), &consents).ok();
}

#[test]
fn hold_stops_queued_messages_survives_a_kill_and_releases_them_once() {
    let mut gateway = Gateway::new();
    let home = Home::new();
    let dir = playbook(&gateway.url("sms"), "{kind: inbound}", home.path());
    let home = home.with_playbook(dir);
    let node = home.start();
    let customers = customer_ids(6);
    grant_all(&node, &customers);
    // Nobody listens: what is decided now was certainly not sent when the hold comes.
    gateway.stop();
    for customer in &customers {
        deliver(&node, customer);
    }
    let hold = ["message", "pause", "--channel", "sms", "--reason", "wrong price", "--by", "ops", "--json"];
    let held = rapport(&[&hold[..], &["--server", node.server()]].concat()).assert_success().json();
    assert!(held["hold"] == "channel:sms" && held["in_flight"].is_u64(), "{held}");
    until_stopped(node.client(), &customers);
    gateway.start();

    let waiting =
        rapport(&["message", "waiting", "--json", "--server", node.server()]).assert_success().json();
    let waiting = waiting["waiting"].as_array().expect("a list").clone();
    assert!(
        waiting.len() == customers.len() && waiting.iter().all(|message| message["reason"] == "held"),
        "{waiting:?}"
    );

    // New outbound contacts are refused with the reason. Inbound requests are still served.
    let decision_request =
        json!({"channel": "sms", "direction": "outbound", "purpose": "marketing", "deliver": true});
    let nothing = node.client().decide("c000", &decision_request).ok();
    assert_eq!(nothing["items"], json!([]), "{nothing}");
    let reason =
        nothing["withheld"].as_array().expect("a list").iter().find(|withheld| withheld["code"] == "held");
    let reason = &reason.unwrap_or_else(|| panic!("{nothing}"))["holds"][0];
    assert_eq!((&reason["reason"], &reason["by"]), (&json!("wrong price"), &json!("ops")));
    let shown = node.client().decide("c000", &json!({"channel": "push", "purpose": "marketing"})).ok();
    assert_eq!(shown["items"][0]["offer"], "more-data", "{shown}");

    node.kill();
    let node = home.start();
    let status = rapport(&["cluster", "status", "--server", node.server()]).assert_success().stdout;
    assert!(status.contains("channel:sms") && status.contains("by ops: wrong price"), "{status}");
    assert_eq!(received_by(&gateway), [""; 0], "nothing has left");
    withdraw(node.client(), &customers[0]);
    rapport(&["message", "resume", "channel:sms", "--server", node.server()]).assert_success();
    until_settled(node.client(), &customers);
    assert_eq!(received_by(&gateway), customers[1..], "each once, and nobody without consent");
    assert_eq!(node.client().view(&customers[0])["outbox"]["unsent"][0]["code"], "consent");
}

#[test]
fn invalid_hold_or_release_is_rejected_by_name() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let check = |body: Json, status: u16, code: &str, words: &str| {
        let reply = client.json("POST", "/v1/holds", &body);
        let problem = reply.json();
        assert_eq!((reply.status, &problem["code"]), (status, &json!(code)), "{body}: {problem}");
        assert!(problem["detail"].as_str().expect("a text").contains(words), "{body}: {problem}");
    };
    check(
        json!({"scope": "channel", "id": "smss", "reason": "x"}),
        422,
        "unknown_channel",
        "did you mean sms?",
    );
    check(json!({"scope": "offer", "id": "no-such", "reason": "x"}), 422, "unknown_offer", "no-such");
    check(json!({"scope": "journey", "id": "no-such", "reason": "x"}), 422, "unknown_journey", "no-such");
    check(json!({"scope": "campaign", "id": "no-such", "reason": "x"}), 422, "unknown_campaign", "no-such");
    check(json!({"scope": "channel", "reason": "x"}), 400, "bad_hold", "which channel");
    let all = json!({"scope": "all", "reason": "first", "by": "ann"});
    let first = client.json("POST", "/v1/holds", &all).ok();
    let again = client.json("POST", "/v1/holds", &json!({"scope": "all", "reason": "second"})).ok();
    assert_eq!(
        (&again["reason"], &again["at"]),
        (&first["reason"], &first["at"]),
        "held twice, it is one hold"
    );
    let listed = client.get("/v1/holds").ok();
    let listed: BTreeSet<&str> =
        listed["holds"].as_array().expect("a list").iter().filter_map(|hold| hold["hold"].as_str()).collect();
    assert_eq!(listed, BTreeSet::from(["all"]));
    let wrong = client.send("DELETE", "/v1/holds/al", &[], b"");
    assert_eq!((wrong.status, &wrong.json()["code"]), (404, &json!("unknown_hold")));
    client.send("DELETE", "/v1/holds/all", &[], b"").ok();
    assert_eq!(client.get("/v1/holds").ok()["holds"], json!([]));
}
