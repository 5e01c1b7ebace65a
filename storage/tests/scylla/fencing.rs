//! A later owner's writes win completely over a former owner's, in any order of arrival.

use crate::server::{connect, keyspace, server};
use std::sync::Arc;
use storage::{
    ContactRow, CustomerStore, DecisionLog, DecisionRow, Fence, Page, Save, Scylla, ScyllaOptions,
    StoredCustomer,
};
use storage_contract::{customer, save};

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1000 };

/// A turn whose snapshot is long enough for changes, and whose rows name their author.
fn turn(author: &str, fence: u64, revision: u64, before: Option<StoredCustomer>) -> Save {
    let snapshot: Vec<u8> = (0..1000_u64).map(|at| (at / 10 % 200) as u8).collect();
    let snapshot: Arc<[u8]> = [&snapshot[..], author.as_bytes(), &revision.to_le_bytes()].concat().into();
    let body: Arc<[u8]> = Arc::from(author.as_bytes());
    Save {
        snapshot,
        before,
        contacts: vec![ContactRow {
            contact_id: format!("{author} {revision}"),
            at_ms: 1,
            body: body.clone(),
        }],
        decisions: vec![DecisionRow { decision_id: format!("{author} {revision}"), at_ms: 1, body }],
        ..save(&customer(1), fence, revision)
    }
}

fn stored(turn: &Save) -> StoredCustomer {
    StoredCustomer::new(turn.fence, turn.revision, Arc::clone(&turn.snapshot))
}

/// Saves the revisions as one owner, each on top of the one before; what is stored then.
async fn live(
    store: &Scylla,
    author: &str,
    fence: u64,
    revisions: std::ops::RangeInclusive<u64>,
) -> Option<StoredCustomer> {
    let mut before = store.load(&customer(1)).await.unwrap();
    for revision in revisions {
        let turn = turn(author, fence, revision, before);
        let now = stored(&turn);
        store.save(turn).await.unwrap();
        before = Some(now);
    }
    before
}

async fn contacts(store: &Scylla) -> Vec<String> {
    let mut ids: Vec<_> =
        store.contacts(&customer(1), ALL).await.unwrap().into_iter().map(|row| row.contact_id).collect();
    ids.sort();
    ids
}

/// Everything another process would read.
async fn seen(options: &ScyllaOptions) -> (Option<StoredCustomer>, Vec<String>) {
    let reader = connect(options).await;
    (reader.load(&customer(1)).await.unwrap(), contacts(&reader).await)
}

