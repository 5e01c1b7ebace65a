//! Paged scans visit every customer once.

use super::samples::{customer, save};
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::{ScanCursor, Store};

/// Scans the store in pages of `rows_max` and returns the ids in order.
async fn scan_ids(store: &Arc<dyn Store>, rows_max: usize) -> Vec<String> {
    let mut visited = Vec::new();
    let mut after: Option<ScanCursor> = None;
    loop {
        let page = store.scan_all(after, rows_max).await.expect("a page");
        assert!(page.customers.len() <= rows_max, "{} rows", page.customers.len());
        visited.extend(page.customers.iter().map(|(id, _)| id.to_string()));
        let Some(next) = page.next else { return visited };
        after = Some(next);
    }
}

pub async fn a_scan_visits_every_customer_once(store: Arc<dyn Store>) {
    assert!(scan_ids(&store, 10).await.is_empty());
    let all: Vec<_> = (0..53).map(customer).collect();
    for key in &all {
        store.save(save(key, 1, 1)).await.expect("saved");
    }
    let ids: BTreeSet<String> = all.iter().map(|key| key.id.to_string()).collect();
    for rows_max in [1, 7, 53, 1000] {
        let visited = scan_ids(&store, rows_max).await;
        assert_eq!(visited.len(), ids.len(), "pages of {rows_max}");
        assert_eq!(visited.into_iter().collect::<BTreeSet<_>>(), ids, "pages of {rows_max}");
    }
}

pub async fn token_ranges_partition_all_customers(store: Arc<dyn Store>) {
    // More than a CQL server sends in one response.
    for first in (0..450).step_by(15) {
        let saves = (first..first + 15).map(|number| store.save(save(&customer(number), 1, 1)));
        futures_util::future::try_join_all(saves).await.expect("saved");
    }
    let full_scan = scan_ids(&store, 1000).await;
    assert_eq!(full_scan.len(), 450);
    for (parts, rows_max) in [(1, 300), (3, 40), (16, 1000)] {
        let mut visited = Vec::new();
        for part in 0..parts {
            let mut after = None;
            loop {
                let tokens = storage::token_range(part, parts);
                let page = store.scan_range(tokens, after, rows_max).await.expect("a page");
                visited.extend(page.customers.iter().map(|(id, _)| id.to_string()));
                let Some(next) = page.next else { break };
                after = Some(next);
            }
        }
        assert_eq!(visited, full_scan, "{parts} parts");
    }
    for key in (0..10).map(customer) {
        let token = store.scan_token(&key).expect("a token");
        let page = store.scan(token..=token, 10).await.expect("a page");
        assert_eq!(Vec::from_iter(page.customers.into_iter().map(|(id, _)| id)), [key.id]);
    }
}

pub async fn a_scan_returns_the_same_state_as_a_load(store: Arc<dyn Store>) {
    let ann = customer(1);
    let bob = customer(2);
    store.save(save(&ann, 1, 1)).await.expect("saved");
    store.save(save(&ann, 1, 2)).await.expect("saved");
    store.save(save(&bob, 1, 1)).await.expect("saved");
    store.erase(&bob, storage::Fence(1), 1).await.expect("erased");
    let page = store.scan_all(None, 10).await.expect("a page");
    let loaded = store.load(&ann).await.expect("read").expect("the customer exists");
    assert_eq!(page.customers, [(ann.id, loaded)], "erased customers are skipped");
}

pub async fn a_scan_continues_while_customers_are_added_and_erased(store: Arc<dyn Store>) {
    for n in 0..20 {
        store.save(save(&customer(n), 1, 1)).await.expect("saved");
    }
    let mut visited = Vec::new();
    let mut after: Option<ScanCursor> = None;
    let mut n = 0;
    loop {
        let page = store.scan_all(after, 3).await.expect("a page");
        visited.extend(page.customers.iter().map(|(id, _)| id.to_string()));
        store.save(save(&customer(1_000 + n), 1, 1)).await.expect("saved");
        // The cursor must stay valid when the customer that it points at is erased.
        for key in (0..20).map(customer) {
            if page.customers.iter().any(|(id, _)| *id == key.id) {
                store.erase(&key, storage::Fence(1), 1).await.expect("erased");
            }
        }
        n += 1;
        let Some(next) = page.next.filter(|_| n < 500) else { break };
        after = Some(next);
    }
    for n in 0..20 {
        let id = customer(n).id;
        assert_eq!(visited.iter().filter(|other| **other == *id).count(), 1, "{id}");
    }
}
