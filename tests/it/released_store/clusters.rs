//! Stopped clusters of releases before the previous one: after `store migrate`, their members start with their own Raft state.
//!
//! `tests/data/released/make-demo-store` made them.

use super::demo::{STATEMENTS, decompress, text};
use super::frozen_clock::assert_same;
use super::responses::{self, RecordedResponse};
use super::{ROWS_LAST, assert_playbook_ids_unchanged, released, replay_all, rows};
use crate::harness::node::free_port;
use crate::harness::{Client, CommandOutput, Home, Node, rapport, until};
use crate::scylla::server::Cql;
use crate::scylla::{no_keyspace_yet, on_keyspace};
use playbook::base::version::ClusterVersion;
use serde_json::{Value as Json, json};
use std::fs;
use std::path::{Path, PathBuf};

const MEMBERS: [&str; 3] = ["n1", "n2", "n3"];
/// The contents of a member's data directory.
const MEMBER_FILES: [&str; 3] = ["holder", "cluster/member.msgpack", "cluster/raft.log"];
const VERSION_ROW: &str = "part = 'cluster_version' AND key = 'cluster_version'";

#[test]
fn a_stopped_cluster_of_0_2_0_is_brought_forward() {
    tests::needs!("cql");
    let cluster = StoredCluster::load("0.2.0");
    cluster.assert_needs_migration();
    assert_eq!(cluster.migrate().assert_success().json()["version_raised"], true);
    let nodes = cluster.start(3);
    cluster.assert_continues(&nodes);

    // Beside running nodes, a migration may be repeated, but may not raise the version.
    assert_eq!(cluster.migrate().assert_success().json()["version_raised"], false);
    let keyspace = &cluster.keyspace;
    cluster
        .cql
        .run(&format!("UPDATE {keyspace}.records SET value = '1 0.2.0' WHERE {VERSION_ROW} IF EXISTS"));
    let refused = cluster.migrate();
    assert!(refused.stderr.contains("stop all nodes, then migrate again"), "{refused:?}");
    assert!(cluster.record(VERSION_ROW).contains("1 0.2.0"));
}

#[test]
#[ignore = "long"]
fn a_stopped_cluster_of_ea32d1e1_is_brought_forward() {
    tests::needs!("cql");
    let cluster = StoredCluster::load("ea32d1e1");
    cluster.assert_needs_migration();
    assert_eq!(cluster.migrate().assert_success().json()["version_raised"], true);
    cluster.assert_continues(&cluster.start(3));
}

#[test]
#[ignore = "long"]
fn a_member_that_missed_the_first_start_joins_the_migrated_cluster() {
    tests::needs!("cql");
    let cluster = StoredCluster::load("0.2.0");
    cluster.migrate().assert_success();
    let majority = cluster.start(2);
    majority.iter().for_each(assert_finalized);
    // The second start replays the raised version from the Raft log.
    drop(majority);
    cluster.assert_continues(&cluster.start(3));
}

#[test]
#[ignore = "long"]
fn a_restored_keyspace_of_0_2_0_is_migrated_before_it_is_recovered() {
    tests::needs!("cql");
    let cluster = StoredCluster::load("0.2.0");
    let recover = || {
        rapport(&["store", "recover", "--yes", "--scylla", &cluster.server, "--keyspace", &cluster.keyspace])
    };
    let refused = recover();
    assert!(refused.stderr.contains("rapport store migrate"), "{refused:?}");
    cluster.migrate().assert_success();
    recover().assert_success();

    let home = cluster.homes[0].with_settings(&[("RAPPORT_JOIN", "")]);
    fs::remove_dir_all(home.path().join("data")).unwrap();
    let node = home.start();
    assert_finalized(&node);
    cluster.assert_customers_unchanged(node.client());
}

/// A copy of a release's keyspace, and of its members' data directories.
struct StoredCluster {
    dir: PathBuf,
    server: String,
    keyspace: String,
    cql: Cql,
    homes: Vec<Home>,
}

impl StoredCluster {
    fn load(release: &str) -> StoredCluster {
        let dir = released().join(format!("cluster-{release}"));
        let (server, keyspace) = no_keyspace_yet();
        let cql = Cql::connect(&server);
        rows::load(&cql, &keyspace, &text(&dir, STATEMENTS));

        let peers = MEMBERS.map(|_| format!("127.0.0.1:{}", free_port()));
        let join = peers.join(",");
        let mut homes = Vec::new();
        for (name, peer) in MEMBERS.into_iter().zip(&peers) {
            let member = [("RAPPORT_PEER", &**peer), ("RAPPORT_JOIN", &join)];
            let settings = [&on_keyspace(&server, &keyspace)[..], &ROWS_LAST, &member].concat();
            let home = Home::named(name, &settings).without_playbook();
            copy_member_files(&dir.join(name), &home.path().join("data"));
            homes.push(home);
        }
        StoredCluster { dir, server, keyspace, cql, homes }
    }

