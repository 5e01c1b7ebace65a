//! A cluster that lost the disks of most voters can't agree on anything any more. Its customers go on in a new one.

use super::fleet::Fleet;
use super::traffic::Traffic;
use crate::harness::{event, rapport};
use std::fs::remove_dir_all;

#[test]
#[ignore = "long"]
fn a_cluster_that_lost_most_voters_is_given_up_and_the_next_one_has_its_customers() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let crowd = Traffic::begin(fleet.running());
    crowd.wait_for_responses(100);
    let observations = crowd.end();
    fleet.take(0).kill();
    fleet.take(1).kill();

    let server = fleet.store().0.to_owned();
    let keyspace = fleet.store().1.to_owned();
    let named = ["cluster", "recover", "--scylla", &server, "--keyspace", &keyspace];
    let recover = |more: &[&str]| rapport(&[&named, more].concat());
    let refused = recover(&["--yes"]);
    assert!(
        refused.exit_code == 1 && refused.stderr.contains("node n3 of this cluster is running"),
        "{refused:?}"
    );
    fleet.take(2).kill();
    let plan = recover(&["--json"]).assert_success().json();
    assert_eq!((&plan["founder"], &plan["given_up"]), (&"n1".into(), &false.into()), "{plan}");
    let given_up = recover(&["--yes", "--json"]).assert_success().json();
    assert_eq!((&given_up["next_epoch"], &given_up["given_up"]), (&plan["next_epoch"], &true.into()));
    assert!(recover(&["--yes"]).stderr.contains("belongs to no cluster"), "it is given up once");

    let data = |fleet: &Fleet, ix: usize| fleet.home(ix).path().join("data");
    remove_dir_all(data(&fleet, 0).join("cluster")).unwrap();
    let (code, output) = fleet.home(0).start_expecting_exit();
    assert!(
        code != Some(0) && output.contains("empty --data-dir"),
        "members of before would know it: {output}"
    );
    for ix in 0..3 {
        remove_dir_all(data(&fleet, ix)).unwrap();
        fleet.start(ix);
    }
    fleet.settle();
    fleet.running().for_each(|node| observations.audit(node.client()));
    for n in 0..20 {
        let customer = format!("crowd{}", n % 4);
        let received = fleet.node(n % 3).client().send_event(&event(&format!("after {n}"), &customer, 1));
        assert_eq!(received.accepted, 1, "whoever was before, the owners of now may write");
    }
}
