//! The table `decisions`: written before the turn, and read together with the decisions of earlier versions.

use crate::server::{connect, keyspace, server, session};
use std::sync::Arc;
use storage::decision_chain::{CHAIN_GRACE_MS, ChainLink};
use storage::{
    CustomerStore, DecisionLog, DecisionRow, Fence, Page, Save, Scylla, ScyllaOptions, StoreError,
};
use storage_contract::{customer, save};

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1000 };
const DAY_MS: i64 = 86_400_000;

fn turn(revision: u64, id: &str, index: u8) -> Save {
    let at_ms = DAY_MS * (1 + i64::from(index));
    let body = ChainLink { chain_ms: DAY_MS, serial: 0, index }.encode_body(at_ms, id.as_bytes(), 1);
    Save {
        decisions: vec![DecisionRow { decision_id: id.into(), at_ms, body }],
        ..save(&customer(1), 3, revision)
    }
}

async fn bodies(store: &Scylla) -> Vec<String> {
    let rows = store.decisions(&customer(1), ALL).await.unwrap();
    rows.iter().map(|row| String::from_utf8_lossy(&row.body).into_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_decision_of_a_turn_that_was_not_saved_is_never_read() {
    tests::needs!("cql");
    let options = ScyllaOptions { write_bytes_max: 100_000, ..keyspace(&server()).await };
    let store = connect(&options).await;
    let key = customer(1);
    store.save(turn(1, "a", 0)).await.unwrap();
    // The decision is written, and then the customer is refused for its size.
    let too_large = Save { snapshot: Arc::from(vec![7; 200_000]), ..turn(2, "lost", 1) };
    assert!(matches!(store.save(too_large).await, Err(StoreError::Unavailable(_))));
    assert_eq!(bodies(&store).await, ["a"]);
    let before = store.load(&key).await.unwrap();
    store.save(Save { before, ..turn(2, "b", 1) }).await.unwrap();
    store.save(turn(3, "c", 2)).await.unwrap();
    assert_eq!(bodies(&store).await, ["abc", "ab", "a"]);
    assert_eq!(store.decision(&key, "lost").await, Ok(None));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_expires_as_a_whole_and_is_read_and_erased_with_older_rows() {
    tests::needs!("cql");
    let options = keyspace(&server()).await;
    let store = connect(&options).await;
    let key = customer(1);
    let cql = session(&options).await;
    let ks = &options.keyspace;
    store.save(turn(1, "a", 0)).await.unwrap();
    store.save(turn(2, "b", 1)).await.unwrap();
    for (kind, at_ms, body) in [(1, 0, "0x0500000000000000"), (2, 5, "0x6f")] {
        let text = format!(
            "INSERT INTO {ks}.customers (id, kind, at, key, body) VALUES ('{}', {kind}, {at_ms}, 'old', {body}) USING TIMESTAMP {}",
            key.id,
            (3_u64 << 30) + 1
        );
        cql.query_unpaged(text, ()).await.unwrap();
    }
    assert_eq!(bodies(&store).await, ["ab", "a", "o"]);
    assert_eq!(store.decision(&key, "old").await.unwrap().map(|row| row.at_ms), Some(5));

    let text = format!("SELECT at, TTL(body) FROM {ks}.decisions WHERE id = '{}' AND kind = 2", key.id);
    let rows = cql.query_unpaged(text, ()).await.unwrap().into_rows_result().unwrap();
    let end_s = (DAY_MS + CHAIN_GRACE_MS) / 1_000 + i64::from(options.decision_row_ttl_s);
    for (at_ms, ttl_s) in rows.rows::<(i64, i32)>().unwrap().map(Result::unwrap) {
        assert!((end_s - 600..=end_s).contains(&(at_ms / 1_000 + i64::from(ttl_s))), "{at_ms}: {ttl_s}");
    }

    assert_eq!(store.erase(&key, Fence(3), 2).await.unwrap().decisions, 3);
    let left = cql.query_unpaged(format!("SELECT key FROM {ks}.decisions"), ()).await.unwrap();
    assert_eq!(left.into_rows_result().unwrap().rows_num(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn inputs_have_their_own_ttl_and_are_erased_with_their_decision() {
    tests::needs!("cql");
    let options = keyspace(&server()).await;
    let key = customer(1);
    let cql = session(&options).await;
    let ks = &options.keyspace;
    connect(&options).await.save(turn(1, "aA", 0)).await.unwrap();
    let store = connect(&ScyllaOptions { decision_inputs_ttl_s: 86_400, ..options.clone() }).await;
    store.save(turn(2, "bB", 1)).await.unwrap();
    store.save(turn(3, "cC", 2)).await.unwrap();
    assert_eq!(bodies(&store).await, ["aAbBcC", "aAbB", "aA"]);
    assert_eq!(&*store.decision(&key, "cC").await.unwrap().unwrap().body, b"aAbBcC");

    let inputs = format!("id = '{}' AND kind = 6", key.id);
    let days_left = async || {
        let text = format!("SELECT TTL(body) FROM {ks}.decisions WHERE {inputs}");
        let rows = cql.query_unpaged(text, ()).await.unwrap().into_rows_result().unwrap();
        rows.rows::<(i32,)>().unwrap().map(|row| (row.unwrap().0 + 600) / 86_400).collect::<Vec<_>>()
    };
    assert_eq!(days_left().await, [14, 15]);
    // As if its TTL had ended.
    let text = format!("DELETE FROM {ks}.decisions WHERE {inputs} AND at = {}", 2 * DAY_MS);
    cql.query_unpaged(text, ()).await.unwrap();
    assert_eq!(bodies(&store).await, ["a\0b\0c\0", "a\0b\0", "aA"]);
    assert_eq!(store.erase(&key, Fence(3), 3).await.unwrap().decisions, 3);
    assert!(days_left().await.is_empty());
}
