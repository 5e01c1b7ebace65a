//! A keyspace that is not as the program needs it: refused with what to do.

use super::server::Cql;
use super::{home, keyspace, no_keyspace_yet};
use crate::harness::binary::{Said, rapport};
use serde_json::json;

/// What `rapport node` says before it ends.
fn refused_node(server: &str, keyspace: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().to_str().unwrap();
    let said = rapport(&[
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
    assert_eq!(said.exit_code, 1, "{said:?}");
    said.stderr
}

fn migrate(server: &str, keyspace: &str) -> Said {
    rapport(&["store", "migrate", "--scylla", server, "--keyspace", keyspace, "--replicas", "1", "--json"])
}

#[track_caller]
fn says(text: &str, words: &[&str]) {
    for words in words {
        assert!(text.contains(words), "{words:?} is not in: {text}");
    }
}

#[test]
#[ignore = "needs cql, --long"]
fn a_schema_that_is_older_or_half_there_is_refused_with_the_way_out() {
    let (server, name) = keyspace();
    let cql = Cql::at(&server);
    let versions = format!("{name}.schema_versions");
    let last = migrate(&server, &name).done().json()["to"].as_u64().unwrap();

    cql.run(&format!("DELETE FROM {versions} WHERE one = 'all' AND version = {last}"));
    let command = format!("rapport store migrate --keyspace {name}");
    says(&refused_node(&server, &name), &[&format!("schema version {}", last - 1), &command]);
    // Cut short in the middle of the last file: some of its tables are there, the version is not noted.
    let migrated = migrate(&server, &name).done().json();
    assert_eq!((&migrated["from"], &migrated["to"]), (&json!(last - 1), &json!(last)));

    home(&server, &name).start();

    cql.run(&format!("DROP TABLE {name}.totals"));
    let missing = [&*name, "totals", "restore what is missing from a backup"];
    says(&refused_node(&server, &name), &missing);
    says(&migrate(&server, &name).stderr, &missing);
    cql.run(&format!("DROP KEYSPACE {name}"));
}

#[test]
#[ignore = "needs cql, --long"]
fn a_keyspace_of_somebody_else_is_neither_served_from_nor_migrated() {
    let (server, ours) = keyspace();
    let (cql, theirs) = (Cql::at(&server), format!("{ours}_theirs"));
    let replication = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}";
    cql.run(&format!("CREATE KEYSPACE {theirs} WITH replication = {replication}"));
    cql.run(&format!("CREATE TABLE {theirs}.customers (id text PRIMARY KEY, name text)"));
    cql.run(&format!("INSERT INTO {theirs}.customers (id, name) VALUES ('1', 'Ann')"));
    says(&refused_node(&server, &theirs), &[&theirs, "no Rapport tables", "rapport store migrate"]);
    let refused = migrate(&server, &theirs);
    assert_eq!(refused.exit_code, 1);
    says(&refused.stderr, &[&theirs, "not all of its tables are ours", "another keyspace"]);
    says(&refused_node(&server, &theirs), &[&theirs, "rapport store migrate"]);
    cql.run(&format!("DROP KEYSPACE {theirs}"));
    cql.run(&format!("DROP KEYSPACE {ours}"));

    let refused = rapport(&["store", "migrate", "--scylla", &server, "--keyspace", "Rapport; drop"]);
    assert!(refused.exit_code != 0, "{refused:?}");
    says(&refused.stderr, &["keyspace must be"]);
}

#[test]
#[ignore = "needs cql, --long"]
fn more_copies_than_servers_are_refused_with_what_fits_before_anything_is_made() {
    let (server, name) = no_keyspace_yet();
    let said = rapport(&["store", "migrate", "--scylla", &server, "--keyspace", &name]);
    assert_eq!(said.exit_code, 1, "{said:?}");
    says(&said.stderr, &["1 server can't keep 3 copies", "add --replicas 1", "Nothing was created"]);
    assert_eq!(migrate(&server, &name).done().json()["from"], json!(0));

    // A keyspace that somebody has made so.
    let (cql, name) = (Cql::at(&server), format!("{name}_three"));
    let replication = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 3}";
    cql.run(&format!("CREATE KEYSPACE {name} WITH replication = {replication}"));
    let refused = migrate(&server, &name);
    assert_eq!(refused.exit_code, 1, "{refused:?}");
    let statement = refused.stderr.split("migrate again: ").nth(1).expect("a statement").trim();
    cql.run(statement.trim_end_matches(';'));
    assert_eq!(migrate(&server, &name).done().json()["from"], json!(0));
    cql.run(&format!("DROP KEYSPACE {name}"));
}
