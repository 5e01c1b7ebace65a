//! Rows that were relayed to a node that stalls.

use crate::PLAYBOOK;
use crate::fixture::{Setup, empty_site};
use node::NodeOptions;
use node::harness::{TestCluster, test_options};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use storage::faulty::{Fault, Gate, Operation};
use tests::harness::wait_until;

const CUSTOMERS: usize = 16;

/// Each line of a customer takes a turn, so the later ones wait for the first.
fn import(setup: &Setup, prefix: &str, line_count: usize) {
    let line = |number: usize| {
        let (customer, age) = (number % CUSTOMERS, number / CUSTOMERS + 1);
        format!(r#"{{"customer":"{prefix}{customer}","source":"crm","set":{{"age":{age}}}}}"#) + "\n"
    };
    setup.client().lines("/v1/imports/tags", &String::from_iter((0..CUSTOMERS * line_count).map(line)));
}

#[test]
fn relayed_rows_stop_when_their_sender_has_stopped_waiting() {
    let options = NodeOptions { deadline_ms: 5_000, ..test_options() };
    let setup = Setup::start(empty_site(options).with_playbook(PLAYBOOK), 2);
    let gate = Gate::new();
    let has_stalled = Arc::new(AtomicBool::new(false));
    let (hold, stall) = (Fault::HoldBefore(gate.clone()), Arc::clone(&has_stalled));
    setup.store_of(1).set_fault_policy(move |call| {
        if call.operation != Operation::Save {
            return Fault::Pass;
        }
        stall.store(true, Ordering::Release);
        hold.clone()
    });

    std::thread::scope(|scope| {
        scope.spawn(|| import(&setup, "c", 3));
        wait_until("n1 stalls", || has_stalled.load(Ordering::Acquire));
        setup.cluster.network.isolate(&TestCluster::peer_address(1));
    });
    setup.cluster.network.reconnect(&TestCluster::peer_address(1));
    gate.open();

    // This takes longer than the rest of the abandoned rows would.
    let age = |customer: String| {
        setup.client().get(&format!("/v1/customers/{customer}")).json()["tags"]["age"]["value"].take()
    };
    wait_until("a later import is applied", || {
        import(&setup, "d", 8);
        (0..CUSTOMERS).all(|number| age(format!("d{number}")) == 8)
    });
    let finished = (0..CUSTOMERS).filter(|number| age(format!("c{number}")) == 3).count();
    assert!((1..CUSTOMERS).contains(&finished), "only the customers of n0 have all rows: {finished}");
    setup.cluster.stop().unwrap();
}