    fn assert_needs_migration(&self) {
        let (code, log) = self.homes[0].start_expecting_exit();
        assert!(code != Some(0) && log.contains("rapport store migrate"), "{code:?}: {log}");
    }

    fn migrate(&self) -> CommandOutput {
        rapport(&["store", "migrate", "--json", "--scylla", &self.server, "--keyspace", &self.keyspace])
    }

    fn start(&self, count: usize) -> Vec<Node> {
        let spawned = Vec::from_iter(self.homes[..count].iter().map(Home::spawn));
        spawned.into_iter().map(Node::until_ready).collect()
    }

    fn assert_continues(&self, nodes: &[Node]) {
        let stored: Json =
            serde_json::from_str(&fs::read_to_string(self.dir.join("agreed.json")).unwrap()).unwrap();
        for node in nodes {
            assert_finalized(node);
            // Only the Raft log has these.
            let agreed = node.client().get("/v1/cluster").ok()["agreed"].take();
            for pointer in ["/cluster", "/agreed_playbook", "/paused/0", "/members/2/cordoned"] {
                assert_eq!(agreed.pointer(pointer), Some(stored.pointer(pointer).unwrap()), "{pointer}");
            }
        }

        let client = nodes[0].client();
        self.assert_customers_unchanged(client);
        assert_playbook_ids_unchanged(client);
        assert_chilean_numbers_are_found(client);

        // The work that follows the finalising of cluster version 2 is not skipped.
        let index = "part = 'list index' AND key = 'list index'";
        until("the index of lists", || self.record(index).contains("true").then_some(()));
        assert_eq!(client.get("/v1/audiences/vip/members").ok()["customers"], json!(["customer-0"]));

        for number in 0..6 {
            let customer = format!("customer-{number}");
            let client = nodes[number % nodes.len()].client();
            client.decide(&customer, &json!({"channel": "app"})).ok();
            assert_eq!(replay_all(client, &customer), 2);
        }
    }

    fn assert_customers_unchanged(&self, client: &Client) {
        let exports = responses::parse(&text(&self.dir, "exports.ndjson"));
        assert!(!exports.is_empty());
        for expected in exports {
            let found =
                RecordedResponse { path: expected.path.clone(), body: client.get(&expected.path).ok() };
            assert_same(&expected.path, &found.stable_fields(), &expected.stable_fields());
            let customer = expected.exported().expect("an export");
            assert_eq!(format!("customer-{}", client.value(customer, "number")), customer);
            replay_all(client, customer);
        }
    }

    fn record(&self, row: &str) -> String {
        format!("{:?}", self.cql.rows(&format!("SELECT value FROM {}.records WHERE {row}", self.keyspace)))
    }
}

fn copy_member_files(from: &Path, data_dir: &Path) {
    fs::create_dir_all(data_dir.join("cluster")).unwrap();
    for file in MEMBER_FILES {
        fs::write(data_dir.join(file), decompress(from, file)).unwrap();
    }
}

fn assert_finalized(node: &Node) {
    let version = node.client().get("/v1/cluster/version").ok();
    assert!(version["version"] == ClusterVersion::LATEST.0 && version["finalized"] == true, "{version}");
    let metrics = String::from_utf8(node.client().get("/metrics").body).unwrap();
    assert!(metrics.contains(&format!("\ncluster_version {}\n", ClusterVersion::LATEST.0)));
}

/// Releases before 0.3 stored these MSISDNs with the calling code twice: an id, an alias, and an entry of a register.
fn assert_chilean_numbers_are_found(client: &Client) {
    for prefix in ["", "+"] {
        let [id, alias, listed] = [0, 1, 2].map(|index| format!("{prefix}5698765000{index}"));
        for id in [id, alias] {
            assert_eq!(client.value(&id, "number"), 56, "{id}");
        }
        let lookup = client.json("POST", "/v1/blocklists/dnd/lookup", &json!({"address": listed})).ok();
        assert_eq!(lookup["listed"], true, "{listed}");
    }
}
