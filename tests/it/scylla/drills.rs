//! Disaster drills on real Cassandra servers. They follow docs/how-to/back-up-and-restore.md, and print its RPO and RTO.

mod operator;

use super::restored::{decide, explain, journey_event, store_command};
use super::server::{Cql, OwnServer};
use crate::harness::node::free_port;
use crate::harness::{CommandOutput, Node, rapport, until};
use ::scylla::value::CqlValue;
use operator::{KEYSPACE, Operator, customers};
use serde_json::{Value as Json, json};
use std::path::PathBuf;
use std::{fs, thread};

/// The tables that others refer to. A consistent backup would snapshot them last.
const REFERENCED: [&str; 10] = [
    "decisions",
    "due",
    "due_hours",
    "bodies",
    "ownership",
    "ownership_history",
    "plain_rows",
    "facts",
    "fact_hours",
    "fact_claims",
];
const LOADERS_AT_ONCE: usize = 6;
const STILL_REPLICATES: &str = "still replicates to the lost data centre east";

#[test]
#[ignore = "long"]
fn snapshots_in_the_worst_order_are_restored_onto_a_new_server() {
    tests::needs!("cassandra");
    let found = restore(|table| REFERENCED.contains(&table));
    for damage in ["broken_chains", "missing_timers", "unknown_tags", "epochs_too_high"] {
        assert!(found[damage].as_u64() > Some(0), "the drill caused no {damage}: {found}");
    }
    assert!(found["missing_playbooks"][0].is_string(), "{found}");
}

#[test]
#[ignore = "long"]
fn snapshots_in_the_opposite_order_are_restored_onto_a_new_server() {
    tests::needs!("cassandra");
    let found = restore(|table| !REFERENCED.contains(&table));
    assert_eq!((&found["broken_chains"], &found["unknown_tags"]), (&json!(0), &json!(0)));
}

#[test]
#[ignore = "long"]
fn a_standby_data_centre_is_promoted_by_plan_and_after_a_loss() {
    tests::needs!("cassandra");
    let [east, west] = two_datacenters();

    // By plan, from west to east.
    let home = super::home(&west.address, KEYSPACE).with_settings(&[("RAPPORT_SHARD_COUNT", "64")]);
    let node = home.start();
    let decision = decide(node.client(), "ann");
    let to_east = ["promote", "--datacenter", "east", "--yes", "--repaired"];
    assert_refused(&store(&east, &to_east), "is running");
    assert!(node.terminate().success());
    assert_refused(&store(&east, &to_east[..4]), "nodetool repair");
    east.nodetool(&["repair", "-full", KEYSPACE]);
    assert_eq!(store(&east, &to_east).assert_success().json()["paused"], false);
    assert!(home.start_expecting_exit().1.contains("kept in data centre east"));
    let operator = Operator::new();
    let fleet = operator.open(&east);
    assert_eq!(fleet.node(0).client().get("/v1/holds").ok()["holds"], json!([]));
    assert_eq!(explain(fleet.node(0).client(), "ann", &decision)["replay_matches"], true);

    // Back to west, after the loss of east.
    let load = operator.start_load(&fleet);
    load.wait_for_rounds(400);
    let outage = load.end_with(&east, "-KILL", fleet);
    let to_west = ["promote", "--datacenter", "west", "--yes"];
    let plan = store(&west, &to_west[..3]).assert_success().json();
    assert!(
        plan["applied"] == false && plan["plan"].to_string().contains("stop replicating to east"),
        "{plan}"
    );
    let promoted = store(&west, &to_west).assert_success().json();
    outage.log(&format!("promoted: {promoted}"));
    assert_eq!(promoted["pending_statements"], json!([]));
    let fleet = operator.resume(&west, &outage);
    assert!(!cluster_status(fleet.node(0)).contains(STILL_REPLICATES));
    assert_refused(&store(&west, &to_west), "active already");
}

/// Cassandra changes no replication while a server has announced its shutdown.
#[test]
#[ignore = "long"]
fn a_standby_is_promoted_after_an_orderly_shutdown_and_warns_until_the_old_site_is_dropped() {
    tests::needs!("cassandra");
    let [east, west] = two_datacenters();
    let operator = Operator::new();
    let fleet = operator.open(&east);
    let load = operator.start_load(&fleet);
    load.wait_for_rounds(400);
    let outage = load.end_with(&east, "-TERM", fleet);

    let output = store(&west, &["promote", "--datacenter", "west", "--yes"]).assert_success();
    outage.log(&format!("promoted: {}", output.stdout));
    let statement = format!(
        "ALTER KEYSPACE {KEYSPACE} WITH replication = {{'class': 'NetworkTopologyStrategy', 'west': 1}}"
    );
    assert_eq!(output.json()["pending_statements"], json!([statement]));
    assert!(
        output.stderr.contains("not in normal state") && output.stderr.contains(&statement),
        "{output:?}"
    );
    // The Helm chart migrates before it starts the nodes.
    store(&west, &["migrate"]).assert_success();
    let fleet = operator.resume(&west, &outage);
    for status in fleet.running().map(cluster_status) {
        assert!(status.contains(STILL_REPLICATES) && status.contains(&statement), "{status}");
    }

    // The steps of the warning.
    let cql = Cql::connect(&west.address);
    let peers = cql.rows("SELECT host_id FROM system.peers");
    let host_id = peers[0].columns[0].as_ref().and_then(CqlValue::as_uuid).expect("the id of east's server");
    west.nodetool(&["removenode", &host_id.to_string()]);
    cql.run(&statement);
    until("the warning to end", || {
        fleet.running().all(|node| !cluster_status(node).contains(STILL_REPLICATES)).then_some(())
    });
    let records = cql.rows(&format!("SELECT value FROM {KEYSPACE}.records WHERE part = 'lost-datacenters'"));
    assert!(!format!("{records:?}").contains("east"), "a new standby of that name would be reported as lost");
    decide(fleet.node(0).client(), "ann");
}

