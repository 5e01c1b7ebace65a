//! Stores audit entries as plain rows that expire.
//!
//! An entry is a row in the partition of its five-minute *slot*, and another in that of its customer's pseudonym. An index lists the
//! non-empty slots, so that long quiet periods are skipped quickly.

use super::AuditFilter;
use futures_util::future::try_join_all;
use node_api::audit::AuditEntry;
use node_runtime::store::kv::unreadable;
use node_runtime::store::partial;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError};

/// A slot has 100,000 rows at 330 entries a second. Part of the stored format, as is `INDEX_MS`.
const SLOT_MS: i64 = 5 * MINUTE_MS;
/// The time that a partition of the index covers: 52,000 slots.
const INDEX_MS: i64 = 180 * DAY_MS;
/// Digits of the milliseconds with which an id begins: enough until the year 2286.
const TIME_DIGITS: usize = 13;
/// The page size for reading a partition when the filter may skip rows.
const FILTERED_PAGE_ROWS: usize = 500;

/// The rows of all nodes.
#[derive(Clone)]
pub(super) struct AuditRows {
    pub store: Arc<dyn Store>,
    pub retention_ms: i64,
}

impl AuditRows {
    /// Stores entries that have ids and pseudonyms. Safe to repeat.
    pub async fn write(&self, entries: &[AuditEntry], now_ms: i64) -> Result<(), StoreError> {
        let mut rows = Vec::new();
        let mut slots = std::collections::BTreeSet::new();
        let row = |partition, key, value, ms: i64| Row {
            partition,
            key,
            version: 1,
            value,
            expires_at_ms: Some(ms + self.retention_ms),
        };
        for entry in entries {
            let ms = parse_time_prefix(&entry.id).unwrap_or(entry.at.0.ms());
            let value = serde_json::to_vec(entry).map_err(|error| StoreError::Corrupt(error.to_string()))?;
            let slot = ms - ms % SLOT_MS;
            for partition in
                entry.customer.as_deref().map(customer_partition).into_iter().chain([slot_partition(slot)])
            {
                rows.push(row(partition, entry.id.clone(), value.clone(), ms));
            }
            if slots.insert(slot) {
                rows.push(row(index_partition(slot), time_prefix(slot), vec![1], slot + SLOT_MS));
            }
        }
        self.store.write_rows(rows, now_ms).await
    }

    /// The last `count` slots with entries that begin before `end_ms` and end after `start_ms`, newest first.
    pub async fn slots(
        &self,
        (start_ms, end_ms): (i64, i64),
        count: usize,
        now_ms: i64,
    ) -> Result<Vec<i64>, StoreError> {
        let from = time_prefix(start_ms - start_ms % SLOT_MS);
        let to = time_prefix(end_ms);
        let mut slots = Vec::new();
        for partition_ix in (start_ms / INDEX_MS..=end_ms / INDEX_MS).rev() {
            let partition = index_partition(partition_ix * INDEX_MS);
            let limit = count - slots.len();
            let range =
                RowRange { partition: &partition, from: &from, to: Some(&to), descending: true, limit };
            slots.extend(
                self.store.rows(range, now_ms).await?.iter().filter_map(|row| parse_time_prefix(&row.key)),
            );
            if slots.len() == count {
                break;
            }
        }
        Ok(slots)
    }

    /// The newest `count` matching entries of each partition.
    pub async fn newest(
        &self,
        partitions: &[String],
        filter: &AuditFilter,
        count: usize,
        now_ms: i64,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        let reads =
            partitions.iter().map(|partition| self.newest_in_partition(partition, filter, count, now_ms));
        Ok(try_join_all(reads).await?.concat())
    }

    async fn newest_in_partition(
        &self,
        partition: &str,
        filter: &AuditFilter,
        count: usize,
        now_ms: i64,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        let (from, mut to) = filter.id_range();
        let skips_rows = filter.actor.is_some() || filter.operations.is_some();
        let mut entries = Vec::new();
        let limit = if skips_rows { FILTERED_PAGE_ROWS } else { count };
        while entries.len() < count {
            let range = RowRange { partition, from: &from, to: to.as_deref(), descending: true, limit };
            let mut rows = self.store.rows(range, now_ms).await?;
            for row in &rows {
                let entry = serde_json::from_slice::<AuditEntry>(&row.value)
                    .map_err(|error| unreadable(&row.key, &error.to_string()));
                entries.extend(partial::skip_unreadable(entry)?.filter(|entry| filter.accepts(entry)));
            }
            if rows.len() < limit {
                break;
            }
            to = rows.pop().map(|row| row.key);
        }
        Ok(entries)
    }
}

pub(super) fn slot_partition(slot_ms: i64) -> String {
    format!("audit/slot/{slot_ms}")
}

pub(super) fn customer_partition(pseudonym: &str) -> String {
    format!("audit/customer/{pseudonym}")
}

fn index_partition(ms: i64) -> String {
    format!("audit/index/{}", ms / INDEX_MS)
}

/// The id prefix for a timestamp, which sorts before all ids with that timestamp.
pub(super) fn time_prefix(ms: i64) -> String {
    format!("{:0TIME_DIGITS$}", ms.max(0))
}

/// Parses the timestamp prefix of an id or cursor.
pub(super) fn parse_time_prefix(id: &str) -> Option<i64> {
    id.get(..TIME_DIGITS)?.parse().ok()
}
