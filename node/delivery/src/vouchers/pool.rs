//! How a pool is stored and loaded.
//!
//! Codes are numbered as they are loaded. Plain rows lead from numbers to codes and back, and one record says which numbers are free
//! and which are leased.

use super::AT_ONCE;
use super::numbers::Numbers;
use actors::serving::options::Clock;
use futures_util::future::try_join_all;
use node_runtime::store::kv::{Document, Revision};
use playbook::base::customer_id::CustomerId;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::time::Duration;
use storage::{Row, RowRange, Store, StoreError};
use tokio::time::sleep;

/// The most codes of a pool. Its index then has 50,000 rows in each partition.
pub const POOL_CODES_MAX: u64 = 50_000_000;
/// Partitions of the index by code, and numbers in a partition of codes. Part of the stored format.
const INDEX_PARTITIONS: u64 = 1_024;
const PARTITION_CODES: u64 = 50_000;
/// One load runs at a time. One that has not ended after this time has failed.
const LOAD_MAX_MS: i64 = 120_000;
/// How often, and with which pause, a load waits for another.
const LOAD_WAITS: (u32, Duration) = (100, Duration::from_millis(200));
/// Chunks of release 0.1 that are migrated together, and the codes of each.
const OLD_CHUNKS_AT_ONCE: usize = 250;
const OLD_CHUNK_CODES: u64 = 200;

/// How full a pool is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PoolLevel {
    /// Codes that were ever put in.
    pub codes: u64,
    /// Those that were given.
    pub given: u64,
}

impl PoolLevel {
    /// Codes that can still be given.
    pub fn left(self) -> u64 {
        self.codes.saturating_sub(self.given)
    }
}

/// What became of codes that were put in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AddedCodes {
    /// New ones.
    pub added: u64,
    /// Those that the pool had already, or that came twice.
    pub known: u64,
}

/// Why codes were not put in.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum FillError {
    /// The pool would hold more than [`POOL_CODES_MAX`]. Nothing was put in.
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
    pub free: Numbers,
    pub leases: Vec<Lease>,
    /// The first number that no load has reserved.
    next: u64,
    /// The numbers of the running load and of failed ones: rows that have them do not count.
    uncommitted: Numbers,
    loading_since_ms: Option<i64>,
}

/// Codes that one node issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lease {
    pub node: String,
    pub since_ms: i64,
    pub numbers: Numbers,
}

