//! An order's result reaches its customer and its operator. For the rules, see `tests/scenarios/order-texts`.

use crate::opt_outs::site::{HOUR, ok};
use crate::{Json, RawClient, json};
use node::harness::TestCluster;
use node::{NodeOptions, TestClock};
use playbook::Timestamp;
use std::sync::Arc;
use storage::{Memory, Store};
use tests::harness::until;

const WITHOUT_PASS: &str = "
edition: 3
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

struct Setup {
    cluster: TestCluster,
    store: Arc<dyn Store>,
    clock: TestClock,
    options: NodeOptions,
    dir: tempfile::TempDir,
}

impl Setup {
    fn start() -> Setup {
        let dir = tempfile::tempdir().unwrap();
        let options = NodeOptions {
            shard_count: 16,
            log: "error".into(),
            deadline_ms: 30_000,
            ..NodeOptions::default()
        };
        let clock = TestClock::at(Timestamp::parse("2031-03-10T12:00:00Z").unwrap());
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let cluster = TestCluster::start(1, dir.path(), &options, &store, &clock).unwrap();

        let setup = Setup { cluster, store, clock, options, dir };
        setup.publish(&format!("{WITHOUT_PASS}{PASS}"));
        setup
    }

    fn client(&self) -> RawClient {
        RawClient(self.cluster.nodes[0].address())
    }

    fn publish(&self, text: &str) {
        let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
        ok(&self.client().json("POST", "/v1/playbooks", &upload));
    }

    fn post(&self, path: &str, body: &Json) -> Json {
        let reply = self.client().json("POST", &format!("/v1/customers/ann/{path}"), body);
        ok(&reply);
        self.cluster.settle().unwrap();
        reply.json()
    }

    /// Returns the order's id.
    fn buy_pass(&self) -> String {
        let decision = self.post("decisions", &json!({"channel": "app"}));
        let acceptance =
            json!({"decision_id": decision["decision_id"], "offer": "pass", "response": "accepted"});
        self.post("responses", &acceptance)["order"]["order_id"].as_str().unwrap().to_owned()
    }

    fn count_confirmations(&self) -> usize {
        let sent = std::fs::read_to_string(self.dir.path().join("n0/sent.ndjson")).unwrap_or_default();
        sent.lines().filter(|line| line.contains("Booked for €3.00.")).count()
    }

    fn advance_days(&self, days: u32) {
        self.clock.advance(HOUR * 24 * days);
        self.cluster.settle().unwrap();
    }

    fn wait_for_attention(&self, expected: &Json) {
        until("the list of problems", || {
            self.cluster.catch_up().unwrap();
            (self.client().get("/v1/attention").json()["items"] == *expected).then_some(())
        });
    }
}

#[test]
fn an_order_in_doubt_needs_attention_until_an_operator_reports_its_result() {
    let setup = Setup::start();
    let order_id = setup.buy_pass();
    let unsent = || setup.client().get("/v1/unsent").json()["unsent"].take();

    setup.advance_days(8);
    let item =
        json!({"kind": "order", "id": "book", "step": null, "total": 1, "failed": 1, "reason": "doubtful"});
    setup.wait_for_attention(&json!([item]));
    assert_eq!(unsent()[0]["contact_id"], order_id);
    assert_eq!(setup.count_confirmations(), 0);

    setup.advance_days(2);
    setup.post(&format!("orders/{order_id}"), &json!({"state": "done"}));
    setup.wait_for_attention(&json!([]));
    assert_eq!(unsent(), json!([]));
    assert_eq!(setup.count_confirmations(), 1);
    setup.cluster.stop().unwrap();
}

#[test]
fn an_order_is_confirmed_after_its_offer_and_its_template_were_removed() {
    let mut setup = Setup::start();
    let order_id = setup.buy_pass();

    setup.publish(WITHOUT_PASS);
    setup.cluster.restart(0, setup.dir.path(), &setup.options, &setup.store, &setup.clock).unwrap();
    setup.post(&format!("orders/{order_id}"), &json!({"state": "done"}));
    assert_eq!(setup.count_confirmations(), 1);
    setup.cluster.stop().unwrap();
}
