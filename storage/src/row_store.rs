//! The contract for plain rows: high-volume data that needs no compare-and-set.
//!
//! Rows are sorted by key within a partition, and one request reads a range. The write with the higher version wins, whatever the
//! order of arrival.
//!
//! Give every write a unique version ([`Versions`]). Stores differ in how they break ties, and in whether they keep a
//! lower-version write that arrives after a deletion.

use crate::StoreError;
use async_trait::async_trait;
use std::sync::atomic::{AtomicI64, Ordering};

/// Bytes of keys and values that one partition takes atomically. CQL servers refuse much larger batches.
pub const ATOMIC_BYTES_MAX: usize = 40_000;

/// The end of a range that holds its first key alone. No key sorts before it, so it has no other use.
const ONLY_FROM: &str = "\0";

/// A row, as it is written and read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// `feature/…`. Keep a partition below 100 MB and 100,000 rows.
    pub partition: String,
    /// Unique within the partition; not empty.
    pub key: String,
    /// Positive. Over CQL it is the write's timestamp.
    pub version: i64,
    /// Writing an empty value deletes the row.
    pub value: Vec<u8>,
    /// When the row counts as deleted, milliseconds since 1970 in UTC.
    pub expires_at_ms: Option<i64>,
}

impl Row {
    /// Whether it counts as deleted.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.expires_at_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }
}

/// Which rows of a partition to read.
#[derive(Clone, Copy, Debug)]
pub struct RowRange<'a> {
    pub partition: &'a str,
    /// The smallest key, inclusive.
    pub from: &'a str,
    /// The end, exclusive.
    pub to: Option<&'a str>,
    /// Whether the largest key comes first.
    pub descending: bool,
    /// The most rows to return. Fewer mean that the range has no more.
    pub limit: usize,
}

impl<'a> RowRange<'a> {
    /// A whole partition.
    pub fn all(partition: &'a str) -> Self {
        RowRange { partition, from: "", to: None, descending: false, limit: usize::MAX }
    }

    /// The row with this key.
    pub fn one(partition: &'a str, key: &'a str) -> Self {
        RowRange { partition, from: key, to: Some(ONLY_FROM), descending: false, limit: 1 }
    }

    /// The first key and the end.
    pub(crate) fn bounds(&self) -> (String, String) {
        let end = match self.to {
            Some(ONLY_FROM) => format!("{}\0", self.from),
            Some(to) => to.max(self.from).to_owned(),
            None => char::MAX.into(),
        };
        (self.from.to_owned(), end)
    }
}

#[async_trait]
pub trait RowStore: Send + Sync {
    /// The rows of a range that have not expired by `now_ms`.
    async fn rows(&self, range: RowRange<'_>, now_ms: i64) -> Result<Vec<Row>, StoreError>;

    /// Writes or deletes rows, except where a higher version is stored. The rows of one partition are applied atomically, up to
    /// [`ATOMIC_BYTES_MAX`].
    ///
    /// Errors: any of the partitions may have been written. The call is safe to repeat.
    async fn write_rows(&self, rows: Vec<Row>, now_ms: i64) -> Result<(), StoreError>;

    /// Deletes the rows of a partition, up to a version.
    async fn delete_partition(&self, partition: &str, version: i64) -> Result<(), StoreError>;

    /// The next `limit` partitions after `after`, in an order of the store's own. An empty page is the end. For transfers.
    async fn scan_partitions(&self, after: Option<&str>, limit: usize) -> Result<Vec<String>, StoreError>;
}

/// The partition of the rows that belong to a customer.
pub fn customer_partition(id: &str) -> String {
    format!("customer/{id}")
}

/// A source of rising row versions.
#[derive(Debug, Default)]
pub struct Versions(AtomicI64);

impl Versions {
    /// Microseconds by the wall clock, but above `known` and above every version that this source has given.
    pub fn next(&self, now_ms: i64, known: i64) -> i64 {
        let at_least = now_ms.saturating_mul(1_000).max(known + 1);
        self.0.fetch_max(at_least - 1, Ordering::Relaxed);
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// Sorts rows by partition, and cuts them into the groups that are written atomically.
pub(crate) fn atomic_groups(rows: &mut [Row]) -> impl Iterator<Item = &[Row]> {
    rows.sort_by(|one, other| one.partition.cmp(&other.partition));
    let mut bytes = 0;
    let size = |row: &Row| row.key.len() + row.value.len();
    rows.chunk_by(move |last, row| {
        bytes += size(last);
        let stays = last.partition == row.partition && bytes + size(row) <= ATOMIC_BYTES_MAX;
        if !stays {
            bytes = 0;
        }
        stays
    })
}
