//! Messages and orders wait for a channel that is busy or down, without attempts and without doubt.

use super::{DAY, Duration, Json, Tenant, json};
use futures_util::FutureExt;
use storage::faulty::{Fault, Gate, Operation};
use storage::{PARKED_OFFSET, StoreError, TimerIndex};
use tests::harness::wait_until;

const JOURNEYS: &str = "orders: [{id: credit, to: sms, done_when: taken}]
journeys:
  - id: dunning
    purpose: service
    entry: {on: overdue, within: 3d}
    exit_on: [{on: paid}]
    steps:
      - {id: wait, wait: {for: 1m}, then: remind}
      - {id: remind, message: {channel: sms, purpose: service, content: {text: Pay}}, then: end}
  - id: roaming
    purpose: service
    entry: {on: roams}
    steps: [{id: tell, message: {channel: sms, purpose: regulatory, content: {text: Prices}}, then: end}]
  - id: refund
    purpose: service
    entry: {on: dropped}
    steps: [{id: pay, order: credit, then: end, else: end}]
  - id: tip
    purpose: service
    entry: {on: joined}
    steps:
      - {id: wait, wait: {for: 1m}, then: tell}
      - {id: tell, message: {channel: push, purpose: service, content: {text: Tip}}, then: end}";
const EVENTS: &str =
    "events: [{type: overdue}, {type: paid}, {type: roams}, {type: dropped}, {type: joined}, ";
const SLOW_RETRIES: &str = "retry_first: 30m, retry_most: 30m";
/// More than an idle channel admits.
const FEW: usize = 160;
/// Ten times what any queue holds.
const MANY: usize = 10_240;

#[test]
fn an_empty_account_delays_reminders_and_refuses_an_order() {
    let tenant = start_with_timing(1, "timeout: 10s");
    tenant.set_gateway_status(Some(402));
    tenant.post("/v1/events", &event("dropped", "ann"));
    tenant.pass(0);
    assert_eq!(tenant.client().get("/v1/customers/ann").ok()["orders"][0]["state"], "failed");

    send_events(&tenant, "overdue", 200);
    (0..12).for_each(|_| tenant.pass(10));
    let gateways = tenant.client().get("/v1/cluster").ok()["gateways"].take();
    let sms = gateways.as_array().unwrap().iter().find(|gateway| gateway["channel"] == "sms").unwrap();
    assert_eq!([&sms["up"], &sms["last_error"]], [&json!(false), &json!("the gateway answered 402")]);

    tenant.set_gateway_status(None);
    (0..5).for_each(|_| tenant.pass(60));
    assert_sent_once(tenant, 200);
}

#[test]
fn a_notice_and_another_channel_pass_a_bill_run() {
    let tenant = start(1, "");
    send_events(&tenant, "overdue", FEW);
    let stalled = tenant.gateway.lock().unwrap();
    tenant.clock.advance(Duration::from_secs(60));
    wait_until("all reminders are due", || waiting(&tenant).len() == FEW);

    let parked =
        Vec::from_iter(waiting(&tenant).into_iter().filter(|message| message["reason"] == "queue_full"));
    assert!(
        parked.len() > FEW - 40 && parked.iter().all(|message| message["attempts"] == 0),
        "{}",
        parked.len()
    );
    let last = parked.iter().filter_map(|message| message["customer"].as_str()).max().unwrap();
    for kind in ["roams", "joined"] {
        tenant.post("/v1/events", &event(kind, last));
    }
    tenant.clock.advance(Duration::from_secs(60));
    wait_until("the tip is pushed", || tenant.nodes.site.dir.path().join("n0/push.ndjson").exists());
    tenant.post("/v1/events", &event("roams", "ann"));
    drop(stalled);

    tenant.pass(0);
    let taken = tenant.gateway.lock().unwrap().taken.clone();
    let position = |customer: &str, text: &str| {
        taken
            .iter()
            .position(|message| message["customer"] == customer && message["content"]["text"] == text)
            .unwrap()
    };
    assert!(position("ann", "Prices") < FEW / 2);
    assert!(
        position(last, "Pay") < position(last, "Prices").min(FEW / 2),
        "a customer's messages keep their order"
    );
    assert_sent_once(tenant, FEW + 2);
}

