//! Writes that compare-and-set stores must reject.

use super::SharedStore;
use super::customers::{check_stored, save_revisions};
use super::samples::{contact, customer, decision, plan, save};
use storage::{Erasure, Fence, Page, StoreError};

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1000 };

fn fenced<T>(stored: u64, writer_fence: u64) -> Result<T, StoreError> {
    Err(StoreError::Fenced { stored: Fence(stored), ours: Fence(writer_fence) })
}

fn conflict<T>(stored: u64, expected: u64) -> Result<T, StoreError> {
    Err(StoreError::Conflict { stored, expected })
}

pub(super) async fn save_requires_the_preceding_revision(store: SharedStore) {
    let customer = customer(1);
    assert_eq!(store.save(save(&customer, 1, 2)).await, conflict(0, 1));
    save_revisions(&store, &customer, 1, 3).await;
    for (revision, expected) in [(1, 0), (3, 2), (5, 4)] {
        assert_eq!(store.save(save(&customer, 1, revision)).await, conflict(3, expected));
    }
    check_stored(&store, &customer, 1, 3).await;
    assert_eq!(store.save(save(&customer, 1, 4)).await, Ok(()));
}

pub(super) async fn a_refused_save_changes_nothing(store: SharedStore) {
    let customer = customer(1);
    let mut initial = save(&customer, 5, 1);
    initial.contacts = vec![contact("c1", 10, "kept")];
    assert_eq!(store.save(initial).await, Ok(()));
    for (fence, revision) in [(4, 2), (5, 1), (5, 7)] {
        let mut refused = save(&customer, fence, revision);
        refused.contacts = vec![contact("c1", 10, "changed"), contact("c2", 11, "new")];
        refused.decisions = vec![decision("d1", 12)];
        assert!(store.save(refused).await.is_err());
    }
    check_stored(&store, &customer, 5, 1).await;
    assert_eq!(store.contacts(&customer, ALL).await, Ok(vec![contact("c1", 10, "kept")]));
    assert_eq!(store.decisions(&customer, ALL).await, Ok(vec![]));
}

pub(super) async fn a_lower_fence_is_refused(store: SharedStore) {
    let customer = customer(1);
    save_revisions(&store, &customer, 5, 1).await;
    assert_eq!(store.save(save(&customer, 4, 2)).await, fenced(5, 4));
    assert_eq!(store.save(save(&customer, 4, 9)).await, fenced(5, 4));
    check_stored(&store, &customer, 5, 1).await;
}

pub(super) async fn a_former_owner_is_refused_after_an_erasure(store: SharedStore) {
    let customer = customer(1);
    save_revisions(&store, &customer, 4, 2).await;
    assert_eq!(store.erase(&customer, Fence(5), 2).await.map(|erasure| erasure.snapshots), Ok(1));
    assert_eq!(store.save(save(&customer, 4, 3)).await, fenced(5, 4));
    assert_eq!(store.save(save(&customer, 4, 1)).await, fenced(5, 4));
    assert_eq!(store.load(&customer).await, Ok(None));
    assert_eq!(store.save(save(&customer, 5, 1)).await, Ok(()));
    assert_eq!(store.save(save(&customer, 4, 2)).await, fenced(5, 4));
    check_stored(&store, &customer, 5, 1).await;
}

pub(super) async fn a_former_owner_cannot_erase_its_successors_customer(store: SharedStore) {
    let customer = customer(1);
    save_revisions(&store, &customer, 5, 2).await;
    assert_eq!(store.erase(&customer, Fence(4), 2).await, fenced(5, 4));
    check_stored(&store, &customer, 5, 2).await;
}

pub(super) async fn erasing_an_absent_customer_fences_former_owners(store: SharedStore) {
    let customer = customer(1);
    assert_eq!(store.erase(&customer, Fence(3), 0).await, Ok(Erasure::default()));
    assert_eq!(store.erase(&customer, Fence(3), 0).await, Ok(Erasure::default()));
    assert_eq!(store.save(save(&customer, 2, 1)).await, fenced(3, 2));
    assert_eq!(store.save(save(&customer, 3, 1)).await, Ok(()));
}

pub(super) async fn an_erasure_needs_the_revision_that_was_read(store: SharedStore) {
    let customer = customer(1);
    save_revisions(&store, &customer, 1, 1).await;
    assert_eq!(store.erase(&customer, Fence(1), 7).await, conflict(1, 7));
    assert_eq!(store.erase(&customer, Fence(1), 1).await.map(|erasure| erasure.snapshots), Ok(1));
    assert_eq!(store.save(save(&customer, 1, 2)).await, conflict(0, 1));
    assert_eq!(store.save(save(&customer, 1, 1)).await, Ok(()));
}

pub(super) async fn contact_saved_with_a_new_time_replaces_its_row(store: SharedStore) {
    let mut turn = save(&customer(1), 1, 1);
    turn.contacts = vec![contact("c1", 20, "reserved")];
    assert_eq!(store.save(turn).await, Ok(()));
    let mut turn = save(&customer(1), 1, 2);
    turn.contacts = vec![contact("c1", 5, "moved")];
    assert_eq!(store.save(turn).await, Ok(()));
    assert_eq!(store.contacts(&customer(1), ALL).await, Ok(vec![contact("c1", 5, "moved")]));
}

pub(super) async fn ledger_entries_are_immutable(store: SharedStore) {
    for (revision, body) in [(1, "issued"), (2, "something else")] {
        let mut turn = save(&customer(1), 1, revision);
        turn.plans = vec![plan("p1", 20, body)];
        assert_eq!(store.save(turn).await, Ok(()));
    }
    assert_eq!(store.plans(&customer(1), ALL).await, Ok(vec![plan("p1", 20, "issued")]));
}
