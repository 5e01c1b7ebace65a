//! A channel that does not keep up slows its runs down.

use super::{DAY, Duration, Tenant, json, totals};
use tests::harness::until;

#[test]
fn a_run_waits_for_a_stalled_gateway_and_then_reaches_everybody_once() {
    check("sms");
}

#[test]
fn a_run_by_the_preferred_channel_waits_for_a_stalled_gateway_too() {
    check("preferred");
}

fn check(channel: &str) {
    const CUSTOMERS: usize = 130;
    let tenant = Tenant::start(1, DAY, "preferred_channel: {order: [sms]}");
    tenant.populate([5.0; CUSTOMERS]);
    let stalled = tenant.gateway.lock().unwrap();
    tenant.begin("slow", &json!({"channel": channel, "budget": CUSTOMERS}));
    // Another run shows the channel's backlog, whichever channel the first one names.
    tenant.begin("later", &json!({"start": "2032-01-01T09:00"}));
    let waiting = || tenant.show("later")["waiting"].as_u64().unwrap();
    until("the channel is busy", || (waiting() >= 24).then_some(()));
    std::thread::sleep(Duration::from_millis(700));
    let count = waiting();
    let run = tenant.show("slow");
    drop(stalled);
    assert!(count < 100 && run["state"] == "running", "{run}");
    let run = tenant.ended("slow");
    assert_eq!(totals(&run), json!(["done", CUSTOMERS, 0, CUSTOMERS]), "{run}");
    until("all have arrived", || (tenant.received().len() == CUSTOMERS).then_some(()));
    assert_eq!(tenant.message_count(), CUSTOMERS);
    tenant.stop();
}
