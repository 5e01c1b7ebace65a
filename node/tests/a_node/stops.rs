//! A stop takes an offer out of every channel, and its wrong price never comes back.

use crate::access::{ADMIN, call_with_token, code, start_with_auth, token};
use crate::fixture::{Setup, empty_site};
use crate::opt_outs::site::HOUR;
use crate::{Json, json};
use node::harness::test_options;
use tests::harness::{until, wait_until};

const PLAYBOOK: &str = "
tags: [{id: age, type: int}]
events: [{type: topup}]
explore: {start: 0, steady: 0, ramp: 1d}
channels: {app: {kind: inbound}, crm: {kind: file, path: orders.ndjson}}
offers:
  - {id: news, kind: info, title: News, value: {clv: 1}}
  - {id: pass, purpose: service, price: 3, value: {clv: 9}, order: book}
  - {id: bonus, purpose: service, value: {clv: 5}, order: book, accepted_by: {event: topup, within: 3d}}
orders: [{id: book, to: crm, data: {offer: c.offer, price: c.price}}]
";

fn start(nodes: usize) -> Setup {
    let setup = Setup::start(empty_site(test_options()), nodes);
    setup.publish(PLAYBOOK);
    setup
}

/// Repeats the call until a node applies it.
fn post(setup: &Setup, path: &str, body: &Json) -> Json {
    until(path, || {
        let reply = setup.client().json("POST", path, body);
        assert!(reply.status == 200 || reply.status >= 429, "{}", reply.json());
        (reply.status == 200).then(|| reply.json())
    })
}

fn decide(setup: &Setup, customer: &str) -> Json {
    post(setup, &format!("/v1/customers/{customer}/decisions"), &json!({"channel": "app"}))
}

fn accept(setup: &Setup, customer: &str, decision: &Json) -> Json {
    let body = json!({"decision_id": decision["decision_id"], "offer": "pass", "response": "accepted"});
    post(setup, &format!("/v1/customers/{customer}/responses"), &body)
}

fn has_pass(decision: &Json) -> bool {
    decision["items"].as_array().unwrap().iter().any(|item| item["offer"] == "pass")
}

fn stop(setup: &Setup, offer: &str) {
    post(setup, "/v1/holds", &json!({"scope": "offer", "id": offer, "stop": true, "reason": "wrong price"}));
}

fn resume(setup: &Setup, offer: &str) {
    assert_eq!(setup.client().send("DELETE", &format!("/v1/holds/stop:{offer}"), &[], b"").status, 200);
    setup.site.clock.advance(HOUR);
}

fn sent_orders(setup: &Setup) -> Vec<Json> {
    setup.cluster.settle().unwrap();
    let text = std::fs::read_to_string(setup.site.dir.path().join("n0/orders.ndjson")).unwrap_or_default();
    text.lines().map(|line| serde_json::from_str::<Json>(line).unwrap()["data"].take()).collect()
}

#[test]
fn nobody_buys_at_the_old_price_during_or_after_a_stop() {
    let mut setup = start(1);
    let [ann, bob] = ["ann", "bob"].map(|customer| decide(&setup, customer));
    assert!(has_pass(&ann));

    stop(&setup, "pass");
    let during = decide(&setup, "cy");
    assert!(!has_pass(&during) && !has_pass(&decide(&setup, "ann")), "{during}");
    let withheld =
        during["withheld"].as_array().unwrap().iter().find(|group| group["code"] == "offer_stopped");
    assert_eq!(withheld.unwrap()["holds"][0]["reason"], "wrong price", "{during}");
    assert_eq!(accept(&setup, "ann", &ann)["code"], "offer_stopped");

    setup.publish(&PLAYBOOK.replace("price: 3,", "price: 30,"));
    resume(&setup, "pass");
    setup.restart(0);
    assert_eq!(accept(&setup, "bob", &bob)["code"], "offer_stopped");
    assert_eq!(sent_orders(&setup), [Json::Null; 0]);

    let again = decide(&setup, "bob");
    assert_eq!(accept(&setup, "bob", &again)["applied"], true, "{again}");
    wait_until("the order leaves", || !sent_orders(&setup).is_empty());
    assert_eq!(sent_orders(&setup)[0]["price"].as_f64(), Some(30.0));

    for (customer, decision) in [("ann", ann), ("cy", during), ("bob", again)] {
        let path =
            format!("/v1/customers/{customer}/decisions/{}", decision["decision_id"].as_str().unwrap());
        assert_eq!(setup.client().get(&path).json()["replay_matches"], true, "{customer}");
    }
    setup.cluster.stop().unwrap();
}

