//! The timer index: one partition per shard and hour, and a list of each shard's non-empty hours.
//!
//! Every insert lists its hour, and a past hour is unlisted once empty. A race between the two would hide a row, so a lock
//! serialises them; a local lock suffices because a shard has one owner. Rows have fenced timestamps like customers, so a former
//! owner's deletes lose.

use super::Scylla;
use crate::{Fence, StoreError, TimerIndex, TimerRow};
use async_trait::async_trait;
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use scylla::statement::prepared::PreparedStatement;
use scylla::value::CqlValue;
use std::collections::{BTreeSet, HashMap};
use std::ops::RangeInclusive;
use tokio::sync::RwLock;

/// Each partition holds one hour of timers for a shard, which has some ten thousand customers.
const BUCKET_MS: i64 = 3_600_000;
/// The page size for reading a shard's list of hours.
const BUCKETS_PER_PAGE: i32 = 400;
/// Hours read concurrently. A shard that was offline for long has hundreds with only a row or two.
const CONCURRENT_READS: usize = 8;
/// The number of locks that shards are striped over.
const LOCK_STRIPES: usize = 64;
/// The maximum number of deferred removals per shard, which keeps batches small.
const DEFERRED_MAX: usize = 16;

/// Makes inserting a timer and unlisting an hour mutually exclusive.
pub(super) struct HourLocks(Vec<RwLock<()>>);

impl HourLocks {
    pub fn new() -> HourLocks {
        HourLocks((0..LOCK_STRIPES).map(|_| RwLock::default()).collect())
    }

    fn for_shard(&self, shard: u32) -> &RwLock<()> {
        &self.0[shard as usize % LOCK_STRIPES]
    }
}

/// Pending removals by shard, each with its write timestamp. A row that is reinserted meanwhile gets a later timestamp and survives.
pub(super) type DeferredRemovals = Mutex<HashMap<u32, Vec<(TimerRow, i64)>>>;

/// A statement with its values.
type Write<'a> = (&'a PreparedStatement, Vec<CqlValue>);

impl Scylla {
    /// Whether a timer will fire: its row is stored, and its hour is listed.
    pub async fn has_due(&self, row: &TimerRow) -> Result<bool, StoreError> {
        let hour = bucket_of(row.at_ms);
        let response = self.client.read(&self.statements.due_row, Vec::from_iter(key_values(row))).await?;
        Ok(response.rows_num() > 0 && !self.listed_hours(row.shard, hour..=hour).await?.is_empty())
    }

    /// Flushes a customer's deferred removals before an erasure, since timer rows contain the customer id.
    pub(super) async fn flush_deferred_for(&self, customer: &str) -> Result<(), StoreError> {
        let belongs_to_customer = |(row, _): &&(TimerRow, i64)| *row.customer == *customer;
        let shards: BTreeSet<u32> = self
            .timer_removals
            .lock()
            .values()
            .flatten()
            .filter(belongs_to_customer)
            .map(|(row, _)| row.shard)
            .collect();
        for shard in shards {
            self.write_with_deferred(shard, Vec::new()).await?;
        }
        Ok(())
    }

    /// On failure the removals are lost, and their timers fire spuriously after the shard's next read.
    async fn write_with_deferred(&self, shard: u32, writes: Vec<Write<'_>>) -> Result<(), StoreError> {
        let deferred = self.timer_removals.lock().remove(&shard).unwrap_or_default();
        if writes.is_empty() && deferred.is_empty() {
            return Ok(());
        }
        let (mut statements, mut values): (Vec<_>, Vec<_>) = writes.into_iter().unzip();
        for (row, timestamp) in &deferred {
            let (statement, row_values) = self.removal(row, *timestamp);
            statements.push(statement);
            values.push(row_values);
        }
        let _permit = self.client.permit().await?;
        self.client.write_all(&statements, &values).await
    }

