//! `rapport store check`, and with it the store contract on a real server.

use super::first_use::contains;
use super::server::Cql;
use super::{keyspace, no_keyspace_yet};
use crate::harness::binary::{command, rapport};
use crate::harness::cql_proxy::CqlProxy;
use serde_json::{Value as Json, json};
use std::sync::{Arc, Mutex};

#[test]
fn a_check_warns_of_unsafe_settings_and_a_migration_keeps_the_administrators() {
    tests::needs!("cql");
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
            && !warnings.contains("ALTER TABLE")
            && !warnings.contains("clock")
            && !warnings.contains("read_repair"),
        "{warnings}"
    );

    let cql = Cql::connect(&server);
    cql.put(&format!(
        "ALTER TABLE {keyspace}.plain_rows WITH compaction = {{'class': 'SizeTieredCompactionStrategy'}}"
    ))
    .unwrap();
    assert_eq!(run("migrate")["applied"], json!([]));
    let warnings = run("check")["warnings"].to_string();
    let (_, advice) = warnings.split_once("table plain_rows may keep erased data").expect(&warnings);
    cql.put(advice.split_once("consider `").unwrap().1.split('`').next().unwrap()).unwrap();
    assert_eq!(run("check"), found);
    if version.starts_with("Cassandra ") {
        cql.put(&format!("ALTER TABLE {keyspace}.customers WITH read_repair = 'NONE'")).unwrap();
        assert!(run("check")["warnings"].to_string().contains("read_repair"));
    }
}

#[test]
fn the_store_over_cql_keeps_the_contract_with_compressed_traffic() {
    tests::needs!("cql");
    let (server, keyspace) = no_keyspace_yet();
    let words = ["store", "check", "--contract", "--scylla", &server, "--keyspace", &keyspace, "--json"];
    let output = command().args(words).env("RAPPORT_SCYLLA_COMPRESSION", "true").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let found: Json = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(found["contract"], json!({"passed": storage_contract::common_checks().len(), "failed": {}}));
    assert!(found["warnings"].to_string().contains("has no Rapport tables"), "{found}");
}

#[test]
#[ignore = "long"]
fn the_contract_truncates_only_its_own_tables() {
    tests::needs!("cql");
    let (server, keyspace) = no_keyspace_yet();
    let proxy = CqlProxy::start(&server);
    let truncations = Arc::new(Mutex::new(Vec::<String>::new()));
    let seen = Arc::clone(&truncations);
    proxy.hold_next(move |frame| {
        let text = String::from_utf8_lossy(frame);
        if contains(frame, b".schema_versions (one text") {
            // As ScyllaDB adds its Paxos tables to the scratch keyspace.
            let scratch = text.split_once("EXISTS ").unwrap().1.split_once('.').unwrap().0;
            let create = format!("CREATE TABLE IF NOT EXISTS {scratch}.theirs (id int PRIMARY KEY)");
            Cql::connect(&server).put(&create).unwrap();
        } else if contains(frame, b"TRUNCATE ") {
            seen.lock().unwrap().push(text.into_owned());
        }
        false
    });

    rapport(&["store", "check", "--contract", "--scylla", &proxy.address, "--keyspace", &keyspace])
        .assert_success();

    let was_truncated = |table: &str| truncations.lock().unwrap().iter().any(|text| text.contains(table));
    assert!(was_truncated(".customers") && was_truncated(".decisions"));
    assert!(!was_truncated(".theirs"));
    assert!(truncations.lock().unwrap().len() < 300, "only tables that were written");
}
