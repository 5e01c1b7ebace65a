//! What operators (which nodes, since when, quorum, remedy) and clients see while nodes are down.

use super::fleet::{Fleet, cluster_state, member, signal};
use crate::harness::binary::CommandOutput;
use crate::harness::rapport;
use crate::harness::wait::until;
use serde_json::json;

fn status(fleet: &Fleet, ix: usize) -> String {
    rapport(&["cluster", "status", "--server", fleet.node(ix).server()]).assert_success().stdout
}

/// Waits until a node's status contains all of `words`.
fn until_status_contains(fleet: &Fleet, ix: usize, expected: &[&str]) {
    until(&format!("the status to say {expected:?}"), || {
        let printed = status(fleet, ix);
        expected.iter().all(|words| printed.contains(words)).then_some(())
    });
}

#[test]
#[ignore = "long"]
fn the_status_says_who_is_down_whether_there_is_a_majority_and_what_to_do() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    until_status_contains(&fleet, 0, &["3 of 3 voters answer, a majority"]);
    assert!(!status(&fleet, 0).contains("down"), "{}", status(&fleet, 0));

    // The leader goes last: it has to notice that nobody follows it.
    let leader = fleet.leader();
    let others: Vec<usize> = (0..3).filter(|ix| *ix != leader).collect();
    let first = fleet.name(others[0]);
    let second = fleet.name(others[1]);
    fleet.take(others[0]).kill();
    let advice = format!("rapport node remove {first}");
    until_status_contains(
        &fleet,
        leader,
        &["2 of 3 voters answer, a majority", &format!("{first} is down since 20"), &advice],
    );

    fleet.take(others[1]).kill();
    let down = format!("{second} is down since 20");
    until_status_contains(
        &fleet,
        leader,
        &["1 of 3 voters answer, NO MAJORITY", "led by nobody", &down, "rapport cluster recover"],
    );
    let seen = cluster_state(fleet.node(leader));
    assert_eq!((&seen["majority"], &seen["leader"]), (&false.into(), &serde_json::Value::Null), "{seen}");
    let silent = member(&seen, second);
    assert!(silent["phase"] == "active" && silent["down"] == true, "what was agreed stays: {silent}");
    fleet.node(leader).until_not_ready(&["most voters do not answer", first, second]);

    let refused: CommandOutput =
        rapport(&["node", "remove", second, "--server", fleet.node(leader).server()]);
    assert!(refused.exit_code == 1 && refused.stderr.contains("rapport cluster status"), "{refused:?}");

    // One of them is enough for a majority.
    fleet.start(others[1]);
    until_status_contains(&fleet, leader, &["2 of 3 voters answer, a majority", &advice]);
    fleet.start(others[0]);
    fleet.settle();
    until_status_contains(&fleet, leader, &["3 of 3 voters answer, a majority"]);
}

#[test]
fn a_non_member_explains_how_to_join_and_each_change_is_logged_once() {
    tests::needs!("cql");
    let fleet = Fleet::new(&["n1", "n2"]);
    let newcomer = fleet.node(1);
    let taken = || newcomer.log().matches("acquired shards").count();
    until("the newcomer to tell of its shards", || (taken() > 0).then_some(()));
    assert_eq!(taken(), 1, "{}", newcomer.log());

    let server = fleet.node(0).server();
    rapport(&["node", "drain", "n2", "--server", server]).assert_success();
    rapport(&["node", "remove", "n2", "--server", server]).assert_success();
    newcomer.until_not_ready(&["n2 was removed", "empty its data directory", "--join"]);

    let nowhere =
        fleet.home(1).with_settings(&[("RAPPORT_JOIN", "127.0.0.1:1"), ("RAPPORT_PEER", "127.0.0.1:0")]);
    let stranger = nowhere.sibling("n3").spawn().until_listening();
    stranger.until_not_ready(&["has not joined the cluster yet", "--join"]);
    assert!(!stranger.log().contains("playbook is active"), "{}", stranger.log());
}

#[test]
fn channel_gets_a_fallback_while_the_owner_is_down_without_failover() {
    tests::needs!("cql");
    let fleet = Fleet::new(&["n1", "n2"]);
    let leader = fleet.leader();
    let client = fleet.node(1 - leader).client();
    let owned = client.get(&format!("/v1/cluster/shards?node={}", fleet.name(leader))).ok();
    let is_owned = |shard: &str| {
        let shard: u64 = shard.parse().expect("a number");
        owned["shards"].as_array().expect("a list").iter().any(|assignment| assignment["shard"] == shard)
    };
    let try_customer = |n: u32| {
        let customer = format!("c{n}");
        client.grant(&customer);
        let earlier_decision = client.decide(&customer, &json!({"channel": "app"}));
        is_owned(earlier_decision.header("x-rapport-shard")).then(|| (customer, earlier_decision.ok()))
    };
    let (customer, earlier_decision) = (0..64).find_map(try_customer).expect("a customer of the leader's");

    // With one voter, nobody is left to agree on another owner.
    signal(fleet.node(leader), "-STOP");
    // A fallback has 250 ms to read the customer, and answers as for anybody when the store is slower.
    let answer = until("a fallback that has read the customer", || {
        let answer = client.decide(&customer, &json!({"channel": "desk", "fallback": true})).ok();
        assert_eq!(answer["basis"], "fallback", "{answer}");
        answer["lineage"].is_object().then_some(answer)
    });
    signal(fleet.node(leader), "-CONT");
    assert_eq!(answer["items"][0]["offer"], earlier_decision["items"][0]["offer"], "{answer}");
    assert_eq!(answer["lineage"]["decision_id"], earlier_decision["decision_id"], "{answer}");
}
