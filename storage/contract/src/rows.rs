//! Plain rows: ordered by version, not by arrival.

use super::SharedStore;
use storage::{Row, RowRange};

fn row(key: &str, version: i64, value: &str) -> Row {
    Row { partition: "p".into(), key: key.into(), version, value: value.into(), expires_at_ms: None }
}

pub(super) async fn highest_row_version_wins(store: SharedStore) {
    let check = async |written: Row, expected: Vec<Row>| {
        assert_eq!(store.write_rows(vec![written.clone()], 0).await, Ok(()));
        assert_eq!(store.rows(RowRange::all("p"), 0).await, Ok(expected), "after {written:?}");
    };
    check(row("b", 5, "five"), vec![row("b", 5, "five")]).await;
    check(row("b", 4, "four"), vec![row("b", 5, "five")]).await;
    check(row("b", 4, ""), vec![row("b", 5, "five")]).await;
    check(row("a", 1, "one"), vec![row("a", 1, "one"), row("b", 5, "five")]).await;
    check(row("b", 6, "six"), vec![row("a", 1, "one"), row("b", 6, "six")]).await;
    check(row("b", 6, ""), vec![row("a", 1, "one")]).await;
    assert_eq!(store.rows(RowRange::all("q"), 0).await, Ok(Vec::new()));

    check(row("c", 8, "eight"), vec![row("a", 1, "one"), row("c", 8, "eight")]).await;
    assert_eq!(store.delete_partition("p", 7).await, Ok(()));
    assert_eq!(store.rows(RowRange::all("p"), 0).await, Ok(vec![row("c", 8, "eight")]));
}

pub(super) async fn a_range_is_read_in_both_directions_without_expired_rows(store: SharedStore) {
    const HOUR_MS: i64 = 3_600_000;
    // Together too large for one batch.
    let large = "x".repeat(15_000);
    let expiring = |key| Row { expires_at_ms: Some(HOUR_MS), ..row(key, 1, &large) };
    let rows =
        vec![row("a", 1, &large), expiring("b"), expiring("c"), row("cc", 1, "x"), row("é", 1, &large)];
    assert_eq!(store.write_rows(rows, 0).await, Ok(()));
    let keys = async |range: RowRange<'_>, now_ms: i64| {
        let rows = store.rows(range, now_ms).await.expect("a range");
        rows.into_iter().map(|row| row.key).collect::<Vec<_>>().join(" ")
    };
    let all = RowRange::all("p");
    assert_eq!(keys(all, HOUR_MS - 1).await, "a b c cc é");
    assert_eq!(keys(RowRange { limit: 2, ..all }, HOUR_MS).await, "a cc");
    assert_eq!(keys(RowRange { limit: 3, descending: true, ..all }, HOUR_MS).await, "é cc a");
    assert_eq!(keys(RowRange { from: "b", to: Some("cc"), descending: true, ..all }, 0).await, "c b");
    assert_eq!(keys(RowRange { from: "c", to: Some("b"), ..all }, 0).await, "");
    assert_eq!(store.rows(RowRange::single("p", "c"), 0).await, Ok(vec![expiring("c")]));
    assert_eq!(keys(RowRange::single("p", "c"), HOUR_MS).await, "");

    assert_eq!(store.write_rows(vec![row("c", 2, "x")], 0).await, Ok(()));
    assert_eq!(keys(RowRange::single("p", "c"), HOUR_MS).await, "c", "a write replaces the expiry");
}

pub(super) async fn scan_visits_every_partition_once(store: SharedStore) {
    let partitions: Vec<String> = (10..50).map(|n| format!("p{n}")).collect();
    let rows =
        |partition: &String| ["a", "b"].map(|key| Row { partition: partition.clone(), ..row(key, 1, "x") });
    assert_eq!(store.write_rows(partitions.iter().flat_map(rows).collect(), 0).await, Ok(()));
    let mut found: Vec<String> = Vec::new();
    for _ in 0..partitions.len() {
        let page = store.scan_partitions(found.last().map(String::as_str), 7).await.expect("a page");
        if page.is_empty() {
            break;
        }
        found.extend(page);
    }
    found.sort_unstable();
    assert_eq!(found, partitions);
}
