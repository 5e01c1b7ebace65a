//! A customer who is erased after a scan has read it stays erased.

use super::{DAY, Tenant, json};
use futures_util::FutureExt;
use storage::CustomerStore;
use storage::faulty::{Fault, Gate, Operation};
use tests::harness::wait_until;

const CUSTOMERS: usize = 20;

#[test]
fn a_run_counts_erased_customers_as_withheld() {
    let tenant = Tenant::start(1, DAY, "");
    tenant.populate([5.0; CUSTOMERS]);
    erase_behind_a_scan(&tenant, |number| format!("c{number}"), || drop(tenant.begin("late", &json!({}))));

    let run = tenant.ended("late");
    assert_eq!(stored_count(&tenant), 0);
    assert!(run["counts"]["nothing"].as_u64() > Some(0), "{run}");
    assert_eq!(run["counts"]["reasons"], json!({"unknown_customer": run["counts"]["nothing"]}), "{run}");
    tenant.stop();
}

#[test]
fn the_alias_scan_recreates_nobody() {
    let tenant = Tenant::start(1, DAY, "");
    tenant.nodes.cluster.cancel_job("activation_preflight");
    let id = |number| format!("Ann{number}@Example.com");
    for number in 0..CUSTOMERS {
        let patch = json!({"source": "crm", "set": {"score": 1}});
        tenant.client().json("PATCH", &format!("/v1/customers/{}/tags", id(number)), &patch).ok();
    }

    erase_behind_a_scan(&tenant, id, || tenant.publish_with(&[("tags:", "aliases: [{kind: email}]\ntags:")]));
    tenant.catch_up();
    assert_eq!(stored_count(&tenant), 0);
    tenant.stop();
}

/// Erases everybody while a scan holds its first page.
fn erase_behind_a_scan(tenant: &Tenant, id: fn(usize) -> String, start_scan: impl FnOnce()) {
    tenant.catch_up();
    let gate = Gate::new();
    tenant.nodes.store_of(0).queue(Operation::Scan, Fault::HoldAfter(gate.clone()));
    start_scan();
    wait_until("a page is read", || gate.wait_for_arrival().now_or_never().is_some());

    for number in 0..CUSTOMERS {
        tenant.client().send("DELETE", &format!("/v1/customers/{}", id(number)), &[], b"").ok();
    }
    gate.open();
}

fn stored_count(tenant: &Tenant) -> usize {
    tenant.nodes.site.store.scan_all(None, 100).now_or_never().unwrap().unwrap().customers.len()
}
