//! `rapport store check`, and with it the store contract on a real server.

use super::server::Cql;
use super::{keyspace, no_keyspace_yet};
use crate::harness::binary::{command, rapport};
use serde_json::{Value as Json, json};

#[test]
#[ignore = "needs cql"]
fn a_check_warns_of_unsafe_settings_and_a_migration_corrects_those_of_tables() {
    let (server, keyspace) = keyspace();
    let run = |verb: &str| {
        rapport(&["store", verb, "--scylla", &server, "--keyspace", &keyspace, "--json"])
            .assert_success()
            .json()
    };
    let found = run("check");
    let version = found["servers"][&server].as_str().unwrap_or_else(|| panic!("{found}"));
    assert!(version.starts_with("Cassandra ") || version.starts_with("ScyllaDB "), "{found}");
    let warnings = found["warnings"].to_string();
    for expected in
        ["commitlog_sync is periodic", "should have 3 replicas", "not encrypted", "anybody may log in"]
    {
        assert!(warnings.contains(expected), "{expected}: {warnings}");
    }
    assert!(
        !warnings.contains("store migrate")
            && !warnings.contains("clock")
            && !warnings.contains("read_repair"),
        "{warnings}"
    );

    // As earlier releases left it.
    let cql = Cql::connect(&server);
    cql.put(&format!(
        "ALTER TABLE {keyspace}.plain_rows WITH compaction = {{'class': 'SizeTieredCompactionStrategy'}}"
    ))
    .unwrap();
    assert!(run("check")["warnings"].to_string().contains("table plain_rows lacks compaction"));
    assert_eq!(run("migrate")["applied"], json!(["table_settings"]));
    assert_eq!(run("check"), found);
    if version.starts_with("Cassandra ") {
        cql.put(&format!("ALTER TABLE {keyspace}.customers WITH read_repair = 'NONE'")).unwrap();
        assert!(run("check")["warnings"].to_string().contains("read_repair"));
    }
}

#[test]
#[ignore = "needs cql"]
fn the_store_over_cql_keeps_the_contract_with_compressed_traffic() {
    let (server, keyspace) = no_keyspace_yet();
    let words = ["store", "check", "--contract", "--scylla", &server, "--keyspace", &keyspace, "--json"];
    let output = command().args(words).env("RAPPORT_SCYLLA_COMPRESSION", "true").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let found: Json = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(found["contract"], json!({"passed": storage::contract::common_checks().len(), "failed": {}}));
    assert!(found["warnings"].to_string().contains("has no Rapport tables"), "{found}");
}
