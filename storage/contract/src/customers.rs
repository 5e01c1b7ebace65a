//! Load, save and erase, one caller at a time.

use super::SharedStore;
use super::samples::{contact, customer, decision, plan, save};
use std::sync::Arc;
use storage::{CustomerKey, Erasure, Fence, Page, Save, StoredCustomer};

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1000 };

/// Builds a customer's next save as a real caller would, with the loaded state as its base.
async fn next_save(store: &SharedStore, customer: &CustomerKey, fence: u64, revision: u64) -> Save {
    let before = store.load(customer).await.unwrap_or_else(|error| panic!("{error}"));
    Save { before, ..save(customer, fence, revision) }
}

pub(super) async fn save_revisions(store: &SharedStore, customer: &CustomerKey, fence: u64, revision: u64) {
    for revision in 1..=revision {
        assert_eq!(store.save(save(customer, fence, revision)).await, Ok(()));
    }
}

/// Asserts that a load returns the save with this fence and revision.
pub(super) async fn check_stored(store: &SharedStore, customer: &CustomerKey, fence: u64, revision: u64) {
    let expected = save(customer, fence, revision);
    let stored = store.load(customer).await.unwrap_or_else(|error| panic!("{error}"));
    let Some(stored) = stored else { panic!("{customer:?} is missing") };
    assert_eq!((stored.fence, stored.revision), (Fence(fence), revision));
    assert_eq!(stored.snapshot, expected.snapshot);
}

pub(super) async fn save_round_trips_with_all_rows(store: SharedStore) {
    let customer = customer(1);
    let mut first = save(&customer, 3, 1);
    first.contacts = vec![contact("c1", 10, "one"), contact("c2", 20, "two")];
    first.decisions = vec![decision("d1", 15)];
    first.plans = vec![plan("p1", 12, "issued")];
    assert_eq!(store.save(first.clone()).await, Ok(()));
    check_stored(&store, &customer, 3, 1).await;
    assert_eq!(store.plans(&customer, ALL).await, Ok(first.plans));
    assert_eq!(
        store.contacts(&customer, ALL).await,
        Ok(vec![contact("c2", 20, "two"), contact("c1", 10, "one")])
    );
    assert_eq!(store.decisions(&customer, ALL).await, Ok(first.decisions));
}

pub(super) async fn unknown_customer_has_no_state_or_rows(store: SharedStore) {
    save_revisions(&store, &customer(1), 1, 1).await;
    assert_eq!(store.load(&customer(2)).await, Ok(None));
    assert_eq!(store.contacts(&customer(2), ALL).await, Ok(vec![]));
    assert_eq!(store.decisions(&customer(2), ALL).await, Ok(vec![]));
    assert_eq!(store.decision(&customer(2), "d").await, Ok(None));
}

pub(super) async fn a_save_replaces_the_one_before_it(store: SharedStore) {
    let customer = customer(1);
    for revision in 1..=4 {
        assert_eq!(store.save(next_save(&store, &customer, 1, revision).await).await, Ok(()));
        check_stored(&store, &customer, 1, revision).await;
    }
}

/// Whatever a former owner's write returns, reads see only its successor's data.
pub(super) async fn a_lower_fence_never_wins(store: SharedStore) {
    let customer = customer(1);
    save_revisions(&store, &customer, 5, 3).await;
    for revision in [3, 4, 9] {
        let mut stale = save(&customer, 4, revision);
        stale.contacts = vec![contact("c1", 1, "late")];
        stale.decisions = vec![decision("d1", 1)];
        let _result = store.save(stale).await;
        check_stored(&store, &customer, 5, 3).await;
    }
    assert_eq!(store.contacts(&customer, ALL).await, Ok(vec![]));
    assert_eq!(store.decision(&customer, "d1").await, Ok(None));
    assert_eq!(store.save(next_save(&store, &customer, 5, 4).await).await, Ok(()));
    check_stored(&store, &customer, 5, 4).await;
}

pub(super) async fn a_higher_fence_takes_over(store: SharedStore) {
    let customer = customer(1);
    save_revisions(&store, &customer, 5, 2).await;
    assert_eq!(store.save(next_save(&store, &customer, 6, 3).await).await, Ok(()));
    let _result = store.save(save(&customer, 5, 4)).await;
    check_stored(&store, &customer, 6, 3).await;
}

