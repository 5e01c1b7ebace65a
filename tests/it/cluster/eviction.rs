//! Nodes that run but can't serve: one without the store, and two without each other. The simulator checks the time limits exactly.

use super::fleet::{Fleet, cluster_state, member, wait_until_drained};
use super::timeline::now_ms;
use super::traffic::Traffic;
use crate::harness::cql_proxy::CqlProxy;
use crate::harness::{FAILOVER, Node, event, rapport, until};
use std::time::Duration;

#[test]
#[ignore = "long"]
fn a_node_without_the_store_gives_up_its_shards_and_gets_them_back() {
    tests::needs!("cql");
    let mut fleet = Fleet::with(&["n1", "n2", "n3"], &[FAILOVER, ("RAPPORT_SHARD_COUNT", "16384")]);
    let proxy = CqlProxy::start(fleet.store().0);
    assert!(fleet.take(2).terminate().success());
    fleet.start_with(2, &[("RAPPORT_SCYLLA", &proxy.address)]);
    fleet.settle();
    let traffic = Traffic::begin(fleet.running());
    traffic.wait_for_responses(20);

    traffic.avoid_node(2);
    proxy.cut();
    until_served_without(&fleet, 2, "can't reach the store");
    fleet.node(2).until_not_ready(&["the store does not answer"]);

    proxy.heal();
    fleet.settle();
    assert!(member(&cluster_state(fleet.node(2)), "n3")["health"].is_null());
    traffic.end().audit(fleet.node(2).client());
}

#[test]
#[ignore = "long"]
fn of_two_followers_without_a_link_one_gives_way() {
    tests::needs!("cql");
    let fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let leader = fleet.leader();
    let followers = Vec::from_iter((0..3).filter(|ix| *ix != leader));
    let [older, newer] = followers[..] else { unreachable!("three nodes have two followers") };
    let traffic = Traffic::begin(fleet.running());
    traffic.wait_for_responses(20);

    traffic.avoid_node(newer);
    fleet.cuts.cut_link(fleet.name(older), fleet.name(newer));
    let cause = format!("cut off from {}", fleet.name(older));
    until_served_without(&fleet, newer, &cause);
    fleet.node(newer).until_not_ready(&["evicted", &cause]);

    fleet.cuts.heal();
    fleet.settle();
    traffic.end().audit(fleet.node(newer).client());
}

#[test]
#[ignore = "long"]
fn a_link_that_fails_every_other_second_moves_no_shard_more_than_twice() {
    tests::needs!("cql");
    let fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let leader = fleet.leader();
    let follower = (leader + 1) % 3;
    let traffic = Traffic::begin(fleet.running());
    let before = epochs(fleet.node(leader));

    for peer in [leader, (leader + 2) % 3] {
        for _ in 0..15 {
            fleet.cuts.cut_link(fleet.name(follower), fleet.name(peer));
            std::thread::sleep(Duration::from_secs(1));
            fleet.cuts.heal();
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    let moves = epochs(fleet.node(leader)).into_iter().zip(before).map(|(now, then)| now - then).max();
    println!("a shard moved at most {moves:?} times");
    assert!(moves <= Some(2), "{}", fleet.node(leader).log());
    traffic.end().audit(fleet.node(follower).client());
}

#[test]
#[ignore = "long"]
fn links_that_calls_saturate_for_a_minute_cost_no_lease() {
    tests::needs!("cql");
    const BYTES_PER_SECOND: usize = 100_000;
    const SENDERS: usize = 90;
    let fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let before = epochs(fleet.node(0));
    fleet.cuts.limit_bandwidth(BYTES_PER_SECOND);

    // Each link has ten such events in flight, which is three seconds of its bandwidth.
    let padding = "x".repeat(BYTES_PER_SECOND * 3 / 10);
    let ends_at_ms = now_ms() + 60_000;
    let clients = Vec::from_iter(fleet.running().map(Node::client));
    let send_until_the_end = |sender: usize| {
        let mut accepted = 0;
        for number in (0..10_000).take_while(|_| now_ms() < ends_at_ms) {
            let mut event = event(&format!("e{number}"), &format!("c{sender}"), 1);
            event["data"]["padding"] = padding.as_str().into();
            accepted += usize::from(clients[sender % 3].json("POST", "/v1/events", &event).status == 200);
            std::thread::sleep(Duration::from_millis(500));
        }
        accepted
    };
    let accepted: usize = std::thread::scope(|scope| {
        let senders =
            Vec::from_iter((0..SENDERS).map(|sender| scope.spawn(move || send_until_the_end(sender))));
        senders.into_iter().map(|sender| sender.join().unwrap()).sum()
    });

    println!("{accepted} events were accepted");
    assert!(accepted > SENDERS, "the traffic proves too little");
    assert_eq!(epochs(fleet.node(0)), before, "{}", fleet.node(0).log());
}

/// Waits until the other nodes serve all customers, and every node names the cause.
fn until_served_without(fleet: &Fleet, sick: usize, cause: &str) {
    let cut_at_ms = now_ms();
    let name = fleet.name(sick);
    let healthy = [fleet.node((sick + 1) % 3), fleet.node((sick + 2) % 3)];
    healthy.iter().for_each(|node| wait_until_drained(node, name));
    println!("{name} owned no shards {} ms after the cut", now_ms() - cut_at_ms);

    for (number, node) in (0..60).zip(healthy.iter().cycle()) {
        let counts = node.client().send_event(&event("after-the-cut", &format!("c{number}"), 1));
        assert_eq!(counts.accepted, 1);
    }
    for node in fleet.running() {
        let health = until("the eviction to be known", || {
            Some(member(&cluster_state(node), name)["health"].clone())
                .filter(|health| health["evicted"] == true && health["recovering"] == false)
        });
        let warning = health["warning"].as_str().expect("a text");
        assert!(warning.contains(cause), "{warning}");

        let check = rapport(&["cluster", "check", "--server", node.server()]);
        assert!(check.exit_code == 1 && check.stdout.contains(warning), "{check:?}");
        let status = rapport(&["cluster", "status", "--server", node.server()]).assert_success().stdout;
        assert!(status.contains(warning), "{status}");
    }
    let metrics = String::from_utf8(fleet.node(sick).client().get("/metrics").body).unwrap();
    assert!(metrics.contains("node_evicted 1"), "{metrics}");
}

fn epochs(node: &Node) -> Vec<u64> {
    let response = node.client().get("/v1/cluster/shards").ok();
    let shards = response["shards"].as_array().expect("a list");
    shards.iter().map(|shard| shard["epoch"].as_u64().expect("a number")).collect()
}
