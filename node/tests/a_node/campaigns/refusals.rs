//! A marketing run pauses itself when its gateway refuses everything.

use super::{DAY, Duration, Json, MORNING, NIGHT, Tenant, json};
use tests::harness::until;

fn refused_count(tenant: &Tenant) -> usize {
    tenant.gateway.lock().unwrap().failures
}

/// Lets a second pass on all nodes.
fn tick(tenant: &Tenant) {
    tenant.pass(1);
    tenant.catch_up();
}

#[test]
fn a_run_whose_messages_are_all_refused_pauses_itself_until_it_is_resumed() {
    const COUNT: usize = 500;
    let tenant = Tenant::start(1, DAY, "");
    tenant.import(COUNT);
    tenant.set_gateway_status(Some(400));
    tenant.begin("sale", &json!({"rate": 100}));

    let paused = until("it pauses", || Some(tenant.show("sale")).filter(|run| run["state"] == "paused"));
    let warning = &paused["warnings"][0];
    assert_eq!(warning["code"], "messages_refused");
    assert!(warning["text"].as_str().unwrap().contains("refused (the gateway answered 400)"), "{warning}");
    tenant.pass(0);
    assert!((100..COUNT - 100).contains(&refused_count(&tenant)), "{}", refused_count(&tenant));

    assert_eq!(tenant.change("sale", "resume").get("warnings"), None);
    tenant.ended("sale");
    tenant.pass(60);
    assert_eq!(refused_count(&tenant), COUNT);
    tenant.stop();
}

#[test]
fn a_run_goes_on_if_some_of_its_messages_are_accepted() {
    for node_count in [1, 3] {
        let tenant = Tenant::start(node_count, DAY, "");
        tenant.import(300);
        let mut count = 0_u32;
        tenant.set_gateway_script(move |_| {
            count += 1;
            (if count.is_multiple_of(20) { 200 } else { 400 }, Duration::ZERO)
        });
        tenant.begin("sale", &json!({}));
        assert_eq!(tenant.ended("sale")["ended_by"], "done");

        tick(&tenant);
        assert_eq!((tenant.message_count(), &tenant.show("sale")["state"]), (15, &json!("ended")));
        tenant.stop();
    }
}

/// Starts a run at night, and lets the gateway refuse its messages in the morning until the run has paused.
fn pause_in_the_morning(node_count: usize, customer_count: usize, fields: &Json) -> Tenant {
    let tenant = Tenant::start(node_count, NIGHT, "");
    tenant.import(customer_count);
    tenant.set_gateway_status(Some(400));
    tenant.begin("sale", fields);
    until("the scan has ended", || {
        let run = tenant.show("sale");
        (run["job"].is_null() && run["counts"]["deferred"] == customer_count).then_some(())
    });

    tenant.advance_to("2031-03-11T06:59:59Z");
    (0..10).for_each(|_| tick(&tenant));
    let run = tenant.show("sale");
    assert_eq!([&run["state"], &run["warnings"][0]["code"]], ["paused", "messages_refused"], "{run}");
    tenant
}

#[test]
fn a_run_whose_scan_ended_at_night_pauses_by_the_refusals_of_all_nodes_and_resumes_without_a_scan() {
    const COUNT: usize = 240;
    let tenant = pause_in_the_morning(3, COUNT, &json!({"rate": 60}));
    let refused = refused_count(&tenant);
    assert!((100..=180).contains(&refused), "{refused}");
    let counts = tenant.show("sale")["counts"].take();

    tenant.set_gateway_status(None);
    let resumed = tenant.change("sale", "resume");
    assert_eq!((&resumed["state"], resumed.get("warnings")), (&json!("ended"), None));
    assert_eq!(tenant.client().get("/v1/holds").ok()["holds"], json!([]));

    tenant.catch_up();
    tenant.advance_to(MORNING);
    tenant.settle(COUNT);
    assert_eq!((tenant.message_count(), &tenant.show("sale")["counts"]), (COUNT - refused, &counts));
    tenant.stop();
}

#[test]
fn resuming_overrides_the_check_for_one_round_and_cancelling_leaves_no_hold() {
    const COUNT: usize = 240;
    let tenant = pause_in_the_morning(1, COUNT, &json!({"rate": 60, "every": "week"}));
    tenant.change("sale", "resume");
    tenant.advance_to(MORNING);
    tenant.settle(COUNT);
    tick(&tenant);
    assert_eq!((refused_count(&tenant), &tenant.show("sale")["state"]), (COUNT, &json!("waiting")));

    tenant.advance_to("2031-03-18T12:00:00Z");
    until("the next round pauses", || (tenant.show("sale")["state"] == "paused").then_some(()));
    tenant.change("sale", "cancel");
    assert_eq!(tenant.client().get("/v1/holds").ok()["holds"], json!([]));
    tenant.stop();
}
