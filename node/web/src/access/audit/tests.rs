//! Entries of several nodes, over a store that fails now and then.

use super::*;
use node_api::time::Time;
use storage::Memory;
use storage::faulty::{Fault, Faulty, Operation};

const NOON: &str = "2026-03-01T12:00:00Z";

fn time(text: &str) -> Timestamp {
    Timestamp::parse(text).expect("a time")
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
        before: None,
        after: None,
        status: 200,
        code: None,
        from: "127.0.0.1".to_owned(),
        forwarded_for: None,
    }
}

async fn read_all(log: &AuditLog, wish: &AuditFilter, now: Timestamp) -> Vec<String> {
    let (mut all, mut before) = (Vec::new(), None);
    loop {
        let page = log.read(AuditFilter { before, ..wish.clone() }, now, 30).await.expect("read");
        assert!(page.entries.len() <= wish.entries_max);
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
fn numbers(of: impl DoubleEndedIterator<Item = usize>) -> Vec<String> {
    of.rev().map(|number| number.to_string()).collect()
}

#[tokio::test]
async fn entries_of_all_nodes_are_one_list_without_gap_or_repeat() {
    let store: Arc<dyn Store> = Arc::new(Memory::default());
    let nodes = ["n1", "n2"].map(|node| AuditLog::new(&store, node));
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
        log.keep(entry(who, at, number)).await;
    }
    let wish = AuditFilter { entries_max: 7, ..AuditFilter::default() };
    assert_eq!(read_all(&first, &wish, now.plus_ms(DAY_MS)).await, numbers(0..300));
    let of_ann = AuditFilter { who: Some("ann".to_owned()), ..wish.clone() };
    assert_eq!(read_all(&second, &of_ann, now.plus_ms(DAY_MS)).await, numbers((0..300).step_by(3)));
    let of_customer = AuditFilter { customer: Some(["c1".to_owned()].into()), ..wish.clone() };
    assert_eq!(read_all(&second, &of_customer, now.plus_ms(DAY_MS)).await, numbers((1..300).step_by(2)));
    let some_hours = (Some(begin.plus_ms(600_000 * 10)), Some(begin.plus_ms(600_000 * 20)));
    let of_hours = AuditFilter { between: some_hours, ..wish.clone() };
    assert_eq!(read_all(&first, &of_hours, now.plus_ms(DAY_MS)).await, numbers(10..20));

    // A node that starts again goes on behind what it wrote.
    drop(first);
    let (again, mut writer) = AuditLog::new(&store, "n1");
    tokio::spawn(async move { writer.run().await });
    again.keep(entry("ann", begin.plus_ms(600_000 * 300), 300)).await;
    assert_eq!(read_all(&again, &wish, now.plus_ms(DAY_MS)).await, numbers(0..301));
    drop(second);
    for writer in writers {
        writer.await.expect("it ends with its log");
    }
}

#[tokio::test(start_paused = true)]
async fn an_entry_is_kept_once_whatever_the_store_answers() {
    let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
    let (log, mut writer) = AuditLog::new(&(Arc::clone(&store) as Arc<dyn Store>), "n1");
    tokio::spawn(async move { writer.run().await });
    let now = time(NOON);
    log.keep(entry("ann", now, 0)).await;
    let faults = [
        Fault::ApplyThenUnknown,
        Fault::SkipThenUnknown,
        Fault::FailBefore(StoreError::Unavailable("no".into())),
        Fault::Busy,
    ];
    for (number, fault) in (1..).zip(faults) {
        store.queue(Operation::WriteRecord, fault);
        log.keep(entry("ann", now, number)).await;
    }
    // The last ones may still wait for their next try.
    log.keep(entry("ann", now, 5)).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let wish = AuditFilter { entries_max: 100, ..AuditFilter::default() };
    assert_eq!(read_all(&log, &wish, now).await, numbers(0..6));
}

#[tokio::test(start_paused = true)]
async fn a_stop_waits_for_entries_whose_callers_have_their_answer_and_not_for_ever() {
    let faulty = Arc::new(Faulty::new(Arc::new(Memory::default())));
    let store: Arc<dyn Store> = faulty.clone();
    let (log, mut writer) = AuditLog::new(&store, "n1");
    let writing = tokio::spawn(async move { writer.run().await });
    let (now, patience) = (time(NOON), Duration::from_secs(5));
    faulty.decide_by(|_| Fault::Busy);
    for number in 0..2 {
        log.keep(entry("ann", now, number)).await;
    }
    log.flush(patience).await;
    faulty.heal();
    log.flush(patience).await;
    writing.abort();
    let wish = AuditFilter { entries_max: 100, ..AuditFilter::default() };
    assert_eq!(read_all(&log, &wish, now).await, numbers(0..2));
}

#[tokio::test]
async fn what_is_too_old_is_removed() {
    let store: Arc<dyn Store> = Arc::new(Memory::default());
    let (log, mut writer) = AuditLog::new(&store, "n1");
    tokio::spawn(async move { writer.run().await });
    let first = time(NOON);
    log.purge(first, 10).await.expect("nothing to do");
    for day in 0..5 {
        log.keep(entry("ann", first.plus_ms(DAY_MS * i64::try_from(day).expect("small")), day)).await;
    }
    let now = first.plus_ms(12 * DAY_MS);
    let wish = AuditFilter { entries_max: 100, ..AuditFilter::default() };
    let left = async |days: u32| log.read(wish.clone(), now, days).await.expect("read").entries.len();
    assert_eq!((left(30).await, left(10).await), (5, 3), "what has expired is not shown");
    log.purge(now, 10).await.expect("purged");
    log.purge(now, 10).await.expect("purged again");
    assert_eq!(left(30).await, 3);
}
