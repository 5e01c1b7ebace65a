//! What the embedded store promises beyond the contract: restarts, bounds, one opener, and no trace of the erased.

use crate::temp_store;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use storage::decision_chain::CHAIN_GRACE_MS;
use storage::{
    ContactRow, CustomerStore, DecisionLog, DecisionRow, Embedded, EmbeddedOptions, Erasure, FactRow, Fence,
    OwnerCheck, Page, PlanRow, PlaybookStore, PurgeProgress, RetentionCutoffs, Save, StoreError,
    StoredDictionary,
};
use storage_contract::{customer, save};
use tokio::task::JoinSet;

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1000 };

fn with_rows(n: u64, revision: u64) -> Save {
    let body: Arc<[u8]> = Arc::from(format!("about {}", customer(n).id).as_bytes());
    let contact_id = format!("{} contact {revision}", customer(n).id);
    let decision_id = format!("{} decision {revision}", customer(n).id);
    let mut turn = save(&customer(n), 1, revision);
    turn.contacts = vec![ContactRow { contact_id, at_ms: revision as i64, body: body.clone() }];
    turn.decisions = vec![DecisionRow { decision_id, at_ms: revision as i64, body: body.clone() }];
    let entry_id = format!("{} plan {revision}", customer(n).id);
    turn.plans = vec![PlanRow { entry_id, at_ms: revision as i64, body: body.clone() }];
    let happened = Arc::from(*b"something happened");
    turn.facts =
        Some(FactRow { at_ms: revision as i64, personal: body, body: happened, owner: OwnerCheck::always() });
    turn
}

/// The names of the files in `dir` that hold `needle`.
fn files_with(dir: &Path, needle: &str) -> Vec<String> {
    let files = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let holds = |file: &std::path::PathBuf| {
        let bytes = std::fs::read(file).unwrap();
        bytes.windows(needle.len()).any(|window| window == needle.as_bytes())
    };
    files.filter(holds).map(|file| file.file_name().unwrap().to_string_lossy().into_owned()).collect()
}

async fn revision_of(store: &Embedded, n: u64) -> Option<u64> {
    store.load(&customer(n)).await.unwrap().map(|stored| stored.revision)
}

#[tokio::test]
async fn data_survives_reopening_after_close_or_drop() {
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    for n in 0..50 {
        store.save(with_rows(n, 1)).await.unwrap();
    }
    store.put_dictionary(StoredDictionary { version: 1, body: Arc::from([7]) }).await.unwrap();
    drop(store);
    let store = Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
    for n in 0..50 {
        assert_eq!(revision_of(&store, n).await, Some(1));
        assert_eq!(store.decisions(&customer(n), ALL).await.unwrap(), with_rows(n, 1).decisions);
        store.save(with_rows(n, 2)).await.unwrap();
    }
    store.close().unwrap();
    store.close().unwrap();
    assert!(matches!(store.load(&customer(0)).await, Err(StoreError::Unavailable(_))));
    assert!(matches!(store.save(with_rows(0, 3)).await, Err(StoreError::Unavailable(_))));
    let store = Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
    assert_eq!(revision_of(&store, 49).await, Some(2));
    assert_eq!(store.dictionary().await.unwrap().map(|dictionary| dictionary.version), Some(1));
}

#[tokio::test]
async fn acknowledged_save_survives_a_crash() {
    // Not quiet for long enough to be checkpointed while the files are copied.
    let options = EmbeddedOptions { idle_after_ms: 600_000, ..EmbeddedOptions::default() };
    let (dir, store) = temp_store(options).unwrap();
    let mut saves = JoinSet::new();
    let store = Arc::new(store);
    for n in 0..200 {
        let store = store.clone();
        saves.spawn(async move { store.save(with_rows(n, 1)).await });
    }
    assert!(saves.join_all().await.iter().all(Result::is_ok));
    // What a killed process leaves behind: the files as they are, without close or checkpoint.
    let left = tempfile::tempdir().unwrap();
    for name in ["store.db", "store.db-wal"] {
        std::fs::copy(dir.path().join(name), left.path().join(name)).unwrap();
    }
    let reopened = Embedded::open(left.path(), EmbeddedOptions::default()).unwrap();
    for n in 0..200 {
        assert_eq!(revision_of(&reopened, n).await, Some(1));
    }
}