    fn removal(&self, row: &TimerRow, timestamp: i64) -> Write<'_> {
        (
            &self.statements.remove_timers,
            [CqlValue::BigInt(timestamp)].into_iter().chain(key_values(row)).collect(),
        )
    }

    /// Reads all listed hours, however old, so that a short result means that there are no more rows. Empty past hours are unlisted, which
    /// keeps the cost proportional to the number of rows.
    ///
    /// Without `until_ms`, reads all hours and unlists none, since only the shard's owner may do that.
    async fn due_rows(
        &self,
        shard: u32,
        until_ms: Option<i64>,
        rows_max: usize,
    ) -> Result<Vec<TimerRow>, StoreError> {
        let is_owner = until_ms.is_some();
        let until_ms = until_ms.unwrap_or(i64::MAX);
        self.write_with_deferred(shard, Vec::new()).await?;
        let last = bucket_of(until_ms);
        let mut due = Vec::new();
        let mut next = i64::MIN;
        while due.len() < rows_max {
            let listed = self.listed_hours(shard, next..=last).await?;
            for hours in listed.chunks(CONCURRENT_READS) {
                let rows_left = rows_max.saturating_sub(due.len());
                if rows_left == 0 {
                    break;
                }
                let rows =
                    hours.iter().map(|(hour, _)| self.timers_in_hour(shard, *hour, until_ms, rows_left));
                for ((hour, listed_at), rows) in hours.iter().zip(try_join_all(rows).await?) {
                    if is_owner && rows.is_empty() && *hour < last {
                        self.unlist_hour(shard, *hour, *listed_at).await?;
                    }
                    due.extend(rows);
                    next = hour + 1;
                }
            }
            if listed.len() < BUCKETS_PER_PAGE as usize {
                break;
            }
        }
        due.truncate(rows_max);
        Ok(due)
    }

    /// Returns the first page of listed hours in a range, each with the timestamp of its listing.
    async fn listed_hours(
        &self,
        shard: u32,
        hours: RangeInclusive<i64>,
    ) -> Result<Vec<(i64, i64)>, StoreError> {
        let values = (shard as i32, hours.start(), hours.end(), BUCKETS_PER_PAGE);
        let response = self.client.read(&self.statements.due_buckets, values).await?;
        response.decode_all()
    }

    async fn timers_in_hour(
        &self,
        shard: u32,
        hour: i64,
        until_ms: i64,
        rows_max: usize,
    ) -> Result<Vec<TimerRow>, StoreError> {
        let limit = i32::try_from(rows_max).unwrap_or(i32::MAX);
        let response = self.client.read(&self.statements.due, (shard as i32, hour, until_ms, limit)).await?;
        response.decode_with(|(at_ms, customer, key): (i64, String, String)| TimerRow {
            shard,
            at_ms,
            customer: customer.into(),
            key,
        })
    }

    /// Unlists an hour if it is still empty. The delete uses the listing's timestamp, so a later listing survives.
    async fn unlist_hour(&self, shard: u32, hour: i64, listed_at: i64) -> Result<(), StoreError> {
        let _exclusive_guard = self.hour_locks.for_shard(shard).write().await;
        if self.timers_in_hour(shard, hour, i64::MAX, 1).await?.is_empty() {
            self.client.write(&self.statements.remove_due_bucket, (listed_at, shard as i32, hour)).await?;
        }
        Ok(())
    }
}

/// A row's primary key.
fn key_values(row: &TimerRow) -> std::array::IntoIter<CqlValue, 5> {
    let hour = CqlValue::BigInt(bucket_of(row.at_ms));
    let at = CqlValue::BigInt(row.at_ms);
    let customer = CqlValue::Text(row.customer.to_string());
    let key = CqlValue::Text(row.key.clone());
    [CqlValue::Int(row.shard as i32), hour, at, customer, key].into_iter()
}

fn bucket_of(at_ms: i64) -> i64 {
    at_ms.div_euclid(BUCKET_MS)
}

/// The shard's key in the write clock.
fn clock_key(shard: u32) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(&shard.to_le_bytes(), 0x0064_7565)
}

#[async_trait]
impl TimerIndex for Scylla {
    /// Sends one request per row, which also lists the row's hour and carries the shard's deferred removals.
    async fn put_timers(&self, fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError> {
        let Some(shard) = rows.first().map(|row| row.shard) else { return Ok(()) };
        let _shared_guard = self.hour_locks.for_shard(shard).read().await;
        for row in &rows {
            let timestamp = CqlValue::BigInt(self.write_clock.next(clock_key(shard), fence)?.micros());
            let put = key_values(row).chain([timestamp.clone()]).collect();
            let listing = key_values(row).take(2).chain([timestamp.clone(), timestamp]).collect();
            let writes = vec![(&self.statements.put_timers, put), (&self.statements.put_due_bucket, listing)];
            self.write_with_deferred(shard, writes).await?;
        }
        Ok(())
    }

    async fn remove_timers(&self, fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError> {
        for row in &rows {
            let timestamp = self.write_clock.next(clock_key(row.shard), fence)?;
            self.write_with_deferred(row.shard, vec![self.removal(row, timestamp.micros())]).await?;
        }
        Ok(())
    }

    fn defer_timer_removal(&self, fence: Fence, mut rows: Vec<TimerRow>) -> Vec<TimerRow> {
        let mut removals = self.timer_removals.lock();
        rows.retain(|row| {
            let deferred = removals.entry(row.shard).or_default();
            let Ok(timestamp) = self.write_clock.next(clock_key(row.shard), fence) else { return true };
            let has_capacity = deferred.len() < DEFERRED_MAX;
            deferred.extend(has_capacity.then(|| (row.clone(), timestamp.micros())));
            !has_capacity
        });
        rows
    }

    async fn due(&self, shard: u32, until_ms: i64, rows_max: usize) -> Result<Vec<TimerRow>, StoreError> {
        self.due_rows(shard, Some(until_ms), rows_max).await
    }

    async fn peek_due(&self, shard: u32) -> Result<Vec<TimerRow>, StoreError> {
        self.due_rows(shard, None, usize::MAX).await
    }

    async fn due_shards(&self, after: Option<u32>, limit: usize) -> Result<Vec<u32>, StoreError> {
        let limit = i32::try_from(limit).unwrap_or(i32::MAX);
        let response = match after {
            None => self.client.read(&self.statements.first_due_shards, (limit,)).await?,
            Some(shard) => self.client.read(&self.statements.next_due_shards, (shard as i32, limit)).await?,
        };
        response.decode_with(|(shard,): (i32,)| shard as u32)
    }
}
