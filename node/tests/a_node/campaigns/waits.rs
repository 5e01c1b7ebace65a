//! A run waits where it would otherwise lose messages.

use super::{DAY, Duration, Tenant, json, totals};
use tests::harness::{until, wait_until};

/// A minute before quiet hours, on the eve of the holiday.
const EVENING: &str = "2031-03-10T19:59:00Z";
const AFTER_HOLIDAY: &str = "2031-03-12T07:00:00Z";

#[test]
fn a_run_across_a_holiday_reaches_everybody_through_a_restart() {
    cross_holiday(1, 100);
}

#[test]
#[ignore = "long"]
fn a_run_across_a_holiday_reaches_nine_thousand_on_one_node_and_on_three() {
    cross_holiday(1, 9_000);
    cross_holiday(3, 9_000);
}

fn cross_holiday(node_count: usize, count: usize) {
    let mut tenant = start_before_holiday(node_count, count);
    tenant.begin("sale", &json!({"rate": count / 10}));
    wait_until("it is under way", || tenant.message_count() > count / 10);

    for time in ["2031-03-10T20:00:00Z", "2031-03-11T12:00:00Z"] {
        tenant.advance_to(time);
        tenant.catch_up();
        let run = tenant.show("sale");
        assert_eq!(run["waits_for"], json!({"reason": "quiet_hours", "until": AFTER_HOLIDAY}), "{run}");
        tenant.pass(0);
    }
    tenant.nodes.restart(0);
    tenant.nodes.wait_for_shards();

    tenant.begin("sale", &json!({}));
    tenant.advance_to(AFTER_HOLIDAY);
    assert_reaches_all(tenant, count);
}

#[test]
fn a_dry_run_says_when_the_run_ends() {
    let tenant = start_before_holiday(1, 70);
    let check = |fields| tenant.post("/v1/campaign-checks", &Tenant::body("sale", &fields));
    assert_eq!(check(json!({"rate": 10}))["ends_at"], "2031-03-10T19:59:07Z");
    assert_eq!(check(json!({"rate": 1}))["ends_at"], "2031-03-12T07:00:10Z");
    assert!(
        check(json!({"rate": 1, "end": "2031-03-11T12:00:00Z"}))["findings"]
            .to_string()
            .contains("ends_early")
    );

    tenant.advance_to("2031-03-10T22:00:00Z");
    let at_night = check(json!({}));
    assert_eq!([&at_night["recipients"], &at_night["deferred"]], [70, 70]);
    tenant.stop();
}

#[test]
fn a_run_waits_while_its_gateway_is_down_and_probes_it() {
    const COUNT: usize = 150;
    let tenant = Tenant::start(1, DAY, "");
    tenant.import(COUNT);
    tenant.set_gateway_status(Some(503));
    tenant.begin("sale", &json!({}));
    let failures = || tenant.gateway.lock().unwrap().failures;
    wait_until("the gateway is down", || failures() >= 5);
    tenant.catch_up();
    tenant.pass(0);

    let failures_before = failures();
    (0..3).for_each(|_| tenant.pass(60));
    let queued = tenant.list("/v1/messages/waiting?", "waiting").len();
    assert!(queued < COUNT / 2, "{queued}");
    wait_until("it was probed", || failures() > failures_before);
    assert!(failures() <= failures_before + 3);
    let run = tenant.show("sale");
    assert_eq!([&run["state"], &run["waits_for"]["reason"]], ["waiting", "gateway_down"]);

    tenant.pass(0);
    tenant.set_gateway_status(None);
    tenant.pass(3_600);
    assert_reaches_all(tenant, COUNT);
}

#[test]
fn a_run_says_when_in_flight_keeps_its_channel_below_its_rate() {
    let tenant = Tenant::start(1, DAY, "");
    tenant.publish_with(&[("kind: webhook,", "kind: webhook, rate: 100, in_flight: 2,")]);
    tenant.import(400);
    tenant.set_gateway_script(|_| (200, Duration::from_millis(200)));
    tenant.begin("sale", &json!({}));

    let warning = until("it warns", || tenant.show("sale")["warnings"].get(0).cloned());
    assert_eq!(warning["code"], "below_rate");
    assert!(
        warning["text"].as_str().unwrap().starts_with("in_flight: 2 and the gateway's latency keep sms at")
    );
    assert_eq!(tenant.change("sale", "pause").get("warnings"), None);
    tenant.stop();
}

fn start_before_holiday(node_count: usize, count: usize) -> Tenant {
    let tenant = Tenant::start(node_count, EVENING, "");
    tenant.publish_with(&[("expire: 24h", "expire: 24h, holidays: [2031-03-11]")]);
    tenant.import(count);
    tenant
}

fn assert_reaches_all(tenant: Tenant, count: usize) {
    assert_eq!(totals(&tenant.ended("sale")), json!(["done", count, 0, count]));
    tenant.pass(0);
    assert_eq!((tenant.received().len(), tenant.message_count()), (count, count));

    tenant.catch_up();
    assert_eq!(tenant.client().get("/v1/attention").ok()["items"], json!([]));
    tenant.stop();
}
