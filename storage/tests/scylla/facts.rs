//! Turns that were cut short between their facts and their save, or after it: they are told if they happened, and only then.

use crate::server::{connect, drop_keyspace, keyspace, server};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::contract::{all_facts, customer, save};
use storage::{CustomerKey, CustomerStore, FactLog, FactRow, Fence, OwnerCheck, Save, Scylla};
use tokio::time::timeout;

const CUSTOMERS: u64 = 80;

fn turn(customer: &CustomerKey, fence: u64, revision: u64) -> Save {
    let body = Arc::from(format!("{fence} {revision}").as_bytes());
    let facts = FactRow { at_ms: 1, personal: Arc::from(*b"p"), body, owner: OwnerCheck::always() };
    Save { facts: Some(facts), ..save(customer, fence, revision) }
}

/// What a node does for customers that were named as doubtful: it takes them over, and has the store look again.
async fn settle_all(store: &Scylla) -> usize {
    let mut count = 0;
    loop {
        let doubtful = store.doubtful_facts().await.unwrap();
        if doubtful.is_empty() {
            return count;
        }
        for one in &doubtful {
            let key = CustomerKey { hash: 0, id: Arc::clone(&one.customer) };
            match store.load(&key).await.unwrap() {
                Some(stored) => store.take_over(&key, Fence(2), &stored).await.unwrap(),
                None => store.make_certain(&key, Fence(2), None).await.unwrap(),
            }
        }
        count += doubtful.len();
        store.settle_facts(doubtful).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs cql"]
async fn a_turn_that_was_cut_short_is_told_if_it_happened() {
    let server = server();
    let options = keyspace(&server).await;
    let first = connect(&options).await;
    first.keep_fact_log("n1").await.unwrap();
    let mut answered = BTreeSet::new();
    for n in 0..CUSTOMERS {
        // Some end before anything was sent, some after everything was.
        let patience = Duration::from_micros(25 * n);
        if let Ok(saved) = timeout(patience, first.save(turn(&customer(n), 1, 1))).await {
            saved.unwrap();
            answered.insert(customer(n).id);
        }
    }
    // Its process ends, and begins anew under the same name.
    drop(first);
    let second = connect(&options).await;
    second.keep_fact_log("n1").await.unwrap();
    let doubtful = settle_all(&second).await;

    let mut there = BTreeSet::new();
    for n in 0..CUSTOMERS {
        if second.load(&customer(n)).await.unwrap().is_some() {
            there.insert(customer(n).id);
        }
    }
    let facts = all_facts(&second, None, 7).await;
    let told: Vec<_> = facts.iter().filter_map(|turn| turn.customer.clone()).collect();
    println!("{} answered, {} there, {doubtful} in doubt", answered.len(), there.len());
    assert_eq!(told.len(), facts.len());
    assert_eq!(told.iter().cloned().collect::<BTreeSet<_>>(), there);
    assert_eq!(told.len(), there.len(), "none was told twice");
    assert!(answered.is_subset(&there));

    // The next owner's facts follow, whoever reads.
    for id in there.iter().take(3) {
        let key = CustomerKey { hash: 0, id: Arc::clone(id) };
        let before = second.load(&key).await.unwrap();
        second.save(Save { before, ..turn(&key, 3, 2) }).await.unwrap();
    }
    let later = all_facts(&connect(&options).await, facts.last().map(|last| last.place), 2).await;
    assert!(later.len() <= 3 && later.iter().all(|turn| *turn.body == *b"3 2"), "{later:?}");
    drop_keyspace(&options).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs cql"]
async fn a_turn_that_arrives_after_the_next_owner_read_the_customer_is_not_told() {
    let server = server();
    let options = keyspace(&server).await;
    let (first, second) = (connect(&options).await, connect(&options).await);
    first.keep_fact_log("n1").await.unwrap();
    second.keep_fact_log("n2").await.unwrap();
    let whose = customer(1);
    first.save(turn(&whose, 1, 1)).await.unwrap();
    let before = first.load(&whose).await.unwrap();
    let read = second.load(&whose).await.unwrap();

    // The servers take it, for nobody has written under a later epoch.
    let mut late = Save { before, ..turn(&whose, 1, 2) };
    late.facts.as_mut().unwrap().owner = OwnerCheck::new(|| false);
    first.save(late).await.unwrap();
    let told = async || {
        first.keep_fact_log("n1").await.unwrap();
        second.keep_fact_log("n2").await.unwrap();
        let facts = all_facts(&second, None, 7).await;
        facts.iter().map(|turn| String::from_utf8_lossy(&turn.body).into_owned()).collect::<Vec<_>>()
    };
    assert_eq!(told().await, ["1 1"]);
    second.save(Save { before: read, ..turn(&whose, 2, 2) }).await.unwrap();
    assert_eq!(settle_all(&first).await, 1);
    assert_eq!(told().await, ["1 1", "2 2"]);
    drop_keyspace(&options).await;
}
