//! Where entries are stored: plain rows that expire.
//!
//! An entry is a row in the partition of its five minutes (its *slot*), and another in that of its customer's pseudonym. An index lists
//! the slots that have entries, so a quiet year is read in a moment.

use super::AuditFilter;
use futures_util::future::try_join_all;
use node_api::audit::AuditEntry;
use node_runtime::store::kv::unreadable;
use node_runtime::store::partial;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError};

/// A slot has 100,000 rows at 330 entries a second. Part of the stored format, like the next.
const SLOT_MS: i64 = 5 * MINUTE_MS;
/// The time that a partition of the index covers: 52,000 slots.
const INDEX_MS: i64 = 180 * DAY_MS;
/// Digits of the milliseconds with which an id begins: enough until the year 2286.
const TIME_DIGITS: usize = 13;
/// Rows of a partition that are read at once when some may not be wanted.
const ROWS_AT_ONCE: usize = 500;

/// The rows of all nodes.
#[derive(Clone)]
pub(super) struct AuditRows {
    pub store: Arc<dyn Store>,
    /// How long an entry is kept.
    pub kept_ms: i64,
}

impl AuditRows {
    /// Stores entries that have ids and pseudonyms. Safe to repeat.
    pub async fn write(&self, entries: &[AuditEntry], now_ms: i64) -> Result<(), StoreError> {
        let (mut rows, mut slots) = (Vec::new(), std::collections::BTreeSet::new());
        let row = |partition, key, value, ms: i64| Row {
            partition,
            key,
            version: 1,
            value,
            expires_at_ms: Some(ms + self.kept_ms),
        };
        for entry in entries {
            let ms = time_of(&entry.id).unwrap_or(entry.at.0.ms());
            let value = serde_json::to_vec(entry).map_err(|error| StoreError::Corrupt(error.to_string()))?;
            let slot = ms - ms % SLOT_MS;
            for partition in entry.customer.as_deref().map(of_customer).into_iter().chain([of_slot(slot)]) {
                rows.push(row(partition, entry.id.clone(), value.clone(), ms));
            }
            if slots.insert(slot) {
                rows.push(row(of_index(slot), place_of(slot), vec![1], slot + SLOT_MS));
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
        let (from, to) = (place_of(start_ms - start_ms % SLOT_MS), place_of(end_ms));
        let mut slots = Vec::new();
        for part in (start_ms / INDEX_MS..=end_ms / INDEX_MS).rev() {
            let (partition, limit) = (of_index(part * INDEX_MS), count - slots.len());
            let range =
                RowRange { partition: &partition, from: &from, to: Some(&to), descending: true, limit };
            slots.extend(self.store.rows(range, now_ms).await?.iter().filter_map(|row| time_of(&row.key)));
            if slots.len() == count {
                break;
            }
        }
        Ok(slots)
    }

    /// Of each partition, the newest `count` entries that the filter wants.
    pub async fn newest(
        &self,
        partitions: &[String],
        filter: &AuditFilter,
        count: usize,
        now_ms: i64,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        let reads = partitions.iter().map(|partition| self.newest_of(partition, filter, count, now_ms));
        Ok(try_join_all(reads).await?.concat())
    }

    async fn newest_of(
        &self,
        partition: &str,
        filter: &AuditFilter,
        count: usize,
        now_ms: i64,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        let (from, mut to) = filter.ids();
        let skips_rows = filter.who.is_some() || filter.operations.is_some();
        let (mut found, limit) = (Vec::new(), if skips_rows { ROWS_AT_ONCE } else { count });
        while found.len() < count {
            let range = RowRange { partition, from: &from, to: to.as_deref(), descending: true, limit };
            let mut rows = self.store.rows(range, now_ms).await?;
            for row in &rows {
                let entry = serde_json::from_slice::<AuditEntry>(&row.value)
                    .map_err(|error| unreadable(&row.key, &error.to_string()));
                found.extend(partial::skip_unreadable(entry)?.filter(|entry| filter.accepts(entry)));
            }
            if rows.len() < limit {
                break;
            }
            to = rows.pop().map(|row| row.key);
        }
        Ok(found)
    }
}

pub(super) fn of_slot(slot_ms: i64) -> String {
    format!("audit/slot/{slot_ms}")
}

pub(super) fn of_customer(pseudonym: &str) -> String {
    format!("audit/customer/{pseudonym}")
}

fn of_index(ms: i64) -> String {
    format!("audit/index/{}", ms / INDEX_MS)
}

/// The text that sorts before the ids of all entries of this moment.
pub(super) fn place_of(ms: i64) -> String {
    format!("{:0TIME_DIGITS$}", ms.max(0))
}

/// The moment with which an id or a cursor begins.
pub(super) fn time_of(place: &str) -> Option<i64> {
    place.get(..TIME_DIGITS)?.parse().ok()
}
