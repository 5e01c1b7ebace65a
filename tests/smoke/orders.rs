//! Orders over real processes: a yes reaches the system that does what was promised, once, and its answer reaches the customer.

use crate::harness::{Client, Gateway, GatewayResponse, Home, Node, rapport, until};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

fn playbook(crm: &Gateway) -> String {
    format!(
        r#"
tags: [{{id: phone, type: string}}]
events: [{{type: test.leaves}}]
channels:
  app: {{kind: inbound}}
  sms: {{kind: file, path: sms.ndjson}}
  crm: {{kind: webhook, url: "{}", timeout: 1s, retry_first: 2s, retry_most: 2s}}
orders:
  - {{id: book-pass, to: crm, data: {{phone: t.phone, price: c.price}}}}
  - {{id: keep-number, to: crm}}
offers: [{{id: pass, title: A pass, purpose: service, price: 4.9, value: {{clv: 1}}, channels: [app], order: book-pass}}]
journeys:
  - id: stay
    purpose: service
    entry: {{on: test.leaves}}
    steps:
      - {{id: stop, order: keep-number, then: stays, else: gone}}
      - {{id: stays, message: {{channel: sms, purpose: service, content: {{text: Your number stays}}}}, then: end}}
      - {{id: gone, message: {{channel: sms, purpose: service, content: {{text: Please call us}}}}, then: end}}
"#,
        crm.url("crm")
    )
}

fn home_with(crm: &Gateway) -> Home {
    let home = Home::new();
    let dir = home.path().join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), playbook(crm)).unwrap();
    home.with_playbook(dir)
}

fn accept(client: &Client, customer: &str) -> Json {
    let decision = client.decide(customer, &json!({"channel": "app"})).ok();
    let yes = json!({"decision_id": decision["decision_id"], "offer": "pass", "response": "accepted"});
    let response = client.respond(customer, &yes).ok();
    let again = client.respond(customer, &yes).ok();
    assert_eq!(again["order"]["order_id"], response["order"]["order_id"], "{again}");
    response["order"].clone()
}

fn leaves(node: &Node, customer: &str) {
    let event = json!({
        "specversion": "1.0", "id": customer, "source": "/test", "type": "test.leaves", "subject": customer
    });
    assert_eq!(node.client().send_event(&event).rejected, 0);
}

fn only_order(node: &Node, customer: &str) -> Json {
    let orders = node.client().view(customer)["orders"].clone();
    assert_eq!(orders.as_array().map(Vec::len), Some(1), "{orders}");
    orders[0].clone()
}

fn in_state(node: &Node, customer: &str, state: &str) -> Json {
    until(state, || Some(only_order(node, customer)).filter(|order| order["state"] == state))
}

/// Killed while orders are on their way, refused and taken: each leaves under one key, and none is lost.
#[test]
fn every_acceptance_places_one_order_despite_kills() {
    let crm = Gateway::new();
    let home = home_with(&crm);
    let mut node = home.start();
    let customers: Vec<String> = (0..24).map(|number| format!("c{number:02}")).collect();
    let mut made = BTreeMap::new();
    for (answer, part) in [GatewayResponse::Status(503), GatewayResponse::Hold, GatewayResponse::Status(200)]
        .into_iter()
        .zip(customers.chunks(8))
    {
        crm.set_response(answer);
        for customer in part {
            made.insert(customer.clone(), accept(node.client(), customer)["order_id"].clone());
        }
        node.kill();
        node = home.start();
    }
    for customer in &customers {
        let order = in_state(&node, customer, "taken");
        assert_eq!(order["order_id"], made[customer], "{order}");
    }
    let received = crm.received();
    for customer in &customers {
        let mine: Vec<_> = received.iter().filter(|post| post.body["customer"] == **customer).collect();
        assert!(
            !mine.is_empty() && mine.iter().all(|post| *post.key == made[customer]),
            "{customer}: {mine:?}"
        );
        assert_eq!(
            (&mine[0].body["order"], &mine[0].body["data"]),
            (&json!("book-pass"), &json!({"price": 4.9}))
        );
    }
}

#[test]
fn the_result_of_an_order_reaches_the_customer() {
    let crm = Gateway::new();
    let home = home_with(&crm);
    let node = home.start();
    let has_received = |customer: &str, text: &str| {
        until("the text", || {
            let view = node.client().view(customer);
            let sent_text =
                view["contacts"].as_array().unwrap().first().map(|contact| contact["text"].clone());
            sent_text.filter(|sent_text| *sent_text == json!(text))
        });
    };
    crm.set_response(GatewayResponse::Body(r#"{"state": "done", "ticket": 7}"#));
    leaves(&node, "ann");
    has_received("ann", "Your number stays");
    crm.set_response(GatewayResponse::Body(r#"{"state": "failed", "reason": "it has left already"}"#));
    leaves(&node, "bob");
    has_received("bob", "Please call us");
    crm.set_response(GatewayResponse::Status(422));
    leaves(&node, "cid");
    has_received("cid", "Please call us");

    crm.set_response(GatewayResponse::Status(202));
    leaves(&node, "dan");
    let order = in_state(&node, "dan", "taken");
    assert_eq!(node.client().view("dan")["contacts"], json!([]), "nobody knows yet");
    let route = format!("/v1/customers/dan/orders/{}", order["order_id"].as_str().unwrap());
    let done = json!({"state": "done"});
    let response = node.client().json("POST", &route, &done).ok();
    assert_eq!((&response["applied"], &response["state"]), (&json!(true), &json!("done")));
    assert_eq!(node.client().json("POST", &route, &done).ok()["applied"], false);
    has_received("dan", "Your number stays");
    let unknown = node.client().json("POST", "/v1/customers/dan/orders/o-1", &done);
    assert_eq!((unknown.status, &unknown.json()["code"]), (422, &json!("unknown_order")));

    let page = rapport(&["customer", "show", "bob", "--server", node.server()]).assert_success().stdout;
    assert!(page.contains("failed: it has left already"), "{page}");
}
