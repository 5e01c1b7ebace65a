//! Key-value records.

use super::SharedStore;
use parking_lot::Mutex;
use std::sync::Arc;
use storage::key_value::{Change, all_keys, update};
use storage::{Record, RecordWrite, RetentionCutoffs, StoreError, Ttl};

pub(super) async fn a_record_changes_only_from_the_expected_value(store: SharedStore) {
    for key in ["one", "/many/one"] {
        assert_eq!(store.value(key).await, Ok(None));
        assert_eq!(store.compare_and_set(key, Some("a"), "b").await, Ok(false));
        assert_eq!(store.compare_and_set(key, None, "a").await, Ok(true));
        assert_eq!(store.compare_and_set(key, None, "b").await, Ok(false));
        assert_eq!(store.compare_and_set(key, Some("a"), "").await, Ok(true));
        assert_eq!(store.compare_and_set(key, None, "c").await, Ok(false), "an empty value is a value");
        assert_eq!(store.compare_and_delete(key, "a").await, Ok(false));
        assert_eq!(store.record(key).await, Ok(Some(Record { value: String::new(), expires_at_ms: None })));
        assert_eq!(store.compare_and_delete(key, "").await, Ok(true));
        assert_eq!(store.value(key).await, Ok(None));
        assert_eq!(store.compare_and_set(key, None, "again").await, Ok(true));
    }
}

pub(super) async fn a_scan_returns_the_keys_with_its_prefix_in_order(store: SharedStore) {
    let matching: Vec<String> = (10..50).map(|n| format!("/a/k{n}")).chain(["/a/kü".to_owned()]).collect();
    let others = ["/a/j", "/a/l", "/ab/k1", "/a", "a/k1", "flat"].map(str::to_owned);
    for key in matching.iter().chain(&others).chain([&"/a/k2".to_owned()]) {
        assert_eq!(store.compare_and_set(key, None, "v").await, Ok(true));
    }
    assert_eq!(store.compare_and_delete("/a/k2", "v").await, Ok(true));
    let scan = async |prefix: &str| {
        let mut found: Vec<String> = Vec::new();
        for _ in 0..100 {
            let page = store.scan_keys(prefix, found.last().map(String::as_str), 3).await;
            let page = page.unwrap_or_else(|error| panic!("{error}"));
            assert!(page.len() <= 3);
            if page.is_empty() {
                break;
            }
            found.extend(page);
        }
        found
    };
    assert_eq!(scan("/a/k").await, matching);
    let mut found = scan("").await;
    let mut all = [&matching[..], &others[..]].concat();
    found.sort();
    all.sort();
    assert_eq!(found, all);
    assert_eq!(all_keys(&*store, "/none/").await, Ok(vec![]));
    for prefix in ["fl", "/a"] {
        assert!(matches!(store.scan_keys(prefix, None, 3).await, Err(StoreError::Unavailable(_))));
    }
}

pub(super) async fn a_record_expires_by_the_callers_clock(store: SharedStore) {
    let append = async |now_ms: Option<i64>| {
        let ttl = now_ms.map(|now_ms| Ttl { now_ms, duration_ms: 600_000 });
        let mut edit = |value: Option<&str>| Ok(Change::Set(format!("{}x", value.unwrap_or_default())));
        assert_eq!(update(&*store, "k", ttl, &mut edit).await, Ok(()));
        store.record("k").await.ok().flatten().map(|record| (record.value, record.expires_at_ms))
    };
    assert_eq!(append(Some(0)).await, Some(("x".into(), Some(600_000))));
    assert_eq!(append(Some(599_999)).await, Some(("xx".into(), Some(1_199_999))));
    assert_eq!(append(Some(1_199_999)).await, Some(("x".into(), Some(1_799_999))), "it had expired");
    assert_eq!(append(None).await, Some(("xx".into(), None)));
}

pub(super) async fn expired_records_are_purged(store: SharedStore) {
    for (key, duration_ms) in [("a", Some(10)), ("b", Some(11)), ("c", None)] {
        let ttl = duration_ms.map(|duration_ms| Ttl { now_ms: 0, duration_ms });
        assert_eq!(
            store.write_record(RecordWrite { key, expected: None, value: Some("v"), ttl }).await,
            Ok(true)
        );
    }
    let cutoffs = RetentionCutoffs { records_ms: 10, ..RetentionCutoffs::default() };
    assert!(store.purge_expired(cutoffs).await.is_ok());
    assert_eq!(all_keys(&*store, "").await, Ok(vec!["b".to_owned(), "c".to_owned()]));
}

pub(super) async fn the_listener_is_called_for_applied_writes_only(store: SharedStore) {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&seen);
    store.on_record_change(Box::new(move |key| {
        log.lock().push(key.to_owned());
    }));
    assert_eq!(store.compare_and_set("a", None, "1").await, Ok(true));
    assert_eq!(store.compare_and_set("b", Some("1"), "2").await, Ok(false));
    let bulk = store.for_bulk().unwrap_or_else(|| Arc::clone(&store));
    assert_eq!(bulk.compare_and_delete("a", "1").await, Ok(true));
    assert_eq!(*seen.lock(), ["a", "a"]);
}