#[test]
fn reminders_and_orders_outlast_an_outage_and_a_restart() {
    outlast_outage(1, "", FEW);
}

#[test]
#[ignore = "long"]
fn large_backlogs_outlast_an_outage_also_on_nodes_that_relay() {
    outlast_outage(1, "delivery: at_most_once,", MANY);
    outlast_outage(3, "", MANY);
    outlast_outage(3, "connections: 8,", MANY);
}

fn outlast_outage(node_count: usize, settings: &str, count: usize) {
    let mut tenant = start(node_count, settings);
    tenant.set_gateway_status(Some(503));
    send_events(&tenant, "overdue", count);
    send_events(&tenant, "dropped", count);
    (0..4).for_each(|_| tenant.pass(1_800));

    let attempts: u64 = waiting(&tenant).iter().map(|message| message["attempts"].as_u64().unwrap()).sum();
    assert!(attempts < 2 * count as u64, "{attempts} attempts");
    let reasons = Vec::from_iter(waiting(&tenant).iter().map(|message| message["reason"].clone()));
    assert_eq!(reasons.len(), 2 * count);
    assert!(node_count > 1 || reasons.iter().all(|reason| reason == "gateway_down"));

    tenant.nodes.restart(0);
    tenant.nodes.wait_for_shards();
    tenant.pass(0);
    tenant.set_gateway_status(None);
    (0..2).for_each(|_| tenant.pass(3_600));
    assert_sent_once(tenant, 2 * count);
}

#[test]
fn a_merge_keeps_a_parked_message_and_an_erasure_or_an_exit_drops_it() {
    let tenant = start(1, "");
    tenant.set_gateway_status(Some(503));
    send_events(&tenant, "overdue", 40);
    tenant.pass(60);

    let parked = waiting(&tenant)
        .into_iter()
        .filter(|message| message["reason"] == "gateway_down" && message["attempts"] == 0);
    let ids = Vec::from_iter(parked.map(|message| message["customer"].as_str().unwrap().to_owned()));
    let row_count = count_parked_rows(&tenant);
    tenant.client().send("DELETE", &format!("/v1/customers/{}", ids[0]), &[], b"").ok();
    tenant.post("/v1/events", &event("paid", &ids[1]));
    wait_until("their rows are removed", || count_parked_rows(&tenant) == row_count - 2);
    tenant.post("/v1/events", &event("joined", "ann"));
    tenant.post("/v1/customers/ann/merge", &json!({"from": ids[2], "merge_id": "m1"}));

    tenant.set_gateway_status(None);
    tenant.pass(3_600);
    assert!(tenant.received().contains_key("ann"));
    assert_sent_once(tenant, 38);
}

#[test]
fn a_place_whose_removal_has_failed_is_gone_an_hour_later() {
    let tenant = start(1, "");
    tenant.set_gateway_status(Some(503));
    send_events(&tenant, "overdue", 40);
    tenant.pass(60);

    let store = tenant.nodes.store_of(0);
    store.set_fault_policy(|call| match call.operation {
        Operation::RemoveTimers => Fault::FailBefore(StoreError::Unavailable("a test".into())),
        _ => Fault::Pass,
    });
    let parked = waiting(&tenant).into_iter().find(|message| message["attempts"] == 0).unwrap();
    tenant
        .client()
        .send("DELETE", &format!("/v1/customers/{}", parked["customer"].as_str().unwrap()), &[], b"")
        .ok();
    tenant.set_gateway_status(None);
    (0..2).for_each(|_| tenant.pass(1_200));
    assert!(count_parked_rows(&tenant) > 0);

    store.set_fault_policy(|_| Fault::Pass);
    tenant.pass(3_600);
    assert_sent_once(tenant, 39);
}

