//! The embedded store's uncompacted deltas are transparent to callers, even after a crash.

use crate::temp_store;
use futures_util::future::join_all;
use proptest::prelude::*;
use rusqlite::Connection;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use storage::{CustomerStore, Embedded, EmbeddedOptions, Fence, Save, StoreError};
use storage_contract::{customer, save};
use tempfile::TempDir;
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128};

const CUSTOMERS: u64 = 6;

/// No checkpoint comes by itself, so the files can be copied.
fn options(changes_bytes_max: usize) -> EmbeddedOptions {
    let defaults = EmbeddedOptions::default();
    EmbeddedOptions {
        changes_bytes_max,
        idle_after_ms: 600_000,
        checkpoint_bytes: defaults.wal_bytes_max,
        ..defaults
    }
}

/// What one turn alone holds.
fn secret(n: u64, revision: u64) -> [u8; 16] {
    xxh3_128(format!("{n} {revision}").as_bytes()).to_le_bytes()
}

/// Turns of one `seed` differ in a few bytes.
fn turn(n: u64, revision: u64, seed: u64) -> Save {
    let noise =
        (0..400_u64).flat_map(|word| xxh3_64_with_seed(&word.to_le_bytes(), seed << 40).to_le_bytes());
    let mut bytes: Vec<u8> = noise.collect();
    let at = revision as usize * 97 % bytes.len();
    bytes.splice(at..at, secret(n, revision));
    Save { snapshot: bytes.into(), ..save(&customer(n), 1, revision) }
}

/// What a killed process leaves behind.
fn crashed(dir: &Path) -> TempDir {
    let left = tempfile::tempdir().unwrap();
    for name in ["store.db", "store.db-wal"] {
        std::fs::copy(dir.join(name), left.path().join(name)).unwrap();
    }
    left
}

fn file(dir: &TempDir) -> Connection {
    Connection::open(dir.path().join("store.db")).unwrap()
}

fn change_count(dir: &TempDir) -> i64 {
    file(dir).query_row("select count(*) from changes", [], |row| row.get(0)).unwrap()
}

async fn busy(changes_bytes_max: usize, revisions: u64) -> (TempDir, Embedded) {
    let (dir, store) = temp_store(options(changes_bytes_max)).unwrap();
    for revision in 1..=revisions {
        let saved = join_all((0..CUSTOMERS).map(|n| store.save(turn(n, revision, 0)))).await;
        assert!(saved.iter().all(Result::is_ok), "{saved:?}");
    }
    (dir, store)
}

async fn assert_holds(store: &Embedded, expected: &BTreeMap<u64, Save>) {
    let mut scanned = BTreeMap::new();
    let mut after = None;
    loop {
        let page = store.scan_all(after, 2).await.unwrap();
        for (id, stored) in page.customers {
            assert!(scanned.insert(id, stored).is_none(), "met twice");
        }
        let Some(next) = page.next else { break };
        after = Some(next);
    }
    for n in 0..CUSTOMERS {
        let loaded = store.load(&customer(n)).await.unwrap();
        assert!(loaded.as_ref() == scanned.get(&customer(n).id), "walk and load differ for {n}");
        let wanted = expected.get(&n).map(|save| (save.revision, save.snapshot.clone()));
        assert!(loaded.map(|stored| (stored.revision, stored.snapshot)) == wanted, "customer {n}");
    }
}

#[derive(Clone, Debug)]
enum Step {
    /// Side by side, a customer perhaps several times; with a seed.
    Save(Vec<(u64, u64)>),
    Erase(u64),
    Crash,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let saves = prop::collection::vec((0..CUSTOMERS, prop_oneof![12 => Just(0), 1 => Just(1)]), 1..12);
    let step = prop_oneof![8 => saves.prop_map(Step::Save), 1 => (0..CUSTOMERS).prop_map(Step::Erase), 1 => Just(Step::Crash)];
    prop::collection::vec(step, 1..40)
}

async fn play(steps: Vec<Step>, options: EmbeddedOptions) {
    let (mut dir, mut store) = temp_store(options).unwrap();
    let mut expected = BTreeMap::<u64, Save>::new();
    for step in steps {
        match step {
            Step::Save(turns) => {
                let next = |(n, seed)| {
                    let next = turn(n, expected.get(&n).map_or(0, |last| last.revision) + 1, seed);
                    expected.insert(n, next.clone());
                    store.save(next)
                };
                assert!(join_all(turns.into_iter().map(next)).await.iter().all(Result::is_ok));
            }
            Step::Erase(n) => {
                let revision = expected.remove(&n).map_or(0, |last| last.revision);
                store.erase(&customer(n), Fence(1), revision).await.unwrap();
            }
            Step::Crash => {
                let left = crashed(dir.path());
                store = Embedded::open(left.path(), options).unwrap();
                dir = left;
            }
        }
        assert_holds(&store, &expected).await;
    }
    drop(store);
    assert_eq!(change_count(&dir), 0, "in a closed store the rows say it all");
    assert_holds(&Embedded::open(dir.path(), options).unwrap(), &expected).await;
}

