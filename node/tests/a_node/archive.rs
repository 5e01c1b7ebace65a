//! Customers keep their journey version and the terms of a removed offer, whatever is published later.

use crate::opt_outs::site::{HOUR, ok};
use crate::{Json, RawClient, counts, json};
use node::harness::TestCluster;
use node::{NodeOptions, TestClock};
use node_playbooks::Playbooks;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use std::sync::Arc;
use storage::faulty::{Fault, Faulty, Operation};
use storage::{Activation, Memory, Store, StoreError};

const TIMED: &str = "wait: {for: 1d}";
const ON_PAYMENT: &str = "wait: {event: paid}";

/// A standalone node whose playbooks have one journey: a wait, then a message.
struct Setup {
    cluster: TestCluster,
    faults: Arc<Faulty>,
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
        let faults = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let store: Arc<dyn Store> = faults.clone();
        let cluster = TestCluster::start(1, dir.path(), &options, &store, &clock).unwrap();
        Setup { cluster, faults, store, clock, options, dir }
    }

    fn client(&self) -> RawClient {
        RawClient(self.cluster.nodes[0].address())
    }

    fn publish(&self, text: &str) {
        let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
        ok(&self.client().json("POST", "/v1/playbooks", &upload));
    }

    /// Stores and records a playbook as release 0.2 does, without the archive. It is active after a restart.
    fn publish_unarchived(&self, text: &str) {
        block_on(async {
            let playbooks = Playbooks::new(Arc::clone(&self.store), self.clock.clock());
            let accepted =
                playbooks.accept(vec![("all.yaml".to_owned(), text.to_owned())].into()).await.unwrap();
            let activation = Activation { playbook_id: accepted.playbook.id.to_string(), at_ms: 0 };
            let count = self.store.activations().await.unwrap().len();
            self.store.activate(activation, count as u64).await.unwrap();
        });
    }

    /// Deletes the archive's definitions but not its progress, as a restore from different times can.
    fn lose_definitions(&self) {
        self.cluster.catch_up().unwrap();
        for partition in block_on(self.store.scan_partitions(None, 10_000)).unwrap() {
            if partition.starts_with("playbook-archive/") && !partition.ends_with("progress") {
                block_on(self.store.delete_partition(&partition, i64::MAX)).unwrap();
            }
        }
    }

    fn restart(&mut self) {
        self.cluster.restart(0, self.dir.path(), &self.options, &self.store, &self.clock).unwrap();
    }

    fn send_event(&self, customer: &str, kind: &str) {
        assert_eq!(counts(&self.client().json("POST", "/v1/events", &event(customer, kind))), (1, 0, 0));
    }

    /// Lets time pass, and counts the messages of the first version so far.
    fn count_messages_after(&self, hours: u32) -> usize {
        self.clock.advance(HOUR * hours);
        self.cluster.settle().unwrap();
        let sent = std::fs::read_to_string(self.dir.path().join("n0/sent.ndjson")).unwrap_or_default();
        sent.lines().filter(|line| line.contains("Text 0.")).count()
    }

    /// Presents the offer `pass`, and returns the response that accepts it.
    fn present_pass(&self, customer: &str) -> Json {
        let consents = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
        ok(&self.client().json("PUT", &format!("/v1/customers/{customer}/consents"), &consents));
        let request = json!({"channel": "app", "limit": 3});
        let decision =
            self.client().json("POST", &format!("/v1/customers/{customer}/decisions"), &request).json();
        json!({"decision_id": decision["decision_id"], "offer": "pass", "response": "accepted"})
    }

    /// Returns the name of the order that the response places.
    fn respond(&self, customer: &str, response: &Json) -> Json {
        let reply =
            self.client().json("POST", &format!("/v1/customers/{customer}/responses"), response).json();
        assert_eq!(reply["applied"], true, "{reply}");
        reply["order"]["order"].clone()
    }
}

/// Each version has a message step of its own, so that no other version can supply its text.
fn playbook(version: u32, wait: &str) -> String {
    format!(
        "
tags: [{{id: age, type: int}}]
events: [{{type: begin}}, {{type: paid}}]
channels: {{app: {{kind: inbound}}, push: {{kind: file, path: sent.ndjson}}, crm: {{kind: file, path: orders.ndjson}}}}
orders: [{{id: order{version}, to: crm}}]
journeys:
  - id: welcome
    purpose: service
    entry: {{on: begin}}
    steps:
      - {{id: rest, {wait}, then: send{version}}}
      - {{id: send{version}, message: {{channel: push, purpose: service, content: {{text: Text {version}.}}}}, then: end}}
offers:
  - {{id: basic, value: {{clv: 1}}}}
"
    )
}

fn event(customer: &str, kind: &str) -> Json {
    json!({"specversion": "1.0", "id": kind, "source": "test", "type": kind, "subject": customer})
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(future)
}

