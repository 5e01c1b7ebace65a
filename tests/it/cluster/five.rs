//! A cluster that grows to five under load, loses its leader, and falls apart into a majority and a minority.

use super::fleet::{Fleet, SHARDS, cluster_state, member, wait_until_drained};
use super::owners::Owners;
use super::timeline::{now_ms, one_of_each_shard, report_failover};
use super::traffic::Traffic;
use crate::harness::wait::until;
use crate::harness::{Node, event, rapport};
use std::collections::BTreeMap;

#[test]
#[ignore = "long"]
fn acknowledged_writes_survive_growth_leader_loss_and_partition() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let owners = Owners::watch(&fleet);
    let crowd = Traffic::begin(fleet.running());
    crowd.wait_for_responses(50);
    for name in ["n4", "n5"] {
        add_node(&mut fleet, name);
        let ix = fleet.index_of(name);
        crowd.use_node(ix, fleet.node(ix));
        owners.watch_new_nodes(&fleet);
        crowd.wait_for_responses(50);
    }
    kill_leader(&mut fleet, &crowd, &owners);
    partition(&fleet, &crowd);

    let observations = crowd.end();
    println!("five nodes: {} calls, {} repeated", observations.calls(), observations.failures.len());
    fleet.running().for_each(|node| observations.audit(node.client()));
    owners.audit(100);
}

/// One more node gets its share; no more moves than that takes, and nobody has more than others beyond the slack.
fn add_node(fleet: &mut Fleet, name: &'static str) {
    let before = placement(fleet.node(0));
    fleet.add(name);
    fleet.settle();
    let after = placement(fleet.node(0));
    let moved = before.iter().filter(|(shard, owner)| after[shard] != **owner).count() as u64;
    let nodes = fleet.running().count() as u64;
    println!("{name} joined: {moved} of {SHARDS} shards moved");
    assert!(moved <= SHARDS / nodes + SHARDS * 5 / 100, "{moved} shards moved to one of {nodes} nodes");
    let agreed = cluster_state(fleet.node(0));
    for ix in 0..fleet.running().count() {
        let owned = member(&agreed, fleet.name(ix))["owned_count"].as_u64().expect("a number");
        let even = (SHARDS / nodes).saturating_sub(1)..=SHARDS.div_ceil(nodes) + 1;
        assert!(even.contains(&owned), "{} has {owned} of {SHARDS}", fleet.name(ix));
    }
}

fn kill_leader(fleet: &mut Fleet, traffic: &Traffic, owners: &Owners) {
    let customers = one_of_each_shard(fleet, |_| true);
    let leader = fleet.leader();
    traffic.avoid_node(leader);
    let node = fleet.take(leader);
    owners.watch_new_nodes(fleet);
    let died_ms = now_ms();
    node.kill();
    report_failover(fleet, "SIGKILL of the leader", died_ms, &customers);
    traffic.wait_for_responses(50);
    traffic.use_node(leader, fleet.start(leader));
    owners.watch_new_nodes(fleet);
    fleet.settle();
}

/// The leader and another are cut off. The three others go on; the two own nothing, promise nothing, and are back at once when
/// the network is.
fn partition(fleet: &Fleet, traffic: &Traffic) {
    let leader = fleet.leader();
    let other = (leader + 1) % 5;
    let cut_off = [leader, other];
    let among_most = (0..5).find(|ix| !cut_off.contains(ix)).expect("three are left");
    cut_off.iter().for_each(|ix| traffic.avoid_node(*ix));
    fleet.cuts.isolate(&cut_off.map(|ix| fleet.name(ix)));
    for ix in cut_off {
        wait_until_drained(fleet.node(among_most), fleet.name(ix));
        until("the minority to know that it is cut off", || {
            (fleet.node(ix).client().get("/readyz").status == 503).then_some(())
        });
    }
    traffic.wait_for_responses(50);
    std::thread::scope(|scope| {
        let client = fleet.node(leader).client().clone();
        let event = event("e1", "marooned", 1);
        let waiting =
            scope.spawn(move || client.try_json("POST", "/v1/events", &event).map(|reply| reply.status));
        let refused = rapport(&["cluster", "freeze", "--server", fleet.node(other).server()]);
        assert!(refused.exit_code == 1 && refused.stderr.contains("no leader"), "{refused:?}");
        let answered = waiting.is_finished();
        fleet.cuts.heal();
        let status = waiting.join().expect("no panic").ok();
        assert!(!answered || status != Some(200), "the minority acknowledged an event");
    });
    cut_off.iter().for_each(|ix| traffic.use_node(*ix, fleet.node(*ix)));
    fleet.settle();
    traffic.wait_for_responses(50);
}

/// The owner of each shard.
fn placement(node: &Node) -> BTreeMap<u64, String> {
    let shards = node.client().get("/v1/cluster/shards").ok();
    let to_entry = |shard: &serde_json::Value| {
        (shard["shard"].as_u64().expect("a number"), shard["node"].as_str().expect("a name").to_owned())
    };
    shards["shards"].as_array().expect("a list").iter().map(to_entry).collect()
}
