//! The scan behind `entry.daily`.

use super::DAY;
use super::tenant::Tenant;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use storage::StoreError;
use storage::faulty::{Fault, Operation};
use tests::harness::until;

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
