//! The contract for plain rows: high-volume data that needs no compare-and-set.
//!
//! Rows are sorted by key within a partition, and one request reads a range. The write with the higher version wins, whatever the
//! order of arrival.
//!
//! Give every write a unique version ([`RowVersions`]). Stores differ in how they break ties, and in whether they keep a
//! lower-version write that arrives after a deletion.

use crate::StoreError;
use async_trait::async_trait;
use std::sync::atomic::{AtomicI64, Ordering};

/// The maximum size of keys and values written atomically to one partition. CQL servers reject much larger batches.
pub const ATOMIC_BYTES_MAX: usize = 40_000;

/// The start of every [`reference_key`].
pub const REFERENCE_PREFIX: &str = "ref/";

/// A sentinel end key that selects only the range's first key. No key sorts before it, so it is never a real bound.
const SINGLE_KEY_END: &str = "\0";

/// A versioned key-value row within a partition.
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
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.expires_at_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }
}

/// A key range within a partition.
#[derive(Clone, Copy, Debug)]
pub struct RowRange<'a> {
    pub partition: &'a str,
    /// The smallest key, inclusive.
    pub from: &'a str,
    /// The end, exclusive.
    pub to: Option<&'a str>,
    /// Whether the largest key comes first.
    pub descending: bool,
    /// The maximum number of rows. A shorter result means that the range is exhausted.
    pub limit: usize,
}

impl<'a> RowRange<'a> {
    /// A whole partition.
    pub fn all(partition: &'a str) -> Self {
        RowRange { partition, from: "", to: None, descending: false, limit: usize::MAX }
    }

    /// The row with this key.
    pub fn single(partition: &'a str, key: &'a str) -> Self {
        RowRange { partition, from: key, to: Some(SINGLE_KEY_END), descending: false, limit: 1 }
    }

    /// Returns the inclusive start and exclusive end.
    pub(crate) fn bounds(&self) -> (String, String) {
        let end = match self.to {
            Some(SINGLE_KEY_END) => format!("{}\0", self.from),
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

    /// Lists up to `limit` partitions after `after`, in a store-specific order, for transfers. An empty page marks the end.
    async fn scan_partitions(&self, after: Option<&str>, limit: usize) -> Result<Vec<String>, StoreError>;
}

/// The partition of the rows that belong to a customer.
pub fn customer_partition(id: &str) -> String {
    format!("customer/{id}")
}

/// The key, in a customer's partition, of the reference to a row elsewhere that an erasure must delete. `key` must not contain a tab.
pub fn reference_key(partition: &str, key: &str) -> String {
    format!("{REFERENCE_PREFIX}{partition}\t{key}")
}

/// Generates strictly increasing row versions.
#[derive(Debug, Default)]
pub struct RowVersions(AtomicI64);

impl RowVersions {
    /// Returns the current time in microseconds, raised above `previous` and above all versions returned before.
    pub fn next(&self, now_ms: i64, previous: i64) -> i64 {
        let at_least = now_ms.saturating_mul(1_000).max(previous + 1);
        self.0.fetch_max(at_least - 1, Ordering::Relaxed);
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// Sorts rows by partition, and cuts them into the groups that are written atomically.
pub(crate) fn atomic_groups(rows: &mut [Row]) -> impl Iterator<Item = &[Row]> {
    rows.sort_by(|left, right| left.partition.cmp(&right.partition));
    let mut bytes = 0;
    let size = |row: &Row| row.key.len() + row.value.len();
    rows.chunk_by(move |last, row| {
        bytes += size(last);
        let is_same_group = last.partition == row.partition && bytes + size(row) <= ATOMIC_BYTES_MAX;
        if !is_same_group {
            bytes = 0;
        }
        is_same_group
    })
}
