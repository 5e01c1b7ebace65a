//! Reads return their whole result, however the server cuts it into pages.

use crate::server::{connect, keyspace, server, session};
use scylla::statement::{Consistency, Statement};
use storage::shared_log::{LogStore, Segment};
use storage::{CustomerStore, KeyValueStore, RecordWrite, Row, RowRange, RowStore, ScyllaOptions};
use storage_contract::{customer, save};
use tests::harness::cql_proxy::CqlProxy;

#[tokio::test(flavor = "multi_thread")]
async fn reads_go_on_after_an_empty_page_and_after_a_full_one() {
    tests::needs!("cql");
    let server = server();
    let direct = keyspace(&server).await;
    let proxy = CqlProxy::start(&server);
    let store = connect(&ScyllaOptions { hosts: vec![proxy.address.clone()], ..direct.clone() }).await;

    let row = |number: usize| Row {
        partition: "list/a".into(),
        key: format!("{number:03}"),
        version: 1,
        value: vec![1],
        expires_at_ms: None,
    };
    let rows: Vec<Row> = (0..10).map(row).collect();
    store.write_rows(rows.clone(), 0).await.unwrap();
    store.save(save(&customer(1), 1, 1)).await.unwrap();
    let record = RecordWrite { key: "paged", expected: None, value: Some("1"), ttl: None };
    assert_eq!(store.write_record(record).await, Ok(true));

    // More rows than the driver's page of 5,000.
    let session = session(&direct).await;
    for batch in 0..51 {
        let insert = |number| {
            let table = format!("{}.fact_hours", direct.keyspace);
            format!("INSERT INTO {table} (log, hour) VALUES (7, {});", batch * 100 + number)
        };
        let inserts: String = (0..100).map(insert).collect();
        let mut statement = Statement::new(format!("BEGIN UNLOGGED BATCH {inserts} APPLY BATCH"));
        statement.set_consistency(Consistency::One);
        session.query_unpaged(statement, ()).await.unwrap();
    }

    proxy.insert_empty_pages();
    assert_eq!(store.load(&customer(1)).await.unwrap().map(|stored| stored.revision), Some(1));
    assert_eq!(store.load(&customer(2)).await, Ok(None));
    assert_eq!(store.rows(RowRange::all("list/a"), 0).await.unwrap(), rows);
    assert_eq!(store.record("paged").await.unwrap().map(|record| record.value), Some("1".to_owned()));

    let before = proxy.requests();
    let segments = LogStore::segments(&store, 7, Segment(0), usize::MAX).await.unwrap();
    assert_eq!(segments, (0..5_100).map(Segment).collect::<Vec<_>>());
    assert!(proxy.requests() - before >= 3, "an empty page, a full one and the rest");
}
