//! Health checks and eviction in a cluster of two releases.

use super::mixed_cluster::start_mixed_cluster;
use crate::cluster::fleet::{cluster_state, member, wait_until_drained};
use crate::cluster::health_check::{bundle, until_check};
use crate::harness::cql_proxy::CqlProxy;
use crate::harness::{binary, until};
use serde_json::json;

#[test]
#[ignore = "long"]
fn a_member_from_the_previous_release_checks_and_is_checked() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let fleet = start_mixed_cluster("+0", "+0");

    until_check(fleet.node(1), 0, &["the upgrade is not finalised", "no problems"]);
    until_check(fleet.node(0), 0, &["no problems"]);
    for ix in 0..2 {
        until("the reports of both members", || {
            (bundle(fleet.home(ix), fleet.node(ix))["missing"] == json!([])).then_some(())
        });
    }
}

#[test]
#[ignore = "long"]
fn a_leader_from_the_previous_release_evicts_a_sick_node() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let mut fleet = start_mixed_cluster("+0", "+0");
    let proxy = CqlProxy::start(fleet.store().0);
    let program = binary::path().display().to_string();
    assert!(fleet.take(1).terminate().success());
    fleet.start_with(1, &[("RAPPORT_BIN", &program), ("RAPPORT_SCYLLA", &proxy.address)]);
    fleet.settle();

    proxy.cut();
    fleet.node(1).until_not_ready(&["the store does not answer"]);
    wait_until_drained(fleet.node(0), "n2");

    let log = fleet.node(0).log();
    assert!(!log.contains("skipped a message"), "{log}");
    assert_eq!(member(&cluster_state(fleet.node(0)), "n2")["health"]["evicted"], true);
}