pub(super) async fn takeover_preserves_state(store: SharedStore) {
    let customer = customer(1);
    let mut first = save(&customer, 5, 1);
    first.contacts = vec![contact("c1", 10, "kept")];
    assert_eq!(store.save(first.clone()).await, Ok(()));
    let loaded = store.load(&customer).await.unwrap_or_else(|error| panic!("{error}"));
    let Some(loaded) = loaded else { panic!("{customer:?} is missing") };
    assert_eq!(store.finalize_state(&customer, Fence(6), Some(&loaded)).await, Ok(()));
    let reloaded = store
        .load(&customer)
        .await
        .map(|reloaded| reloaded.map(|reloaded| (reloaded.revision, reloaded.snapshot)));
    assert_eq!(reloaded, Ok(Some((1, first.snapshot))));
    assert_eq!(store.contacts(&customer, ALL).await, Ok(first.contacts));
    assert_eq!(store.save(next_save(&store, &customer, 6, 2).await).await, Ok(()));
    check_stored(&store, &customer, 6, 2).await;
}

pub(super) async fn erasure_removes_all_rows(store: SharedStore) {
    let erased = customer(1);
    let other = customer(2);
    for customer in [&erased, &other] {
        let mut first = save(customer, 1, 1);
        first.contacts = vec![contact("c1", 1, "one"), contact("c2", 2, "two")];
        first.decisions = vec![decision("d1", 1), decision("d2", 2), decision("d3", 3)];
        first.plans = vec![plan("p1", 1, "issued")];
        assert_eq!(store.save(first).await, Ok(()));
    }
    let expected = Erasure { snapshots: 1, contacts: 2, decisions: 3, plans: 1 };
    assert_eq!(store.erase(&erased, Fence(1), 1).await, Ok(expected));
    assert_eq!(store.load(&erased).await, Ok(None));
    assert_eq!(store.contacts(&erased, ALL).await, Ok(vec![]));
    assert_eq!(store.decision(&erased, "d1").await, Ok(None));
    assert_eq!(store.plans(&erased, ALL).await, Ok(vec![]));
    assert_eq!(store.contacts(&other, ALL).await.map(|rows| rows.len()), Ok(2));
    assert_eq!(store.plans(&other, ALL).await, Ok(vec![plan("p1", 1, "issued")]));
    assert_eq!(store.save(save(&erased, 1, 1)).await, Ok(()));
    check_stored(&store, &erased, 1, 1).await;
    assert_eq!(store.decisions(&erased, ALL).await, Ok(vec![]));
}

pub(super) async fn former_owner_cannot_resurrect_an_erased_customer(store: SharedStore) {
    let customer = customer(1);
    save_revisions(&store, &customer, 4, 2).await;
    assert_eq!(store.erase(&customer, Fence(5), 2).await.map(|erasure| erasure.snapshots), Ok(1));
    for revision in [3, 1] {
        let mut stale = save(&customer, 4, revision);
        stale.contacts = vec![contact("c1", 1, "late")];
        let _result = store.save(stale).await;
        assert_eq!(store.load(&customer).await, Ok(None));
        assert_eq!(store.contacts(&customer, ALL).await, Ok(vec![]));
    }
    assert_eq!(store.save(save(&customer, 5, 1)).await, Ok(()));
    let _result = store.save(save(&customer, 4, 2)).await;
    check_stored(&store, &customer, 5, 1).await;
}

pub(super) async fn a_former_owner_never_erases_its_successors_customer(store: SharedStore) {
    let customer = customer(1);
    save_revisions(&store, &customer, 5, 2).await;
    let _result = store.erase(&customer, Fence(4), 2).await;
    check_stored(&store, &customer, 5, 2).await;
}

pub(super) async fn erasing_an_absent_customer_returns_zero_counts(store: SharedStore) {
    let customer = customer(1);
    for _ in 0..2 {
        assert_eq!(store.erase(&customer, Fence(3), 0).await, Ok(Erasure::default()));
    }
    assert_eq!(store.save(save(&customer, 3, 1)).await, Ok(()));
    check_stored(&store, &customer, 3, 1).await;
}