#[tokio::test]
async fn an_erased_id_is_in_no_file() {
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    for revision in 1..=3 {
        for n in 100..140 {
            store.save(with_rows(n, revision)).await.unwrap();
        }
    }
    assert!(!files_with(dir.path(), "customer-117").is_empty(), "the search must be able to find it");
    let erasure = store.erase(&customer(117), Fence(1), 3).await.unwrap();
    assert_eq!(erasure, Erasure { snapshots: 1, contacts: 3, decisions: 3, plans: 3 });
    assert_eq!(files_with(dir.path(), "customer-117"), Vec::<String>::new());
    assert_eq!(revision_of(&store, 118).await, Some(3));
    store.close().unwrap();
    assert_eq!(files_with(dir.path(), "customer-117"), Vec::<String>::new());
}

/// SQLite zeroes the cell it deletes, but not the copies of it that rebuilding a page had left in the page's unused
/// middle. About one erased customer in a thousand leaves such a copy when snapshots change their size; compacting
/// leaves none.
#[tokio::test]
async fn an_erased_id_is_in_no_file_after_compaction() {
    const CUSTOMERS: std::ops::Range<u64> = 100_000..104_000;
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    let store = Arc::new(store);
    for revision in 1..=6 {
        for first in CUSTOMERS.step_by(100) {
            let mut saves = JoinSet::new();
            for n in first..first + 100 {
                let store = store.clone();
                let mut turn = save(&customer(n), 1, revision);
                turn.snapshot = Arc::from(vec![0; 200 + ((n * 7919 + revision * 104_729) % 397) as usize]);
                saves.spawn(async move { store.save(turn).await });
            }
            assert!(saves.join_all().await.iter().all(Result::is_ok));
        }
    }
    let mut erasures = JoinSet::new();
    for n in CUSTOMERS.step_by(4) {
        let store = store.clone();
        erasures.spawn(async move { store.erase(&customer(n), Fence(1), 6).await });
    }
    assert!(erasures.join_all().await.iter().all(Result::is_ok));
    let Err(StoreError::Unavailable(text)) = Embedded::compact(dir.path()) else {
        panic!("compacted in use")
    };
    assert!(text.contains("already open"), "{text}");
    drop(store);

    let compacted = Embedded::compact(dir.path()).unwrap();
    assert!(compacted.after_bytes < compacted.before_bytes, "{compacted:?}");
    assert_eq!(traces(dir.path(), &CUSTOMERS.step_by(4).collect::<Vec<_>>()), Vec::<u64>::new());
    let store = Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
    for n in CUSTOMERS {
        let there = store.load(&customer(n)).await.unwrap().map(|stored| stored.revision);
        assert_eq!(there, (n % 4 != 0).then_some(6), "customer {n}");
    }
}

/// Bytes of some ids in the files of a directory.
fn traces(dir: &Path, erased: &[u64]) -> Vec<u64> {
    let mut found = Vec::new();
    for file in std::fs::read_dir(dir).unwrap() {
        let bytes = std::fs::read(file.unwrap().path()).unwrap();
        let is_id = |window: &&[u8]| window.starts_with(b"customer-");
        let left: std::collections::HashSet<&[u8]> =
            bytes.windows("customer-100000".len()).filter(is_id).collect();
        let is_left = |n: &u64| {
            let id = customer(*n).id;
            left.contains(id.as_bytes())
        };
        found.extend(erased.iter().copied().filter(is_left));
    }
    found
}

