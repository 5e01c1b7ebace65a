//! Pools of voucher codes: filled by operators, counted, and emptied one code a promise.
//!
//! A pool stands in records that all nodes share: one that counts, and chunks of codes. A chunk holds its codes and the orders that
//! got them, in the same order, and is replaced by compare-and-set: so no code has two orders, whichever nodes give at once and whenever
//! one is killed. Codes are never changed or taken out. Leaves out what a customer does with a code (the crate `actors`) and who hears
//! that a pool is nearly empty ([`watch`]).

pub mod watch;

use actors::Timestamp;
use actors::base::timestamp::HOUR_MS;
use futures_util::future::try_join_all;
use node_runtime::store::kv::Document;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::sync::Arc;
use storage::{Store, StoreError};

/// Codes of a chunk. It is written anew with each code that is given, so it stays small: some 10 KB.
const CHUNK_CODES: usize = 200;
/// Codes of a pool at most: a new code is compared with all of them.
pub const POOL_CODES_MAX: u64 = 1_000_000;
/// Chunks read at once.
const READS_AT_ONCE: u64 = 32;
/// Tries to change a chunk against other nodes that change it meanwhile.
const TRIES_MAX: usize = 100;
/// Clocks of two nodes differ by less than this.
const CLOCKS_DIFFER_MS: i64 = HOUR_MS;

/// The pools, as all nodes have them.
#[derive(Clone)]
pub struct VoucherPools {
    store: Arc<dyn Store>,
}

/// Who gets a code.
#[derive(Clone, Copy, Debug)]
pub struct CodeOrder<'a> {
    /// The order's key: it gets one code, however often it asks.
    pub key: &'a str,
    /// Whether it has asked before, and nobody knows what it got.
    pub asks_again: bool,
    /// When it was made.
    pub made_at: Timestamp,
}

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
    #[must_use]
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
#[derive(Debug, PartialEq, Eq)]
pub enum FillError {
    /// The pool would hold more than [`POOL_CODES_MAX`]. Nothing was put in.
    Full,
    /// The store does not answer, or only after some of the codes: the same codes can be sent again.
    Store(StoreError),
}

impl From<StoreError> for FillError {
    fn from(error: StoreError) -> Self {
        FillError::Store(error)
    }
}

/// What is counted of a pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct PoolCount {
    /// Chunks there are.
    chunks: u64,
    /// Their codes.
    codes: u64,
    /// The first chunk that may have a code left.
    open: u64,
    /// Codes of the chunks before it.
    given: u64,
}

/// Some codes, and who got them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct CodeChunk {
    codes: Vec<String>,
    /// Keys of orders: the first got the first code.
    given: Vec<String>,
    /// When the first code was given, in milliseconds since 1970.
    #[serde(default)]
    since_ms: i64,
}

impl VoucherPools {
    /// Pools in this store.
    #[must_use]
    pub fn new(store: Arc<dyn Store>) -> Self {
        VoucherPools { store }
    }

    /// Gives a code; `None`: the pool is empty.
    ///
    /// # Errors
    /// Those of the store. The order then asks again.
    pub async fn give(
        &self,
        pool: &str,
        order: CodeOrder<'_>,
        now: Timestamp,
    ) -> Result<Option<String>, StoreError> {
        if order.asks_again
            && let Some(code) = self.given_before(pool, order).await?
        {
            return Ok(Some(code));
        }
        for _ in 0..TRIES_MAX {
            let count = self.count(pool).get_or_default().await?;
            if count.open >= count.chunks {
                return Ok(None);
            }
            let (chunk, mut revision) = self.chunk(pool, count.open).read().await?;
            let mut chunk = chunk.unwrap_or_default();
            let Some(code) = chunk.codes.get(chunk.given.len()).cloned() else {
                let open_next = |now: &mut PoolCount| {
                    if now.open == count.open {
                        (now.open, now.given) = (now.open + 1, now.given + chunk.codes.len() as u64);
                    }
                };
                self.count(pool).update(open_next).await?;
                continue;
            };
            if chunk.given.is_empty() {
                chunk.since_ms = now.ms();
            }
            chunk.given.push(order.key.to_owned());
            if self.chunk(pool, count.open).replace(&mut revision, &chunk).await? {
                return Ok(Some(code));
            }
        }
        Err(StoreError::Unavailable(format!("too many ask for codes of pool {pool} at once")))
    }

