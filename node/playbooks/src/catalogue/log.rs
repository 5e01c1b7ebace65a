//! How the catalogue is stored: a log of changes and snapshots in plain rows, and one record that names the last change.
//!
//! A change is written under a random name, and becomes catalogue version N by a compare-and-set of that record, the *head*. Before that,
//! its writer appends change N-1 to the log. This module does not interpret changes.

use super::corruption_error;
use super::version::{CatalogueEntry, CatalogueVersion};
use actors::serving::options::Clock;
use futures_util::future::try_join_all;
use node_runtime::blocking::spawn_blocking;
use node_runtime::random::random;
use node_runtime::store::kv::{Document, Format, Revision};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError};

pub const HEAD_KEY: &str = "catalogue-head";
/// The partition that lists the snapshots.
const SNAPSHOTS: &str = "catalogue/snapshots";
/// Rows per partition, for the log and for a batch's entries respectively. Both are part of the stored format.
const LOG_PARTITION_ROWS: u64 = 10_000;
const ENTRY_PARTITION_ROWS: u64 = 100;
/// A new row is started once the current one reaches this size.
const ROW_BYTES: usize = 32 << 10;
/// Changes that are read concurrently.
const READ_CONCURRENCY: u64 = 32;
/// A snapshot is due after this many changes, or one for every [`ENTRIES_PER_CHANGE`] resources if that is more.
const SNAPSHOT_AFTER: u64 = 64;
const ENTRIES_PER_CHANGE: u64 = 16;

/// Refers to the stored entries of one change or one snapshot.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Batch {
    /// The resulting catalogue version.
    pub number: u64,
    name: String,
    rows: u64,
}

#[derive(Serialize, Deserialize)]
struct Snapshot {
    batch: Batch,
    sale_number: u64,
    at_ms: i64,
}

/// The catalogue's persistent change log.
pub(crate) struct Log {
    pub store: Arc<dyn Store>,
    pub clock: Clock,
}

impl Log {
    /// The last change.
    pub async fn head(&self) -> Result<(Batch, Revision), StoreError> {
        let (mut head, mut revision) = self.head_record().read().await?;
        if head.is_none() {
            self.migrate().await?;
            (head, revision) = self.head_record().read().await?;
        }
        Ok((head.unwrap_or_default(), revision))
    }

    /// Commits the version after `head`. Returns false if another node did so first.
    pub async fn append(
        &self,
        (head, mut revision): (Batch, Revision),
        entries: Vec<Arc<CatalogueEntry>>,
    ) -> Result<bool, StoreError> {
        let name = format!("{:032x}", u128::from_le_bytes(random().map_err(StoreError::Unavailable)?));
        let batch = self.write(head.number + 1, name, entries).await?;
        if head.number > 0 {
            self.put(log_partition(head.number), head.number, &head).await?;
        }
        let is_committed = self.head_record().replace(&mut revision, &batch).await?;
        if !is_committed {
            self.delete(&batch).await?;
        }
        Ok(is_committed)
    }

    /// Advances `version` to number `last`, using a snapshot where that is shorter. Returns false if the log no longer has the changes.
    pub async fn read_to(
        &self,
        version: &mut Arc<CatalogueVersion>,
        last: u64,
        head: &Batch,
    ) -> Result<bool, StoreError> {
        if last > version.number() + 1 {
            let from = row_key(version.number() + 2);
            let to = row_key(last + 1);
            let range =
                RowRange { partition: SNAPSHOTS, from: &from, to: Some(&to), descending: true, limit: 1 };
            if let Some(snapshot) = self.get::<Snapshot>(range).await?.pop() {
                *version = self.restore(&snapshot).await?;
            }
        }
        while version.number() < last {
            let first = version.number() + 1;
            let end = (last + 1)
                .min(first + READ_CONCURRENCY)
                .min((first / LOG_PARTITION_ROWS + 1) * LOG_PARTITION_ROWS)
                .min(head.number);
            let changes =
                if first == head.number { vec![head.clone()] } else { self.changes(first, end).await? };
            if changes.is_empty()
                || !changes.iter().zip(first..).all(|(change, number)| change.number == number)
            {
                return Ok(false);
            }
            for entries in try_join_all(changes.iter().map(|change| self.read(change))).await? {
                Arc::make_mut(version).advance(entries);
            }
        }
        Ok(true)
    }

