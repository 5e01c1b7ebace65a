//! Schema creation, repeated migration, rejection of foreign schemas, and the error messages.

use crate::server::{connect, keyspace, options, server, session};
use std::time::Duration;
use storage::key_value::all_keys;
use storage::scylla::migrate;
use storage::{KeyValueStore, Scylla, ScyllaOptions, StoreError};

/// A statement as an operator might type it.
async fn execute_cql(options: &ScyllaOptions, text: &str) {
    session(options).await.query_unpaged(text.replace("ks", &options.keyspace), ()).await.unwrap();
}

async fn refusal(options: &ScyllaOptions) -> String {
    match Scylla::connect(options.clone()).await {
        Ok(_) => panic!("connected to {options:?}"),
        Err(error) => error.to_string(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_can_be_repeated_and_cut_short() {
    tests::needs!("cql");
    let server = server();
    let options = options(&server);
    let first = migrate(&options, 1).await.unwrap();
    assert_eq!((first.from, first.to as usize), (0, first.applied.len()));
    let again = migrate(&options, 1).await.unwrap();
    assert_eq!((again.from, again.to, again.applied.len()), (first.to, first.to, 0));
    // Cut short before the last file was noted: its tables are there, its version is not.
    execute_cql(
        &options,
        &format!("DELETE FROM ks.schema_versions WHERE one = 'all' AND version = {}", first.to),
    )
    .await;
    assert!(refusal(&options).await.contains("rapport store migrate"));
    assert_eq!(migrate(&options, 1).await.unwrap().applied.len(), 1);
    connect(&options).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_or_empty_keyspace_is_reported_with_a_remedy() {
    tests::needs!("cql");
    let server = server();
    let missing = options(&server);
    let text = refusal(&missing).await;
    assert!(text.contains(&missing.keyspace) && text.contains("rapport store migrate"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_schema_is_used_until_it_drops_something() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let next = ScyllaOptions { has_test_schema: true, ..options.clone() };
    assert!(refusal(&next).await.contains("rapport store migrate"));
    // As after a migration that was cut short.
    execute_cql(&options, "ALTER TABLE ks.customers ADD test_release int").await;
    assert_eq!(migrate(&next, 1).await.unwrap().applied, ["test_release"]);
    assert!(migrate(&options, 1).await.unwrap().applied.is_empty());
    connect(&options).await;

    let record =
        "INSERT INTO ks.records (part, key, value) VALUES ('cluster_version', 'cluster_version', '8 0.9.0')";
    execute_cql(&options, record).await;
    execute_cql(&options, "DROP TABLE ks.totals").await;
    execute_cql(&options, "INSERT INTO ks.schema_versions (one, version, name) VALUES ('all', 99, 'later')")
        .await;
    let error = refusal(&options).await;
    assert!(error.contains("schema version 99") && error.contains("use release 0.9.0"), "{error}");
    assert!(matches!(migrate(&options, 1).await, Err(StoreError::Corrupt(text)) if text.contains("99")));
}

#[tokio::test(flavor = "multi_thread")]
async fn all_stores_of_a_keyspace_stay_in_one_data_centre() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    connect(&options).await;
    let text = format!("SELECT name FROM {}.datacenter", options.keyspace);
    let rows = session(&options).await.query_unpaged(text, ()).await.unwrap().into_rows_result().unwrap();
    let here = rows.first_row::<(String,)>().unwrap().0;
    let in_datacenter = |name: &str| ScyllaOptions { datacenter: Some(name.to_owned()), ..options.clone() };
    connect(&in_datacenter(&here)).await;
    let error = refusal(&in_datacenter("nowhere")).await;
    assert!(error.contains(&format!("one of {here}")), "{error}");
    // As a node of another data centre was there first.
    execute_cql(&options, "UPDATE ks.datacenter SET name = 'elsewhere' WHERE one = 'all' IF EXISTS").await;
    let error = refusal(&options).await;
    assert!(error.contains("set scylla_datacenter to elsewhere"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_server_is_named() {
    tests::needs!("cql");
    let server = server();
    let nobody = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let gone = ScyllaOptions { hosts: vec![nobody.clone()], connect_timeout_ms: 1000, ..options(&server) };
    let text = refusal(&gone).await;
    assert!(text.contains(&nobody) && text.contains("check that the server runs"), "{text}");
}

/// A keyspace at a released version, with holds in two pieces.
async fn released(server: &str, version: u32) -> ScyllaOptions {
    let options = keyspace(server).await;
    for text in [
        "DROP TABLE ks.records",
        &format!("DELETE FROM ks.schema_versions WHERE one = 'all' AND version > {version}"),
        "INSERT INTO ks.bodies (id, piece, body) VALUES ('holds-4', 0, 0x91)",
        "INSERT INTO ks.bodies (id, piece, body) VALUES ('holds-4', 1, 0xa0)",
        "INSERT INTO ks.dictionary (one, version, body_id, pieces) VALUES ('holds', 4, 'holds-4', 2) IF NOT EXISTS",
    ] {
        execute_cql(&options, text).await;
    }
    options
}

#[tokio::test(flavor = "multi_thread")]
async fn migration_turns_legacy_holds_and_notes_into_records() {
    tests::needs!("cql");
    let server = server();
    for (version, note_count) in [(7, 0), (8, 70)] {
        let options = released(&server, version).await;
        let session = session(&options).await;
        let insert =
            format!("INSERT INTO {}.notes (name, text) VALUES (?, ?) IF NOT EXISTS", options.keyspace);
        for n in 0..note_count {
            let text = if n == 0 { String::new() } else { format!("text {n}") };
            session.query_unpaged(&*insert, (format!("key {n}"), text)).await.unwrap();
        }
        if version == 7 {
            execute_cql(&options, "DROP TABLE ks.notes").await;
        }
        assert_eq!(migrate(&options, 1).await.unwrap().from, version);
        let store = connect(&options).await;
        for n in 1..note_count {
            assert_eq!(store.value(&format!("key {n}")).await, Ok(Some(format!("text {n}"))));
        }
        assert_eq!(
            all_keys(&store, "").await.unwrap().len(),
            note_count.max(1),
            "the holds, and no empty note"
        );
        let left = session.query_unpaged(format!("SELECT name FROM {}.notes", options.keyspace), ()).await;
        assert_eq!(left.unwrap().into_rows_result().unwrap().rows_num(), 0);

        assert_eq!(store.compare_and_set("holds", Some("91A0"), "later").await, Ok(true));
        execute_cql(&options, "DELETE FROM ks.schema_versions WHERE one = 'all' AND version = 9").await;
        migrate(&options, 1).await.unwrap();
        assert_eq!(
            store.value("holds").await,
            Ok(Some("later".to_owned())),
            "a repeated copy undoes nothing"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn records_are_not_migrated_while_a_node_runs() {
    tests::needs!("cql");
    let server = server();
    let options = released(&server, 8).await;
    execute_cql(&options, "INSERT INTO ks.ownership (one, epoch, beat, holder) VALUES ('all', 1, 0, 'n1')")
        .await;
    let session = session(&options).await;
    for heartbeat in ["ownership SET beat = ? WHERE one = 'all'", "signs SET at = ? WHERE node = 'n1'"] {
        let node = async {
            for beat in 1..600_i64 {
                session
                    .query_unpaged(format!("UPDATE {}.{heartbeat}", options.keyspace), (beat,))
                    .await
                    .unwrap();
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        };
        let refused = tokio::select! {
            migrated = Box::pin(migrate(&options, 1)) => migrated.unwrap_err().to_string(),
            () = Box::pin(node) => panic!("the migration did not end"),
        };
        assert!(refused.contains("stop all nodes"), "{refused}");
    }
    assert_eq!(migrate(&options, 1).await.unwrap().from, 8, "the node has stopped");
}
