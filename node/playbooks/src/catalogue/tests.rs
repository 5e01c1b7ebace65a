//! The log of the catalogue: shared by nodes, compacted, and migrated.

use super::change::ResourceEdit;
use super::resource::ResourceKind;
use super::*;
use compiler::compile::compile;
use playbook::{Dictionary, Timestamp};
use serde_json::json;
use storage::faulty::{Faulty, Operation};
use storage::{KeyValueStore, Memory, RowStore};

const KEPT_MS: i64 = 1_000;

fn store() -> Arc<Faulty> {
    Arc::new(Faulty::new(Arc::new(Memory::default())))
}

fn node(store: &Arc<Faulty>, now_ms: i64) -> Catalogue {
    Catalogue::new(store.clone(), Arc::new(move || Timestamp::from_ms(now_ms)))
}

/// Renames the one resource of a kind, once for each number.
async fn rename(catalogue: &Catalogue, kind: ResourceKind, numbers: std::ops::RangeInclusive<u64>) {
    let files = [(
        "a.yaml".to_owned(),
        "tags: [{id: age, type: int}]\noffers: [{id: a, value: {clv: 1}}]".to_owned(),
    )];
    let playbook = Arc::new(compile(&files, &Dictionary::default()).expect("a playbook").playbook);
    for number in numbers {
        let resource = json!({"name": number.to_string(), "isSellable": true}).as_object().cloned().unwrap();
        let change =
            CatalogueChange { kind, id: "x".into(), edit: ResourceEdit::Replace(resource), event: None };
        let terms = ChangeContext {
            now: Timestamp::from_ms(0),
            playbook: Arc::clone(&playbook),
            needs_approval: false,
        };
        assert!(catalogue.apply_changes(vec![change], terms).await.unwrap()[0].is_ok());
    }
}

/// The name that the offering had in a catalogue version.
async fn name_in(catalogue: &Catalogue, number: u64) -> Option<u64> {
    let version = catalogue.at_sale_number(number).await.unwrap()?;
    version.entry(ResourceKind::Offering, "x")?.resource()?["name"].as_str()?.parse().ok()
}

#[tokio::test]
async fn restored_head_is_aligned_with_the_last_stored_version() {
    for restored in [r#"{"number":1,"name":"old","rows":1}"#, r#"{"number":9,"name":"new","rows":1}"#] {
        let store = store();
        rename(&node(&store, 0), ResourceKind::Offering, 1..=5).await;
        node(&store, 0).log.reconcile().await.unwrap();
        assert_eq!(node(&store, 0).latest().await.unwrap().number(), 5, "an intact head stays");
        let head = store.value(log::HEAD_KEY).await.unwrap();
        assert!(store.compare_and_set(log::HEAD_KEY, head.as_deref(), restored).await.unwrap());
        node(&store, 0).log.reconcile().await.unwrap();
        rename(&node(&store, 0), ResourceKind::Offering, 50..=51).await;
        assert_eq!(name_in(&node(&store, 0), 4).await, Some(4));
        assert_eq!(name_in(&node(&store, 0), 5).await, Some(50));
    }
}

#[tokio::test]
async fn concurrent_changes_are_not_lost() {
    let store = store();
    let first = node(&store, 0);
    let second = node(&store, 0);
    tokio::join!(
        rename(&first, ResourceKind::Offering, 1..=10),
        rename(&second, ResourceKind::Category, 1..=10)
    );
    assert_eq!(node(&store, 0).latest().await.unwrap().number(), 20);
    assert_eq!(store.scan_partitions(None, 99).await.unwrap().len(), 21, "the log, and no change that lost");
}

#[tokio::test]
async fn startup_reads_a_snapshot_and_old_versions_last_as_long_as_decisions() {
    let store = store();
    let writer = node(&store, 0);
    let behind = node(&store, 0);
    rename(&writer, ResourceKind::Offering, 1..=60).await;
    assert_eq!(behind.latest().await.unwrap().number(), 60);
    rename(&writer, ResourceKind::Category, 61..=70).await;
    writer.compact(KEPT_MS).await.unwrap();
    rename(&writer, ResourceKind::Offering, 71..=140).await;
    node(&store, KEPT_MS).compact(KEPT_MS).await.unwrap();
    rename(&writer, ResourceKind::Offering, 141..=143).await;

    let fresh = node(&store, 0);
    let reads = store.calls(Operation::Rows);
    assert_eq!(fresh.latest().await.unwrap().sale_number(), 143);
    assert!(store.calls(Operation::Rows) - reads <= 6);
    for number in [1, 59, 60, 71, 140, 142, 143] {
        assert_eq!(name_in(&fresh, number).await, Some(number));
    }
    // Version 60 was still on sale when the first snapshot was taken.
    for (now_ms, gone, kept, partitions) in [(KEPT_MS + 1, 59, 60, 78), (2 * KEPT_MS + 1, 139, 140, 7)] {
        node(&store, now_ms).compact(KEPT_MS).await.unwrap();
        assert_eq!((name_in(&fresh, gone).await, name_in(&fresh, kept).await), (None, Some(kept)));
        assert_eq!(store.scan_partitions(None, 999).await.unwrap().len(), partitions);
    }
    assert_eq!(name_in(&behind, 143).await, Some(143));
}

#[tokio::test]
async fn the_records_of_the_last_release_are_migrated_with_their_numbers() {
    let store = store();
    for number in 1..=3 {
        let entries = json!([{"kind": "Offering", "id": "x", "edition": number, "at": Timestamp::from_ms(0), "heard": [],
            "is_on_sale": true, "body": {"id": "x", "name": number.to_string()}}]);
        store.compare_and_set(&format!("catalogue/{number}"), None, &entries.to_string()).await.unwrap();
    }
    let first = node(&store, 0);
    let second = node(&store, 0);
    assert_eq!(tokio::join!(name_in(&first, 3), name_in(&second, 2)), (Some(3), Some(2)));
    rename(&second, ResourceKind::Offering, 4..=4).await;
    for number in 1..=4 {
        assert_eq!(name_in(&node(&store, 0), number).await, Some(number));
    }
    assert_eq!(store.scan_keys("", None, 9).await.unwrap(), [log::HEAD_KEY]);
}
