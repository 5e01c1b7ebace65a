//! Personal data in the row store, written so that an erasure finds all of it.
//!
//! A customer's rows are in the customer's partition. A row that names a customer elsewhere, as an index or a queue does, has a
//! reference in that partition for as long as it exists. An erasure follows the references, and then deletes the partition.

use crate::Core;
use crate::error::Problem;
use aws_lc_rs::digest::SHA256;
use futures_util::future::{LocalBoxFuture, try_join_all};
use node_runtime::store::kv::unreadable;
use playbook::base::customer_id::CustomerId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use storage::row_store::{REFERENCE_PREFIX, reference_key};
use storage::{Row, RowRange, StoreError, customer_partition};
use tokio::sync::OnceCell;

/// A reference outlives its target by this long, which gives the store time to purge the expired target.
const REFERENCE_GRACE_MS: i64 = 86_400_000;
const PAGE_ROWS: usize = 500;

/// Rows that are written together, with one version.
pub struct RowWrites<'a> {
    core: &'a Core,
    /// Unix time in microseconds, raised if necessary to exceed earlier versions.
    pub version: i64,
    /// When the rows that are added from now on expire.
    pub expires_at_ms: Option<i64>,
    /// Written in this order, so that no failure leaves a shared row without its reference.
    phases: [Vec<Row>; 3],
}

impl<'a> RowWrites<'a> {
    /// The writes supersede rows up to `last_version`, regardless of clock skew.
    pub fn new(core: &'a Core, last_version: i64) -> Self {
        RowWrites {
            core,
            version: next_version(core, last_version),
            expires_at_ms: None,
            phases: Default::default(),
        }
    }

    /// Writes a row of a customer. An empty value deletes it.
    pub fn put(&mut self, customer: &CustomerId, key: String, value: Vec<u8>) {
        self.phases[0].push(self.row(customer_partition(customer.as_str()), key, value));
    }

    /// Deletes a row of a customer after all other writes have succeeded.
    pub fn delete_last(&mut self, customer: &CustomerId, key: String) {
        self.phases[2].push(self.row(customer_partition(customer.as_str()), key, Vec::new()));
    }

    /// Writes a row that is deleted when one of these customers is erased. An empty value deletes it. `key` must not contain a tab.
    pub fn put_shared(&mut self, customers: &[CustomerId], partition: &str, key: &str, value: Vec<u8>) {
        for customer in customers {
            let reference = reference_key(partition, key);
            if value.is_empty() {
                self.delete_last(customer, reference);
            } else {
                let row = self.row(customer_partition(customer.as_str()), reference, vec![1]);
                let expires_at_ms = row.expires_at_ms.map(|at| at + REFERENCE_GRACE_MS);
                self.phases[0].push(Row { expires_at_ms, ..row });
            }
        }
        self.phases[1].push(self.row(partition.to_owned(), key.to_owned(), value));
    }

    /// Writes all rows.
    ///
    /// # Errors
    /// The store failed. Some rows may have been written.
    pub async fn commit(self) -> Result<(), StoreError> {
        for rows in self.phases.into_iter().filter(|rows| !rows.is_empty()) {
            self.core.store.write_rows(rows, (self.core.clock)().ms()).await?;
        }
        Ok(())
    }

    fn row(&self, partition: String, key: String, value: Vec<u8>) -> Row {
        let expires_at_ms = self.expires_at_ms.filter(|_| !value.is_empty());
        Row { partition, key, version: self.version, value, expires_at_ms }
    }
}

/// The first `limit` rows of a partition whose keys have a prefix.
pub async fn read_prefix(
    core: &Core,
    partition: &str,
    prefix: &str,
    limit: usize,
) -> Result<Vec<Row>, StoreError> {
    let to = format!("{prefix}\u{7f}");
    let mut rows = Vec::<Row>::new();
    loop {
        let from = rows.last().map_or_else(|| prefix.to_owned(), |last| format!("{}\u{1}", last.key));
        let page_size = PAGE_ROWS.min(limit - rows.len());
        let range = RowRange { partition, from: &from, to: Some(&to), descending: false, limit: page_size };
        let page = core.store.rows(range, (core.clock)().ms()).await?;
        let is_last = page.len() < page_size;
        rows.extend(page);
        if is_last || rows.len() == limit {
            return Ok(rows);
        }
    }
}

