//! Each kind of row expires by its own TTL; customers never expire.

use crate::server::{connect, keyspace, server, session};
use std::sync::Arc;
use std::time::Duration;
use storage::{
    ContactRow, CustomerStore, DecisionLog, DecisionRow, Erasure, Fence, KeyValueStore, Page, PlanRow,
    RecordWrite, Save, Scylla, ScyllaOptions, Ttl,
};
use storage_contract::{customer, save};
use tokio::time::{Instant, sleep};

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1000 };

fn turn(revision: u64) -> Save {
    let body: Arc<[u8]> = Arc::from([1]);
    let id: String = format!("r{revision}");
    Save {
        contacts: vec![ContactRow { contact_id: id.clone(), at_ms: 1, body: body.clone() }],
        decisions: vec![DecisionRow { decision_id: id.clone(), at_ms: 1, body: body.clone() }],
        plans: vec![PlanRow { entry_id: id, at_ms: 1, body }],
        ..save(&customer(1), 3, revision)
    }
}

/// Contacts, decisions, plans.
async fn counts(store: &Scylla) -> (usize, usize, usize) {
    let customer = customer(1);
    (
        store.contacts(&customer, ALL).await.unwrap().len(),
        store.decisions(&customer, ALL).await.unwrap().len(),
        store.plans(&customer, ALL).await.unwrap().len(),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn every_row_carries_the_time_to_live_of_its_kind_and_the_customer_has_none() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    connect(&options).await.save(turn(1)).await.unwrap();
    let session = session(&options).await;
    let mut found: Vec<(i8, i32, Option<i32>)> = Vec::new();
    let text = format!("SELECT kind, TTL(body), TTL(state) FROM {}.customers", options.keyspace);
    let rows = session.query_unpaged(text, ()).await.unwrap().into_rows_result().unwrap();
    found.extend(rows.rows::<(i8, i32, Option<i32>)>().unwrap().map(Result::unwrap));
    let text = format!("SELECT kind, TTL(body) FROM {}.decisions", options.keyspace);
    let rows = session.query_unpaged(text, ()).await.unwrap().into_rows_result().unwrap();
    found.extend(
        rows.rows::<(i8, i32)>().unwrap().map(Result::unwrap).map(|(kind, ttl_s)| (kind, ttl_s, None)),
    );
    let expected = [
        (4, options.plan_row_ttl_s),
        (3, options.contact_row_ttl_s),
        (2, options.decision_row_ttl_s),
        (1, options.decision_row_ttl_s),
    ];
    assert_eq!(found.len(), expected.len());
    for ((kind, ttl_s, of_state), (expected_kind, expected_ttl_s)) in found.into_iter().zip(expected) {
        assert_eq!((kind, of_state), (expected_kind, None));
        assert!((expected_ttl_s - 600..=expected_ttl_s).contains(&ttl_s), "kind {kind}: {ttl_s}");
    }
}

/// Cassandra refuses a write whose row would end in 2038 or later, and the customer with it.
#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_must_outlive_2038_is_stored_without_a_ttl() {
    tests::needs!("cql");
    let server = server();
    let twenty_years_s = 630_720_000;
    let options = ScyllaOptions { plan_row_ttl_s: twenty_years_s, ..keyspace(&server).await };
    let store = connect(&options).await;
    assert_eq!(store.save(turn(1)).await, Ok(()));
    let text = format!("SELECT TTL(body) FROM {}.customers LIMIT 1", options.keyspace);
    let rows = session(&options).await.query_unpaged(text, ()).await.unwrap().into_rows_result().unwrap();
    assert_eq!(rows.first_row::<(Option<i32>,)>().unwrap(), (None,));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_expired_rows_are_removed() {
    tests::needs!("cql");
    let server = server();
    let patient = keyspace(&server).await;
    let of_a_second = |options: &ScyllaOptions, kind: u8| match kind {
        0 => ScyllaOptions { contact_row_ttl_s: 1, ..options.clone() },
        1 => ScyllaOptions { decision_row_ttl_s: 1, ..options.clone() },
        _ => ScyllaOptions { plan_row_ttl_s: 1, ..options.clone() },
    };
    connect(&patient).await.save(turn(1)).await.unwrap();
    for (kind, revision) in (0..3).zip(2..) {
        let store = connect(&of_a_second(&patient, kind)).await;
        let before = store.load(&customer(1)).await.unwrap();
        store.save(Save { before, ..turn(revision) }).await.unwrap();
    }
    // Of four turns, each kind of row has lost the one that was to live for a second.
    let reader = connect(&patient).await;
    let until = Instant::now() + Duration::from_secs(60);
    while counts(&reader).await != (3, 3, 3) {
        assert!(Instant::now() < until, "{:?} are left", counts(&reader).await);
        sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(reader.decision(&customer(1), "r3").await, Ok(None));
    assert!(reader.decision(&customer(1), "r2").await.unwrap().is_some());
    assert_eq!(reader.load(&customer(1)).await.unwrap().map(|found| found.revision), Some(4));
    let erased = reader.erase(&customer(1), Fence(3), 4).await;
    assert_eq!(erased, Ok(Erasure { snapshots: 1, contacts: 3, decisions: 3, plans: 3 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_servers_remove_an_expired_record() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let store = connect(&options).await;
    assert_eq!(store.compare_and_set("/a/k", None, "1").await, Ok(true));
    let ttl = Some(Ttl { now_ms: 0, duration_ms: 1 });
    assert_eq!(
        store.write_record(RecordWrite { key: "/a/k", expected: Some("1"), value: Some("2"), ttl }).await,
        Ok(true)
    );
    let deadline = Instant::now() + Duration::from_secs(60);
    while !store.scan_keys("/a/", None, 1).await.unwrap().is_empty() {
        assert!(Instant::now() < deadline, "the record is still there");
        sleep(Duration::from_millis(200)).await;
    }
    assert_eq!(store.compare_and_set("/a/k", None, "3").await, Ok(true));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_total_expires_two_weeks_after_its_window() {
    tests::needs!("cql");
    use storage::{QUOTA_RETENTION_MS, QuotaLease, QuotaStore};
    let options = keyspace(&server()).await;
    let store = connect(&options).await;
    let windowed = format!("home/1@0-{}", store.server_clock_ms().await.unwrap() + 3_600_000);
    let session = session(&options).await;
    let expected_s = (QUOTA_RETENTION_MS / 1_000) as i32 + 3_600;
    let text = format!("SELECT TTL(granted) FROM {}.totals WHERE name = ?", options.keyspace);
    // The first lease inserts, and the second updates.
    for name in [&*windowed, &*windowed, "stock@", "stock@"] {
        assert_eq!(store.lease_quota(QuotaLease { name: name.into(), units: 1, limit: 2 }).await, Ok(1));
        let rows = session.query_unpaged(&*text, (name,)).await.unwrap().into_rows_result().unwrap();
        let ttl_s = rows.first_row::<(Option<i32>,)>().unwrap().0;
        assert_eq!(ttl_s.is_some(), name == windowed);
        assert!(ttl_s.is_none_or(|ttl_s| (expected_s - 600..=expected_s + 1).contains(&ttl_s)), "{ttl_s:?}");
    }
}