#[test]
fn a_text_that_was_corrected_before_the_stop_stays_refused() {
    let setup = start(1);
    let ann = decide(&setup, "ann");
    setup.site.clock.advance(HOUR);
    setup.publish(&PLAYBOOK.replace("price: 3,", "price: 3, title: Three euros,"));
    setup.cluster.catch_up().unwrap();
    setup.site.clock.advance(HOUR);
    let bob = decide(&setup, "bob");

    stop(&setup, "pass");
    resume(&setup, "pass");
    assert_eq!(accept(&setup, "ann", &ann)["code"], "offer_stopped");
    assert_eq!(accept(&setup, "bob", &bob)["applied"], true);
}

#[test]
fn what_was_shown_with_another_text_or_price_stays_refused_also_without_orders_and_after_a_second_stop() {
    let without_orders = &PLAYBOOK[..PLAYBOOK.find("  - {id: bonus").unwrap()].replace(", order: book", "");
    for (before, correction) in [(PLAYBOOK, "price: 3, title: Three euros,"), (without_orders, "price: 30,")]
    {
        let setup = start(1);
        setup.publish(before);
        let [ann, bob] = ["ann", "bob"].map(|customer| decide(&setup, customer));
        stop(&setup, "pass");
        setup.publish(&before.replace("price: 3,", correction));
        resume(&setup, "pass");
        assert_eq!(accept(&setup, "ann", &ann)["code"], "offer_stopped", "{correction}");

        let again = decide(&setup, "ann");
        stop(&setup, "pass");
        resume(&setup, "pass");
        assert_eq!(accept(&setup, "bob", &bob)["code"], "offer_stopped", "{correction}");
        assert_eq!(accept(&setup, "ann", &again)["applied"], true, "{correction}");
        setup.cluster.stop().unwrap();
    }
}

#[test]
fn a_stop_by_mistake_loses_neither_a_presentation_nor_a_reward() {
    let setup = start(1);
    let shown = decide(&setup, "ann");
    let seen = json!({"decision_id": shown["decision_id"], "offer": "bonus", "response": "seen"});
    post(&setup, "/v1/customers/ann/responses", &seen);
    stop(&setup, "pass");
    stop(&setup, "bonus");

    let topup = json!({"specversion": "1.0", "id": "1", "source": "shop", "type": "topup", "subject": "ann"});
    assert_eq!(post(&setup, "/v1/events", &topup)["accepted"], 1);
    assert_eq!(sent_orders(&setup), [Json::Null; 0]);

    resume(&setup, "pass");
    assert_eq!(accept(&setup, "ann", &shown)["applied"], true);
    setup.site.clock.advance(HOUR * 24 * 20);
    assert!(sent_orders(&setup).iter().all(|order| order["offer"] == "pass"));

    resume(&setup, "bonus");
    wait_until("the reward leaves", || sent_orders(&setup).iter().any(|order| order["offer"] == "bonus"));
    setup.cluster.stop().unwrap();
}

#[test]
fn a_stop_holds_on_three_nodes_while_one_restarts() {
    let mut setup = start(3);
    setup.cluster.catch_up().unwrap();
    let customers = Vec::from_iter((0..30).map(|number| format!("c{number}")));
    let shown = Vec::from_iter(customers.iter().map(|customer| decide(&setup, customer)));
    assert!(shown.iter().all(has_pass));

    stop(&setup, "pass");
    setup.restart(2);
    wait_until("the stop has reached all customers", || {
        customers.iter().all(|customer| !has_pass(&decide(&setup, customer)))
    });
    for (customer, decision) in customers.iter().zip(&shown) {
        assert_eq!(accept(&setup, customer, decision)["code"], "offer_stopped");
    }
    setup.cluster.stop().unwrap();
}

#[test]
fn a_marketer_may_stop_an_offer_but_not_resume_it() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let secret_of = |role: &str| token(&client, &json!({"name": role, "role": role})).1;
    let [marketer, agent] = ["marketer", "agent"].map(secret_of);
    let hold = |secret: &str, body: Json| call_with_token(&client, secret, "POST", "/v1/holds", &body);
    let stop = || json!({"scope": "offer", "id": "pass", "stop": true, "reason": "wrong price"});

    assert_eq!(hold(&agent, stop()).status, 403);
    assert_eq!(code(&hold(ADMIN, json!({"scope": "all", "stop": true, "reason": "panic"}))), "bad_hold");
    assert_eq!(hold(&marketer, stop()).status, 200);
    assert_eq!(call_with_token(&client, &marketer, "DELETE", "/v1/holds/stop:pass", &Json::Null).status, 403);
    node.stop().unwrap();
}
