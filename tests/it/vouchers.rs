//! Vouchers over real processes: who says yes gets a code, nobody gets another's, and an empty pool keeps its promises.

use crate::harness::wait::until;
use crate::harness::{Client, Home, rapport};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
channels: {app: {kind: inbound}, sms: {kind: file, path: sms.ndjson}}
events: [{type: test.films}]
vouchers: [{id: cinema, warn_below: 5}]
orders: [{id: ticket, voucher: cinema}]
offers: [{id: film, title: A film on us, purpose: service, value: {clv: 1}, channels: [app], order: ticket}]
journeys:
  - id: cinema
    purpose: service
    entry: {on: test.films}
    steps:
      - {id: code, order: ticket, then: tell, else: end}
      - {id: tell, message: {channel: sms, purpose: service, content: {text: "Your code is {{ order.code }}"}}, then: end}
"#;

fn accept(client: &Client, customer: &str) -> Json {
    let decision = client.decide(customer, &json!({"channel": "app"})).ok();
    let yes = json!({"decision_id": decision["decision_id"], "offer": "film", "response": "accepted"});
    client.respond(customer, &yes).ok()["order"].clone()
}

fn code_of(client: &Client, customer: &str) -> String {
    until("a code", || client.view(customer)["orders"][0]["code"].as_str().map(str::to_owned))
}

/// Killed while codes are given: each customer has one, and no two have the same.
#[test]
fn everybody_gets_a_code_of_their_own_though_the_node_is_killed() {
    let home = Home::new();
    let dir = home.path().join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), PLAYBOOK).unwrap();
    let home = home.with_playbook(dir);
    let mut node = home.start();
    let codes = home.path().join("codes.csv");
    let lines: Vec<String> = (0..40).map(|number| format!("C-{number:03}")).collect();
    std::fs::write(&codes, format!("Code\r\n{}\r\n", lines.join("\r\n"))).unwrap();
    let add = |server: &str| {
        rapport(&["voucher", "add", "cinema", codes.to_str().unwrap(), "--server", server])
            .assert_success()
            .stdout
    };
    assert!(add(node.server()).contains("40 codes added"));
    assert!(add(node.server()).contains("40 were duplicates"));

    let customers: Vec<String> = (0..40).map(|number| format!("c{number:02}")).collect();
    for (number, customer) in customers.iter().enumerate() {
        let order = accept(node.client(), customer);
        assert_eq!(order["order"], "ticket", "{order}");
        if number % 8 == 7 {
            node.kill();
            node = home.start();
        }
    }
    let given: BTreeSet<String> = customers.iter().map(|customer| code_of(node.client(), customer)).collect();
    assert_eq!(given, lines.into_iter().collect(), "each code once");

    // The pool is empty: a promise waits, and is kept when there are codes again.
    let waits = accept(node.client(), "late");
    assert_eq!((&waits["state"], &waits["code"]), (&json!("waiting"), &Json::Null));
    let listing = rapport(&["voucher", "list", "--server", node.server()]).assert_success().stdout;
    assert!(listing.contains("empty"), "{listing}");
    std::fs::write(&codes, "C-100\nC-101\n").unwrap();
    add(node.server());
    assert!(code_of(node.client(), "late").starts_with("C-10"));

    let event =
        json!({"specversion": "1.0", "id": "1", "source": "/test", "type": "test.films", "subject": "fan"});
    assert_eq!(node.client().send_event(&event).rejected, 0);
    let code = code_of(node.client(), "fan");
    until("the text", || {
        let text = node.client().view("fan")["contacts"][0]["text"].clone();
        (text == json!(format!("Your code is {code}"))).then_some(())
    });
}
