//! How a pool is stored and loaded.
//!
//! Codes are numbered as they are loaded. Plain rows map numbers to codes and back, and one record tracks which numbers are free and which
//! are leased.

use super::STORE_CONCURRENCY;
use super::numbers::RangeSet;
use actors::serving::options::Clock;
use futures_util::future::try_join_all;
use node_runtime::store::kv::{Document, Revision};
use playbook::base::customer_id::CustomerId;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::time::Duration;
use storage::{Row, RowRange, Store, StoreError};
use tokio::time::sleep;

/// The maximum number of codes in a pool. Its index then has 50,000 rows in each partition.
pub const POOL_CODES_MAX: u64 = 50_000_000;
/// The number of partitions of the code index. This and `PARTITION_CODES`, the codes per partition, are part of the stored format.
const INDEX_PARTITIONS: u64 = 1_024;
const PARTITION_CODES: u64 = 50_000;
/// Only one load runs at a time. A load that has not finished after this time counts as failed.
const LOAD_TIMEOUT_MS: i64 = 120_000;
/// The number of polls, and the interval between them, while a load waits for another.
const LOAD_WAITS: (u32, Duration) = (100, Duration::from_millis(200));
/// The number of chunks of release 0.1 that are migrated in one write.
const LEGACY_CHUNKS_PER_WRITE: usize = 250;
const LEGACY_CODES_PER_CHUNK: u64 = 200;

/// How full a pool is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PoolLevel {
    /// The total number of codes ever added.
    pub codes: u64,
    /// The number of codes issued.
    pub issued: u64,
}

impl PoolLevel {
    /// The number of codes that can still be issued.
    pub fn remaining(self) -> u64 {
        self.codes.saturating_sub(self.issued)
    }
}

/// The result of adding codes to a pool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AddedCodes {
    /// The number of new codes.
    pub added: u64,
    /// Codes that the pool already had, or that were repeated in the request.
    pub duplicates: u64,
}

/// An error in adding codes to a pool.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddCodesError {
    /// The pool would hold more than [`POOL_CODES_MAX`]. Nothing was added.
    #[error("the pool is full")]
    Full,
    /// The store failed, or another load is running. The same codes can be sent again.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The record of a pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PoolState {
    pub codes: u64,
    pub free: RangeSet,
    pub leases: Vec<Lease>,
    /// The first number that no load has reserved.
    next: u64,
    /// The numbers reserved by the running load and by failed ones. Rows with these numbers are ignored.
    uncommitted: RangeSet,
    loading_since_ms: Option<i64>,
}

/// Codes that are reserved for one node to issue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lease {
    pub node: String,
    pub since_ms: i64,
    pub numbers: RangeSet,
}

impl PoolState {
    pub fn level(&self) -> PoolLevel {
        let remaining = self.free.len() + self.leases.iter().map(|lease| lease.numbers.len()).sum::<u64>();
        PoolLevel { codes: self.codes, issued: self.codes.saturating_sub(remaining) }
    }
}

/// One pool in the store.
pub(super) struct StoredPool<'a> {
    pub store: &'a dyn Store,
    pub pool: &'a str,
    pub clock: &'a Clock,
}

