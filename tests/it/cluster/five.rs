//! A cluster that grows to five under load, loses its leader, and falls apart into a majority and a minority.

use super::crowd::Crowd;
use super::fleet::{Fleet, SHARDS, agreed, member, until_it_owns_nothing};
use super::owners::Owners;
use super::timeline::{now_ms, one_of_each_shard, report_failover};
use crate::harness::wait::until;
use crate::harness::{Node, event, rapport};
use std::collections::BTreeMap;

#[test]
#[ignore = "needs cql, --long"]
fn a_cluster_grows_loses_its_leader_and_falls_apart_and_loses_nothing_that_was_acknowledged() {
    let mut fleet = Fleet::of(&["n1", "n2", "n3"]);
    let owners = Owners::watch(&fleet);
    let crowd = Crowd::begin(fleet.running());
    crowd.answers(50);
    for name in ["n4", "n5"] {
        grows_by(&mut fleet, name);
        let ix = fleet.place(name);
        crowd.asks(ix, fleet.node(ix));
        owners.also(&fleet);
        crowd.answers(50);
    }
    loses_its_leader(&mut fleet, &crowd, &owners);
    falls_apart(&fleet, &crowd);

    let told = crowd.end();
    println!("five nodes: {} calls, {} repeated", told.calls(), told.failures.len());
    fleet.running().for_each(|node| told.audit(node.client()));
    owners.audit(100);
}

/// One more node gets its share; no more moves than that takes, and nobody has more than others beyond the slack.
fn grows_by(fleet: &mut Fleet, name: &'static str) {
    let before = placement(fleet.node(0));
    fleet.add(name);
    fleet.settle();
    let after = placement(fleet.node(0));
    let moved = before.iter().filter(|(shard, owner)| after[shard] != **owner).count() as u64;
    let nodes = fleet.running().count() as u64;
    println!("{name} joined: {moved} of {SHARDS} shards moved");
    assert!(moved <= SHARDS / nodes + SHARDS * 5 / 100, "{moved} shards moved to one of {nodes} nodes");
    let agreed = agreed(fleet.node(0));
    for ix in 0..fleet.running().count() {
        let owned = member(&agreed, fleet.name(ix))["owned_count"].as_u64().expect("a number");
        let even = (SHARDS / nodes).saturating_sub(1)..=SHARDS.div_ceil(nodes) + 1;
        assert!(even.contains(&owned), "{} has {owned} of {SHARDS}", fleet.name(ix));
    }
}

fn loses_its_leader(fleet: &mut Fleet, crowd: &Crowd, owners: &Owners) {
    let customers = one_of_each_shard(fleet, |_| true);
    let leader = fleet.leader();
    crowd.avoids(leader);
    let node = fleet.take(leader);
    owners.also(fleet);
    let died_ms = now_ms();
    node.kill();
    report_failover(fleet, "SIGKILL of the leader", died_ms, &customers);
    crowd.answers(50);
    crowd.asks(leader, fleet.start(leader));
    owners.also(fleet);
    fleet.settle();
}

/// The leader and another are cut off. The three others go on; the two own nothing, promise nothing, and are back at once when
/// the network is.
fn falls_apart(fleet: &Fleet, crowd: &Crowd) {
    let leader = fleet.leader();
    let other = (leader + 1) % 5;
    let cut_off = [leader, other];
    let among_most = (0..5).find(|ix| !cut_off.contains(ix)).expect("three are left");
    cut_off.iter().for_each(|ix| crowd.avoids(*ix));
    fleet.cuts.isolate(&cut_off.map(|ix| fleet.name(ix)));
    for ix in cut_off {
        until_it_owns_nothing(fleet.node(among_most), fleet.name(ix));
        until("the minority to know that it is cut off", || {
            (fleet.node(ix).client().get("/readyz").status == 503).then_some(())
        });
    }
    crowd.answers(50);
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
    cut_off.iter().for_each(|ix| crowd.asks(*ix, fleet.node(*ix)));
    fleet.settle();
    crowd.answers(50);
}

/// The owner of each shard.
fn placement(node: &Node) -> BTreeMap<u64, String> {
    let shards = node.client().get("/v1/cluster/shards").ok();
    let of = |one: &serde_json::Value| {
        (one["shard"].as_u64().expect("a number"), one["node"].as_str().expect("a name").to_owned())
    };
    shards["shards"].as_array().expect("a list").iter().map(of).collect()
}
