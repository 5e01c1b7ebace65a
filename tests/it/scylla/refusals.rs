//! A keyspace that is not as the program needs it: refused with what to do.

use super::server::Cql;
use super::{home, keyspace, no_keyspace_yet};
use crate::harness::binary::{CommandOutput, rapport};
use serde_json::json;

/// What `rapport node` says before it ends.
fn refused_node(server: &str, keyspace: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().to_str().unwrap();
    let output = rapport(&[
        "node",
        "--http",
        "127.0.0.1:0",
        "--data-dir",
        data_dir,
        "--store",
        "scylla",
        "--scylla",
        server,
        "--keyspace",
        keyspace,
    ]);
    assert_eq!(output.exit_code, 1, "{output:?}");
    output.stderr
}

fn migrate(server: &str, keyspace: &str) -> CommandOutput {
    rapport(&["store", "migrate", "--scylla", server, "--keyspace", keyspace, "--replicas", "1", "--json"])
}

#[track_caller]
fn assert_contains(text: &str, expected: &[&str]) {
    for words in expected {
        assert!(text.contains(words), "{words:?} is not in: {text}");
    }
}

#[test]
#[ignore = "long"]
fn outdated_or_partial_schema_is_rejected_with_a_remedy() {
    tests::needs!("cql");
    let (server, name) = keyspace();
    let cql = Cql::connect(&server);
    let versions = format!("{name}.schema_versions");
    let last = migrate(&server, &name).assert_success().json()["to"].as_u64().unwrap();

    cql.run(&format!("DELETE FROM {versions} WHERE one = 'all' AND version = {last}"));
    let command = format!("rapport store migrate --keyspace {name}");
    assert_contains(&refused_node(&server, &name), &[&format!("schema version {}", last - 1), &command]);
    // Cut short in the middle of the last file: some of its tables are there, the version is not noted.
    let migrated = migrate(&server, &name).assert_success().json();
    assert_eq!((&migrated["from"], &migrated["to"]), (&json!(last - 1), &json!(last)));

    home(&server, &name).start();

    cql.run(&format!("DROP TABLE {name}.totals"));
    let missing = [&*name, "totals", "restore what is missing from a backup"];
    assert_contains(&refused_node(&server, &name), &missing);
    assert_contains(&migrate(&server, &name).stderr, &missing);
    cql.run(&format!("DROP KEYSPACE {name}"));
}

#[test]
#[ignore = "long"]
fn a_keyspace_of_somebody_else_is_neither_served_from_nor_migrated() {
    tests::needs!("cql");
    let (server, ours) = keyspace();
    let cql = Cql::connect(&server);
    let theirs = format!("{ours}_theirs");
    let replication = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}";
    cql.run(&format!("CREATE KEYSPACE {theirs} WITH replication = {replication}"));
    cql.run(&format!("CREATE TABLE {theirs}.customers (id text PRIMARY KEY, name text)"));
    cql.run(&format!("INSERT INTO {theirs}.customers (id, name) VALUES ('1', 'Ann')"));
    assert_contains(
        &refused_node(&server, &theirs),
        &[&theirs, "no Rapport tables", "rapport store migrate"],
    );
    let refused = migrate(&server, &theirs);
    assert_eq!(refused.exit_code, 1);
    assert_contains(&refused.stderr, &[&theirs, "not all of its tables are ours", "another keyspace"]);
    assert_contains(&refused_node(&server, &theirs), &[&theirs, "rapport store migrate"]);
    cql.run(&format!("DROP KEYSPACE {theirs}"));
    cql.run(&format!("DROP KEYSPACE {ours}"));

    let refused = rapport(&["store", "migrate", "--scylla", &server, "--keyspace", "Rapport; drop"]);
    assert!(refused.exit_code != 0, "{refused:?}");
    assert_contains(&refused.stderr, &["keyspace must be"]);
}

#[test]
#[ignore = "long"]
fn more_replicas_than_servers_are_rejected_up_front_with_the_maximum() {
    tests::needs!("cql");
    let (server, name) = no_keyspace_yet();
    let output = rapport(&["store", "migrate", "--scylla", &server, "--keyspace", &name]);
    assert_eq!(output.exit_code, 1, "{output:?}");
    assert_contains(
        &output.stderr,
        &["1 server can't keep 3 copies", "add --replicas 1", "Nothing was created"],
    );
    assert_eq!(migrate(&server, &name).assert_success().json()["from"], json!(0));

    // A keyspace that somebody has made so.
    let cql = Cql::connect(&server);
    let name = format!("{name}_three");
    let replication = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 3}";
    cql.run(&format!("CREATE KEYSPACE {name} WITH replication = {replication}"));
    let refused = migrate(&server, &name);
    assert_eq!(refused.exit_code, 1, "{refused:?}");
    let statement = refused.stderr.split("migrate again: ").nth(1).expect("a statement").trim();
    cql.run(statement.trim_end_matches(';'));
    assert_eq!(migrate(&server, &name).assert_success().json()["from"], json!(0));
    cql.run(&format!("DROP KEYSPACE {name}"));
}