/// Each save passes its base state, and there are enough saves for several cycles of deltas and full snapshots.
pub(super) async fn every_revision_of_a_long_history_round_trips(store: SharedStore) {
    let customer = customer(1);
    let snapshot = |revision: u64| -> Arc<[u8]> {
        let changed = |at: u64| at / 20 == revision * 7 % 60 || (revision.is_multiple_of(9) && at > 600);
        (0..1200 + revision % 5).map(|at| if changed(at) { revision as u8 } else { at as u8 }).collect()
    };
    let mut before = None;
    for revision in 1..=70 {
        let fence = 1 + revision / 40;
        let turn = Save { snapshot: snapshot(revision), before, ..save(&customer, fence, revision) };
        assert_eq!(store.save(turn).await, Ok(()));
        let stored = StoredCustomer::new(Fence(fence), revision, snapshot(revision));
        assert_eq!(store.load(&customer).await, Ok(Some(stored.clone())));
        before = Some(stored);
    }
}

pub(super) async fn customers_with_colliding_hashes_stay_separate(store: SharedStore) {
    let colliding_key =
        |n: u64| CustomerKey { hash: 0xdead_beef_0000_0040 + n % 3, id: format!("alike-{n}").into() };
    for n in 0..4 {
        let mut first = save(&colliding_key(n), 1, 1);
        first.contacts = vec![contact("c", 1, &format!("of {n}"))];
        assert_eq!(store.save(first).await, Ok(()));
        assert_eq!(store.load(&colliding_key(n + 1)).await, Ok(None));
    }
    save_revisions(&store, &customer(9), 1, 2).await;
    assert_eq!(store.erase(&colliding_key(1), Fence(1), 1).await.map(|erasure| erasure.contacts), Ok(1));
    assert_eq!(store.load(&colliding_key(1)).await, Ok(None));
    for n in [0, 2, 3] {
        check_stored(&store, &colliding_key(n), 1, 1).await;
        assert_eq!(store.save(save(&colliding_key(n), 1, 2)).await, Ok(()));
        assert_eq!(
            store.contacts(&colliding_key(n), ALL).await,
            Ok(vec![contact("c", 1, &format!("of {n}"))])
        );
    }
    assert_eq!(store.save(save(&colliding_key(1), 1, 1)).await, Ok(()));
    assert_eq!(store.contacts(&colliding_key(1), ALL).await, Ok(vec![]));
}

/// An alias is stored as a customer with a tiny snapshot and no rows.
pub(super) async fn alias_is_stored_independently_of_its_target(store: SharedStore) {
    let alias = customer(1);
    let target = customer(2);
    let alias_save = |fence: u64, revision: u64| Save {
        snapshot: Arc::from([revision as u8; 3]),
        ..save(&alias, fence, revision)
    };
    assert_eq!(store.save(alias_save(1, 1)).await, Ok(()));
    let mut first = save(&target, 1, 1);
    first.contacts = vec![contact("c1", 1, "one")];
    assert_eq!(store.save(first).await, Ok(()));
    for (fence, revision) in [(1, 2), (1, 3), (4, 4)] {
        let before = store.load(&alias).await.unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(store.save(Save { before, ..alias_save(fence, revision) }).await, Ok(()));
        let loaded = store.load(&alias).await.map(|loaded| loaded.map(|loaded| loaded.snapshot));
        assert_eq!(loaded, Ok(Some(alias_save(fence, revision).snapshot)));
    }
    assert_eq!(store.contacts(&alias, ALL).await, Ok(vec![]));
    let expected = Erasure { snapshots: 1, ..Erasure::default() };
    assert_eq!(store.erase(&alias, Fence(4), 4).await, Ok(expected));
    assert_eq!(store.load(&alias).await, Ok(None));
    check_stored(&store, &target, 1, 1).await;
    assert_eq!(store.contacts(&target, ALL).await.map(|rows| rows.len()), Ok(1));
}

pub(super) async fn empty_and_large_snapshots_are_kept(store: SharedStore) {
    for (revision, bytes) in [(1, 0), (2, 1 << 20), (3, 9000), (4, 1)] {
        let mut turn = save(&customer(1), 1, revision);
        turn.snapshot = (0..bytes).map(|i| (i % 251) as u8).collect();
        assert_eq!(store.save(turn.clone()).await, Ok(()));
        let stored = store.load(&customer(1)).await;
        assert_eq!(stored.map(|loaded| loaded.map(|loaded| loaded.snapshot)), Ok(Some(turn.snapshot)));
    }
}
