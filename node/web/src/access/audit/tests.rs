//! Entries of several nodes, over a store that fails now and then.

use super::*;
use node_api::time::Time;
use storage::faulty::{Fault, Faulty, Operation};
use storage::{Memory, RowRange};

const NOON: &str = "2026-03-01T12:00:00Z";

fn time(text: &str) -> Timestamp {
    Timestamp::parse(text).expect("a time")
}

fn id(text: &str) -> CustomerId {
    CustomerId::new(text).expect("an id")
}

fn entry(who: &str, at: Timestamp, number: usize) -> AuditEntry {
    AuditEntry {
        id: String::new(),
        at: Time(at),
        who: who.into(),
        token: Some("t-1".to_owned()),
        role: Some("agent".into()),
        team: None,
        what: "showCustomer".into(),
        customer: Some(format!("c{}", number % 2)),
        about: Some(format!("{number} {}", "x".repeat(500))),
        summary: None,
        before: None,
        after: None,
        dry_run: false,
        status: 200,
        code: None,
        from: "127.0.0.1".to_owned(),
        forwarded_for: None,
    }
}

async fn read_all(log: &AuditLog, filter: &AuditFilter, now: Timestamp) -> Vec<String> {
    let mut all = Vec::new();
    let mut before = None;
    loop {
        let page = log.read(AuditFilter { before, ..filter.clone() }, now).await.expect("read");
        assert!(page.entries.len() <= filter.entries_max);
        all.extend(page.entries.iter().map(|entry| entry.about.clone().unwrap_or_default()));
        match page.next_cursor {
            Some(next) => before = Some(next),
            None => {
                return all
                    .iter()
                    .map(|about| about.split(' ').next().unwrap_or_default().to_owned())
                    .collect();
            }
        }
    }
}

/// The numbers of so many entries, newest first.
fn numbers(sequence: impl DoubleEndedIterator<Item = usize>) -> Vec<String> {
    sequence.rev().map(|number| number.to_string()).collect()
}

#[tokio::test]
async fn entries_of_all_nodes_are_one_list_without_gap_or_repeat() {
    let store: Arc<dyn Store> = Arc::new(Memory::default());
    let nodes = ["n1", "n2"].map(|node| AuditLog::new(&store, node, 30));
    let [(first, mut writer), (second, mut other_writer)] = nodes;
    let writers = [
        tokio::spawn(async move { writer.run().await }),
        tokio::spawn(async move { other_writer.run().await }),
    ];
    let now = time(NOON);
    // Every second, over more than a day and some pages.
    let begin = now.plus_ms(-2 * DAY_MS);
    for number in 0..300 {
        let at = begin.plus_ms(i64::try_from(number).expect("small") * 600_000);
        let (log, who) = if number % 3 == 0 { (&first, "ann") } else { (&second, "bob") };
        log.record(entry(who, at, number)).await;
    }
    let wish = AuditFilter { entries_max: 7, ..AuditFilter::default() };
    assert_eq!(read_all(&first, &wish, now.plus_ms(DAY_MS)).await, numbers(0..300));
    let of_ann = AuditFilter { actor: Some("ann".to_owned()), ..wish.clone() };
    assert_eq!(read_all(&second, &of_ann, now.plus_ms(DAY_MS)).await, numbers((0..300).step_by(3)));
    let of_customer = AuditFilter { customer: Some(vec![id("c1")]), ..wish.clone() };
    assert_eq!(read_all(&second, &of_customer, now.plus_ms(DAY_MS)).await, numbers((1..300).step_by(2)));
    let some_hours = (Some(begin.plus_ms(600_000 * 10)), Some(begin.plus_ms(600_000 * 20)));
    let of_hours = AuditFilter { time_range: some_hours, ..wish.clone() };
    assert_eq!(read_all(&first, &of_hours, now.plus_ms(DAY_MS)).await, numbers(10..20));

    // A node that starts again goes on behind what it wrote.
    drop(first);
    let (again, mut writer) = AuditLog::new(&store, "n1", 30);
    tokio::spawn(async move { writer.run().await });
    again.record(entry("ann", begin.plus_ms(600_000 * 300), 300)).await;
    assert_eq!(read_all(&again, &wish, now.plus_ms(DAY_MS)).await, numbers(0..301));
    drop(second);
    for writer in writers {
        writer.await.expect("it ends with its log");
    }
}