fn named(author: &str, revisions: std::ops::RangeInclusive<u64>) -> impl Iterator<Item = String> {
    revisions.map(move |revision| format!("{author} {revision}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_of_a_former_owner_delivered_after_the_takeover_never_show() {
    tests::needs!("cql");
    let server = server();
    // The former owner's late writes are a change, the last before a snapshot, and a whole snapshot.
    for last in [3, 14, 15] {
        let options = keyspace(&server).await;
        let former = connect(&options).await;
        let successor = connect(&options).await;
        let before = live(&former, "former", 4, 1..=last).await;
        live(&successor, "successor", 5, last + 1..=last + 1).await;
        // The former owner gets no error and must check its lease.
        former.save(turn("late", 4, last + 1, before.clone())).await.unwrap();
        let _result = former.save(turn("late", 4, last + 2, None)).await;
        let expected = turn("successor", 5, last + 1, None);
        let rows: Vec<_> = named("former", 1..=last).chain(named("successor", last + 1..=last + 1)).collect();
        let mut rows = rows.clone();
        rows.sort();
        assert_eq!(seen(&options).await, (Some(stored(&expected)), rows));
        assert_eq!(successor.decision(&customer(1), &format!("late {}", last + 1)).await, Ok(None));
        // The ring goes on as if nothing had been there.
        live(&successor, "successor", 5, last + 2..=last + 20).await;
        let expected = turn("successor", 5, last + 20, None);
        assert_eq!(seen(&options).await.0, Some(stored(&expected)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_activation_also_fences_the_former_owner() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let former = connect(&options).await;
    let successor = connect(&options).await;
    let before = live(&former, "former", 4, 1..=3).await;
    let found = successor.load(&customer(1)).await.unwrap().unwrap();
    successor.finalize_state(&customer(1), Fence(5), Some(&found)).await.unwrap();
    former.save(turn("late", 4, 4, before)).await.unwrap();
    let _result = former.erase(&customer(1), Fence(4), 3).await;
    let (now, rows) = seen(&options).await;
    let expected = StoredCustomer { fence: Fence(5), ..stored(&turn("former", 4, 3, None)) };
    assert_eq!((now, rows), (Some(expected), named("former", 1..=3).collect()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_owners_erasure_and_creation_come_too_late() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let former = connect(&options).await;
    let successor = connect(&options).await;
    let before = live(&former, "former", 4, 1..=2).await;
    let found = successor.load(&customer(1)).await.unwrap().unwrap();
    successor.erase(&customer(1), Fence(5), found.revision).await.unwrap();
    former.save(turn("late", 4, 3, before)).await.unwrap();
    assert_eq!(seen(&options).await, (None, vec![]));
    live(&successor, "successor", 5, 1..=2).await;
    let found = former.load(&customer(1)).await.unwrap().unwrap();
    assert!(former.erase(&customer(1), Fence(4), found.revision).await.is_err());
    let expected = turn("successor", 5, 2, None);
    assert_eq!(seen(&options).await, (Some(stored(&expected)), named("successor", 1..=2).collect()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_takeover_that_was_interrupted_is_taken_over_in_turn() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let former = connect(&options).await;
    let before = live(&former, "former", 4, 1..=5).await;
    // One successor reads and dies; the next writes back and dies; the third goes on.
    connect(&options).await.load(&customer(1)).await.unwrap().unwrap();
    let second = connect(&options).await;
    let found = second.load(&customer(1)).await.unwrap().unwrap();
    second.finalize_state(&customer(1), Fence(6), Some(&found)).await.unwrap();
    let third = connect(&options).await;
    live(&third, "third", 7, 6..=8).await;
    let _result = second.save(turn("second", 6, 6, Some(stored(&turn("former", 6, 5, None))))).await;
    let _result = former.save(turn("late", 4, 6, before)).await;
    let rows = named("former", 1..=5).chain(named("third", 6..=8)).collect();
    assert_eq!(seen(&options).await, (Some(stored(&turn("third", 7, 8, None))), rows));
}

/// This must not happen: two processes under one epoch. Even then nobody ever reads half of one and half of the other: a whole
/// snapshot is the one or the other, and a change of one on a snapshot of the other is refused.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn writes_with_equal_marks_are_one_or_the_other_and_never_mixed() {
    tests::needs!("cql");
    let server = server();
    for last in [1, 2, 15, 16, 17] {
        let options = keyspace(&server).await;
        let first_store = connect(&options).await;
        let second_store = connect(&options).await;
        let mut before_one = None;
        let mut before_other = None;
        for revision in 1..=last {
            let a = turn("one", 4, revision, before_one);
            let b = turn("other", 4, revision, before_other);
            (before_one, before_other) = (Some(stored(&a)), Some(stored(&b)));
            first_store.save(a).await.unwrap();
            second_store.save(b).await.unwrap();
        }
        let is_whole = last == 1 || last == 16;
        match connect(&options).await.load(&customer(1)).await {
            Ok(found) => {
                let found = found.unwrap();
                let of = |author: &str| found.snapshot == turn(author, 4, last, None).snapshot;
                assert!(found.revision == last && (of("one") || of("other")), "a mixture at revision {last}");
            }
            Err(storage::StoreError::Corrupt(reason)) if !is_whole => {
                assert!(reason.contains("damaged"), "{reason}");
            }
            Err(error) => panic!("revision {last}: {error}"),
        }
    }
}
