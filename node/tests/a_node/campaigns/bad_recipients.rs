//! Recipients who always fail stop nobody else. For other protocols, see `tests/it/bad_recipients.rs`.

use super::backlogs::{event, start_with_timing};
use super::{Duration, Json, Tenant, json};
use playbook::Timestamp;
use std::collections::BTreeSet;
use tests::harness::wait_until;
use tests::rng::Rng;

/// The customers after the bad ones.
const GOOD: usize = 60;

#[test]
fn a_later_campaign_and_orders_start_within_two_minutes_behind_a_run_of_bad_recipients() {
    pass_bad_run(1, "", 150);
}

#[test]
#[ignore = "long"]
fn later_work_passes_1500_bad_recipients_in_a_row_also_on_nodes_that_relay() {
    pass_bad_run(1, "", 1_500);
    pass_bad_run(3, "connections: 8,", 1_500);
}

fn pass_bad_run(node_count: usize, settings: &str, bad_count: usize) {
    let tenant = start_with_timing(node_count, &format!("{settings} timeout: 10s"));
    tenant.import(bad_count + GOOD);
    let low_score = |customer| json!({"customer": customer, "source": "crm", "set": {"score": 1}});
    tenant.clock.advance(Duration::from_secs(1));
    tenant.send_lines("/v1/imports/tags", bad_count, low_score);
    tenant.set_gateway_script(move |message| {
        (if number_of(message) < bad_count { 500 } else { 200 }, Duration::ZERO)
    });

    // Long enough for the probes to be a minute apart.
    tenant.begin("bad", &json!({"segment": "t.score < 2"}));
    (0..30).for_each(|_| pass_with_runs(&tenant, 60, &["bad"]));
    assert_eq!(tenant.message_count(), 0);

    tenant.begin("good", &json!({"segment": "t.score > 2"}));
    for number in bad_count..bad_count + 20 {
        tenant.post("/v1/events", &event("dropped", &format!("c{number}")));
    }
    (0..12).for_each(|_| pass_with_runs(&tenant, 10, &["bad", "good"]));

    let taken = tenant.gateway.lock().unwrap().taken.clone();
    let order_count = taken.iter().filter(|message| message["order_id"].is_string()).count();
    assert_eq!((order_count, taken.len()), (20, 20 + GOOD));
    tenant.stop();
}

#[test]
fn an_outage_ends_soon_when_only_retries_are_left_and_most_are_those_of_bad_recipients() {
    let tenant = start_with_timing(1, "timeout: 10s");
    tenant.import(5);
    let set_status = |good_status: u16| {
        tenant.set_gateway_script(move |message| {
            (if number_of(message) < 100 { good_status } else { 503 }, Duration::ZERO)
        });
    };

    set_status(200);
    for number in 0..30 {
        for customer in [100 + number, number] {
            tenant.post("/v1/events", &event("roams", &format!("c{customer}")));
            tenant.pass(0);
        }
    }
    (0..3).for_each(|_| tenant.pass(120));

    set_status(503);
    tenant.begin("sale", &json!({}));
    (0..20).for_each(|_| pass_with_runs(&tenant, 60, &["sale"]));
    assert_eq!((tenant.show("sale")["state"].as_str(), tenant.message_count()), (Some("ended"), 30));

    set_status(200);
    (0..3).for_each(|_| tenant.pass(60));
    assert_eq!(tenant.message_count(), 35);
    tenant.stop();
}

#[test]
fn a_run_hardly_waits_although_half_of_its_numbers_fail() {
    const COUNT: usize = 1_000;
    let mut rng = Rng::for_test("half_of_its_numbers_fail");
    let is_good = Vec::from_iter((0..COUNT).map(|_| rng.below(2) == 0));
    let good_count = is_good.iter().filter(|is_good| **is_good).count();

    let tenant = start_with_timing(1, "timeout: 10s, in_flight: 1");
    tenant.import(COUNT);
    tenant.set_gateway_script(move |message| {
        (if is_good[number_of(message)] { 200 } else { 500 }, Duration::ZERO)
    });
    tenant.begin("sale", &json!({}));

    // The clock moves only while the run waits for a probe.
    (0..10).for_each(|_| pass_with_runs(&tenant, 1, &["sale"]));
    assert_eq!(tenant.message_count(), good_count);
    tenant.stop();
}

#[test]
fn a_run_passes_forty_invalid_numbers_in_a_row_within_ninety_seconds() {
    let tenant = start_with_timing(1, "timeout: 2s, retry_first: 5s, in_flight: 1");
    tenant.import(60);
    let mut invalid = BTreeSet::new();
    tenant.set_gateway_script(move |message| {
        if invalid.len() < 40 {
            invalid.insert(number_of(message));
        }
        (if invalid.contains(&number_of(message)) { 500 } else { 200 }, Duration::ZERO)
    });

    tenant.begin("sale", &json!({}));
    (0..90).for_each(|_| pass_with_runs(&tenant, 1, &["sale"]));
    assert_eq!(tenant.message_count(), 20);
    tenant.stop();
}

/// The number in its customer's id.
pub(super) fn number_of(message: &Json) -> usize {
    message["customer"].as_str().unwrap()[1..].parse().unwrap()
}

/// Like [`Tenant::pass`], and waits until each run has ended, or has to wait for the clock.
pub(super) fn pass_with_runs(tenant: &Tenant, seconds: u64, runs: &[&str]) {
    tenant.pass(seconds);
    let is_idle = |run: &&str| {
        tenant.nodes.clients.iter().any(|client| {
            let shown = client.get(&format!("/v1/campaigns/{run}")).ok();
            let probe_at = shown["waits_for"]["until"].as_str().and_then(Timestamp::parse);
            shown["state"] == "ended" || probe_at > Some(tenant.clock.clock()())
        })
    };
    wait_until("the runs have ended or wait", || {
        let was_idle = runs.iter().all(is_idle);
        tenant.pass(0);
        was_idle && runs.iter().all(is_idle)
    });
}