    /// The code that an order got by an earlier attempt. Looks back as far as the order is old.
    async fn given_before(&self, pool: &str, order: CodeOrder<'_>) -> Result<Option<String>, StoreError> {
        let count = self.count(pool).get_or_default().await?;
        let last = count.open.min(count.chunks.saturating_sub(1));
        for number in (0..=last).rev() {
            let chunk = self.chunk(pool, number).get_or_default().await?;
            if let Some(place) = chunk.given.iter().position(|key| *key == *order.key) {
                return Ok(chunk.codes.get(place).cloned());
            }
            let is_older = chunk.since_ms + CLOCKS_DIFFER_MS < order.made_at.ms();
            if !chunk.given.is_empty() && is_older {
                return Ok(None);
            }
        }
        Ok(None)
    }

    /// Puts codes in that the pool has not had yet.
    ///
    /// # Errors
    /// See [`FillError`].
    pub async fn add(&self, pool: &str, codes: Vec<String>) -> Result<AddedCodes, FillError> {
        let asked = codes.len() as u64;
        let mut seen = HashSet::with_capacity(codes.len());
        let mut new: Vec<String> = codes.into_iter().filter(|code| seen.insert(code.clone())).collect();
        std::mem::drop(seen);
        let mut added = AddedCodes::default();
        // Chunks that were compared with. The next one is written only by whoever has compared with all before it.
        let mut compared = 0;
        loop {
            compared = self.leave_known_out(pool, compared, &mut new).await?;
            if new.is_empty() {
                break;
            }
            let count = self.count(pool).get_or_default().await?;
            if added.added == 0 && count.codes + new.len() as u64 > POOL_CODES_MAX {
                return Err(FillError::Full);
            }
            let rest = new.split_off(new.len().min(CHUNK_CODES));
            let chunk = CodeChunk { codes: new, ..CodeChunk::default() };
            let create = |stored: &mut Option<CodeChunk>| {
                let is_new = stored.is_none();
                stored.get_or_insert_with(|| chunk.clone());
                Ok::<_, StoreError>(is_new)
            };
            if self.chunk(pool, compared).update_option(create).await? {
                added.added += chunk.codes.len() as u64;
                new = rest;
            } else {
                // Somebody else adds codes too: compared with next.
                new = chunk.codes;
                new.extend(rest);
            }
        }
        added.known = asked - added.added;
        Ok(added)
    }

    /// Compares with all chunks from this one on, and counts those that nobody has counted yet. Returns the number of chunks.
    async fn leave_known_out(
        &self,
        pool: &str,
        mut from: u64,
        new: &mut Vec<String>,
    ) -> Result<u64, StoreError> {
        loop {
            let numbers = from..from + READS_AT_ONCE;
            for chunk in try_join_all(numbers.map(|number| self.chunk(pool, number).get())).await? {
                let Some(chunk) = chunk else { return Ok(from) };
                let known: HashSet<&str> = chunk.codes.iter().map(String::as_str).collect();
                new.retain(|code| !known.contains(&**code));
                self.count_in(pool, from, known.len() as u64).await?;
                from += 1;
            }
        }
    }

    /// Counts a chunk, if it is not counted yet: whoever wrote it may have been killed before.
    async fn count_in(&self, pool: &str, number: u64, codes: u64) -> Result<(), StoreError> {
        let add = |count: &mut PoolCount| {
            if count.chunks <= number {
                (count.chunks, count.codes) = (number + 1, count.codes + codes);
            }
        };
        self.count(pool).update(add).await
    }