/// The shared rows that name these customers, in partitions with this prefix.
pub async fn read_shared(core: &Core, ids: &[CustomerId], prefix: &str) -> Result<Vec<Row>, StoreError> {
    let prefix = format!("{REFERENCE_PREFIX}{prefix}");
    let mut rows = Vec::new();
    for id in ids {
        let references = read_prefix(core, &customer_partition(id.as_str()), &prefix, usize::MAX).await?;
        for (partition, key) in references.iter().filter_map(target_of) {
            rows.extend(core.store.rows(RowRange::single(partition, key), (core.clock)().ms()).await?);
        }
    }
    Ok(rows)
}

/// Deletes the rows of these ids, and the shared rows that name them.
///
/// # Errors
/// The store failed. A retry completes the erasure.
pub async fn erase(core: &Core, ids: &[CustomerId]) -> Result<(), StoreError> {
    let erase_one = async |id: &CustomerId| {
        let partition = customer_partition(id.as_str());
        let rows = read_prefix(core, &partition, "", usize::MAX).await?;
        let Some(newest) = rows.iter().map(|row| row.version).max() else { return Ok(()) };
        delete_targets(core, &rows).await?;
        core.store.delete_partition(&partition, next_version(core, newest)).await
    };
    try_join_all(ids.iter().map(erase_one)).await.map(drop)
}

/// Like [`erase`], but keeps the shared rows in partitions with this prefix.
pub async fn erase_except(core: &Core, id: &CustomerId, kept_prefix: &str) -> Result<(), StoreError> {
    let mut rows = read_prefix(core, &customer_partition(id.as_str()), "", usize::MAX).await?;
    rows.retain(|row| target_of(row).is_none_or(|(partition, _)| !partition.starts_with(kept_prefix)));
    delete_targets(core, &rows).await?;
    core.store.write_rows(rows.into_iter().map(deletion).collect(), (core.clock)().ms()).await
}

/// Deletes the shared rows that the references among these rows point to.
async fn delete_targets(core: &Core, rows: &[Row]) -> Result<(), StoreError> {
    let deletion = |reference: &Row| {
        let (partition, key) = target_of(reference)?;
        let partition = partition.to_owned();
        let key = key.to_owned();
        let version = reference.version + 1;
        Some(Row { partition, key, version, value: Vec::new(), expires_at_ms: None })
    };
    let deletions: Vec<Row> = rows.iter().filter_map(deletion).collect();
    if deletions.is_empty() { Ok(()) } else { core.store.write_rows(deletions, (core.clock)().ms()).await }
}

/// Hashes personal data for use in a key or partition name, since those survive deletion in tombstones.
pub fn digest(text: &str) -> String {
    hex::encode(&aws_lc_rs::digest::digest(&SHA256, text.as_bytes()).as_ref()[..16])
}

/// Encodes a row's value as JSON.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("plain data")
}

/// The inverse of [`encode`].
pub fn decode<T: DeserializeOwned>(row: &Row) -> Result<T, StoreError> {
    serde_json::from_slice(&row.value).map_err(|error| unreadable(&row.key, &error.to_string()))
}

/// A one-time migration from an earlier release's shared documents to rows. It runs before a node first reads or erases those rows.
pub struct RowMigration {
    /// The key of the record that marks completion.
    marker: &'static str,
    done: OnceCell<()>,
}

impl RowMigration {
    pub fn new(marker: &'static str) -> Self {
        RowMigration { marker, done: OnceCell::new() }
    }

    /// Runs `work` unless some node has completed it. Several nodes may run it at once.
    pub async fn ensure(
        &self,
        core: &Core,
        work: fn(&Core) -> LocalBoxFuture<'_, Result<(), Problem>>,
    ) -> Result<(), Problem> {
        let run = async || {
            if core.store.value(self.marker).await?.is_none() {
                work(core).await?;
                core.store.compare_and_set(self.marker, None, "done").await?;
            }
            Ok::<_, Problem>(())
        };
        self.done.get_or_try_init(run).await.copied()
    }
}

/// The row that deletes a stored one. Raises the version by exactly one, so that a concurrent write survives.
pub fn deletion(row: Row) -> Row {
    Row { version: row.version + 1, value: Vec::new(), expires_at_ms: None, ..row }
}

fn next_version(core: &Core, last_version: i64) -> i64 {
    core.row_versions.next((core.clock)().ms(), last_version)
}

fn target_of(reference: &Row) -> Option<(&str, &str)> {
    reference.key.strip_prefix(REFERENCE_PREFIX)?.rsplit_once('\t')
}