#[tokio::test]
async fn changes_are_kept_up_to_their_bound() {
    let (dir, _store) = busy(1 << 20, 200).await;
    assert!(change_count(&dir) >= 198 * CUSTOMERS as i64, "all but the first two of each");
    let (dir, _store) = busy(24_000, 200).await;
    assert!(change_count(&dir) < 300, "{}", change_count(&dir));
}

#[tokio::test]
async fn a_crash_between_two_steps_of_compaction_loses_nothing() {
    let (dir, store) = busy(40_000, 2).await;
    let mut most = 0;
    for revision in 3..400 {
        let turns: BTreeMap<_, _> = (0..CUSTOMERS).map(|n| (n, turn(n, revision, 0))).collect();
        assert!(
            join_all(turns.values().map(|turn| store.save(turn.clone()))).await.iter().all(Result::is_ok)
        );
        let count = change_count(&dir);
        if count < most {
            assert!(count > 50, "changes are left that the rows hold already: {count}");
            let left = crashed(dir.path());
            return assert_holds(&Embedded::open(left.path(), options(40_000)).unwrap(), &turns).await;
        }
        most = count;
    }
    panic!("nothing was compacted");
}

#[tokio::test]
async fn erasure_removes_the_deltas() {
    let (dir, store) = busy(1 << 20, 10).await;
    store.erase(&customer(3), Fence(1), 10).await.unwrap();
    let bytes = std::fs::read(dir.path().join("store.db")).unwrap();
    let holds = |n| {
        (1..=10).filter(|revision| bytes.windows(16).any(|window| window == secret(n, *revision))).count()
    };
    assert!(holds(4) > 5, "the search must be able to find them");
    assert_eq!(holds(3), 0);
}

#[tokio::test]
async fn a_change_that_was_rolled_back_is_never_read() {
    let (dir, store) = busy(1 << 20, 5).await;
    file(&dir)
        .execute_batch(
            "create trigger damage before insert on plans begin select raise(fail, 'damaged'); end",
        )
        .unwrap();
    let plans = vec![storage::PlanRow { entry_id: "p".into(), at_ms: 1, body: Arc::from([1]) }];
    assert!(matches!(store.save(Save { plans, ..turn(0, 6, 0) }).await, Err(StoreError::Unavailable(_))));
    assert_eq!(store.load(&customer(0)).await.unwrap().unwrap().revision, 5);
    store.save(turn(0, 6, 0)).await.unwrap();
}

#[tokio::test]
async fn a_missing_delta_is_reported_and_not_skipped() {
    let (dir, _store) = busy(1 << 20, 5).await;
    let left = crashed(dir.path());
    file(&left).execute_batch("delete from changes where revision = 4").unwrap();
    let Err(StoreError::Corrupt(text)) = Embedded::open(left.path(), options(1 << 20)) else {
        panic!("opened")
    };
    assert!(text.contains("store.db") && text.contains("`changes`"), "{text}");
}

#[tokio::test]
async fn reads_during_compaction_see_all_acknowledged_writes() {
    const LAST: u64 = 500;
    let (_dir, store) = temp_store(options(3_500)).unwrap();
    store.save(turn(0, 1, 0)).await.unwrap();
    let acknowledged = AtomicU64::new(1);
    let write = async {
        for revision in 2..=LAST {
            store.save(turn(0, revision, 0)).await.unwrap();
            acknowledged.store(revision, Ordering::Relaxed);
        }
    };
    let read = async {
        while let least @ ..LAST = acknowledged.load(Ordering::Relaxed) {
            let scanned = store.scan_all(None, 1).await.unwrap().customers.remove(0).1;
            let loaded = store.load(&customer(0)).await.unwrap().unwrap();
            assert!(least <= scanned.revision && scanned.revision <= loaded.revision);
            assert!(loaded.snapshot == turn(0, loaded.revision, 0).snapshot);
        }
    };
    tokio::join!(write, read);
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn last_save_is_read_after_any_compaction_erasure_or_crash(steps in steps(), bytes_max in 0..30_000_usize) {
            tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(play(steps, options(bytes_max)));
        }
    }
}