/// Snapshots the early tables before a failover and a publication, and the others after them. Returns what the recovery found.
fn restore(is_early: fn(&str) -> bool) -> Json {
    let old = start_server("old", &[]);
    let operator = Operator::new();
    store(&old, &["migrate", "--replicas", "1"]).assert_success();
    let mut fleet = operator.open(&old);
    let load = operator.start_load(&fleet);
    let backup = tempfile::tempdir().unwrap();
    fs::create_dir(backup.path().join(KEYSPACE)).unwrap();
    let snapshot = |(table, directory): &(String, PathBuf)| {
        old.nodetool(&["snapshot", "-t", "drill", "-cf", table, KEYSPACE]);
        let copy = backup.path().join(KEYSPACE).join(table);
        fs::create_dir(&copy).unwrap();
        for file in fs::read_dir(directory.join("snapshots/drill")).unwrap().flatten() {
            fs::copy(file.path(), copy.join(file.file_name())).unwrap();
        }
        copy
    };
    let (early, late): (Vec<_>, Vec<_>) =
        old.tables(KEYSPACE).into_iter().partition(|(table, _)| is_early(table));
    load.wait_for_rounds(200);
    let since = operator::now().to_string();
    let mut tables: Vec<PathBuf> = early.iter().map(snapshot).collect();

    fleet.take(2).kill();
    let client = fleet.node(0).client();
    for id in customers() {
        until("the failover", || {
            (client.json("POST", "/v1/events", &journey_event(&id)).status == 200).then_some(())
        });
    }
    operator.publish(client, "second");
    for id in customers().take(20) {
        until("the new tag", || {
            client.tag(&id, &json!({"second": 1}));
            (client.value(&id, "second") == 1).then_some(())
        });
    }
    tables.extend(late.iter().map(snapshot));
    println!("the backup took from {since} to {}", operator::now());
    load.wait_for_rounds(200);
    let outage = load.end_with(&old, "-KILL", fleet);

    let new = &start_server("new", &[("RAPPORT_TEST_CQL_TOKEN", "1000")]);
    store(new, &["migrate", "--replicas", "1"]).assert_success();
    outage.log("the new server has the schema");
    for batch in tables.chunks(LOADERS_AT_ONCE) {
        thread::scope(|scope| {
            for table in batch {
                scope.spawn(move || new.sstableloader(table));
            }
        });
    }
    outage.log("the snapshots are loaded");
    let found = store(new, &["recover", "--since", &since, "--yes"]).assert_success().json()["data"].take();
    outage.log(&format!("recovered: {found}"));
    store(new, &["check", "--data"]).assert_success();
    operator.resume(new, &outage);
    found
}

/// East and west, each with one server and a replica of the keyspace.
fn two_datacenters() -> [OwnServer; 2] {
    let east = start_server("east", &[("RAPPORT_TEST_CQL_DATACENTER", "east")]);
    let west = start_server(
        "west",
        &[
            ("RAPPORT_TEST_CQL_DATACENTER", "west"),
            ("RAPPORT_TEST_CQL_ADDRESS", "127.0.0.2"),
            ("RAPPORT_TEST_CQL_PORT", east.address.rsplit(':').next().unwrap()),
            ("RAPPORT_TEST_CQL_SEED", "127.0.0.1"),
            ("RAPPORT_TEST_CQL_TOKEN", "1000"),
        ],
    );
    for (local, remote) in [(&east, &west), (&west, &east)] {
        until("the servers to meet", || {
            store(local, &["check"]).json()["servers"][&remote.address].as_str().map(drop)
        });
    }
    store(&east, &["migrate", "--replicas", "1"]).assert_success();
    [east, west]
}

fn cluster_status(node: &Node) -> String {
    rapport(&["cluster", "status", "--server", node.server()]).assert_success().stdout
}

fn start_server(name: &str, settings: &[(&'static str, &str)]) -> OwnServer {
    let jmx_port = free_port().to_string();
    let common = [("RAPPORT_TEST_CQL_HEAP", "800m"), ("RAPPORT_TEST_CQL_JMX_PORT", &jmx_port)];
    OwnServer::start(&format!("own-{name}"), &[&common, settings].concat())
}

fn store(server: &OwnServer, args: &[&str]) -> CommandOutput {
    store_command(&server.address, KEYSPACE, args)
}

fn assert_refused(output: &CommandOutput, reason: &str) {
    assert!(output.exit_code == 1 && output.stderr.contains(reason), "{output:?}");
}
