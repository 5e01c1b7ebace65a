//! Plain rows over CQL: writes that the server orders by their timestamps, and one batch per partition.

use super::{Scylla, key_value, outcome};
use crate::row_store::atomic_groups;
use crate::{Row, RowRange, RowStore, StoreError};
use async_trait::async_trait;
use futures_util::future::try_join_all;
use scylla::statement::prepared::PreparedStatement;
use scylla::value::CqlValue;

/// Concurrent requests per call: enough to keep the servers busy without crowding out turns.
const CONCURRENT_WRITES: usize = 32;
const ROWS_PER_READ: usize = 2_000;
/// The expiry stored for a row without one. A null would write a tombstone, and an unset column would keep an earlier expiry.
const NEVER: i64 = i64::MAX;

impl Scylla {
    fn row_change(&self, row: &Row, now_ms: i64) -> (&PreparedStatement, Vec<Option<CqlValue>>) {
        let [partition, key] = [&row.partition, &row.key].map(|text| Some(CqlValue::Text(text.clone())));
        let version = Some(CqlValue::BigInt(row.version));
        if row.value.is_empty() {
            return (&self.statements.delete_plain_row, vec![version, partition, key]);
        }
        let ttl_s = row.expires_at_ms.map_or(0, |at_ms| self.clock.ttl_for_ms(at_ms.saturating_sub(now_ms)));
        let value = CqlValue::Blob(row.value.clone());
        let expires_at = Some(CqlValue::BigInt(row.expires_at_ms.unwrap_or(NEVER)));
        let values = vec![version, Some(CqlValue::Int(ttl_s)), Some(value), expires_at, partition, key];
        (&self.statements.put_plain_row, values)
    }

    async fn write_group(&self, rows: &[Row], now_ms: i64) -> Result<(), StoreError> {
        let (statements, values): (Vec<_>, Vec<_>) =
            rows.iter().map(|row| self.row_change(row, now_ms)).unzip();
        let _permit = self.client.permit().await?;
        self.client.write_all(&statements, &values).await
    }
}

#[async_trait]
impl RowStore for Scylla {
    async fn rows(&self, range: RowRange<'_>, now_ms: i64) -> Result<Vec<Row>, StoreError> {
        let statement = if range.descending {
            &self.statements.plain_rows_descending
        } else {
            &self.statements.plain_rows
        };
        let (mut start, mut end) = range.bounds();
        let mut rows = Vec::new();
        while rows.len() < range.limit && start < end {
            let limit = (range.limit - rows.len()).min(ROWS_PER_READ);
            let response = self.client.read(statement, (range.partition, &start, &end, limit as i32)).await?;
            for columns in response.rows().map_err(|error| outcome::decode_error(&error))? {
                let (key, version, value, expires_at_ms): (
                    String,
                    Option<i64>,
                    Option<Vec<u8>>,
                    Option<i64>,
                ) = columns.map_err(|error| outcome::decode_error(&error))?;
                if range.descending {
                    end.clone_from(&key);
                } else {
                    start = format!("{key}\0");
                }
                let Some((version, value)) = version.zip(value) else { continue };
                let expires_at_ms = expires_at_ms.filter(|at_ms| *at_ms != NEVER);
                let row = Row { partition: range.partition.into(), key, version, value, expires_at_ms };
                rows.extend((!row.is_expired(now_ms)).then_some(row));
            }
            if response.rows_num() < limit {
                break;
            }
        }
        Ok(rows)
    }

    async fn write_rows(&self, mut rows: Vec<Row>, now_ms: i64) -> Result<(), StoreError> {
        let groups: Vec<&[Row]> = atomic_groups(&mut rows).collect();
        for batch in groups.chunks(CONCURRENT_WRITES) {
            let writes: Vec<_> = batch.iter().map(|group| self.write_group(group, now_ms)).collect();
            try_join_all(writes).await?;
        }
        Ok(())
    }

    async fn delete_partition(&self, partition: &str, version: i64) -> Result<(), StoreError> {
        self.client.write(&self.statements.delete_partition, (version, partition)).await
    }

    async fn scan_partitions(&self, after: Option<&str>, limit: usize) -> Result<Vec<String>, StoreError> {
        let limit = i32::try_from(limit).unwrap_or(i32::MAX);
        key_value::parse_keys(&match after {
            None => self.client.read(&self.statements.first_partitions, (limit,)).await?,
            Some(partition) => self.client.read(&self.statements.next_partitions, (partition, limit)).await?,
        })
    }
}
