//! Quotas never exceed their limit, even under concurrency, and released units can be granted again.

use super::SharedStore;
use std::sync::Arc;
use storage::{QuotaLease, StoreError};

fn lease(name: &str, units: u64, limit: u64) -> QuotaLease {
    QuotaLease { name: name.into(), units, limit }
}

async fn check(store: &SharedStore, request: QuotaLease, expected: u64) {
    assert_eq!(store.lease_quota(request.clone()).await, Ok(expected), "{request:?}");
}

pub(super) async fn a_quota_is_granted_up_to_its_limit(store: SharedStore) {
    assert_eq!(store.granted_quota("phones").await, Ok(0));
    check(&store, lease("phones", 4, 10), 4).await;
    check(&store, lease("phones", 0, 10), 0).await;
    check(&store, lease("phones", 4, 10), 4).await;
    check(&store, lease("phones", 4, 10), 2).await;
    check(&store, lease("phones", 4, 10), 0).await;
    assert_eq!(store.granted_quota("phones").await, Ok(10));
}

pub(super) async fn released_units_are_granted_again(store: SharedStore) {
    check(&store, lease("phones", 10, 10), 10).await;
    assert_eq!(store.release_quota("phones", 3).await, Ok(()));
    assert_eq!(store.granted_quota("phones").await, Ok(7));
    check(&store, lease("phones", 5, 10), 3).await;
    assert_eq!(store.release_quota("phones", 99).await, Ok(()), "the total saturates at zero");
    assert_eq!(store.granted_quota("phones").await, Ok(0));
    assert_eq!(store.release_quota("unheard of", 1).await, Ok(()));
    assert_eq!(store.granted_quota("unheard of").await, Ok(0));
    assert_eq!(store.lease_quota(QuotaLease { name: "a quota".into(), units: 3, limit: 5 }).await, Ok(3));
    assert_eq!(store.totals().await, Ok(vec![("a quota".to_owned(), 3), ("phones".to_owned(), 0)]));
}

pub(super) async fn totals_with_different_names_are_independent(store: SharedStore) {
    check(&store, lease("phones", 9, 10), 9).await;
    check(&store, lease("phones of may", 9, 10), 9).await;
    check(&store, lease("phones", 9, 10), 1).await;
}

pub(super) async fn a_limit_may_change_while_a_quota_is_in_use(store: SharedStore) {
    check(&store, lease("budget", 8, 10), 8).await;
    check(&store, lease("budget", 8, 5), 0).await;
    check(&store, lease("budget", 8, 20), 8).await;
    assert_eq!(store.granted_quota("budget").await, Ok(16));
}

pub(super) async fn concurrent_leases_never_exceed_the_limit(store: SharedStore) {
    let tasks = (0..64).map(|n| {
        let store = Arc::clone(&store);
        tokio::spawn(async move { store.lease_quota(lease("phones", 1 + n % 3, 50)).await })
    });
    let mut granted = 0;
    let mut all_outcomes_known = true;
    for task in tasks.collect::<Vec<_>>() {
        match task.await.expect("a lease does not panic") {
            Ok(units) => granted += units,
            Err(StoreError::Busy { .. } | StoreError::Unavailable(_)) => {}
            // A loaded server may time out under this much contention.
            Err(StoreError::MaybeApplied(_)) => all_outcomes_known = false,
            Err(error) => panic!("{error}"),
        }
    }
    assert!((1..=50).contains(&granted), "{granted} granted");
    let total = store.granted_quota("phones").await.expect("a total");
    assert!((granted..=50).contains(&total), "{total} of which {granted} are known to be granted");
    assert!(total == granted || !all_outcomes_known, "{total} recorded and {granted} granted");
}