/// SQLite leaves a stale copy too rarely for a test. This puts one where it would, just before the cells of every page that has room.
fn plant_stale_copies(file: &Path, id: &[u8]) {
    let mut bytes = std::fs::read(file).unwrap();
    let number = |bytes: &[u8], at: usize| usize::from(u16::from_be_bytes([bytes[at], bytes[at + 1]]));
    let page_bytes = number(&bytes, 16);
    for page in bytes.chunks_mut(page_bytes).filter(|page| [2, 5, 10, 13].contains(&page[0])) {
        let (pointers_end, cells_at) = (12 + 2 * number(page, 3), number(page, 5));
        if pointers_end + id.len() <= cells_at {
            page[cells_at - id.len()..cells_at].copy_from_slice(id);
        }
    }
    std::fs::write(file, bytes).unwrap();
}

#[tokio::test]
async fn an_erased_id_is_in_no_file_after_a_wipe() {
    const CUSTOMERS: std::ops::Range<u64> = 100_000..101_000;
    let erased: Vec<u64> = CUSTOMERS.step_by(3).collect();
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    let store = Arc::new(store);
    assert!(!store.may_contain_erased_data());
    for revision in 1..=4 {
        let mut saves = JoinSet::new();
        for n in CUSTOMERS {
            let store = store.clone();
            let mut turn = save(&customer(n), 1, revision);
            turn.snapshot = Arc::from(vec![0; 200 + ((n * 7919 + revision * 104_729) % 397) as usize]);
            saves.spawn(async move { store.save(turn).await });
        }
        assert!(saves.join_all().await.iter().all(Result::is_ok));
    }
    assert!(!traces(dir.path(), &erased).is_empty(), "the search must be able to find them");
    let mut erasures = JoinSet::new();
    for n in erased.iter().copied() {
        let store = store.clone();
        erasures.spawn(async move { store.erase(&customer(n), Fence(1), 4).await });
    }
    assert!(erasures.join_all().await.iter().all(Result::is_ok));
    assert!(store.may_contain_erased_data(), "noted");
    drop(store);
    plant_stale_copies(&dir.path().join("store.db"), customer(erased[0]).id.as_bytes());
    let store = Arc::new(Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap());
    assert!(store.may_contain_erased_data(), "noted over a restart");
    assert!(traces(dir.path(), &erased).contains(&erased[0]));
    // Wipe during concurrent reads and writes.
    let other = customer(100_001);
    let (written, saved, read) =
        tokio::join!(store.wipe(), store.save(save(&customer(7), 1, 1)), store.load(&other));
    assert_eq!((written, saved), (Ok(()), Ok(())));
    assert!(read.unwrap().is_some());
    assert_eq!(traces(dir.path(), &erased), Vec::<u64>::new());
    assert!(!store.may_contain_erased_data());
    for n in CUSTOMERS {
        let there = store.load(&customer(n)).await.unwrap().map(|stored| stored.revision);
        assert_eq!(there, (n % 3 != CUSTOMERS.start % 3).then_some(4), "customer {n}");
    }
    assert_eq!(revision_of(&store, 7).await, Some(1));
    assert_eq!(store.save(save(&customer(7), 1, 2)).await, Ok(()), "statements go on");
    store.erase(&customer(100_001), Fence(1), 4).await.unwrap();
    assert!(store.may_contain_erased_data(), "the next erasure is noted again");
    store.close().unwrap();
    let file = rusqlite::Connection::open(dir.path().join("store.db")).unwrap();
    assert_eq!(file.query_row("pragma integrity_check", [], |row| row.get::<_, String>(0)).unwrap(), "ok");
    drop(file);
    Embedded::compact(dir.path()).unwrap();
    assert!(!Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap().may_contain_erased_data());
}

#[tokio::test]
async fn a_copy_that_compacting_left_unfinished_is_removed_and_nothing_is_lost() {
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    store.save(save(&customer(1), 1, 1)).await.unwrap();
    drop(store);
    let copy = dir.path().join("store.db.new");
    std::fs::write(&copy, "half a store").unwrap();
    Embedded::compact(dir.path()).unwrap();
    std::fs::write(&copy, "half a store").unwrap();
    let store = Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
    assert!(!copy.exists());
    assert_eq!(revision_of(&store, 1).await, Some(1));
}

