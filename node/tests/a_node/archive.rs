//! Customers keep their journey version and the terms of a removed offer, whatever is published later.

use crate::fixture::{Setup, empty_site};
use crate::opt_outs::site::{HOUR, ok};
use crate::{Json, counts, json};
use node::harness::test_options;
use node_playbooks::Playbooks;
use playbook::base::customer_id::CustomerId;
use storage::faulty::{Fault, Operation};
use storage::{Activation, PlaybookStore, RowStore, StoreError};

const TIMED: &str = "wait: {for: 1d}";
const ON_PAYMENT: &str = "wait: {event: paid}";

fn start() -> Setup {
    Setup::start(empty_site(test_options()), 1)
}

/// Stores and records a playbook as release 0.2 does, without the archive. It is active after a restart.
fn publish_unarchived(setup: &Setup, text: &str) {
    block_on(async {
        let playbooks = Playbooks::new(setup.site.shared_store(), setup.site.clock.clock());
        let accepted = playbooks.accept(vec![("all.yaml".to_owned(), text.to_owned())].into()).await.unwrap();
        let activation = Activation { playbook_id: accepted.playbook.id.to_string(), at_ms: 0 };
        let count = setup.site.store.activations().await.unwrap().len();
        setup.site.store.activate(activation, count as u64).await.unwrap();
    });
}

/// Deletes the archive's definitions but not its progress, as a restore from different times can.
fn lose_definitions(setup: &Setup) {
    setup.cluster.catch_up().unwrap();
    for partition in block_on(setup.site.store.scan_partitions(None, 10_000)).unwrap() {
        if partition.starts_with("playbook-archive/") && !partition.ends_with("progress") {
            block_on(setup.site.store.delete_partition(&partition, i64::MAX)).unwrap();
        }
    }
}

fn send_event(setup: &Setup, customer: &str, kind: &str) {
    assert_eq!(counts(&setup.client().json("POST", "/v1/events", &event(customer, kind))), (1, 0, 0));
}

/// Lets time pass, and counts the messages of the first version so far.
fn count_messages_after(setup: &Setup, hours: u32) -> usize {
    setup.site.clock.advance(HOUR * hours);
    setup.cluster.settle().unwrap();
    let sent = std::fs::read_to_string(setup.site.dir.path().join("n0/sent.ndjson")).unwrap_or_default();
    sent.lines().filter(|line| line.contains("Text 0.")).count()
}

/// Presents the offer `pass`, and returns the response that accepts it.
fn present_pass(setup: &Setup, customer: &str) -> Json {
    let consents = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
    ok(&setup.client().json("PUT", &format!("/v1/customers/{customer}/consents"), &consents));
    let request = json!({"channel": "app", "limit": 3});
    let decision =
        setup.client().json("POST", &format!("/v1/customers/{customer}/decisions"), &request).json();
    json!({"decision_id": decision["decision_id"], "offer": "pass", "response": "accepted"})
}

/// Returns the name of the order that the response places.
fn respond(setup: &Setup, customer: &str, response: &Json) -> Json {
    let reply = setup.client().json("POST", &format!("/v1/customers/{customer}/responses"), response).json();
    assert_eq!(reply["applied"], true, "{reply}");
    reply["order"]["order"].clone()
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
    let mut setup = start();
    setup.publish(&playbook(0, TIMED));
    (0..10).for_each(|number| send_event(&setup, &format!("c{number}"), "begin"));
    (1..=400).for_each(|version| setup.publish(&playbook(version, TIMED)));
    // Jobs read the versions that were published, and may lag behind.
    setup.cluster.catch_up().unwrap();
    let reads_before = setup.site.store.calls(Operation::Playbook);
    setup.restart(0);
    assert_eq!(count_messages_after(&setup, 23), 0);
    assert_eq!(count_messages_after(&setup, 2), 10);
    let reads = setup.site.store.calls(Operation::Playbook) - reads_before;
    assert!(reads < 20, "{reads} earlier playbooks are read");
}

