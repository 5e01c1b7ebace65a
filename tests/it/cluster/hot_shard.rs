//! An operator finds a hot shard, moves it, and reads why a call to it was slow.

use super::fleet::{Fleet, signal};
use crate::harness::wait::until;
use crate::harness::{event, rapport};
use serde_json::{Value as Json, json};

const HOT: &str = "customer-in-a-loop";

#[test]
#[ignore = "long"]
fn a_hot_shard_is_found_and_moved_and_its_slow_calls_are_logged() {
    tests::needs!("cql");
    let fleet = Fleet::new(&["n1", "n2", "n3"]);
    let server = fleet.node(0).server();
    let run = |words: &[&str]| rapport(&[words, &["--server", server]].concat());
    let send = |through: usize, customer: &str, number: i64| {
        fleet.node(through).client().send_event(&event(&format!("e{number}"), customer, number));
    };
    let hottest =
        || run(&["shard", "list", "--by-load", "--json"]).assert_success().json()["shards"][0].clone();

    send(0, "ann", 0);
    (0..12).for_each(|number| send(number as usize % 3, HOT, number));
    let before = hottest();
    assert_eq!(before["calls"], 12, "{before}");

    let shard = before["shard"].to_string();
    let to = if before["node"] == "n3" { "n2" } else { "n3" };
    // With few shards, rebalancing may move it on at once, and the command then fails.
    run(&["shard", "move", &shard, "--to", to]);
    fleet.settle();
    (12..15).for_each(|number| send(0, HOT, number));
    let after = hottest();
    assert_eq!((&after["shard"], &after["calls"]), (&before["shard"], &json!(15)), "{after}");
    println!("{}", run(&["shard", "list", "--by-load"]).assert_success().stdout);

    let owner = fleet.index_of(after["node"].as_str().expect("a name"));
    let other = fleet.node((owner + 1) % 3);
    signal(fleet.node(owner), "-STOP");
    // The call waits for the frozen owner, whether or not it succeeds in the end.
    drop(other.client().try_get(&format!("/v1/customers/{HOT}")));
    signal(fleet.node(owner), "-CONT");

    let line = until("the slow call to be logged", || {
        let log = other.log();
        let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Json>(line).ok());
        lines.rfind(|line| line["message"] == "a forwarded or retried call was slow")
    });
    println!("{line}");
    assert_eq!(line["shard"], after["shard"]);
    assert!(fleet.running().all(|node| !node.log().contains(HOT)));
}
