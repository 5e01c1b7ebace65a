//! The timer index.

use super::SharedStore;
use super::samples::customer;
use crate::{DueRow, Fence};

const HOUR_MS: i64 = 3_600_000;

fn row(shard: u32, at_ms: i64, n: u64, key: &str) -> DueRow {
    DueRow { shard, at_ms, customer: customer(n).id, key: key.into() }
}

pub(super) async fn what_is_due_is_read_oldest_first_and_bounded(store: SharedStore) {
    let mut rows: Vec<_> = (0..20).map(|n| row(3, (n % 7) * HOUR_MS + n, n as u64, "wait")).collect();
    assert_eq!(store.put_due(Fence(1), rows.clone()).await, Ok(()));
    assert_eq!(store.put_due(Fence(1), vec![row(4, 0, 99, "another shard's")]).await, Ok(()));
    rows.sort();
    for rows_max in [0, 1, 6, 20, 99] {
        let expected: Vec<_> = rows.iter().take(rows_max).cloned().collect();
        assert_eq!(store.due(3, i64::MAX, rows_max).await, Ok(expected), "at most {rows_max}");
    }
    for until_ms in [0, 1, HOUR_MS, 3 * HOUR_MS + 4, 7 * HOUR_MS] {
        let expected: Vec<_> = rows.iter().filter(|row| row.at_ms < until_ms).cloned().collect();
        assert_eq!(store.due(3, until_ms, 99).await, Ok(expected), "before {until_ms}");
    }
    assert_eq!(store.due(5, i64::MAX, 99).await, Ok(vec![]));
}

pub(super) async fn anybody_can_list_the_rows_of_all_shards(store: SharedStore) {
    assert_eq!(store.due_shards(None, 2).await, Ok(vec![]));
    let mut rows = Vec::new();
    for shard in [0, 3, 4, 900, 16_383] {
        let of_shard = vec![row(shard, 5, 1, "wake"), row(shard, 900 * HOUR_MS, 2, "wake")];
        rows.extend(of_shard.clone());
        assert_eq!(store.put_due(Fence(1), of_shard).await, Ok(()));
    }
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let shards = store.due_shards(after, 2).await.expect("shards");
        for shard in &shards {
            found.extend(store.peek_due(*shard).await.expect("rows"));
        }
        let Some(last) = shards.last() else { break };
        after = Some(*last);
    }
    found.sort();
    assert_eq!(found, rows);
}

pub(super) async fn what_is_done_is_not_due_again(store: SharedStore) {
    let (first, second) = (row(3, 10, 1, "a"), row(3, 10, 1, "b"));
    for _ in 0..2 {
        assert_eq!(store.put_due(Fence(1), vec![first.clone(), second.clone()]).await, Ok(()));
    }
    for _ in 0..2 {
        assert_eq!(store.remove_due(Fence(1), vec![first.clone()]).await, Ok(()));
        assert_eq!(store.due(3, HOUR_MS, 99).await, Ok(vec![second.clone()]));
    }
    assert_eq!(store.remove_due(Fence(1), vec![second]).await, Ok(()));
    assert_eq!(store.due(3, 9 * HOUR_MS, 99).await, Ok(vec![]));
    // Also in an hour that was read and found empty before.
    assert_eq!(store.put_due(Fence(1), vec![first.clone()]).await, Ok(()));
    assert_eq!(store.due(3, 9 * HOUR_MS, 99).await, Ok(vec![first]));
}

pub(super) async fn times_before_1970_are_times(store: SharedStore) {
    let rows: Vec<_> = [-2 * HOUR_MS, -1, 0].map(|at_ms| row(0, at_ms, 1, "wait")).to_vec();
    assert_eq!(store.put_due(Fence(1), rows.clone()).await, Ok(()));
    assert_eq!(store.due(0, 0, 99).await, Ok(rows[..2].to_vec()));
}

pub(super) async fn rows_differ_by_shard_customer_time_and_key(store: SharedStore) {
    let rows = [
        row(3, 10, 1, "a"),
        row(3, 10, 2, "a"),
        row(3, 11, 1, "a"),
        row(3, HOUR_MS, 1, "a"),
        row(4, 10, 1, "a"),
    ];
    for gone in &rows {
        for row in &rows {
            assert_eq!(store.put_due(Fence(2), vec![row.clone()]).await, Ok(()));
        }
        assert_eq!(store.remove_due(Fence(2), vec![gone.clone()]).await, Ok(()));
        for shard in [3, 4] {
            let left: Vec<_> =
                rows.iter().filter(|row| row.shard == shard && *row != gone).cloned().collect();
            assert_eq!(store.due(shard, i64::MAX, 99).await, Ok(left), "without {gone:?}");
        }
    }
}

/// With most timers finished, a store with hourly buckets must skip many empty ones.
pub(super) async fn fewer_rows_than_asked_for_are_all_there_are(store: SharedStore) {
    let rows: Vec<_> = (0..450).map(|n| row(3, n * HOUR_MS, n as u64, "wait")).collect();
    assert_eq!(store.put_due(Fence(1), rows.clone()).await, Ok(()));
    assert_eq!(store.due(3, i64::MAX, 1000).await, Ok(rows.clone()));
    let (done, left) = rows.split_at(430);
    assert_eq!(store.remove_due(Fence(1), done.to_vec()).await, Ok(()));
    assert_eq!(store.due(3, i64::MAX, 1000).await, Ok(left.to_vec()));
}

/// Far apart, so that a store which keeps them in buckets has to go through many.
pub(super) async fn what_was_missed_for_a_year_is_found_in_the_end(store: SharedStore) {
    let rows: Vec<_> = (0..60).map(|n| row(3, n * 145 * HOUR_MS, n as u64, "wait")).collect();
    for row in &rows {
        assert_eq!(store.put_due(Fence(1), vec![row.clone()]).await, Ok(()));
    }
    let (mut met, until_ms) = (Vec::new(), 366 * 24 * HOUR_MS);
    loop {
        let lot = store.due(3, until_ms, 7).await.unwrap_or_else(|error| panic!("{error}"));
        if lot.is_empty() {
            break;
        }
        assert!(lot.len() <= 7);
        assert_eq!(store.remove_due(Fence(1), lot.clone()).await, Ok(()));
        met.extend(lot);
    }
    let expected: Vec<_> = rows.into_iter().filter(|row| row.at_ms < until_ms).collect();
    assert_eq!(met, expected);
}
