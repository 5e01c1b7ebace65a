//! All nodes of a cluster start together on a fresh keyspace, and stop together.

use super::fleet::{SHARDS, cluster_state, signal};
use crate::harness::node::free_port;
use crate::harness::wait::until;
use crate::harness::{Home, Node, event};
use crate::scylla::keyspace;
use serde_json::Value as Json;

/// Far longer than the test's patience with a node that stops: who waits for others is found out.
const DRAIN_MS: &str = "600000";

/// Homes of nodes that all have the same `--join`, which names them in this order.
fn homes(names: &[&'static str]) -> Vec<Home> {
    let (server, keyspace) = keyspace();
    let addresses: Vec<String> = names.iter().map(|_| format!("127.0.0.1:{}", free_port())).collect();
    let home = |(name, address): (&&'static str, &String)| {
        Home::named(
            name,
            &[
                ("RAPPORT_STORE", "scylla"),
                ("RAPPORT_SCYLLA", &server),
                ("RAPPORT_KEYSPACE", &keyspace),
                ("RAPPORT_SHARD_COUNT", &SHARDS.to_string()),
                ("RAPPORT_PEER", address),
                ("RAPPORT_JOIN", &addresses.join(",")),
                ("RAPPORT_DRAIN_MS", DRAIN_MS),
            ],
        )
    };
    names.iter().zip(&addresses).map(home).collect()
}

fn until_all_own_shards(nodes: &[Node]) {
    let sees_all = |node: &Node| {
        let is_ready = node.client().get("/readyz").status == 200;
        let owns = |member: &Json| member["owned_count"].as_u64() > Some(0);
        is_ready
            && cluster_state(node)["members"]
                .as_array()
                .expect("a list")
                .iter()
                .filter(|member| owns(member))
                .count()
                == nodes.len()
    };
    until("all to own shards", || nodes.iter().all(sees_all).then_some(()));
}

#[test]
fn nodes_that_start_together_found_one_cluster_and_stop_together_at_once() {
    tests::needs!("cql");
    let homes = homes(&["n1", "n2", "n3"]);
    let founder = homes[0].settings().find(|(name, _)| *name == "RAPPORT_PEER").unwrap().1.to_owned();
    // The one that founds the cluster is the last to come.
    let early: Vec<Node> = homes[1..].iter().map(|home| home.spawn().until_listening()).collect();
    for node in &early {
        node.until_not_ready(&["has no cluster yet", &format!("start {founder}")]);
        assert_eq!(node.client().get("/healthz").status, 200);
        assert_eq!(node.client().get("/v1/customers/ann").status, 503);
    }
    let mut nodes = vec![homes[0].start()];
    nodes.extend(early);
    until_all_own_shards(&nodes);
    let clusters: Vec<_> = nodes.iter().map(|node| cluster_state(node)["cluster"].clone()).collect();
    assert!(clusters.iter().all(|cluster| *cluster == clusters[0]), "{clusters:?}");
    for node in &nodes[1..] {
        let waits = node.log().matches("startup is waiting").count();
        assert!((1..=3).contains(&waits), "it says seldom that it waits: {}", node.log());
    }
    assert_eq!(nodes[2].client().send_event(&event("e1", "ann", 1)).accepted, 1);

    nodes.iter().for_each(|node| signal(node, "-TERM"));
    for node in nodes {
        let (code, log) = node.wait_for_exit();
        assert_eq!(code, Some(0), "{log}");
    }
    let nodes: Vec<Node> = homes.iter().map(Home::spawn).collect();
    let nodes: Vec<Node> = nodes.into_iter().map(Node::until_listening).collect();
    until_all_own_shards(&nodes);
    until("everybody to be served again", || {
        let received = nodes[0].client().try_json("POST", "/v1/events", &event("e1", "ann", 1)).ok()?;
        (received.status == 200 && received.json()["duplicate"] == 1).then_some(())
    });
}
