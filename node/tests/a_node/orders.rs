//! An order's result reaches its customer and its operator. For the rules, see `tests/scenarios/order-texts`.

use crate::fixture::{Setup, empty_site};
use crate::opt_outs::site::{HOUR, ok};
use crate::{Json, json};
use node::harness::test_options;
use tests::harness::until;

const WITHOUT_PASS: &str = "
tags: [{id: age, type: int}]
channels: {app: {kind: inbound}, push: {kind: file, path: sent.ndjson}, crm: {kind: file, path: orders.ndjson}}
offers:
  - {id: news, kind: info, title: News, value: {clv: 1}}
";
const PASS: &str = "  - {id: pass, purpose: service, price: 3, value: {clv: 9}, order: book,
     on_done: {channel: push, content: {text: booked}}}
texts: [{id: booked, default: 'Booked for {{ order.price | money }}.'}]
orders: [{id: book, to: crm, data: {price: c.price}}]
";

fn start() -> Setup {
    let setup = Setup::start(empty_site(test_options()), 1);
    setup.publish(&format!("{WITHOUT_PASS}{PASS}"));
    setup
}

fn post(setup: &Setup, path: &str, body: &Json) -> Json {
    let reply = setup.client().json("POST", &format!("/v1/customers/ann/{path}"), body);
    ok(&reply);
    setup.cluster.settle().unwrap();
    reply.json()
}

/// Returns the order's id.
fn buy_pass(setup: &Setup) -> String {
    let decision = post(setup, "decisions", &json!({"channel": "app"}));
    let acceptance = json!({"decision_id": decision["decision_id"], "offer": "pass", "response": "accepted"});
    post(setup, "responses", &acceptance)["order"]["order_id"].as_str().unwrap().to_owned()
}

fn count_confirmations(setup: &Setup) -> usize {
    let sent = std::fs::read_to_string(setup.site.dir.path().join("n0/sent.ndjson")).unwrap_or_default();
    sent.lines().filter(|line| line.contains("Booked for €3.00.")).count()
}

fn advance_days(setup: &Setup, days: u32) {
    setup.site.clock.advance(HOUR * 24 * days);
    setup.cluster.settle().unwrap();
}

fn wait_for_attention(setup: &Setup, expected: &Json) {
    until("the list of problems", || {
        setup.cluster.catch_up().unwrap();
        (setup.client().get("/v1/attention").json()["items"] == *expected).then_some(())
    });
}

#[test]
fn an_order_in_doubt_needs_attention_until_an_operator_reports_its_result() {
    let setup = start();
    let order_id = buy_pass(&setup);
    let unsent = || setup.client().get("/v1/unsent").json()["unsent"].take();

    advance_days(&setup, 8);
    let item =
        json!({"kind": "order", "id": "book", "step": null, "total": 1, "failed": 1, "reason": "doubtful"});
    wait_for_attention(&setup, &json!([item]));
    assert_eq!(unsent()[0]["contact_id"], order_id);
    assert_eq!(count_confirmations(&setup,), 0);

    advance_days(&setup, 2);
    post(&setup, &format!("orders/{order_id}"), &json!({"state": "done"}));
    wait_for_attention(&setup, &json!([]));
    assert_eq!(unsent(), json!([]));
    assert_eq!(count_confirmations(&setup,), 1);
    setup.cluster.stop().unwrap();
}

#[test]
fn an_order_is_confirmed_after_its_offer_and_its_template_were_removed() {
    let mut setup = start();
    let order_id = buy_pass(&setup);

    setup.publish(WITHOUT_PASS);
    setup.restart(0);
    post(&setup, &format!("orders/{order_id}"), &json!({"state": "done"}));
    assert_eq!(count_confirmations(&setup,), 1);
    setup.cluster.stop().unwrap();
}