#[test]
fn ten_customers_get_their_message_after_400_publications_and_a_restart() {
    let mut setup = Setup::start();
    setup.publish(&playbook(0, TIMED));
    (0..10).for_each(|number| setup.send_event(&format!("c{number}"), "begin"));
    (1..=400).for_each(|version| setup.publish(&playbook(version, TIMED)));
    let reads_before = setup.faults.calls(Operation::Playbook);
    setup.restart();
    assert_eq!(setup.count_messages_after(23), 0);
    assert_eq!(setup.count_messages_after(2), 10);
    assert!(setup.faults.calls(Operation::Playbook) - reads_before < 20, "earlier playbooks are not read");
}

#[test]
fn a_customer_waits_for_a_lost_version_until_the_backfill_restores_it() {
    tests::isolate!();
    let mut setup = Setup::start();
    setup.publish(&playbook(0, TIMED));
    setup.send_event("ann", "begin");
    (1..=3).for_each(|version| setup.publish(&playbook(version, TIMED)));
    setup.lose_definitions();
    setup.restart();
    assert_eq!(setup.count_messages_after(25), 0);
    assert_eq!(setup.client().get("/v1/customers/ann").json()["journeys"][0]["step"], "rest");
    let absent = setup.client().metric(r#"actors_definition_loads_total{kind="journey",outcome="absent"}"#);
    assert!(absent >= Some(1.0));

    block_on(node_playbooks::FEATURE.reconcile.unwrap()(&setup.store, &setup.clock.clock())).unwrap();
    assert_eq!(setup.count_messages_after(2), 1);
}

#[test]
fn an_awaited_event_is_not_consumed_while_the_version_cannot_be_read() {
    let mut setup = Setup::start();
    setup.publish(&playbook(0, ON_PAYMENT));
    setup.send_event("ann", "begin");
    setup.publish(&playbook(1, ON_PAYMENT));
    setup.restart();
    setup.faults.set_fault_policy(|call| match call.operation {
        Operation::Rows => Fault::FailBefore(StoreError::Unavailable("down".into())),
        _ => Fault::Pass,
    });
    let refused = setup.client().json("POST", "/v1/events", &event("ann", "paid"));
    assert_eq!(refused.status, 503, "{}", refused.json());
    setup.faults.heal();
    setup.send_event("ann", "paid");
    assert_eq!(setup.count_messages_after(0), 1);
}

#[test]
fn a_journey_that_is_larger_than_a_row_is_archived() {
    let mut setup = Setup::start();
    let noise =
        Vec::from_iter((0..6_000).map(|number| format!("{:x}", CustomerId::hash_of(&number.to_string()))));
    let large_tag = format!("{{id: age, type: int, text: x{}}}", noise.concat());
    let first = playbook(0, "wait: {until: t.age > 1, timeout: 1d}, else: send0");
    setup.publish(&first.replace("{id: age, type: int}", &large_tag));
    setup.send_event("ann", "begin");
    setup.publish(&playbook(1, TIMED));
    setup.restart();
    assert_eq!(setup.count_messages_after(25), 1);
}

#[test]
fn a_removed_offer_is_accepted_on_its_last_terms() {
    let with_pass = |version, terms: &str| {
        format!("{}  - {{id: pass, value: {{clv: 9}}, {terms}}}", playbook(version, TIMED))
    };
    for publish in [Setup::publish, Setup::publish_unarchived] {
        let mut setup = Setup::start();
        setup.publish(&with_pass(0, "order: order0"));
        let responses = ["ann", "bob"].map(|customer| setup.present_pass(customer));
        let without_pass = playbook(1, TIMED);
        setup.publish(&without_pass);

        publish(&setup, &with_pass(2, "order: order2"));
        publish(&setup, &without_pass);
        setup.restart();
        assert_eq!(setup.respond("ann", &responses[0]), "order2");

        publish(&setup, &with_pass(3, "kind: offer"));
        publish(&setup, &without_pass);
        setup.restart();
        assert_eq!(setup.respond("bob", &responses[1]), Json::Null);
    }
}

#[test]
fn an_offer_that_left_the_catalogue_is_ordered_after_a_restart() {
    const OFFERINGS: &str = "/tmf-api/productCatalogManagement/v4/productOffering";
    let mut setup = Setup::start();
    setup.publish(&playbook(0, TIMED));
    let order = json!({"name": "order", "productSpecCharacteristicValue": [{"value": "order0"}]});
    let offering =
        json!({"id": "pass", "name": "Pass", "lifecycleStatus": "Launched", "prodSpecCharValueUse": [order]});
    assert_eq!(setup.client().json("POST", OFFERINGS, &offering).status, 201);
    setup.cluster.catch_up().unwrap();
    let response = setup.present_pass("ann");
    ok(&setup.client().json("PATCH", &format!("{OFFERINGS}/pass"), &json!({"lifecycleStatus": "Retired"})));
    setup.cluster.catch_up().unwrap();
    setup.restart();
    assert_eq!(setup.respond("ann", &response), "order0");
}
