//! Situations in which sending stops move the metrics that their alerts read.

use super::tenant::Tenant;
use super::{DAY, with_customers};
use crate::json;
use crate::opt_outs::site::ok;
use std::time::Duration;
use storage::StoreError;
use storage::faulty::{Fault, Operation};
use tests::harness::until;

const HOUR: Duration = Duration::from_secs(3_600);

fn fail(tenant: &Tenant, operation: Operation) {
    tenant.nodes.store_of(0).set_fault_policy(move |call| {
        if call.operation == operation {
            Fault::FailBefore(StoreError::Unavailable("a test".into()))
        } else {
            Fault::Pass
        }
    });
}

fn until_metric(tenant: &Tenant, series: &str, is_expected: impl Fn(f64) -> bool) {
    until(series, || tenant.client().metric(series).filter(|value| is_expected(*value)));
}

#[test]
fn an_interrupted_consent_import_ages_its_hold_until_it_is_repeated() {
    tests::isolate!();
    let tenant = with_customers(DAY, 1);
    let age = r#"node_hold_age_seconds{scope="marketing"}"#;
    let row = json!({"customer": "c0", "purpose": "marketing", "channel": "any", "state": "withdrawn"});
    // Only a long file pauses marketing.
    let file = format!("{row}{}\n", " ".repeat(8_000)).repeat(100);
    fail(&tenant, Operation::Save);
    tenant.client().lines("/v1/imports/consents", &file);
    tenant.nodes.store_of(0).heal();
    assert!(tenant.client().get("/v1/holds").json()["holds"][0].is_object());
    tenant.clock.advance(3 * HOUR);
    until_metric(&tenant, age, |seconds| seconds >= 3.0 * 3_600.0);
    ok(&tenant.client().lines("/v1/imports/consents", &file));
    until_metric(&tenant, age, |seconds| seconds == 0.0);
    tenant.stop();
}

#[test]
fn a_run_without_progress_is_stalled_unless_it_is_paused() {
    tests::isolate!();
    let tenant = with_customers(DAY, 5);
    let stalled = r#"node_campaign_stalled_seconds{run="stuck"}"#;
    let until_stalled = || {
        until("the run stalls", || {
            tenant.clock.advance(Duration::from_secs(10));
            tenant.client().metric(stalled).filter(|seconds| *seconds >= 120.0)
        })
    };
    fail(&tenant, Operation::Save);
    tenant.begin("stuck", &json!({}));
    until_stalled();
    assert_eq!(tenant.client().metric(r#"node_campaign_failing{run="stuck"}"#), Some(0.0));
    tenant.change("stuck", "pause");
    until_metric(&tenant, stalled, |seconds| seconds == 0.0);
    tenant.change("stuck", "resume");
    until_stalled();
    tenant.nodes.store_of(0).heal();
    tenant.ended("stuck");
    until("the run has no series", || (!tenant.client().metrics().contains(r#"run="stuck""#)).then_some(()));
    tenant.stop();
}

#[test]
fn a_run_that_cannot_read_customers_is_failing_until_it_makes_progress() {
    tests::isolate!();
    let tenant = with_customers(DAY, 60);
    let failing = r#"node_campaign_failing{run="broken"}"#;
    let advance_until = |series: &str, is_expected: fn(&f64) -> bool| {
        until(series, || {
            tenant.clock.advance(Duration::from_secs(2));
            tenant.client().metric(series).filter(is_expected)
        })
    };
    fail(&tenant, Operation::Scan);
    tenant.begin("broken", &json!({"rate": 8}));
    advance_until(failing, |value| *value == 1.0);
    tenant.nodes.store_of(0).heal();
    advance_until(r#"node_campaign_progress_ratio{run="broken"}"#, |share| *share > 0.0);
    advance_until(failing, |value| *value == 0.0);
    tenant.stop();
}
