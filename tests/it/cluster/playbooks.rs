//! The cluster's choice of playbook survives nodes that rejoin, restart or are refused.

use super::fleet::{Fleet, SHARDS, cluster_state};
use crate::harness::binary::CommandOutput;
use crate::harness::node::free_port;
use crate::harness::{Client, Home, Node, rapport, until};
use crate::playbooks::{active, variant};
use crate::tmf::OFFERINGS;
use serde_json::{Value as Json, json};
use std::path::Path;

#[test]
fn rejected_playbook_never_becomes_active() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let first = active(fleet.node(0).client());
    let other = |name: &str, clv: &str| {
        let change = format!("value: {{clv: \"{clv}\"}}");
        variant(fleet.home(0).path(), name, &[("value: {clv: \"5\"}", &change)])
    };
    let refused = other("refused", "6");
    let taken = other("taken", "7");

    fleet.take(1).kill();
    fleet.take(2).kill();
    until("the last voter to know that nobody leads", || {
        cluster_state(fleet.node(0))["leader"].is_null().then_some(())
    });
    let output = apply(fleet.node(0).server(), &refused);
    assert!(output.exit_code == 1 && output.stderr.contains("no_leader"), "{output:?}");
    assert!(output.stderr.contains("the active playbook is unchanged"), "{output:?}");
    assert!(output.stderr.contains("rapport cluster status"), "{output:?}");
    assert_eq!(active(fleet.node(0).client()), first);

    // Nobody is left who could let this one in. It reaches the store all the same.
    let (server, keyspace) = fleet.store();
    let settings = [
        ("RAPPORT_STORE", "scylla"),
        ("RAPPORT_SCYLLA", server),
        ("RAPPORT_KEYSPACE", keyspace),
        ("RAPPORT_SHARD_COUNT", &SHARDS.to_string()),
        ("RAPPORT_PEER", "127.0.0.1:0"),
        ("RAPPORT_JOIN", fleet.peer_address(0)),
    ];
    let http = format!("127.0.0.1:{}", free_port());
    let stranger = Home::named("n4", &settings).listening_at(http.clone());
    let waiting = stranger.spawn();
    let client = Client::new(&format!("http://{http}"));
    // It says that it lives before it has its store, and that it is not let in only then.
    until("the stranger to ask to be let in", || {
        let reply = client.try_get("/readyz").ok()?;
        reply.to_string().contains("has not joined the cluster").then_some(())
    });
    let output = apply(client.server(), &refused);
    assert!(output.exit_code == 1 && output.stderr.contains("has not joined the cluster"), "{output:?}");
    waiting.kill();

    // Neither the others, nor the one that was asked, nor a start of all of them at once brings it in.
    fleet.start(1);
    fleet.start(2);
    fleet.settle();
    active_everywhere(&fleet, &first);
    fleet.take(0).kill();
    fleet.start(0);
    fleet.settle();
    active_everywhere(&fleet, &first);
    let noted = fleet.node(0).client().get("/v1/playbooks").ok()["activations"].clone();
    assert_eq!(ids(&noted), [first.as_str()], "{noted}");

    std::thread::scope(|scope| {
        for client in fleet.running().map(Node::client) {
            let offering = json!({"name": "Sent to all nodes at once", "isSellable": true});
            scope.spawn(move || assert_eq!(client.json("POST", OFFERINGS, &offering).status, 201));
        }
    });
    all_sell_three_offerings(&fleet);

    // With a majority it is taken, and a start with another directory does not undo it.
    let second =
        apply(fleet.node(1).server(), &taken).assert_success().json()["id"].as_str().unwrap().to_owned();
    active_everywhere(&fleet, &second);
    all_sell_three_offerings(&fleet);
    (0..3).for_each(|ix| fleet.take(ix).kill());
    fleet.start_all();
    fleet.settle();
    active_everywhere(&fleet, &second);
    all_sell_three_offerings(&fleet);
    let noted = fleet.node(0).client().get("/v1/playbooks").ok()["activations"].clone();
    assert_eq!(ids(&noted), [first, second], "{noted}");
}

fn all_sell_three_offerings(fleet: &Fleet) {
    let path = format!("{OFFERINGS}?decisioning.source=catalogue&decisioning.state=inForce");
    let sells = |node: &Node| node.client().get(&path).header("x-total-count") == "3";
    until("every node to go by the catalogue", || fleet.running().all(sells).then_some(()));
}

fn apply(server: &str, dir: &Path) -> CommandOutput {
    rapport(&["playbook", "apply", dir.to_str().unwrap(), "--no-preflight", "--json", "--server", server])
}

fn ids(playbooks: &Json) -> Vec<&str> {
    playbooks
        .as_array()
        .expect("a list")
        .iter()
        .map(|playbook| playbook["id"].as_str().expect("an id"))
        .collect()
}

/// Waits for nodes that follow, and looks that each names the same in every answer.
fn active_everywhere(fleet: &Fleet, id: &str) {
    let names_it = |node: &Node| {
        let listed = node.client().get("/v1/playbooks").ok();
        active(node.client()) == id
            && listed["active"] == json!(id)
            && cluster_state(node)["agreed_playbook"] == json!(id)
    };
    until("every node to have the playbook in force", || fleet.running().all(names_it).then_some(()));
}