#[test]
fn refused_and_queued_messages_are_not_in_doubt_although_the_store_is_slow() {
    let tenant = start(1, "");
    let mut stalled = tenant.gateway.lock().unwrap();
    stalled.status = Some(503);
    send_events(&tenant, "roams", 40);
    send_events(&tenant, "dropped", 40);

    // The first results take the channel's slots until they are saved, and meanwhile the retries of all become due.
    let gate = Gate::new();
    let hold = Fault::HoldBefore(gate.clone());
    let store = tenant.nodes.store_of(0);
    store.set_fault_policy(
        move |call| if call.operation == Operation::Save { hold.clone() } else { Fault::Pass },
    );
    let saves = store.calls(Operation::Save);
    drop(stalled);
    tenant.clock.advance(Duration::from_secs(3_600));
    wait_until("the timers have fired", || store.calls(Operation::Save) >= saves + 40);
    gate.open();

    for seconds in [0, 86_400, 60] {
        tenant.pass(seconds);
    }
    let unsent = tenant.list("/v1/unsent?", "unsent");
    let doubtful = unsent.iter().filter(|message| message["doubtful"] == true).count();
    assert_eq!((unsent.len(), doubtful), (40, 0));
    tenant.stop();
}

#[test]
fn the_console_says_when_it_has_not_counted_all_queued_messages_and_counts_on() {
    let tenant = start(1, "");
    let page = || String::from_utf8(tenant.client().get("/console/operations/messages").body).unwrap();
    assert!(page().contains("No queued messages"));

    send_events(&tenant, "overdue", 1_001);
    tenant.hold("channel", "sms");
    tenant.pass(60);
    let gate = Gate::new();
    tenant.nodes.store_of(0).queue(Operation::Load, Fault::HoldBefore(gate.clone()));
    let slow_page = std::thread::scope(|scope| {
        let response = scope.spawn(page);
        wait_until("it reads customers", || gate.wait_for_arrival().now_or_never().is_some());
        std::thread::sleep(Duration::from_millis(1_600));
        gate.open();
        response.join().unwrap()
    });
    assert!(slow_page.contains("lower bounds") && !slow_page.contains("No queued messages"));
    assert!(slow_page.contains(r#"data-search href="/console/operations/messages?search_seconds=10""#));

    let whole_page = tenant.client().get("/console/operations/messages?search_seconds=50").page_text();
    assert!(whole_page.contains("SMS 1,001") && !whole_page.contains("lower bounds"), "{whole_page}");
    tenant.stop();
}

/// `settings` are added to the channel `sms`.
pub(super) fn start(node_count: usize, settings: &str) -> Tenant {
    start_with_timing(node_count, &format!("{settings} timeout: 60s, {SLOW_RETRIES}"))
}

/// `settings` replace the retry times of the channel `sms`.
pub(super) fn start_with_timing(node_count: usize, settings: &str) -> Tenant {
    let tenant = Tenant::start(node_count, DAY, "  push: {kind: file, path: push.ndjson}");
    tenant.publish_with(&[("journeys:", JOURNEYS), ("events: [", EVENTS), (SLOW_RETRIES, settings)]);
    tenant
}

pub(super) fn send_events(tenant: &Tenant, kind: &str, count: usize) {
    tenant.send_lines("/v1/imports/events", count, |customer| event(kind, &customer));
}

pub(super) fn event(kind: &str, customer: &str) -> Json {
    json!({"specversion": "1.0", "id": kind, "source": "/test", "type": kind, "subject": customer})
}

pub(super) fn waiting(tenant: &Tenant) -> Vec<Json> {
    tenant.list("/v1/messages/waiting?", "waiting")
}

fn count_parked_rows(tenant: &Tenant) -> usize {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let rows =
        |shard| runtime.block_on(tenant.nodes.site.store.peek_due(shard + PARKED_OFFSET)).unwrap().len();
    (0..super::SHARDS as u32).map(rows).sum()
}

fn assert_sent_once(tenant: Tenant, count: usize) {
    assert_eq!((tenant.gateway.lock().unwrap().taken.len(), waiting(&tenant).len()), (count, 0));
    wait_until("no row is left", || count_parked_rows(&tenant) == 0);
    tenant.stop();
}