    /// The first snapshot at or after version `number`, if nothing has gone on or off sale in between.
    pub async fn snapshot_at_sale_number(
        &self,
        number: u64,
    ) -> Result<Option<Arc<CatalogueVersion>>, StoreError> {
        let from = row_key(number);
        match self
            .get::<Snapshot>(RowRange { from: &from, limit: 1, ..RowRange::all(SNAPSHOTS) })
            .await?
            .pop()
        {
            Some(snapshot) if snapshot.sale_number == number => Ok(Some(self.restore(&snapshot).await?)),
            _ => Ok(None),
        }
    }

    /// Writes a snapshot of the latest version if one is due, and deletes everything before the last snapshot that is older than
    /// `retention_ms`.
    pub async fn compact(&self, version: &CatalogueVersion, retention_ms: i64) -> Result<(), StoreError> {
        let now_ms = (self.clock)().ms();
        let number = version.number();
        let snapshots: Vec<Snapshot> = self.get(RowRange::all(SNAPSHOTS)).await?;
        let due_after = SNAPSHOT_AFTER.max(version.all_entries().count() as u64 / ENTRIES_PER_CHANGE);
        if number >= snapshots.last().map_or(0, |last| last.batch.number) + due_after {
            let batch = self
                .write(number, format!("snapshot-{number}"), version.all_entries().cloned().collect())
                .await?;
            let snapshot = Snapshot { batch, sale_number: version.sale_number(), at_ms: now_ms };
            self.put(SNAPSHOTS.to_owned(), number, &snapshot).await?;
        }
        let Some(base) = snapshots.iter().rposition(|snapshot| snapshot.at_ms + retention_ms < now_ms) else {
            return Ok(());
        };
        // The base's own change may be the head, so it stays.
        let end = snapshots[base].batch.number;
        for partition_ix in 0..=end / LOG_PARTITION_ROWS {
            for change in self.changes(partition_ix * LOG_PARTITION_ROWS, end).await? {
                self.delete(&change).await?;
                self.remove(log_partition(change.number), change.number).await?;
            }
        }
        for old in &snapshots[..base] {
            self.delete(&old.batch).await?;
            self.remove(SNAPSHOTS.to_owned(), old.batch.number).await?;
        }
        Ok(())
    }