impl PoolState {
    pub fn level(&self) -> PoolLevel {
        let left = self.free.len() + self.leases.iter().map(|lease| lease.numbers.len()).sum::<u64>();
        PoolLevel { codes: self.codes, given: self.codes.saturating_sub(left) }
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

    /// Neither ids nor codes have control characters.
    pub fn claim_key(&self, code: &str) -> String {
        format!("voucher-claims/{}\t{code}", self.pool)
    }

    /// These numbers with their codes.
    pub async fn codes(&self, numbers: &Numbers) -> Result<Vec<(u64, String)>, StoreError> {
        let mut codes = Vec::new();
        for mut range in numbers.ranges() {
            while !range.is_empty() {
                let end = range.end.min((range.start / PARTITION_CODES + 1) * PARTITION_CODES);
                let (partition, from, to) =
                    (self.partition_of(range.start), key_of(range.start), key_of(end));
                let wanted = RowRange { from: &from, to: Some(&to), ..RowRange::all(&partition) };
                let rows = self.store.rows(wanted, (self.clock)().ms()).await?;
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
    pub async fn numbers_of(&self, codes: &[String]) -> Result<Vec<Option<u64>>, StoreError> {
        let number_of = async |code: &String| {
            let partition = self.index_of(code);
            let rows = self.store.rows(RowRange::one(&partition, code), (self.clock)().ms()).await?;
            Ok::<_, StoreError>(rows.first().and_then(|row| str::from_utf8(&row.value).ok()?.parse().ok()))
        };
        let mut numbers = Vec::with_capacity(codes.len());
        for part in codes.chunks(AT_ONCE) {
            numbers.extend(try_join_all(part.iter().map(number_of)).await?);
        }
        Ok(numbers)
    }

    /// Adds all new codes, or none.
    pub async fn add(&self, mut codes: Vec<String>) -> Result<AddedCodes, FillError> {
        let (asked, mut seen) = (codes.len() as u64, HashSet::new());
        codes.retain(|code| seen.insert(code.clone()));
        let before = self.begin_load(asked).await?;
        let written = self.write_new(codes, &before).await;
        let end_load = |state: &mut PoolState| {
            if state.next != before.next + asked {
                return Err(StoreError::Unavailable(
                    "loading the codes took too long; send them again".into(),
                ));
            }
            state.loading_since_ms = None;
            if !matches!(written, Err(FillError::Store(_))) {
                let added = written.as_ref().map_or(0, |added| *added);
                state.free.insert(before.next..before.next + added);
                state.codes += added;
                state.uncommitted.clone_from(&before.uncommitted);
            }
            Ok(())
        };
        self.document().try_update(end_load).await?;
        written.map(|added| AddedCodes { added, known: asked - added })
    }

    /// Reserves numbers, once no other load runs. Returns the state before.
    async fn begin_load(&self, count: u64) -> Result<PoolState, StoreError> {
        for _ in 0..LOAD_WAITS.0 {
            let now_ms = (self.clock)().ms();
            let begin = |state: &mut PoolState| {
                if state.loading_since_ms.is_some_and(|since_ms| now_ms - since_ms < LOAD_MAX_MS) {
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
    async fn write_new(&self, codes: Vec<String>, before: &PoolState) -> Result<u64, FillError> {
        let numbers = self.numbers_of(&codes).await?;
        let is_new = |number: &Option<u64>| number.is_none_or(|number| before.uncommitted.contains(number));
        let new = codes.into_iter().zip(numbers).filter(|(_, number)| is_new(number)).map(|(code, _)| code);
        let new: Vec<(u64, String)> = (before.next..).zip(new).collect();
        if before.codes + new.len() as u64 > POOL_CODES_MAX {
            return Err(FillError::Full);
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
                row(self.partition_of(*number), key_of(*number), code.clone()),
                row(self.index_of(code), code.clone(), number.to_string()),
            ]
        });
        self.store.write_rows(rows.collect(), (self.clock)().ms()).await
    }

    /// Moves a pool of release 0.1 from its records into rows. Several nodes may do so at once, and one of them commits.
    pub async fn migrate(&self) -> Result<(), StoreError> {
        #[derive(Serialize, Deserialize)]
        struct Chunk {
            codes: Vec<String>,
            /// The orders that got the first codes.
            given: Vec<String>,
        }
        let chunk = |number: u64| {
            Document::<Chunk>::new(self.store, &format!("voucher-codes:{number}:{}", self.pool))
        };
        let count = || Document::<serde_json::Value>::new(self.store, &format!("voucher-pool:{}", self.pool));
        if count().get().await?.is_none() {
            return Ok(());
        }
        let (mut state, mut chunks, mut codes) = (PoolState::default(), 0, Vec::new());
        while let Some(Chunk { codes: more, given }) = chunk(chunks).get().await? {
            let (first, size) = (chunks * OLD_CHUNK_CODES, more.len() as u64);
            state.free.insert(first + given.len() as u64..first + size);
            (state.codes, state.next, chunks) = (state.codes + size, first + size, chunks + 1);
            codes.extend((first..).zip(more));
            if codes.len() >= OLD_CHUNKS_AT_ONCE * OLD_CHUNK_CODES as usize {
                self.write_codes(&std::mem::take(&mut codes)).await?;
            }
        }
        self.write_codes(&codes).await?;
        // A node that deleted chunks meanwhile had committed before.
        self.document().replace(&mut Revision::default(), &state).await?;
        for number in (0..chunks).rev() {
            chunk(number).delete().await?;
        }
        count().delete().await
    }

    fn partition_of(&self, number: u64) -> String {
        format!("vouchers/codes/{}/{}", number / PARTITION_CODES, self.pool)
    }

    fn index_of(&self, code: &str) -> String {
        format!("vouchers/index/{}/{}", CustomerId::hash_of(code) % INDEX_PARTITIONS, self.pool)
    }
}

fn key_of(number: u64) -> String {
    format!("{number:012}")
}