#[tokio::test(start_paused = true)]
async fn entry_is_stored_once_despite_store_errors() {
    let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
    let (log, mut writer) = AuditLog::new(&(Arc::clone(&store) as Arc<dyn Store>), "n1", 30);
    tokio::spawn(async move { writer.run().await });
    let now = time(NOON);
    log.record(entry("ann", now, 0)).await;
    let faults = [
        Fault::ApplyThenUnknown,
        Fault::SkipThenUnknown,
        Fault::FailBefore(StoreError::Unavailable("no".into())),
        Fault::Busy,
    ];
    for (number, fault) in (1..).zip(faults) {
        store.queue(Operation::WriteRows, fault);
        log.record(entry("ann", now, number)).await;
    }
    // The last ones may still wait for their next try.
    log.record(entry("ann", now, 5)).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let wish = AuditFilter { entries_max: 100, ..AuditFilter::default() };
    assert_eq!(read_all(&log, &wish, now).await, numbers(0..6));
}

#[tokio::test(start_paused = true)]
async fn shutdown_flushes_pending_entries_with_a_timeout() {
    let faulty = Arc::new(Faulty::new(Arc::new(Memory::default())));
    let store: Arc<dyn Store> = faulty.clone();
    let (log, mut writer) = AuditLog::new(&store, "n1", 30);
    let writing = tokio::spawn(async move { writer.run().await });
    let now = time(NOON);
    let stop_timeout = Duration::from_secs(5);
    faulty.set_fault_policy(|_| Fault::Busy);
    for number in 0..2 {
        log.record(entry("ann", now, number)).await;
    }
    log.flush(stop_timeout).await;
    faulty.heal();
    log.flush(stop_timeout).await;
    writing.abort();
    let wish = AuditFilter { entries_max: 100, ..AuditFilter::default() };
    assert_eq!(read_all(&log, &wish, now).await, numbers(0..2));
}

#[tokio::test]
async fn entries_expire_and_a_shorter_retention_hides_them_at_once() {
    let store: Arc<dyn Store> = Arc::new(Memory::default());
    let (log, mut writer) = AuditLog::new(&store, "n1", 10);
    tokio::spawn(async move { writer.run().await });
    let first = time(NOON);
    for day in 0..5 {
        log.record(entry("ann", first.plus_ms(DAY_MS * i64::try_from(day).expect("small")), day)).await;
    }
    let now = first.plus_ms(12 * DAY_MS - 1);
    for (days, expected) in [(30, 2..5), (10, 2..5), (9, 3..5)] {
        let filter = AuditFilter { entries_max: 100, ..AuditFilter::default() };
        assert_eq!(read_all(&AuditLog::new(&store, "n2", days).0, &filter, now).await, numbers(expected));
    }
}

#[tokio::test]
async fn old_entries_are_migrated_and_no_pseudonym_can_be_computed_without_the_key() {
    let now = time(NOON);
    let mut pseudonyms = Vec::new();
    for _ in 0..2 {
        let faulty = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let store: Arc<dyn Store> = faulty.clone();
        let day = now.ms() / DAY_MS - 3;
        let unkeyed = id("c0").pseudonym();
        for number in 0..2 {
            let at = now.plus_ms(-3 * DAY_MS + number as i64);
            let id = format!("{}-000000-n1", at.ms());
            let customer = Some(unkeyed.clone());
            let line =
                serde_json::to_string(&AuditEntry { id, customer, ..entry("ann", at, number) }).unwrap();
            store
                .compare_and_set(&format!("audit n1 {day} {number}"), None, &format!("{line}\n"))
                .await
                .unwrap();
        }
        store.compare_and_set("audit nodes", None, "n0\nn1\n").await.unwrap();
        store.compare_and_set("audit kept since", None, &day.to_string()).await.unwrap();
        let (log, mut writer) = AuditLog::new(&store, "n1", 30);
        tokio::spawn(async move { writer.run().await });
        log.record(entry("ann", now, 2)).await;
        faulty.queue(Operation::WriteRecord, Fault::Pass);
        faulty.queue(Operation::WriteRecord, Fault::Busy);
        assert!(log.migrate(now).await.is_err(), "interrupted between two deletions");
        for _ in 0..2 {
            log.migrate(now).await.unwrap();
        }
        assert_eq!(store.scan_keys("", None, 9).await.unwrap(), ["pseudonyms/key"]);
        for customer in [None, Some(vec![id("c0")])] {
            let filter = AuditFilter { customer, entries_max: 2, ..AuditFilter::default() };
            assert_eq!(read_all(&log, &filter, now).await, numbers(0..3));
        }
        for partition in store.scan_partitions(None, 99).await.unwrap() {
            for row in store.rows(RowRange::all(&partition), now.ms()).await.unwrap() {
                assert!(!String::from_utf8_lossy(&row.value).contains(&unkeyed), "{row:?}");
            }
        }
        let page = log.read(AuditFilter { entries_max: 2, ..AuditFilter::default() }, now).await.unwrap();
        pseudonyms.extend(page.entries.into_iter().filter_map(|entry| entry.customer));
    }
    let distinct: std::collections::BTreeSet<_> =
        pseudonyms.iter().filter(|pseudonym| pseudonym.len() == 32).collect();
    assert_eq!(distinct.len(), 4, "{pseudonyms:?}");
}
