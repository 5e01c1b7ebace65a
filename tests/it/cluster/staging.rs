//! A keyspace becomes a staging copy only when all members are in staging.

use super::fleet::Fleet;
use crate::harness::{Node, rapport, until};

const STAGING: [(&str, &str); 1] = [("RAPPORT_STAGING", "true")];

#[test]
fn a_keyspace_is_marked_as_staging_only_when_no_member_is_production() {
    tests::needs!("cql");
    let mut fleet = Fleet::new(&["n1", "n2"]);
    let restart = |fleet: &mut Fleet, index: usize, settings: &[(&'static str, &str)]| {
        assert!(fleet.take(index).terminate().success());
        fleet.start_with(index, settings);
        fleet.settle();
    };
    let has_marked = |node: &Node| node.log().contains("marked the store as a staging copy");
    restart(&mut fleet, 1, &STAGING);
    // Production's own node starts again, beside the stray one.
    restart(&mut fleet, 0, &[]);
    assert!(!has_marked(fleet.node(1)));

    restart(&mut fleet, 0, &STAGING);
    until("the mark", || fleet.running().any(has_marked).then_some(()));
    assert!(fleet.take(1).terminate().success());
    let (code, log) = fleet.home(1).start_expecting_exit();
    let (server, keyspace) = fleet.store();
    let command = format!("store clear-staging --scylla {server} --keyspace {keyspace}");
    assert!(code == Some(2) && log.contains(&command), "{log}");

    let arguments = Vec::from_iter(command.split(' ').chain(["--yes", "--json"]));
    assert_eq!(rapport(&arguments).assert_success().json()["cleared"], true);
    fleet.start(1);
}
