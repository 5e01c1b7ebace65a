//! Schedules after a standalone node has run with a wrong clock.

use super::tenant::Tenant;
use super::{DAY, with_customers};
use crate::json;
use playbook::Timestamp;
use std::time::Duration;
use tests::harness::until;

const CUSTOMERS: usize = 3;
const MONTH_AHEAD: &str = "2031-04-09T13:00:00Z";
const CORRECTED: &str = "2031-03-10T13:05:00Z";

/// Sets the clock, and lets the jobs see it.
fn set_clock(tenant: &Tenant, time: &str) {
    tenant.clock.set(Timestamp::parse(time).unwrap());
    tenant.catch_up();
    tenant.catch_up();
}

/// Waits until the run `daily` has sent this many rounds, and checks that it has sent no more.
#[track_caller]
fn expect_rounds(tenant: &Tenant, count: usize) {
    until("the round is over", || (tenant.show("daily")["round"].as_u64()? > count as u64).then_some(()));
    tenant.settle(CUSTOMERS);
    assert_eq!(tenant.show("daily")["round"], count + 1);
    assert_eq!(tenant.message_count(), count * CUSTOMERS);
}

fn has_warning(tenant: &Tenant) -> bool {
    let status = tenant.client().get("/v1/cluster").json();
    status["configuration_warnings"].to_string().contains("stored data is dated")
}

#[test]
fn a_daily_run_continues_without_repeating_the_round_that_was_sent_early() {
    let tenant = with_customers(DAY, CUSTOMERS);
    tenant.begin("daily", &json!({"every": "day"}));
    expect_rounds(&tenant, 1);
    set_clock(&tenant, MONTH_AHEAD);
    expect_rounds(&tenant, 2);
    assert!(!has_warning(&tenant));

    set_clock(&tenant, CORRECTED);
    until("the node warns", || has_warning(&tenant).then_some(()));
    crate::health_check::wait_for_problem(tenant.client(), "clock", "n0", "stored data is dated");
    assert_eq!(tenant.show("daily")["next_start"], "2031-03-12T12:00:00Z");
    for (day, rounds) in [(11, 2), (12, 3), (13, 4)] {
        set_clock(&tenant, &format!("2031-03-{day}T12:00:01Z"));
        expect_rounds(&tenant, rounds);
    }
    tenant.stop();
}

#[test]
fn a_run_that_was_created_by_the_wrong_clock_continues() {
    let tenant = with_customers(DAY, CUSTOMERS);
    set_clock(&tenant, MONTH_AHEAD);
    tenant.begin("daily", &json!({"every": "day"}));
    expect_rounds(&tenant, 1);

    for (time, rounds) in [(CORRECTED, 1), ("2031-03-11T13:00:01Z", 2), ("2031-03-12T13:00:01Z", 3)] {
        set_clock(&tenant, time);
        expect_rounds(&tenant, rounds);
    }
    tenant.stop();
}

#[test]
fn a_late_round_that_ends_when_the_next_is_due_is_not_repeated() {
    let tenant = with_customers(DAY, CUSTOMERS);
    tenant.begin("daily", &json!({"every": "day"}));
    expect_rounds(&tenant, 1);

    for rounds in 2..8 {
        tenant.clock.advance(Duration::from_secs(2 * 86_400));
        expect_rounds(&tenant, rounds);
        tenant.catch_up();
        expect_rounds(&tenant, rounds);
    }
    tenant.stop();
}

#[test]
fn a_clock_that_was_behind_causes_no_round() {
    let tenant = with_customers(DAY, CUSTOMERS);
    tenant.begin("daily", &json!({"every": "day"}));
    expect_rounds(&tenant, 1);

    set_clock(&tenant, "2031-02-10T13:00:00Z");
    until("the node warns", || has_warning(&tenant).then_some(()));
    set_clock(&tenant, CORRECTED);
    assert!(!has_warning(&tenant));
    expect_rounds(&tenant, 1);

    set_clock(&tenant, "2031-03-11T12:00:01Z");
    expect_rounds(&tenant, 2);
    tenant.stop();
}

#[test]
fn daily_entries_continue() {
    let journey = "journeys:
  - {id: greet, entry: {when: 't.score > 0', daily: '10:00', reentry: 1d}, steps: [{id: done, exit: done}]}";
    let tenant = Tenant::start(1, DAY, "");
    tenant.publish_with(&[("journeys:", journey)]);
    tenant.populate([1.0, 2.0]);
    tenant.catch_up();
    let expect_entries = |day: &str, count: usize| {
        let scan = || tenant.client().get(&format!("/v1/jobs/daily:{day}:1000")).json();
        until("the scan is complete", || (scan()["state"] == "complete").then_some(()));
        tenant.catch_up();
        assert_eq!(
            tenant.client().get("/v1/journeys/greet/messages").json()["reached"]["done"],
            count,
            "{day}"
        );
    };

    set_clock(&tenant, MONTH_AHEAD);
    expect_entries("2031-04-09", 2);

    set_clock(&tenant, CORRECTED);
    assert_eq!(tenant.client().get("/v1/jobs/daily:2031-03-10:1000").status, 404);
    for (day, count) in [("2031-03-11", 4), ("2031-03-12", 6)] {
        set_clock(&tenant, &format!("{day}T09:00:01Z"));
        expect_entries(day, count);
    }
    tenant.stop();
}
