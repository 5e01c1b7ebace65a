//! The load of shards and nodes, in a cluster whose nodes share one process.

use super::{Json, RawClient, json};
use crate::fixture::{Setup, start};
use node::harness::TestCluster;

const NODES: [&str; 2] = ["n0", "n1"];

#[test]
fn a_hot_shard_comes_first_and_each_node_counts_what_it_served() {
    let Setup { cluster, clients, site: _site } = start(NODES.len());
    let cold = call(&clients, "ann", 2);
    let hot = call(&clients, "bob", 9);

    let load = clients[0].get("/v1/cluster/load").ok();
    assert_eq!(load["missing"], json!([]));
    assert_eq!(rows(&load["shards"], "shard"), [(json!(hot), 9), (json!(cold), 2)], "{load}");
    assert!(load["shards"][0]["turn_ms"].as_f64() > Some(0.0), "{load}");

    for (node, row) in NODES.into_iter().zip(rows(&load["nodes"], "node")) {
        let owned = rows(&load["shards"], "node").into_iter().filter(|(owner, _)| owner == node);
        assert_eq!(row, (json!(node), owned.map(|(_, calls)| calls).sum::<u64>()), "{load}");

        let filtered = clients[0].get(&format!("/v1/cluster/load?node={node}")).ok();
        assert!(rows(&filtered["shards"], "node").iter().all(|(owner, _)| owner == node), "{filtered}");
    }
    assert_eq!(clients[0].get("/v1/cluster/load?node=n9").json()["code"], "bad_node");

    cluster.network.isolate(&TestCluster::peer_address(1));
    let partial = clients[0].get("/v1/cluster/load").ok();
    assert!(partial["missing"].as_array().unwrap().iter().any(|member| member["node"] == "n1"), "{partial}");

    let page = String::from_utf8(clients[0].get("/console/operations").body).unwrap();
    let cells = page.split(r#"data-label="Calls in the last minute">"#).skip(1);
    let shown = Vec::from_iter(cells.map(|cell| cell.split('<').next()?.parse::<u64>().ok()));
    assert_eq!(shown, [partial["nodes"][0]["calls"].as_u64(), None], "{page}");
    let units = page.split("Latest: ").skip(1).filter_map(|rest| rest.split_once(' ')?.1.split('.').next());
    assert_eq!(Vec::from_iter(units), ["calls per second", "ms"], "{page}");

    cluster.network.reconnect(&TestCluster::peer_address(1));
    cluster.stop().unwrap();
}

/// Requests a customer's decisions through each node in turn, and returns the customer's shard.
fn call(clients: &[RawClient], customer: &str, count: usize) -> u64 {
    let path = format!("/v1/customers/{customer}/decisions");
    let mut shard = None;
    for client in clients.iter().cycle().take(count) {
        let reply = client.json("POST", &path, &json!({"channel": "app"}));
        assert_eq!(reply.status, 200);
        shard = reply.header("x-rapport-shard").parse().ok();
    }
    shard.expect("a shard")
}

/// Each row's `key` and calls.
fn rows(list: &Json, key: &str) -> Vec<(Json, u64)> {
    list.as_array().unwrap().iter().map(|row| (row[key].clone(), row["calls"].as_u64().unwrap())).collect()
}
