//! Key-value records over CQL, written by lightweight transactions.
//!
//! The records of a collection are spread over [`BUCKETS`] partitions, each sorted by key. A prefix scan merges one slice of each,
//! and reads nothing of other collections. Every other record is a partition of its own.

use super::Scylla;
use super::rows::Rows;
use crate::key_value::{collection, scan_start};
use crate::{KeyValueStore, Record, RecordWrite, StoreError};
use async_trait::async_trait;
use futures_util::future::try_join_all;
use scylla::statement::prepared::PreparedStatement;
use xxhash_rust::xxh3::xxh3_64;

/// Partitions per collection: more reduce transaction contention, but a scan must read all of them. Part of the stored format.
const BUCKETS: u64 = 16;

pub(super) fn partition(key: &str) -> String {
    collection(key).map_or_else(|| key.to_owned(), |name| bucket(name, xxh3_64(key.as_bytes()) % BUCKETS))
}

fn bucket(collection: &str, number: u64) -> String {
    format!("/{collection}/{number}")
}

pub(super) fn parse_keys(response: &Rows) -> Result<Vec<String>, StoreError> {
    response.decode_with(|(key,): (String,)| key)
}

impl Scylla {
    async fn read_record(
        &self,
        statement: &PreparedStatement,
        key: &str,
    ) -> Result<Option<Record>, StoreError> {
        let response = self.client.read(statement, (partition(key), key)).await?;
        let row = response.maybe_first_row::<(String, Option<i64>)>()?;
        Ok(row.map(|(value, expires_at_ms)| Record { value, expires_at_ms }))
    }

    async fn keys_from(&self, partition: String, start: &str, limit: i32) -> Result<Vec<String>, StoreError> {
        parse_keys(&self.client.read(&self.statements.record_keys, (partition, start, limit)).await?)
    }

    /// Scans the whole table in token order: the rest of the partition of `after`, or else the following partitions.
    async fn scan_all_keys(
        &self,
        after: Option<&str>,
        start: &str,
        limit: i32,
    ) -> Result<Vec<String>, StoreError> {
        let Some(partition) = after.map(partition) else {
            return parse_keys(&self.client.read(&self.statements.first_record_keys, (limit,)).await?);
        };
        let rest = self.keys_from(partition.clone(), start, limit).await?;
        if !rest.is_empty() {
            return Ok(rest);
        }
        parse_keys(&self.client.read(&self.statements.next_record_keys, (partition, limit)).await?)
    }
}

#[async_trait]
impl KeyValueStore for Scylla {
    async fn record(&self, key: &str) -> Result<Option<Record>, StoreError> {
        self.read_record(&self.statements.record, key).await
    }

    async fn peek_record(&self, key: &str) -> Result<Option<Record>, StoreError> {
        self.read_record(&self.statements.peek_record, key).await
    }

    async fn write_record(&self, write: RecordWrite<'_>) -> Result<bool, StoreError> {
        let RecordWrite { key, expected, value, ttl } = write;
        let outcome = match value {
            None => {
                self.client
                    .compare_and_set(&self.statements.delete_record, (partition(key), key, expected))
                    .await
            }
            Some(value) => {
                let ttl_s = ttl.map_or(0, |ttl| self.clock.ttl_for_ms(ttl.duration_ms));
                let values =
                    (ttl_s, value, ttl.map(|ttl| ttl.expires_at_ms()), partition(key), key, expected);
                self.client.compare_and_set(&self.statements.put_record, values).await
            }
        };
        self.listener.notify(key, outcome)
    }

    async fn scan_keys(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<String>, StoreError> {
        let start = scan_start(prefix, after)?;
        let rows_max = i32::try_from(limit).unwrap_or(i32::MAX);
        let Some(name) = collection(prefix) else {
            return self.scan_all_keys(after, &start, rows_max).await;
        };
        let slices = (0..BUCKETS).map(|number| self.keys_from(bucket(name, number), &start, rows_max));
        let mut keys = try_join_all(slices).await?.concat();
        keys.retain(|key| key.starts_with(prefix));
        keys.sort_unstable();
        keys.truncate(limit);
        Ok(keys)
    }

    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>) {
        self.listener.set(listener);
    }
}
