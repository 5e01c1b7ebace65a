//! A run reads several parts at once, from a starting point of its own.

use super::DAY;
use super::tenant::Tenant;
use crate::json;
use std::collections::{BTreeMap, BTreeSet};
use storage::faulty::{Fault, Gate, Operation};
use tests::harness::wait_until;

/// The mean number of customers who get both of two runs, each with a budget for a tenth of all.
fn mean_overlap(customers: usize, pairs: usize) -> usize {
    let tenant = Tenant::start(1, DAY, "");
    tenant.import(customers);

    let recipients = |run: String| {
        tenant.begin(&run, &json!({"budget": customers / 10}));
        tenant.ended(&run);
        tenant.pass(0);
        let recipients = BTreeSet::from_iter(tenant.received().into_keys());
        tenant.gateway.lock().unwrap().taken.clear();
        assert_eq!(recipients.len(), customers / 10);
        recipients
    };
    let overlap = |pair| recipients(format!("a{pair}")).intersection(&recipients(format!("b{pair}"))).count();
    let total: usize = (0..pairs).map(overlap).sum();

    tenant.stop();
    total / pairs
}

#[test]
fn budgets_reach_different_customers() {
    let overlap = mean_overlap(300, 4);
    assert!(overlap < 15, "{overlap} of 30");
}

#[test]
#[ignore = "long"]
fn twenty_pairs_of_budgets_share_less_than_a_third_of_their_customers() {
    let overlap = mean_overlap(9_000, 20);
    println!("mean overlap: {overlap} of 900");
    assert!(overlap < 300);
}

#[test]
fn parts_that_run_together_and_wrap_round_reach_everybody_once_through_raised_budgets() {
    let mut site = Tenant::site(DAY);
    site.options.thread_count = 4;
    let tenant = Tenant::start_on(site, 1, "");
    tenant.import(200);
    tenant.catch_up();

    let store = tenant.nodes.store_of(0);
    let gate = Gate::new();
    let reads_before = store.calls(Operation::Scan);
    (0..4).for_each(|_| store.queue(Operation::Scan, Fault::HoldBefore(gate.clone())));
    tenant.begin("spring", &json!({"budget": 70}));
    wait_until("four parts are reading", || store.calls(Operation::Scan) >= reads_before + 4);
    gate.open();
    assert_eq!(tenant.ended("spring")["counts"]["delivered"], 70);

    // By then, no customer remembers the request.
    tenant.pass(0);
    tenant.pass(3 * 86_400);
    tenant.begin("spring", &json!({"budget": 500}));
    let run = tenant.ended("spring");
    assert_eq!(json!([run["counts"]["delivered"], run["counts"]["walked"]]), json!([200, 200]), "{run}");

    tenant.pass(0);
    let counts =
        BTreeMap::from_iter(tenant.received().into_iter().map(|(id, messages)| (id, messages.len())));
    assert_eq!(counts, (0..200).map(|number| (format!("c{number}"), 1)).collect());
    tenant.stop();
}
