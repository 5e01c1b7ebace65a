//! Pools that several nodes share, over a store that counts calls and fails on demand.

use super::jobs::LeaseSelection;
use super::*;
use std::collections::HashSet;
use storage::faulty::{Fault, Faulty, Operation};
use storage::{KeyValueStore, Memory};

const NOW_MS: i64 = 1_800_000_000_000;

fn store() -> Arc<Faulty> {
    Arc::new(Faulty::new(Arc::new(Memory::default())))
}

fn node(store: &Arc<Faulty>, name: &str, later_ms: i64) -> VoucherPools {
    VoucherPools::new(store.clone(), name, Arc::new(move || Timestamp::from_ms(NOW_MS + later_ms)))
}

fn order(key: &str, is_retry: bool) -> CodeRequest<'_> {
    CodeRequest { key, is_retry, created_at: Timestamp::from_ms(NOW_MS) }
}

fn codes(numbers: std::ops::Range<usize>) -> Vec<String> {
    numbers.map(|number| format!("C{number}")).collect()
}

/// All codes that a node can still issue.
async fn rest(pools: &VoucherPools) -> Vec<String> {
    let mut given = Vec::new();
    while let Some(code) = pools.issue("p", order(&format!("rest-{}", given.len()), false)).await.unwrap() {
        given.push(code);
    }
    given
}

#[tokio::test]
async fn code_is_issued_once_and_each_order_gets_one() {
    let pools = node(&store(), "n1", 0);
    assert_eq!(pools.issue("p", order("o-0", false)).await, Ok(None), "an empty pool");
    assert_eq!(pools.add("p", codes(0..450)).await, Ok(AddedCodes { added: 450, duplicates: 0 }));
    assert_eq!(pools.add("p", codes(400..460)).await, Ok(AddedCodes { added: 10, duplicates: 50 }));
    for (number, code) in codes(0..460).into_iter().enumerate() {
        let key = format!("o-{number}");
        assert_eq!(pools.issue("p", order(&key, false)).await, Ok(Some(code.clone())));
        assert_eq!(pools.issue("p", order(&key, true)).await, Ok(Some(code)));
    }
    assert_eq!(pools.level("p").await, Ok(PoolLevel { codes: 460, issued: 460 }));
    assert_eq!(pools.issue("p", order("late", true)).await, Ok(None));
    assert_eq!(pools.add("p", codes(460..461)).await, Ok(AddedCodes { added: 1, duplicates: 0 }));
    assert_eq!(pools.issue("p", order("late", true)).await, Ok(Some("C460".into())));
    assert_eq!(pools.level("other").await, Ok(PoolLevel::default()));
}

#[tokio::test(start_paused = true)]
async fn a_code_takes_at_most_two_store_requests_and_a_kilobyte() {
    const ISSUED: usize = 900;
    let store = store();
    let nodes = ["n1", "n2", "n3"].map(|name| node(&store, name, 0));
    nodes[0].add("p", codes(0..1_000)).await.unwrap();
    let kinds = [Operation::Record, Operation::WriteRecord, Operation::Rows, Operation::WriteRows];
    let before = kinds.map(|kind| store.calls(kind));
    let mut given = HashSet::new();
    let mut record_max = 0;
    let look = Faulty::new(Arc::clone(&nodes[0].store));
    for number in 0..ISSUED {
        let key = format!("o-{number:032x}");
        assert!(given.insert(nodes[number % 3].issue("p", order(&key, false)).await.unwrap().unwrap()));
        record_max = record_max.max(look.value("vouchers/p").await.unwrap().unwrap().len());
    }
    let calls: Vec<usize> =
        kinds.iter().zip(before).map(|(kind, before)| (store.calls(*kind) - before) as usize).collect();
    let reads = calls[0] - ISSUED;
    let requests = calls.iter().sum::<usize>() - ISSUED;
    // A code moves its claim, its row and its order's row. A read of the pool's record is followed by a write with two copies of it.
    let stored = nodes[0].stored("p");
    let claim = store.value(&stored.claim_key("C0")).await.unwrap().unwrap();
    let row = order_row("p", &claim, "C0").unwrap();
    let of_code = stored.claim_key("C0").len() + claim.len() + 2 * (row.partition.len() + row.key.len() + 16);
    let bytes = of_code + 3 * reads * record_max / ISSUED;
    println!("{requests} requests for {ISSUED} codes, {bytes} bytes each");
    assert!(requests <= 2 * ISSUED && bytes <= 1_000, "{calls:?}, {bytes} bytes");
}

#[tokio::test(start_paused = true)]
async fn the_codes_of_a_dead_node_return_and_its_orders_keep_theirs() {
    // Another node once the lease is abandoned, and the same node at once.
    for (successor, later_ms) in [("n2", ABANDONED_AFTER_MS), ("n1", 0)] {
        let store = store();
        let dead = node(&store, "n1", 0);
        dead.add("p", codes(0..100)).await.unwrap();
        assert_eq!(dead.issue("p", order("o-1", false)).await, Ok(Some("C0".into())));
        let successor = node(&store, successor, later_ms);
        assert_eq!(successor.issue("p", order("o-1", true)).await, Ok(Some("C0".into())));
        assert_eq!(rest(&successor).await, codes(1..100));
        assert!(!matches!(dead.issue("p", order("o-2", false)).await, Ok(Some(_))), "it was only paused");
    }
}

