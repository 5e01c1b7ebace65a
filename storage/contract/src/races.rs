//! Concurrent saves.

use super::SharedStore;
use super::samples::{customer, save};
use std::sync::Arc;
use storage::{Save, StoreError, StoredCustomer};
use tokio::task::JoinSet;

pub(super) async fn many_customers_are_saved_at_once(store: SharedStore) {
    const CUSTOMERS: u64 = 300;
    for revision in 1..=2 {
        let mut saves = JoinSet::new();
        for n in 0..CUSTOMERS {
            let store = store.clone();
            saves.spawn(async move { store.save(save(&customer(n), 1, revision)).await });
        }
        assert!(saves.join_all().await.iter().all(Result::is_ok));
    }
    for n in 0..CUSTOMERS {
        let stored = store.load(&customer(n)).await;
        let snapshot = stored.map(|loaded| loaded.map(|loaded| loaded.snapshot));
        assert_eq!(snapshot, Ok(Some(save(&customer(n), 1, 2).snapshot)));
    }
}

pub(super) async fn one_of_many_racers_wins(store: SharedStore) {
    const RACERS: u64 = 40;
    for revision in 1..=5 {
        let mut saves = JoinSet::new();
        for racer in 0..RACERS {
            let store = store.clone();
            let mut turn = save(&customer(1), 1, revision);
            turn.snapshot = Arc::from(racer.to_be_bytes());
            saves.spawn(async move { (turn.snapshot.clone(), store.save(turn).await) });
        }
        let outcomes = saves.join_all().await;
        let conflict = Err(StoreError::Conflict { stored: revision, expected: revision - 1 });
        assert_eq!(outcomes.iter().filter(|(_, outcome)| *outcome == conflict).count() as u64, RACERS - 1);
        let winners: Vec<_> = outcomes.iter().filter(|(_, outcome)| outcome.is_ok()).collect();
        assert_eq!(winners.len(), 1);
        let stored = store.load(&customer(1)).await;
        assert_eq!(stored.map(|loaded| loaded.map(|loaded| loaded.snapshot)), Ok(Some(winners[0].0.clone())));
    }
}

/// Saves are submitted in order without awaiting each. A store that batches writes must not reorder one customer's saves.
pub(super) async fn turns_of_one_customer_keep_their_order(store: SharedStore) {
    const TURNS: u64 = 50;
    let mut before = None;
    let turns = (1..=TURNS).map(|revision| {
        let turn = save(&customer(1), 1, revision);
        let before = before.replace(StoredCustomer::new(turn.fence, revision, Arc::clone(&turn.snapshot)));
        store.save(Save { before, ..turn })
    });
    let turns: Vec<_> = turns.map(tokio::task::unconstrained).collect();
    for outcome in join_in_order(turns).await {
        assert_eq!(outcome, Ok(()));
    }
    let stored = store.load(&customer(1)).await;
    assert_eq!(stored.map(|loaded| loaded.map(|loaded| loaded.revision)), Ok(Some(TURNS)));
}

/// Polls all futures concurrently, always in order, and returns their outputs.
async fn join_in_order<F: Future + Unpin>(mut futures: Vec<F>) -> Vec<F::Output> {
    let mut outcomes: Vec<Option<F::Output>> = futures.iter().map(|_| None).collect();
    std::future::poll_fn(|cx| {
        for (future, outcome) in futures.iter_mut().zip(&mut outcomes) {
            if outcome.is_none()
                && let std::task::Poll::Ready(value) = std::pin::Pin::new(future).poll(cx)
            {
                *outcome = Some(value);
            }
        }
        if outcomes.iter().all(Option::is_some) {
            std::task::Poll::Ready(())
        } else {
            std::task::Poll::Pending
        }
    })
    .await;
    outcomes.into_iter().flatten().collect()
}