    /// How full a pool is.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn level(&self, pool: &str) -> Result<PoolLevel, StoreError> {
        let count = self.count(pool).get_or_default().await?;
        let open = match count.open < count.chunks {
            true => self.chunk(pool, count.open).get_or_default().await?.given.len() as u64,
            false => 0,
        };
        Ok(PoolLevel { codes: count.codes, given: count.given + open })
    }

    fn count(&self, pool: &str) -> Document<'_, PoolCount> {
        Document::new(&*self.store, &format!("voucher-pool:{pool}"))
    }

    /// The number comes first in the key: a pool's id may end like one.
    fn chunk(&self, pool: &str, number: u64) -> Document<'_, CodeChunk> {
        Document::new(&*self.store, &format!("voucher-codes:{number}:{pool}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_runtime::store::kv::Revision;
    use storage::memory::Memory;

    fn now() -> Timestamp {
        Timestamp::from_ms(1_800_000_000_000)
    }

    fn pools() -> VoucherPools {
        VoucherPools::new(Arc::new(Memory::default()))
    }

    fn order(key: &str, asks_again: bool) -> CodeOrder<'_> {
        CodeOrder { key, asks_again, made_at: now() }
    }

    fn codes(numbers: std::ops::Range<usize>) -> Vec<String> {
        numbers.map(|number| format!("C{number}")).collect()
    }

    #[tokio::test]
    async fn a_code_is_given_once_and_an_order_gets_one() {
        let pools = pools();
        assert_eq!(pools.give("p", order("o-0", false), now()).await, Ok(None), "an empty pool");
        let added = pools.add("p", codes(0..450)).await;
        assert_eq!(added, Ok(AddedCodes { added: 450, known: 0 }));
        let again = pools.add("p", codes(400..460)).await;
        assert_eq!(again, Ok(AddedCodes { added: 10, known: 50 }));
        let mut given = HashSet::new();
        for number in 0..460 {
            let key = format!("o-{number}");
            let code = pools.give("p", order(&key, false), now()).await.unwrap().expect("a code");
            assert!(given.insert(code.clone()), "{code} was given twice");
            assert_eq!(pools.give("p", order(&key, true), now()).await, Ok(Some(code)));
        }
        assert_eq!(pools.level("p").await, Ok(PoolLevel { codes: 460, given: 460 }));
        assert_eq!(pools.give("p", order("late", true), now()).await, Ok(None));
        assert_eq!(pools.add("p", codes(460..461)).await, Ok(AddedCodes { added: 1, known: 0 }));
        assert_eq!(pools.give("p", order("late", true), now()).await, Ok(Some("C460".into())));
        assert_eq!(pools.level("other").await, Ok(PoolLevel::default()));
    }

    #[tokio::test]
    async fn many_who_add_and_ask_at_once_get_in_each_others_way_without_harm() {
        let pools = pools();
        let adding = (0..8).map(|part| pools.add("p", codes(part * 100..part * 100 + 300)));
        let added = try_join_all(adding).await.unwrap();
        assert_eq!(added.iter().map(|one| one.added).sum::<u64>(), 1_000);
        assert_eq!(pools.level("p").await, Ok(PoolLevel { codes: 1_000, given: 0 }));
        let keys: Vec<String> = (0..60).map(|number| format!("o-{number}")).collect();
        let given =
            try_join_all(keys.iter().map(|key| pools.give("p", order(key, false), now()))).await.unwrap();
        assert_eq!(given.into_iter().flatten().collect::<HashSet<_>>().len(), 60);
        assert_eq!(pools.level("p").await.map(PoolLevel::left), Ok(940));
    }

    #[tokio::test]
    async fn a_pool_has_an_end() {
        let pools = pools();
        let count = PoolCount { chunks: 0, codes: POOL_CODES_MAX, open: 0, given: 0 };
        assert!(pools.count("p").replace(&mut Revision::default(), &count).await.unwrap());
        assert_eq!(pools.add("p", codes(0..1)).await, Err(FillError::Full));
    }
}