#[tokio::test(start_paused = true)]
async fn a_pool_whose_last_codes_are_leased_is_not_empty_and_a_stop_returns_them() {
    let store = store();
    let first = node(&store, "n1", 0);
    let second = node(&store, "n2", 0);
    first.add("p", codes(0..8)).await.unwrap();
    for (number, pools) in [&first, &second, &second, &second, &second, &second, &second].iter().enumerate() {
        assert!(pools.issue("p", order(&format!("o-{number}"), false)).await.unwrap().is_some());
    }
    assert!(matches!(second.issue("p", order("last", false)).await, Err(StoreError::Unavailable(_))));
    first.return_leases(LeaseSelection::All).await.unwrap();
    assert_eq!(rest(&second).await, ["C1"]);
}

#[tokio::test(start_paused = true)]
async fn no_failure_of_the_store_loses_or_repeats_a_code() {
    for every in [5, 7, 11] {
        let store = store();
        let mut calls = 0;
        let pools = node(&store, "n1", 0);
        store.queue(Operation::WriteRows, Fault::ApplyThenUnknown);
        assert!(pools.add("p", codes(0..60)).await.is_err());
        assert_eq!(pools.add("p", codes(0..60)).await, Ok(AddedCodes { added: 60, duplicates: 0 }));
        store.set_fault_policy(move |_| {
            calls += 1;
            match (calls % every, calls % 2) {
                _ if calls % 100 > 60 => Fault::Pass,
                (0, 0) => Fault::ApplyThenUnknown,
                (0, _) => Fault::SkipThenUnknown,
                _ => Fault::Pass,
            }
        });
        let mut given = HashSet::new();
        for number in 0..60 {
            for attempt in 0..100 {
                if let Ok(code) = pools.issue("p", order(&format!("o-{number}"), attempt > 0)).await {
                    assert!(given.insert(code.expect("a code")));
                    break;
                }
            }
        }
        assert_eq!(given.len(), 60);
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_loads_add_each_code_once() {
    let pools = node(&store(), "n1", 0);
    let added = try_join_all((0..8).map(|part| pools.add("p", codes(part * 100..part * 100 + 300)))).await;
    assert_eq!(added.unwrap().iter().map(|load| load.added).sum::<u64>(), 1_000);
    assert_eq!(pools.level("p").await, Ok(PoolLevel { codes: 1_000, issued: 0 }));
}

#[tokio::test]
async fn marked_codes_are_not_issued_even_if_they_are_loaded_later() {
    let pools = node(&store(), "n1", 0);
    pools.add("p", codes(0..5)).await.unwrap();
    let issued = ["C1", "C3", "C6"].map(String::from);
    assert_eq!(
        (pools.mark_issued("p", &issued).await, pools.mark_issued("p", &issued).await),
        (Ok(3), Ok(0))
    );
    assert_eq!(pools.level("p").await, Ok(PoolLevel { codes: 5, issued: 2 }));
    pools.add("p", codes(0..8)).await.unwrap();
    assert_eq!(rest(&pools).await, ["C0", "C2", "C4", "C5", "C7"]);
}

#[tokio::test]
async fn a_pool_holds_fifty_million_codes() {
    let store = store();
    let pools = node(&store, "n1", 0);
    let count = POOL_CODES_MAX - 5;
    let state = format!(r#"{{"codes":{count},"free":[],"leases":[],"next":{},"uncommitted":[]}}"#, count + 2);
    store.compare_and_set("vouchers/p", None, &state).await.unwrap();
    assert_eq!(pools.add("p", codes(0..5)).await, Ok(AddedCodes { added: 5, duplicates: 0 }));
    assert_eq!(pools.add("p", codes(0..6)).await, Err(AddCodesError::Full));
    let across_partitions = pools.stored("p").document().get().await.unwrap().unwrap().free;
    assert_eq!(pools.stored("p").codes(&across_partitions).await.unwrap().len(), 5);
    assert_eq!(rest(&pools).await, codes(0..5));
}

#[tokio::test]
async fn a_pool_of_the_last_release_is_migrated_once() {
    let store = store();
    let old = [
        ("voucher-pool:p", r#"{"chunks":2,"codes":5,"open":0,"given":0}"#),
        ("voucher-codes:0:p", r#"{"codes":["C0","C1","C2"],"given":["o-a","o-b"],"since_ms":5}"#),
        ("voucher-codes:1:p", r#"{"codes":["C3","C4"],"given":[],"since_ms":0}"#),
    ];
    for (key, value) in old {
        store.compare_and_set(key, None, value).await.unwrap();
    }
    assert_eq!(node(&store, "n1", 0).level("p").await, Ok(PoolLevel { codes: 5, issued: 2 }));
    // As after a crash before the old records were all deleted.
    for (key, value) in &old[..2] {
        assert_eq!(store.compare_and_set(key, None, value).await, Ok(true));
    }
    let pools = node(&store, "n2", 0);
    assert_eq!(pools.add("p", codes(0..6)).await, Ok(AddedCodes { added: 1, duplicates: 5 }));
    assert_eq!(rest(&pools).await, codes(2..6));
    assert_eq!(store.value(old[0].0).await, Ok(None));
}