impl StoredPool<'_> {
    pub fn document(&self) -> Document<'_, PoolState> {
        Document::new(self.store, &format!("vouchers/{}", self.pool))
    }

    /// The tab is a safe separator, because neither pool ids nor codes have control characters.
    pub fn claim_key(&self, code: &str) -> String {
        format!("voucher-claims/{}\t{code}", self.pool)
    }

    /// Reads the code of each number.
    pub async fn codes(&self, numbers: &RangeSet) -> Result<Vec<(u64, String)>, StoreError> {
        let mut codes = Vec::new();
        for mut range in numbers.ranges() {
            while !range.is_empty() {
                let end = range.end.min((range.start / PARTITION_CODES + 1) * PARTITION_CODES);
                let partition = self.codes_partition(range.start);
                let from = row_key(range.start);
                let to = row_key(end);
                let row_range = RowRange { from: &from, to: Some(&to), ..RowRange::all(&partition) };
                let rows = self.store.rows(row_range, (self.clock)().ms()).await?;
                if rows.len() as u64 != end - range.start {
                    return Err(StoreError::Corrupt(format!("{partition} lacks codes from {from} to {to}")));
                }
                let texts = rows.iter().map(|row| String::from_utf8_lossy(&row.value).into_owned());
                codes.extend((range.start..end).zip(texts));
                range.start = end;
            }
        }
        Ok(codes)
    }

    /// The number of each of these codes, if it has one.
    pub async fn look_up_numbers(&self, codes: &[String]) -> Result<Vec<Option<u64>>, StoreError> {
        let number_of = async |code: &String| {
            let partition = self.index_partition(code);
            let rows = self.store.rows(RowRange::single(&partition, code), (self.clock)().ms()).await?;
            Ok::<_, StoreError>(rows.first().and_then(|row| str::from_utf8(&row.value).ok()?.parse().ok()))
        };
        let mut numbers = Vec::with_capacity(codes.len());
        for chunk in codes.chunks(STORE_CONCURRENCY) {
            numbers.extend(try_join_all(chunk.iter().map(number_of)).await?);
        }
        Ok(numbers)
    }

    /// Adds all new codes, or none.
    pub async fn add(&self, mut codes: Vec<String>) -> Result<AddedCodes, AddCodesError> {
        let requested_count = codes.len() as u64;
        let mut seen = HashSet::new();
        codes.retain(|code| seen.insert(code.clone()));
        let before = self.begin_load(requested_count).await?;
        let write_result = self.write_new(codes, &before).await;
        let end_load = |state: &mut PoolState| {
            if state.next != before.next + requested_count {
                return Err(StoreError::Unavailable(
                    "loading the codes took too long; send them again".into(),
                ));
            }
            state.loading_since_ms = None;
            if !matches!(write_result, Err(AddCodesError::Store(_))) {
                let added = write_result.as_ref().map_or(0, |added| *added);
                state.free.insert(before.next..before.next + added);
                state.codes += added;
                state.uncommitted.clone_from(&before.uncommitted);
            }
            Ok(())
        };
        self.document().try_update(end_load).await?;
        write_result.map(|added| AddedCodes { added, duplicates: requested_count - added })
    }

    /// Waits until no other load runs, and reserves numbers. Returns the state before the reservation.
    async fn begin_load(&self, count: u64) -> Result<PoolState, StoreError> {
        for _ in 0..LOAD_WAITS.0 {
            let now_ms = (self.clock)().ms();
            let begin = |state: &mut PoolState| {
                if state.loading_since_ms.is_some_and(|since_ms| now_ms - since_ms < LOAD_TIMEOUT_MS) {
                    return None;
                }
                let before = state.clone();
                state.uncommitted.insert(state.next..state.next + count);
                (state.next, state.loading_since_ms) = (state.next + count, Some(now_ms));
                Some(before)
            };
            match self.document().update(begin).await? {
                Some(before) => return Ok(before),
                None => sleep(LOAD_WAITS.1).await,
            }
        }
        Err(StoreError::Unavailable(format!("other codes are being added to pool {}; try again", self.pool)))
    }

    /// Writes the rows of the codes that are new, and counts them.
    async fn write_new(&self, codes: Vec<String>, before: &PoolState) -> Result<u64, AddCodesError> {
        let numbers = self.look_up_numbers(&codes).await?;
        let is_new = |number: &Option<u64>| number.is_none_or(|number| before.uncommitted.contains(number));
        let new = codes.into_iter().zip(numbers).filter(|(_, number)| is_new(number)).map(|(code, _)| code);
        let new: Vec<(u64, String)> = (before.next..).zip(new).collect();
        if before.codes + new.len() as u64 > POOL_CODES_MAX {
            return Err(AddCodesError::Full);
        }
        self.write_codes(&new).await?;
        Ok(new.len() as u64)
    }

    async fn write_codes(&self, codes: &[(u64, String)]) -> Result<(), StoreError> {
        let rows = codes.iter().flat_map(|(number, code)| {
            // A later load of a code has a higher number, and so wins in the index.
            let version = *number as i64 + 1;
            let row = |partition, key, value: String| Row {
                partition,
                key,
                version,
                value: value.into(),
                expires_at_ms: None,
            };
            [
                row(self.codes_partition(*number), row_key(*number), code.clone()),
                row(self.index_partition(code), code.clone(), number.to_string()),
            ]
        });
        self.store.write_rows(rows.collect(), (self.clock)().ms()).await
    }

    /// Moves a pool of release 0.1 from its records into rows. Several nodes may do so at once, and one of them commits.
    pub async fn migrate(&self) -> Result<(), StoreError> {
        #[derive(Serialize, Deserialize)]
        struct Chunk {
            codes: Vec<String>,
            /// The orders to which the first codes were issued.
            #[serde(rename = "given")]
            issued_to: Vec<String>,
        }
        let chunk = |number: u64| {
            Document::<Chunk>::new(self.store, &format!("voucher-codes:{number}:{}", self.pool))
        };
        let legacy_record =
            || Document::<serde_json::Value>::new(self.store, &format!("voucher-pool:{}", self.pool));
        if legacy_record().get().await?.is_none() {
            return Ok(());
        }
        let mut state = PoolState::default();
        let mut chunks = 0;
        let mut codes = Vec::new();
        while let Some(Chunk { codes: chunk_codes, issued_to: issued }) = chunk(chunks).get().await? {
            let first = chunks * LEGACY_CODES_PER_CHUNK;
            let size = chunk_codes.len() as u64;
            state.free.insert(first + issued.len() as u64..first + size);
            (state.codes, state.next, chunks) = (state.codes + size, first + size, chunks + 1);
            codes.extend((first..).zip(chunk_codes));
            if codes.len() >= LEGACY_CHUNKS_PER_WRITE * LEGACY_CODES_PER_CHUNK as usize {
                self.write_codes(&std::mem::take(&mut codes)).await?;
            }
        }
        self.write_codes(&codes).await?;
        // If another node deleted chunks in the meantime, it had already committed, and this write has no effect.
        self.document().replace(&mut Revision::default(), &state).await?;
        for number in (0..chunks).rev() {
            chunk(number).delete().await?;
        }
        legacy_record().delete().await
    }

    fn codes_partition(&self, number: u64) -> String {
        format!("vouchers/codes/{}/{}", number / PARTITION_CODES, self.pool)
    }

    fn index_partition(&self, code: &str) -> String {
        format!("vouchers/index/{}/{}", CustomerId::hash_of(code) % INDEX_PARTITIONS, self.pool)
    }
}

fn row_key(number: u64) -> String {
    format!("{number:012}")
}