#[test]
fn compacting_names_a_directory_without_a_store_and_leaves_nothing_there() {
    let dir = tempfile::tempdir().unwrap();
    let Err(StoreError::Unavailable(text)) = Embedded::compact(dir.path()) else {
        panic!("compacted nothing")
    };
    assert!(text.contains(&dir.path().display().to_string()), "{text}");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[tokio::test]
async fn a_tombstone_lasts_until_the_store_is_opened_again() {
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    store.save(save(&customer(1), 5, 1)).await.unwrap();
    store.erase(&customer(1), Fence(5), 1).await.unwrap();
    let refused = Err(StoreError::Fenced { stored: Fence(5), ours: Fence(4) });
    assert_eq!(store.save(save(&customer(1), 4, 1)).await, refused);
    drop(store);
    let store = Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
    assert_eq!(store.save(save(&customer(1), 4, 1)).await, Ok(()));
}

#[tokio::test]
async fn a_second_open_fails_and_names_the_directory() {
    let (dir, _store) = temp_store(EmbeddedOptions::default()).unwrap();
    let Err(StoreError::Unavailable(text)) = Embedded::open(dir.path(), EmbeddedOptions::default()) else {
        panic!("opened twice")
    };
    assert!(text.contains(&dir.path().display().to_string()) && text.contains("already open"), "{text}");
}

#[tokio::test]
async fn full_queue_returns_busy_and_loses_no_accepted_write() {
    let options = EmbeddedOptions { waiting_writes_max: 4, group_max: 2, ..EmbeddedOptions::default() };
    let (_dir, store) = temp_store(options).unwrap();
    let store = Arc::new(store);
    let mut saves = JoinSet::new();
    for n in 0..400 {
        let store = store.clone();
        saves.spawn(async move { (n, store.save(save(&customer(n), 1, 1)).await) });
    }
    let outcomes = saves.join_all().await;
    assert!(outcomes.iter().any(|(_, outcome)| *outcome == Err(StoreError::Busy { waiting_max: 4 })));
    assert!(outcomes.iter().any(|(_, outcome)| outcome.is_ok()));
    for (n, outcome) in outcomes {
        assert_eq!(revision_of(&store, n).await, outcome.ok().map(|()| 1));
    }
}

#[tokio::test]
async fn too_many_customers_with_one_hash_are_refused_and_the_others_kept() {
    let (_dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    let alike = |n: u64| {
        let mut turn = save(&customer(n), 1, 1);
        turn.customer.hash = u64::MAX;
        turn
    };
    for n in 0..8 {
        assert_eq!(store.save(alike(n)).await, Ok(()));
    }
    assert!(matches!(store.save(alike(8)).await, Err(StoreError::Unavailable(_))));
    assert_eq!(store.erase(&alike(3).customer, Fence(1), 1).await.map(|erasure| erasure.snapshots), Ok(1));
    assert_eq!(store.save(alike(8)).await, Ok(()));
    for n in [0, 2, 4, 7, 8] {
        let stored = store.load(&alike(n).customer).await.unwrap();
        assert_eq!(stored.map(|stored| stored.snapshot), Some(alike(n).snapshot));
    }
}

/// Bytes of the write-ahead log's file.
fn log_bytes(dir: &Path) -> u64 {
    std::fs::metadata(dir.join("store.db-wal")).map_or(0, |file| file.len())
}

#[tokio::test]
async fn the_log_stays_bounded_under_load_and_empties_when_idle() {
    let options = EmbeddedOptions {
        checkpoint_bytes: 1 << 20,
        wal_bytes_max: 4 << 20,
        group_max: 64,
        idle_after_ms: 50,
        ..EmbeddedOptions::default()
    };
    let (dir, store) = temp_store(options).unwrap();
    let store = Arc::new(store);
    let mut longest = 0;
    for revision in 1..=30 {
        let mut saves = JoinSet::new();
        for n in 0..128 {
            let store = store.clone();
            let mut turn = save(&customer(n), 1, revision);
            turn.snapshot = Arc::from(vec![revision as u8; 2500]);
            saves.spawn(async move { store.save(turn).await });
        }
        assert!(saves.join_all().await.iter().all(Result::is_ok));
        longest = longest.max(log_bytes(dir.path()));
    }
    // One group may still be written after the bound is reached: for each save a leaf, the two beside it when they are balanced, and
    // the pages above them.
    assert!(longest < (4 << 20) + 4 * 64 * 8192, "the log grew to {longest} bytes");
    log_empties(dir.path()).await;
}

#[tokio::test]
async fn the_log_is_used_again_long_before_its_bound() {
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    for revision in 1..=4_000 {
        store.save(save(&customer(0), 1, revision)).await.unwrap();
    }
    assert!(log_bytes(dir.path()) < 4_000 * 8_192, "each commit has added a page");
}

/// A program of somebody else that has begun to read and does not end.
fn outside_reader(dir: &Path) -> rusqlite::Connection {
    let reader = rusqlite::Connection::open(dir.join("store.db")).unwrap();
    reader.execute_batch("begin; select count(*) from customers;").unwrap();
    reader
}

async fn log_empties(dir: &Path) {
    for _ in 0..600 {
        if log_bytes(dir) == 0 {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the log still has {} bytes", log_bytes(dir));
}

#[tokio::test]
async fn no_write_waits_for_a_reader_and_the_log_empties_when_the_reader_ends() {
    let options = EmbeddedOptions {
        checkpoint_bytes: 16 << 10,
        wal_bytes_max: 64 << 10,
        idle_after_ms: 50,
        ..EmbeddedOptions::default()
    };
    let (dir, store) = temp_store(options).unwrap();
    store.save(save(&customer(0), 1, 1)).await.unwrap();
    let reader = outside_reader(dir.path());
    // A writer that waited for the reader would take seconds for each of these.
    let writes = async {
        for revision in 2..=200 {
            store.save(save(&customer(0), 1, revision)).await.unwrap();
        }
    };
    tokio::time::timeout(Duration::from_secs(60), writes).await.expect("writes go on");
    assert!(log_bytes(dir.path()) > 1 << 20, "the log grows meanwhile");
    drop(reader);
    log_empties(dir.path()).await;
    assert_eq!(revision_of(&store, 0).await, Some(200));
}

#[tokio::test]
async fn erasure_during_a_read_reports_that_copies_may_remain() {
    let (dir, store) =
        temp_store(EmbeddedOptions { idle_after_ms: 50, ..EmbeddedOptions::default() }).unwrap();
    store.save(with_rows(117, 1)).await.unwrap();
    let reader = outside_reader(dir.path());
    let erased = store.erase(&customer(117), Fence(1), 1).await;
    assert!(
        matches!(&erased, Err(StoreError::MaybeApplied(text)) if text.contains("a reader")),
        "{erased:?}"
    );
    assert_eq!(revision_of(&store, 117).await, None, "erased all the same");
    drop(reader);
    log_empties(dir.path()).await;
    assert_eq!(files_with(dir.path(), "customer-117"), Vec::<String>::new());
}

#[tokio::test]
async fn a_full_store_rejects_writes_up_front_and_still_erases() {
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    store.save(with_rows(1, 1)).await.unwrap();
    store.check_writes().await.unwrap();
    drop(store);
    let options = EmbeddedOptions { free_bytes_min: u64::MAX, ..EmbeddedOptions::default() };
    let store = Embedded::open(dir.path(), options).unwrap();
    for refused in [store.save(with_rows(1, 2)).await, store.check_writes().await] {
        let Err(StoreError::Unavailable(text)) = refused else { panic!("{refused:?}") };
        assert!(text.contains(&*dir.path().to_string_lossy()) && text.contains("Free disk space"), "{text}");
    }
    assert_eq!(revision_of(&store, 1).await, Some(1));
    store.erase(&customer(1), Fence(1), 1).await.unwrap();
}

/// Rows in the file, past or not.
fn rows_in_file(dir: &Path) -> [i64; 3] {
    let conn = rusqlite::Connection::open(dir.join("store.db")).unwrap();
    ["contacts", "decisions", "plans"]
        .map(|table| conn.query_row(&format!("select count(*) from {table}"), [], |row| row.get(0)).unwrap())
}

#[tokio::test]
async fn expired_rows_are_purged_in_bounded_steps() {
    const CUSTOMERS: u64 = 700;
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    let store = Arc::new(store);
    for revision in 1..=3 {
        let mut saves = JoinSet::new();
        for n in 0..CUSTOMERS {
            let store = store.clone();
            saves.spawn(async move { store.save(with_rows(n, revision)).await });
        }
        assert!(saves.join_all().await.iter().all(Result::is_ok));
    }
    // One customer has a long past.
    let mut long = save(&customer(9_000), 1, 1);
    let row = |n: i64| DecisionRow { decision_id: format!("d{n}"), at_ms: 1, body: Arc::from([0; 40]) };
    long.decisions = (0..2_000).map(row).collect();
    store.save(long).await.unwrap();
    let before = RetentionCutoffs {
        contacts_ms: 3,
        decisions_ms: 2 + CHAIN_GRACE_MS,
        inputs_ms: 0,
        plans_ms: i64::MIN,
        facts_ms: i64::MIN,
        records_ms: 0,
    };
    let mut sum = PurgeProgress::default();
    let mut steps = 0;
    loop {
        let step = store.purge_expired(before).await.unwrap();
        assert!(step.contacts <= 3 * 256 && step.decisions <= 3 * 256, "one step removed {step:?}");
        sum.contacts += step.contacts;
        sum.decisions += step.decisions;
        steps += 1;
        if !step.has_more {
            break;
        }
    }
    let rows = CUSTOMERS;
    assert_eq!((sum.contacts, sum.decisions, sum.plans), (2 * rows, rows + 2_000, 0));
    assert!((6..40).contains(&steps), "{steps} steps");
    let again = store.purge_expired(before).await.unwrap();
    assert_eq!((again.contacts, again.decisions), (0, 0), "a new round finds nothing more at its beginning");
    store.close().unwrap();
    let rows = i64::try_from(rows).unwrap();
    assert_eq!(rows_in_file(dir.path()), [rows, 2 * rows, 3 * rows]);
}

#[tokio::test]
async fn decisions_from_before_an_upgrade_are_read_replaced_forgotten_and_erased_with_the_others() {
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    for revision in 1..=3 {
        for n in [117, 118] {
            store.save(with_rows(n, revision)).await.unwrap();
        }
    }
    drop(store);
    let layout_5 = "
        pragma secure_delete = on;
        insert into older_decisions select * from decisions;
        drop view all_decisions; drop table decisions; alter table older_decisions rename to decisions;
        drop table decision_inputs; drop index facts_by_log; alter table facts drop column log;
        drop table plain_rows; drop table records; create table notes(name text primary key, text text not null) strict, without rowid;
        pragma user_version = 5;";
    rusqlite::Connection::open(dir.path().join("store.db")).unwrap().execute_batch(layout_5).unwrap();
    let store = Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();

    let row = |revision| with_rows(118, revision).decisions.remove(0);
    let replaced = DecisionRow { body: Arc::from(*b"anew"), ..row(2) };
    store
        .save(Save { decisions: vec![replaced.clone(), row(4)], ..save(&customer(118), 1, 4) })
        .await
        .unwrap();
    assert_eq!(
        store.decisions(&customer(118), ALL).await.unwrap(),
        [row(4), row(3), replaced.clone(), row(1)]
    );
    for row in [row(1), replaced, row(4)] {
        assert_eq!(store.decision(&customer(118), &row.decision_id).await.unwrap(), Some(row));
    }

    store.save(with_rows(117, 4)).await.unwrap();
    let before = RetentionCutoffs {
        contacts_ms: i64::MIN,
        decisions_ms: 2,
        inputs_ms: 0,
        plans_ms: i64::MIN,
        facts_ms: i64::MIN,
        records_ms: 0,
    };
    assert_eq!(store.purge_expired(before).await.unwrap().decisions, 2);
    assert_eq!(store.erase(&customer(117), Fence(1), 4).await.unwrap().decisions, 3);
    assert_eq!(files_with(dir.path(), "customer-117"), Vec::<String>::new());
}

#[tokio::test]
async fn totals_are_purged_two_weeks_after_their_windows() {
    use storage::{QUOTA_RETENTION_MS, QuotaLease, QuotaStore};
    let (_dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    let ended = (0..300).map(|home| format!("home/{home}@0-1000"));
    let names: Vec<String> = ended.chain(["home/1@1000-2000".to_owned(), "stock-1@".to_owned()]).collect();
    let leases =
        names.iter().map(|name| store.lease_quota(QuotaLease { name: name.clone(), units: 1, limit: 1 }));
    futures_util::future::try_join_all(leases).await.unwrap();
    let records_ms = 1_000 + QUOTA_RETENTION_MS;
    let before = RetentionCutoffs {
        contacts_ms: 0,
        decisions_ms: 0,
        inputs_ms: 0,
        plans_ms: 0,
        facts_ms: 0,
        records_ms,
    };
    while store.purge_expired(before).await.unwrap().has_more {}
    assert_eq!(store.totals().await.unwrap(), [(names[300].clone(), 1), (names[301].clone(), 1)]);
}

#[tokio::test]
async fn inputs_leave_the_file_when_they_expire_and_with_their_customer() {
    let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
    for (n, at_ms) in [(1, 5), (2, 1 << 40), (3, 1 << 40)] {
        let link = storage::decision_chain::ChainLink { chain_ms: at_ms, serial: 0, index: 0 };
        let row =
            DecisionRow { decision_id: format!("d{n}"), at_ms, body: link.encode_body(at_ms, b"aA", 1) };
        store.save(Save { decisions: vec![row], ..save(&customer(n), 1, 1) }).await.unwrap();
    }
    let before = RetentionCutoffs {
        contacts_ms: 0,
        decisions_ms: 0,
        inputs_ms: 1 << 40,
        plans_ms: 0,
        facts_ms: 0,
        records_ms: 0,
    };
    store.purge_expired(before).await.unwrap();
    assert_eq!(store.erase(&customer(2), Fence(1), 1).await.unwrap().decisions, 1);
    drop(store);
    let file = rusqlite::Connection::open(dir.path().join("store.db")).unwrap();
    let left: String =
        file.query_row("select group_concat(id) from decision_inputs", [], |row| row.get(0)).unwrap();
    assert_eq!(left, "d3");
    drop(file);
    // A longer retention does not bring them back.
    let store = Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
    assert_eq!(&*store.decision(&customer(1), "d1").await.unwrap().unwrap().body, b"a\0");
}

#[tokio::test]
async fn a_state_is_not_final_while_a_save_that_was_given_up_is_being_committed() {
    let dir = tempfile::tempdir().unwrap();
    let store = Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
    let key = customer(1);
    let pause = Duration::from_millis(200);
    // Stalls a commit, as a slow disk would.
    let other = rusqlite::Connection::open(dir.path().join("store.db")).unwrap();
    other.busy_timeout(Duration::from_secs(10)).unwrap();

    for _ in 0..2 {
        other.execute_batch("begin immediate").unwrap();
        let revision = store.load(&key).await.unwrap().map_or(0, |stored| stored.revision);
        tokio::time::timeout(pause, store.save(save(&key, 1, revision + 1))).await.unwrap_err();
        let loaded = store.load(&key).await.unwrap();

        let resume = async {
            tokio::time::sleep(pause).await;
            other.execute_batch("rollback").unwrap();
        };
        let (finalized, ()) = tokio::join!(store.finalize_state(&key, Fence(1), loaded.as_ref()), resume);

        store.check_writes().await.unwrap();
        assert_eq!(finalized.is_ok(), store.load(&key).await.unwrap() == loaded, "{finalized:?}");
    }
}
