//! The scan behind `entry.daily`.

use super::DAY;
use super::tenant::Tenant;
use crate::{Json, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use storage::StoreError;
use storage::faulty::{Fault, Operation};
use tests::harness::{until, wait_until};

const JOURNEYS: &str = "journeys:
  - {id: high, entry: {when: 't.score > 8', daily: '10:00'}, steps: [{id: done, exit: done}]}
  - {id: low, entry: {when: 't.score < 4', daily: '10:00'}, steps: [{id: done, exit: done}]}";

#[test]
fn one_scan_a_day_survives_a_failure_and_writes_only_those_who_enter() {
    let tenant = Tenant::start(1, DAY, "");
    tenant.publish_with(&[("journeys:", JOURNEYS)]);
    tenant.populate((1..=10).map(f64::from));
    let saves = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&saves);
    tenant.nodes.store_of(0).set_fault_policy(move |call| {
        if call.operation == Operation::Save && counter.fetch_add(1, Ordering::Relaxed) == 2 {
            return Fault::FailBefore(StoreError::Unavailable("a test".into()));
        }
        Fault::Pass
    });
    let scan = |day: &str| tenant.client().get(&format!("/v1/jobs/daily:{day}:1000"));
    for day in ["2031-03-11", "2031-03-14"] {
        tenant.advance_to(&format!("{day}T09:00:00Z"));
        until("the scan is complete", || (scan(day).json()["state"] == "complete").then_some(()));
        assert_eq!(saves.load(Ordering::Relaxed), 5 + 1, "{day}");
    }
    assert_eq!([scan("2031-03-10").status, scan("2031-03-13").status], [404, 404]);
    tenant.catch_up();
    for (journey, entered) in [("high", 2), ("low", 3)] {
        let steps = tenant.client().get(&format!("/v1/journeys/{journey}/messages")).json();
        assert_eq!(steps["reached"]["done"], entered, "{journey}");
    }
    tenant.stop();
}

/// More than a stalled channel admits.
const CUSTOMERS: usize = 130;
const ROUND: &str = "daily:2031-03-11:1000";

#[test]
fn entries_wait_for_a_busy_channel_even_past_midnight() {
    let tenant = start_with_notice("");
    let stalled = tenant.gateway.lock().unwrap();
    tenant.advance_to("2031-03-11T22:59:59Z");
    wait_for_refusals(&tenant);
    tenant.advance_to("2031-03-11T23:00:01Z");
    drop(stalled);

    let outcomes = outcomes_of(&tenant, ROUND);
    tenant.nodes.cluster.settle().unwrap();
    assert_eq!((tenant.received().len(), tenant.message_count()), (CUSTOMERS, CUSTOMERS));
    assert_eq!(outcomes, json!({"entered": CUSTOMERS}));
    tenant.stop();
}

#[test]
fn a_waiting_journey_blocks_no_other_and_is_missed_at_the_next_round() {
    let other =
        "  - {id: other, entry: {when: 't.score > 0', daily: '10:00'}, steps: [{id: done, exit: done}]}";
    let tenant = start_with_notice(other);
    let stalled = tenant.gateway.lock().unwrap();
    tenant.advance_to("2031-03-11T09:00:00Z");
    outcomes_of(&tenant, ROUND);
    tenant.advance_to("2031-03-12T09:00:00Z");
    let missed = outcomes_of(&tenant, &format!("{ROUND}:notice"))["missed"].as_u64().unwrap();
    drop(stalled);

    tenant.catch_up();
    let reached = |journey: &str, step: &str| {
        tenant.client().get(&format!("/v1/journeys/{journey}/messages")).ok()["reached"][step]
            .as_u64()
            .unwrap()
    };
    assert_eq!(reached("other", "done"), CUSTOMERS as u64);
    assert_eq!(reached("notice", "tell") + missed, CUSTOMERS as u64);

    let items = tenant.client().get("/v1/attention").ok()["items"].take();
    let item = json!({
        "kind": "journey", "id": "notice", "step": null, "total": CUSTOMERS, "failed": missed, "reason": "round_over",
    });
    // The messages that were queued all day have expired, and come second.
    assert_eq!(items[0], item);
    tenant.stop();
}

/// All customers are due for the journey `notice`, on 11 March only.
fn start_with_notice(other_journey: &str) -> Tenant {
    let journeys = format!(
        "journeys:
  - id: notice
    purpose: regulatory
    entry: {{when: 'days_to_anniversary(t.signed_on) == 0', daily: '10:00'}}
    steps: [{{id: tell, message: {{channel: sms, purpose: regulatory, content: {{text: Note}}}}, then: end}}]
{other_journey}"
    );
    let tenant = Tenant::start(1, DAY, "");
    tenant.publish_with(&[("journeys:", &journeys), ("tags: [", "tags: [{id: signed_on, type: time}, ")]);
    tenant.populate([5.0; CUSTOMERS]);

    let set = json!({"signed_on": "2020-03-11T12:00:00Z"});
    let row = |number| json!({"customer": format!("c{number}"), "source": "crm", "set": set}).to_string();
    tenant.client().lines("/v1/imports/tags", &Vec::from_iter((0..CUSTOMERS).map(row)).join("\n")).ok();
    tenant
}

/// Waits until the round has begun, and has had the time to fill the channel's queue.
fn wait_for_refusals(tenant: &Tenant) {
    wait_until("the round has begun", || tenant.client().get(&format!("/v1/jobs/{ROUND}")).status == 200);
    std::thread::sleep(std::time::Duration::from_secs(1));
}

fn outcomes_of(tenant: &Tenant, id: &str) -> Json {
    let scan = || tenant.client().get(&format!("/v1/jobs/{id}")).json();
    until(&format!("{id} is complete"), || Some(scan()).filter(|scan| scan["state"] == "complete"))["outcomes"].take()
}
