//! Facts are returned once, in order, and without erased customers' personal data.

use super::samples::{bytes, customer, save};
use super::{SharedStore, all_facts};
use storage::{CustomerKey, FactOffset, FactRow, Fence, OwnerCheck, RetentionCutoffs, Save, StoredFacts};

fn turn(customer: &CustomerKey, fence: u64, revision: u64, at_ms: i64) -> Save {
    let text = format!("{} {revision}", customer.id);
    let facts = FactRow {
        at_ms,
        personal: bytes(&format!("ids of {text}")),
        body: bytes(&text),
        owner: OwnerCheck::always(),
    };
    Save { facts: Some(facts), ..save(customer, fence, revision) }
}

fn describe(turns: &[StoredFacts]) -> Vec<String> {
    turns.iter().map(|turn| String::from_utf8_lossy(&turn.body).into_owned()).collect()
}

pub(super) async fn facts_are_read_in_the_order_of_the_turns(store: SharedStore) {
    let mut expected = Vec::new();
    for revision in 1..=4 {
        for n in 1..=3 {
            // Simulate a clock that moves backwards.
            let at_ms = 1000 - revision as i64;
            store.save(turn(&customer(n), 1, revision, at_ms)).await.unwrap_or_else(|e| panic!("{e}"));
            expected.push(format!("{} {revision}", customer(n).id));
        }
        store.save(save(&customer(9), 1, revision)).await.unwrap_or_else(|e| panic!("{e}"));
    }
    let all = all_facts(&*store, None, 1000).await;
    assert_eq!(describe(&all), expected);
    assert_eq!(all[0].customer.as_deref(), Some(&*customer(1).id));
    assert_eq!(all[0].personal, bytes("ids of customer-1 1"));
    assert_eq!(all_facts(&*store, None, 5).await, all, "page by page");
    assert_eq!(all_facts(&*store, Some(all[6].offset), 2).await, all[7..], "from an offset");
    assert_eq!(all_facts(&*store, Some(all[11].offset), 2).await, [], "from the end");
}

pub(super) async fn facts_stay_ordered_across_owners(store: SharedStore) {
    let mut expected = Vec::new();
    for revision in 1..=6 {
        // Each owner's clock is behind that of the one before.
        let next_turn = turn(&customer(1), revision, revision, 1_000_000 - 1000 * revision as i64);
        store.save(next_turn).await.unwrap_or_else(|e| panic!("{e}"));
        expected.push(format!("customer-1 {revision}"));
    }
    assert_eq!(describe(&all_facts(&*store, None, 4).await), expected);
}

pub(super) async fn a_refused_turn_publishes_no_facts(store: SharedStore) {
    let key = customer(1);
    store.save(turn(&key, 2, 1, 10)).await.unwrap_or_else(|e| panic!("{e}"));
    assert!(store.save(turn(&key, 1, 2, 11)).await.is_err());
    store.save(turn(&key, 2, 2, 12)).await.unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(describe(&all_facts(&*store, None, 9).await), ["customer-1 1", "customer-1 2"]);
}

pub(super) async fn erasure_anonymises_facts(store: SharedStore) {
    for n in [1, 2] {
        for revision in [1, 2] {
            store.save(turn(&customer(n), 1, revision, 5)).await.unwrap_or_else(|e| panic!("{e}"));
        }
    }
    let before = all_facts(&*store, None, 9).await;
    store.erase(&customer(1), Fence(1), 2).await.unwrap_or_else(|e| panic!("{e}"));
    // Reusing the id creates a new customer.
    store.save(turn(&customer(1), 1, 1, 6)).await.unwrap_or_else(|e| panic!("{e}"));
    let after = all_facts(&*store, None, 9).await;
    let facts_of = async |n, before, turns_max| {
        store.customer_facts(&customer(n), before, turns_max).await.unwrap_or_else(|e| panic!("{e}"))
    };
    assert_eq!(facts_of(1, None, 9).await, after[4..], "only the new customer's");
    assert_eq!(facts_of(2, None, 1).await, after[3..4], "newest first");
    assert_eq!(facts_of(2, Some(after[3].offset), 9).await, after[2..3]);
    let customer_ids: Vec<_> = after.iter().map(|turn| turn.customer.as_deref()).collect();
    let first_id = customer(1).id;
    let second_id = customer(2).id;
    assert_eq!(customer_ids, [None, None, Some(&*second_id), Some(&*second_id), Some(&*first_id)]);
    assert!(after[..2].iter().all(|turn| turn.personal.is_empty()));
    assert_eq!(after[2..4], before[2..]);
    assert_eq!((after[0].offset, &after[0].body), (before[0].offset, &before[0].body));
}

pub(super) async fn restored_facts_keep_their_offsets(store: SharedStore) {
    let turns =
        [(5_000_000, 0, Some("a")), (5_000_001, 2, None), (7_000_000, 0, Some("b")), (8_000_000, 2, None)];
    let turns = turns.map(|(at_us, log, customer_id)| StoredFacts {
        offset: FactOffset { at_us, log },
        customer: customer_id.map(Into::into),
        personal: bytes(customer_id.unwrap_or_default()),
        body: bytes("happened"),
    });
    for batch in [&turns[..2], &turns[..], &turns[..]] {
        store.restore_facts(batch.to_vec()).await.unwrap_or_else(|e| panic!("{e}"));
    }
    assert_eq!(all_facts(&*store, None, 2).await, turns);
    let before_second = FactOffset { at_us: 5_000_001, log: 1 };
    assert_eq!(all_facts(&*store, Some(before_second), 9).await, turns[1..]);
    store.save(turn(&customer(1), 1, 1, 1)).await.unwrap_or_else(|e| panic!("{e}"));
    let all = all_facts(&*store, None, 2).await;
    assert_eq!(all.len(), 5);

    let logs = store.fact_logs().await.unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(logs.iter().map(|info| info.log).collect::<Vec<_>>(), [0, 2]);
    for info in logs {
        let mut after_us = None;
        for expected in all.iter().filter(|turn| turn.offset.log == info.log).map(Some).chain([None]) {
            let page = store.facts_of_log(info.log, after_us, 1).await.unwrap_or_else(|e| panic!("{e}"));
            assert_eq!((page.turns.first(), page.has_gap), (expected, false));
            after_us = Some(page.next.at_us);
        }
        assert!(after_us >= Some(info.last_us), "{info:?}");
    }
}

/// Only for stores that have no clock of their own and expire facts at the caller's cutoff.
pub(super) async fn a_reader_that_missed_expired_facts_sees_a_gap(store: SharedStore) {
    for revision in 1..=4 {
        let next_turn = turn(&customer(1), 1, revision, 10 * revision as i64);
        store.save(next_turn).await.unwrap_or_else(|e| panic!("{e}"));
    }
    let all = all_facts(&*store, None, 9).await;
    let expiry = RetentionCutoffs { facts_ms: 30, ..RetentionCutoffs::default() };
    let purged = store.purge_expired(expiry).await.unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(purged.facts, 2);
    assert_eq!(all_facts(&*store, None, 9).await, all[2..], "a new reader misses nothing");
    let page = async |after: FactOffset| store.facts(Some(after), 9).await.unwrap_or_else(|e| panic!("{e}"));
    assert!(page(all[0].offset).await.has_gap);
    assert!(!page(all[1].offset).await.has_gap && !page(all[3].offset).await.has_gap);
}
