//! The timer index.

use super::SharedStore;
use super::samples::customer;
use storage::{Fence, TimerRow};

const HOUR_MS: i64 = 3_600_000;

fn row(shard: u32, at_ms: i64, n: u64, key: &str) -> TimerRow {
    TimerRow { shard, at_ms, customer: customer(n).id, key: key.into() }
}

pub(super) async fn due_timers_are_read_oldest_first_up_to_the_limit(store: SharedStore) {
    let mut rows: Vec<_> = (0..20).map(|n| row(3, (n % 7) * HOUR_MS + n, n as u64, "wait")).collect();
    assert_eq!(store.put_timers(Fence(1), rows.clone()).await, Ok(()));
    assert_eq!(store.put_timers(Fence(1), vec![row(4, 0, 99, "another shard's")]).await, Ok(()));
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

pub(super) async fn timers_of_all_shards_can_be_listed_without_ownership(store: SharedStore) {
    assert_eq!(store.due_shards(None, 2).await, Ok(vec![]));
    let mut rows = Vec::new();
    for shard in [0, 3, 4, 900, 16_383] {
        let shard_rows = vec![row(shard, 5, 1, "wake"), row(shard, 900 * HOUR_MS, 2, "wake")];
        rows.extend(shard_rows.clone());
        assert_eq!(store.put_timers(Fence(1), shard_rows).await, Ok(()));
    }
    let mut found = Vec::new();
    let mut after = None;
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

pub(super) async fn removed_timer_is_no_longer_due(store: SharedStore) {
    let first = row(3, 10, 1, "a");
    let second = row(3, 10, 1, "b");
    for _ in 0..2 {
        assert_eq!(store.put_timers(Fence(1), vec![first.clone(), second.clone()]).await, Ok(()));
    }
    for _ in 0..2 {
        assert_eq!(store.remove_timers(Fence(1), vec![first.clone()]).await, Ok(()));
        assert_eq!(store.due(3, HOUR_MS, 99).await, Ok(vec![second.clone()]));
    }
    assert_eq!(store.remove_timers(Fence(1), vec![second]).await, Ok(()));
    assert_eq!(store.due(3, 9 * HOUR_MS, 99).await, Ok(vec![]));
    // A new timer is found even in an hour that was previously read as empty.
    assert_eq!(store.put_timers(Fence(1), vec![first.clone()]).await, Ok(()));
    assert_eq!(store.due(3, 9 * HOUR_MS, 99).await, Ok(vec![first]));
}

pub(super) async fn negative_timestamps_are_supported(store: SharedStore) {
    let rows: Vec<_> = [-2 * HOUR_MS, -1, 0].map(|at_ms| row(0, at_ms, 1, "wait")).to_vec();
    assert_eq!(store.put_timers(Fence(1), rows.clone()).await, Ok(()));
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
    for removed in &rows {
        for row in &rows {
            assert_eq!(store.put_timers(Fence(2), vec![row.clone()]).await, Ok(()));
        }
        assert_eq!(store.remove_timers(Fence(2), vec![removed.clone()]).await, Ok(()));
        for shard in [3, 4] {
            let remaining: Vec<_> =
                rows.iter().filter(|row| row.shard == shard && *row != removed).cloned().collect();
            assert_eq!(store.due(shard, i64::MAX, 99).await, Ok(remaining), "without {removed:?}");
        }
    }
}

/// With most timers finished, a store with hourly buckets must skip many empty ones.
pub(super) async fn short_page_means_no_more_timers(store: SharedStore) {
    let rows: Vec<_> = (0..450).map(|n| row(3, n * HOUR_MS, n as u64, "wait")).collect();
    assert_eq!(store.put_timers(Fence(1), rows.clone()).await, Ok(()));
    assert_eq!(store.due(3, i64::MAX, 1000).await, Ok(rows.clone()));
    let (done, remaining) = rows.split_at(430);
    assert_eq!(store.remove_timers(Fence(1), done.to_vec()).await, Ok(()));
    assert_eq!(store.due(3, i64::MAX, 1000).await, Ok(remaining.to_vec()));
}

/// The timers are far apart, so that a bucketed store must read many buckets.
pub(super) async fn timers_overdue_by_a_year_are_found(store: SharedStore) {
    let rows: Vec<_> = (0..60).map(|n| row(3, n * 145 * HOUR_MS, n as u64, "wait")).collect();
    for row in &rows {
        assert_eq!(store.put_timers(Fence(1), vec![row.clone()]).await, Ok(()));
    }
    let mut visited = Vec::new();
    let until_ms = 366 * 24 * HOUR_MS;
    loop {
        let batch = store.due(3, until_ms, 7).await.unwrap_or_else(|error| panic!("{error}"));
        if batch.is_empty() {
            break;
        }
        assert!(batch.len() <= 7);
        assert_eq!(store.remove_timers(Fence(1), batch.clone()).await, Ok(()));
        visited.extend(batch);
    }
    let expected: Vec<_> = rows.into_iter().filter(|row| row.at_ms < until_ms).collect();
    assert_eq!(visited, expected);
}
