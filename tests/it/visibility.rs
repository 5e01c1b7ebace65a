//! An acknowledged event is visible to the next decision (I10).
//!
//! The value of the offer `echo` is the tag that the last event set, so each decision reveals the state that it read.

use crate::harness::{Client, Home, event};
use serde_json::json;

/// Concurrent customers, and the rounds of event and decision for each.
const CUSTOMERS: i64 = 16;
const ROUNDS: i64 = 30;

#[test]
fn the_next_decision_knows_every_acknowledged_event() {
    let home = Home::new();
    let node = home.start();
    std::thread::scope(|scope| {
        for customer in 0..CUSTOMERS {
            let client = node.client().clone();
            scope.spawn(move || send_and_decide(&client, customer));
        }
    });
}

/// Steps differ from round to round and between customers: neither an old answer nor another's can pass.
fn send_and_decide(client: &Client, number: i64) {
    let customer = format!("c{number}");
    client.grant(&customer);
    for round in 1..=ROUNDS {
        let step = round * CUSTOMERS + number;
        let received = client.send_event(&event(&format!("e{round}"), &customer, step));
        assert_eq!(received.accepted, 1);
        let channel = ["app", "desk", "sms"][usize::try_from(round % 3).unwrap()];
        let decision = client.decide(&customer, &json!({"channel": channel})).ok();
        let items = decision["items"].as_array().unwrap();
        let echo = items.iter().find(|item| item["offer"] == "echo").expect("echo is offered");
        assert_eq!(echo["value"].as_f64(), Some(step as f64), "{customer}, round {round}");
    }
}
