//! A member that takes long to load its playbook.

use crate::fixture::{Setup, start};
use crate::{Json, RawClient, json};
use futures_util::FutureExt;
use node::harness::{Site, TestCluster};
use std::panic::{AssertUnwindSafe, catch_unwind};
use storage::faulty::{Fault, Gate, Operation};
use tests::harness::wait_until;

#[test]
fn it_gets_its_shards_once_it_has_loaded() {
    let mut setup = start(2);
    while_n2_loads(&mut setup, Site::add, |client| {
        // Three renewals of its lease.
        std::thread::sleep(std::time::Duration::from_millis(1_500));
        assert_eq!(phase_and_shards(client), json!(["joining", 0]));
    });
    wait_until("it owns shards", || setup.cluster.nodes[2].owned_shard_count() > 0);
    setup.cluster.stop().unwrap();
}

#[test]
fn it_can_be_drained() {
    let mut setup = start(2);
    while_n2_loads(&mut setup, Site::add, |client| {
        client.json("POST", "/v1/cluster/nodes/n2/drain", &json!({})).ok();
    });
    assert_eq!(phase_and_shards(setup.client()), json!(["draining", 0]));
    setup.cluster.stop().unwrap();
}

#[test]
fn it_gives_up_the_shards_that_it_has_kept_through_a_crash() {
    let mut setup = start(3);
    setup.cluster.kill(2);
    let restart = |site: &Site, cluster: &mut TestCluster| site.restart(cluster, 2);
    while_n2_loads(&mut setup, restart, |client| {
        wait_until("its shards have moved", || phase_and_shards(client) == json!(["active", 0]));
    });
    setup.cluster.stop().unwrap();
}

fn while_n2_loads(setup: &mut Setup, start_n2: fn(&Site, &mut TestCluster), check: fn(&RawClient)) {
    let Setup { cluster, clients, site } = setup;
    let gate = Gate::new();
    let hold = Fault::HoldBefore(gate.clone());
    site.store.set_fault_policy(move |call| match call.operation {
        Operation::Playbook => hold.clone(),
        _ => Fault::Pass,
    });

    std::thread::scope(|scope| {
        scope.spawn(|| start_n2(site, cluster));
        let result = catch_unwind(AssertUnwindSafe(|| {
            wait_until("it is admitted", || phase_and_shards(&clients[0])[0].is_string());
            wait_until("it reads its playbook", || gate.wait_for_arrival().now_or_never().is_some());
            check(&clients[0]);
        }));
        gate.open();
        result.unwrap();
    });
}

fn phase_and_shards(client: &RawClient) -> Json {
    let member = client.get("/v1/cluster").json()["agreed"]["members"][2].clone();
    json!([member["phase"], member["owned_count"]])
}