#[test]
fn a_customer_waits_for_a_lost_version_until_the_backfill_restores_it() {
    tests::isolate!();
    let mut setup = start();
    setup.publish(&playbook(0, TIMED));
    send_event(&setup, "ann", "begin");
    (1..=3).for_each(|version| setup.publish(&playbook(version, TIMED)));
    lose_definitions(&setup);
    setup.restart(0);
    assert_eq!(count_messages_after(&setup, 25), 0);
    assert_eq!(setup.client().get("/v1/customers/ann").json()["journeys"][0]["step"], "rest");
    let absent = setup.client().metric(r#"actors_definition_loads_total{kind="journey",outcome="absent"}"#);
    assert!(absent >= Some(1.0));

    block_on(node_playbooks::FEATURE.reconcile.unwrap()(
        &setup.site.shared_store(),
        &setup.site.clock.clock(),
    ))
    .unwrap();
    assert_eq!(count_messages_after(&setup, 2), 1);
}

#[test]
fn an_awaited_event_is_not_consumed_while_the_version_cannot_be_read() {
    let mut setup = start();
    setup.publish(&playbook(0, ON_PAYMENT));
    send_event(&setup, "ann", "begin");
    setup.publish(&playbook(1, ON_PAYMENT));
    setup.restart(0);
    setup.site.store.set_fault_policy(|call| match call.operation {
        Operation::Rows => Fault::FailBefore(StoreError::Unavailable("down".into())),
        _ => Fault::Pass,
    });
    let refused = setup.client().json("POST", "/v1/events", &event("ann", "paid"));
    assert_eq!(refused.status, 503, "{}", refused.json());
    setup.site.store.heal();
    send_event(&setup, "ann", "paid");
    assert_eq!(count_messages_after(&setup, 0), 1);
}

#[test]
fn a_journey_that_is_larger_than_a_row_is_archived() {
    let mut setup = start();
    let noise =
        Vec::from_iter((0..6_000).map(|number| format!("{:x}", CustomerId::hash_of(&number.to_string()))));
    let large_tag = format!("{{id: age, type: int, text: x{}}}", noise.concat());
    let first = playbook(0, "wait: {until: t.age > 1, timeout: 1d}, else: send0");
    setup.publish(&first.replace("{id: age, type: int}", &large_tag));
    send_event(&setup, "ann", "begin");
    setup.publish(&playbook(1, TIMED));
    setup.restart(0);
    assert_eq!(count_messages_after(&setup, 25), 1);
}

#[test]
fn a_removed_offer_is_accepted_on_its_last_terms() {
    let with_pass = |version, terms: &str| {
        format!("{}  - {{id: pass, value: {{clv: 9}}, {terms}}}", playbook(version, TIMED))
    };
    for publish in [Setup::publish, publish_unarchived] {
        let mut setup = start();
        setup.publish(&with_pass(0, "order: order0"));
        let responses = ["ann", "bob"].map(|customer| present_pass(&setup, customer));
        let without_pass = playbook(1, TIMED);
        setup.publish(&without_pass);

        publish(&setup, &with_pass(2, "order: order2"));
        publish(&setup, &without_pass);
        setup.restart(0);
        assert_eq!(respond(&setup, "ann", &responses[0]), "order2");

        publish(&setup, &with_pass(3, "kind: offer"));
        publish(&setup, &without_pass);
        setup.restart(0);
        assert_eq!(respond(&setup, "bob", &responses[1]), Json::Null);
    }
}

#[test]
fn an_offer_that_left_the_catalogue_is_ordered_after_a_restart() {
    const OFFERINGS: &str = "/tmf-api/productCatalogManagement/v4/productOffering";
    let mut setup = start();
    setup.publish(&playbook(0, TIMED));
    let order = json!({"name": "order", "productSpecCharacteristicValue": [{"value": "order0"}]});
    let offering =
        json!({"id": "pass", "name": "Pass", "lifecycleStatus": "Launched", "prodSpecCharValueUse": [order]});
    assert_eq!(setup.client().json("POST", OFFERINGS, &offering).status, 201);
    setup.cluster.catch_up().unwrap();
    let response = present_pass(&setup, "ann");
    ok(&setup.client().json("PATCH", &format!("{OFFERINGS}/pass"), &json!({"lifecycleStatus": "Retired"})));
    setup.cluster.catch_up().unwrap();
    setup.restart(0);
    assert_eq!(respond(&setup, "ann", &response), "order0");
}
