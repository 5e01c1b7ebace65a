//! A cluster's keyspace is copied as a whole, once all of its nodes are stopped.

use super::fleet::Fleet;
use crate::harness::binary::{CommandOutput, rapport};
use crate::harness::{Home, event};
use std::path::Path;

fn copy(fleet: &Fleet, dir: &Path) -> CommandOutput {
    let (server, keyspace) = fleet.store();
    let dir = dir.to_str().expect("a name");
    rapport(&["store", "import", "--data-dir", dir, "--scylla", server, "--keyspace", keyspace, "--json"])
}

#[test]
#[ignore = "long"]
fn a_clusters_keyspace_is_copied_when_all_of_its_nodes_are_stopped() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1"]);
    for n in 0..20 {
        assert_eq!(fleet.node(0).client().send_event(&event("e1", &format!("c{n}"), n)).accepted, 1);
    }
    let pilot = Home::new();
    let refused = copy(&fleet, &pilot.path().join("too-early"));
    assert!(refused.exit_code == 1 && refused.stderr.contains("node n1 of the cluster runs"), "{refused:?}");
    fleet.take(0).kill();
    assert_eq!(copy(&fleet, &pilot.path().join("data")).assert_success().json()["customers"], 20);
    let node = pilot.start();
    assert_eq!(node.client().send_event(&event("e1", "c7", 7)).duplicate, 1);
    assert_eq!(node.client().send_event(&event("e2", "c7", 8)).accepted, 1);
}
