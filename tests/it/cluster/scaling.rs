//! What the Helm chart relies on: `cluster prepare-rollout` and `auto_rejoin`.

use super::fleet::{Fleet, cluster_state, member, signal, wait_until_drained};
use super::traffic::Traffic;
use crate::harness::binary::CommandOutput;
use crate::harness::rapport;
use crate::harness::wait::until;
use serde_json::json;

fn three_nodes() -> Fleet {
    Fleet::with(&["n0", "n1", "n2"], &[crate::harness::FAILOVER, ("RAPPORT_AUTO_REJOIN", "true")])
}

fn prepare(fleet: &Fleet, flags: &[&str]) -> CommandOutput {
    let command = ["cluster", "prepare-rollout", "--prefix=n", "--json", "--server", fleet.node(0).server()];
    rapport(&[&command[..], flags].concat())
}

#[test]
#[ignore = "long"]
fn no_call_fails_while_three_nodes_become_five_then_three_then_five() {
    tests::needs!("cql");
    let mut fleet = three_nodes();
    let removed = |fleet: &Fleet, replicas| {
        prepare(fleet, &["--replicas", replicas]).assert_success().json()["removed"].take()
    };
    let crowd = Traffic::begin(fleet.running());
    crowd.wait_for_responses(50);
    assert_eq!(removed(&fleet, "5"), json!([]));
    for name in ["n3", "n4"] {
        let ix = fleet.add(name);
        crowd.use_node(ix, fleet.node(ix));
    }
    fleet.settle();
    crowd.wait_for_responses(50);

    assert_eq!(removed(&fleet, "3"), json!(["n3", "n4"]));
    // A load balancer takes a few seconds to notice, so the removed nodes still get calls.
    crowd.wait_for_responses(100);
    assert_eq!(removed(&fleet, "3"), json!([]), "a running node does not rejoin");
    for ix in [3, 4] {
        crowd.leave_node(ix);
        assert!(fleet.take(ix).terminate().success());
    }
    fleet.settle();
    let three = cluster_state(fleet.node(0));
    assert!(
        three["voters"] == 3 && ["n3", "n4"].iter().all(|name| member(&three, name)["phase"] == "left"),
        "{three}"
    );

    // One returns with its volume, the other without.
    assert_eq!(removed(&fleet, "5"), json!([]));
    std::fs::remove_dir_all(fleet.home(4).path().join("data")).unwrap();
    for ix in [3, 4] {
        crowd.use_node(ix, fleet.start(ix));
    }
    fleet.settle();
    crowd.wait_for_responses(50);
    let seen = crowd.end();
    println!("{} events, {} failed calls", seen.calls(), seen.failures.len());
    assert!(seen.failures_of_the_cluster().is_empty(), "{:?}", seen.failures);
    fleet.running().for_each(|node| seen.audit(node.client()));
}

#[test]
#[ignore = "long"]
fn a_rollout_is_refused_until_a_lost_member_has_been_replaced() {
    tests::needs!("cql");
    let mut fleet = three_nodes();
    let crowd = Traffic::begin(fleet.running());
    crowd.leave_node(1);
    fleet.take(1).kill();
    std::fs::remove_dir_all(fleet.home(1).path().join("data")).unwrap();
    wait_until_drained(fleet.node(0), "n1");
    let refused = prepare(&fleet, &["--replicas=3"]);
    assert!(refused.exit_code == 1 && refused.stderr.contains("Start or replace n1"), "{refused:?}");
    prepare(&fleet, &["--replicas=3", "--force"]).assert_success();
    crowd.use_node(1, fleet.start(1));
    fleet.settle();
    prepare(&fleet, &["--replicas=3"]).assert_success();

    // A frozen process is replaced from another machine, and then continues.
    crowd.leave_node(2);
    let old = fleet.take(2);
    signal(&old, "-STOP");
    let new = fleet.add("n2");
    fleet.settle();
    signal(&old, "-CONT");
    until("the old process to be refused", || {
        old.log().contains("was removed from the cluster").then_some(())
    });
    assert_eq!(old.client().get("/readyz").status, 503);
    crowd.use_node(2, fleet.node(new));
    crowd.wait_for_responses(100);
    let seen = crowd.end();
    fleet.running().for_each(|node| seen.audit(node.client()));
}