    /// After a restore, points the head at the last version that the rows contain, in case it is older or newer than they are.
    pub async fn reconcile(&self) -> Result<(), StoreError> {
        let (head, mut revision) = self.head().await?;
        let snapshots: Vec<Snapshot> = self.get(RowRange::all(SNAPSHOTS)).await?;
        let mut candidates: Vec<Batch> = snapshots.into_iter().map(|snapshot| snapshot.batch).collect();
        for partition_ix in 0..=head.number / LOG_PARTITION_ROWS + 1 {
            candidates.extend(
                self.changes(partition_ix * LOG_PARTITION_ROWS, (partition_ix + 1) * LOG_PARTITION_ROWS)
                    .await?,
            );
        }
        candidates.extend([Batch::default(), head.clone()]);
        candidates.sort_by_key(|candidate| candidate.number);
        for candidate in candidates.into_iter().rev() {
            match self.read_to(&mut Arc::default(), candidate.number, &candidate).await {
                Ok(true) if candidate == head => break,
                Ok(true) => return self.head_record().replace(&mut revision, &candidate).await.map(drop),
                Ok(false) | Err(StoreError::Corrupt(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Migrates the numbered records of release 0.1 to rows. Safe to run on several nodes at once, because only the node that writes the
    /// head deletes the records.
    async fn migrate(&self) -> Result<(), StoreError> {
        let record =
            |number: u64| Document::with_format(&*self.store, &format!("catalogue/{number}"), Format::TEXT);
        let mut head = Batch::default();
        while let Some(text) = record(head.number + 1).get().await? {
            let entries: Vec<CatalogueEntry> = serde_json::from_str(&text).map_err(corruption_error)?;
            let number = head.number + 1;
            let entries = entries.into_iter().map(Arc::new).collect();
            head = self.write(number, format!("change-{number}"), entries).await?;
            self.put(log_partition(number), number, &head).await?;
        }
        if head.number > 0 && self.head_record().replace(&mut Revision::default(), &head).await? {
            for number in 1..=head.number {
                record(number).delete().await?;
            }
        }
        Ok(())
    }

    fn head_record(&self) -> Document<'_, Batch> {
        Document::new(&*self.store, HEAD_KEY)
    }

    /// The changes in `first..end` that are in the partition of `first`.
    async fn changes(&self, first: u64, end: u64) -> Result<Vec<Batch>, StoreError> {
        let partition = log_partition(first);
        let from = row_key(first);
        let to = row_key(end);
        self.get(RowRange { from: &from, to: Some(&to), ..RowRange::all(&partition) }).await
    }

    async fn restore(&self, snapshot: &Snapshot) -> Result<Arc<CatalogueVersion>, StoreError> {
        let entries = self.read(&snapshot.batch).await?;
        Ok(Arc::new(CatalogueVersion::restore(snapshot.batch.number, snapshot.sale_number, entries)))
    }

    /// Stores entries as lines of JSON.
    async fn write(
        &self,
        number: u64,
        name: String,
        entries: Vec<Arc<CatalogueEntry>>,
    ) -> Result<Batch, StoreError> {
        let encode = move || {
            let mut values = vec![Vec::new()];
            for entry in entries {
                let mut value = values.pop_if(|last| last.len() < ROW_BYTES).unwrap_or_default();
                serde_json::to_writer(&mut value, &*entry)?;
                value.push(b'\n');
                values.push(value);
            }
            values.retain(|value| !value.is_empty());
            Ok::<_, serde_json::Error>(values)
        };
        let values = spawn_blocking(encode).await.map_err(corruption_error)?.map_err(corruption_error)?;
        let batch = Batch { number, name, rows: values.len() as u64 };
        let rows = (0..)
            .zip(values)
            .map(|(index, value)| row(batch.partition(index / ENTRY_PARTITION_ROWS), index, WRITTEN, value));
        self.store.write_rows(rows.collect(), (self.clock)().ms()).await?;
        Ok(batch)
    }

    async fn read(&self, batch: &Batch) -> Result<Vec<Arc<CatalogueEntry>>, StoreError> {
        let mut entries = Vec::new();
        let mut count = 0;
        for partition_ix in 0..batch.rows.div_ceil(ENTRY_PARTITION_ROWS) {
            let rows =
                self.store.rows(RowRange::all(&batch.partition(partition_ix)), (self.clock)().ms()).await?;
            count += rows.len() as u64;
            let decode = move || {
                let lines =
                    rows.iter().flat_map(|row| serde_json::Deserializer::from_slice(&row.value).into_iter());
                lines.map(|entry| entry.map(Arc::new)).collect::<Result<Vec<Arc<CatalogueEntry>>, _>>()
            };
            entries
                .extend(spawn_blocking(decode).await.map_err(corruption_error)?.map_err(corruption_error)?);
        }
        if count == batch.rows {
            Ok(entries)
        } else {
            Err(corruption_error(format!("{} lacks rows", batch.number)))
        }
    }

    async fn delete(&self, batch: &Batch) -> Result<(), StoreError> {
        for partition_ix in 0..batch.rows.div_ceil(ENTRY_PARTITION_ROWS) {
            self.store.delete_partition(&batch.partition(partition_ix), DELETED).await?;
        }
        Ok(())
    }

    async fn get<T: DeserializeOwned>(&self, range: RowRange<'_>) -> Result<Vec<T>, StoreError> {
        let rows = self.store.rows(range, (self.clock)().ms()).await?;
        rows.iter().map(|row| serde_json::from_slice(&row.value).map_err(corruption_error)).collect()
    }

    async fn put(
        &self,
        partition: String,
        number: u64,
        value: &(impl Serialize + Sync),
    ) -> Result<(), StoreError> {
        let value = serde_json::to_vec(value).map_err(corruption_error)?;
        self.store.write_rows(vec![row(partition, number, WRITTEN, value)], (self.clock)().ms()).await
    }

    async fn remove(&self, partition: String, number: u64) -> Result<(), StoreError> {
        self.store.write_rows(vec![row(partition, number, DELETED, Vec::new())], (self.clock)().ms()).await
    }
}

impl Batch {
    fn partition(&self, partition_ix: u64) -> String {
        format!("catalogue/entries/{}/{partition_ix}", self.name)
    }
}

/// Row versions. Each row is written once and later deleted, so two versions suffice.
const WRITTEN: i64 = 1;
const DELETED: i64 = 2;

fn row(partition: String, number: u64, version: i64, value: Vec<u8>) -> Row {
    Row { partition, key: row_key(number), version, value, expires_at_ms: None }
}

fn log_partition(number: u64) -> String {
    format!("catalogue/log/{}", number / LOG_PARTITION_ROWS)
}

fn row_key(number: u64) -> String {
    format!("{number:020}")
}
