//! Pools of voucher codes: each code is issued to one order.
//!
//! A code is issued by creating its *claim*, a record that names the order. That compare-and-set alone keeps a code from being issued
//! twice. Nodes lease ranges of codes only so that they do not compete for the same claims, so any node may safely take over a lease
//! that seems abandoned: it reads the claims, and returns the other codes to the pool.
//!
//! The storage and loading of codes is in `pool`, and the background jobs are in `jobs`.

pub(crate) mod jobs;
mod numbers;
mod pool;
#[cfg(test)]
mod tests;

use actors::serving::options::Clock;
use futures_util::future::try_join_all;
use numbers::RangeSet;
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
pub use pool::{AddCodesError, AddedCodes, POOL_CODES_MAX, PoolLevel};
use pool::{Lease, PoolState, StoredPool};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError};
use tokio::time::{Duration, Instant};

/// How long a node issues codes from one lease.
const LEASE_TERM: Duration = Duration::from_secs(3);
/// A lease of this age is taken over. This happens before an order is retried, so the retry finds the code that a dead node issued to it.
const ABANDONED_AFTER_MS: i64 = 6_000;
/// The minimum and maximum size of a lease. Within them, a node leases twice as many codes as it issued from its last lease.
const LEASE_SIZE_BOUNDS: (u64, u64) = (16, 512);
/// The maximum number of already claimed codes that one attempt skips.
const SKIPS_MAX: usize = 512;
/// The maximum number of concurrent store requests.
const STORE_CONCURRENCY: usize = 32;
/// How long an order's code can be looked up. Orders give up after a day.
const ORDER_RETENTION_MS: i64 = 7 * DAY_MS;
/// Orders created within this span share a partition: 40,000 rows at 4,000 codes a second.
const ORDER_SPAN_MS: i64 = 10_000;

/// The pools, and this node's leases of them.
#[derive(Clone)]
pub struct VoucherPools {
    store: Arc<dyn Store>,
    node: String,
    clock: Clock,
    local: Arc<Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<LocalPool>>>>>,
}

/// An order's request for a code.
#[derive(Clone, Copy, Debug)]
pub struct CodeRequest<'a> {
    /// The order's idempotency key: it gets one code, however often it is retried.
    pub key: &'a str,
    /// Whether an earlier attempt may already have received a code.
    pub is_retry: bool,
    /// When the order was created.
    pub created_at: Timestamp,
}

/// This node's state for one pool.
#[derive(Default)]
struct LocalPool {
    held_lease: Option<HeldLease>,
    /// The pool's stock level when this node last took or returned a lease.
    level: Option<PoolLevel>,
}

struct HeldLease {
    lease: Lease,
    ends_at: Instant,
    /// The codes still available, each with its number.
    unclaimed: VecDeque<(u64, String)>,
    /// The codes already issued, as `(claim, code)`.
    claimed: Vec<(String, String)>,
}

impl VoucherPools {
    pub fn new(store: Arc<dyn Store>, node: &str, clock: Clock) -> Self {
        VoucherPools { store, node: node.to_owned(), clock, local: Arc::default() }
    }

    /// Issues a code; `None`: the pool is empty.
    ///
    /// # Errors
    /// Store errors, and [`StoreError::Unavailable`] while other nodes hold the last codes. The order is then retried.
    pub async fn issue(&self, pool: &str, order: CodeRequest<'_>) -> Result<Option<String>, StoreError> {
        let stored = self.stored(pool);
        let local = self.local(pool);
        let mut local = local.lock().await;
        let claim = format!("{} {}", order.created_at.ms(), order.key);
        for skips in 0..SKIPS_MAX {
            if local
                .held_lease
                .as_ref()
                .is_none_or(|held_lease| held_lease.unclaimed.is_empty() || held_lease.has_ended())
            {
                let issued =
                    local.held_lease.as_ref().map_or(0, |held_lease| held_lease.claimed.len() as u64);
                self.renew(pool, &mut local, (2 * issued).clamp(LEASE_SIZE_BOUNDS.0, LEASE_SIZE_BOUNDS.1))
                    .await?;
            }
            if skips == 0
                && order.is_retry
                && let Some(code) = self.find_issued_code(pool, &claim, local.held_lease.as_ref()).await?
            {
                return Ok(Some(code));
            }
            let is_empty = local.level.is_some_and(|level| level.remaining() == 0);
            let Some(held_lease) = &mut local.held_lease else {
                let leased = || StoreError::Unavailable("other nodes have leased its last codes".to_owned());
                return if is_empty { Ok(None) } else { Err(leased()) };
            };
            let Some((_, code)) = held_lease.unclaimed.front().cloned() else { continue };
            let key = stored.claim_key(&code);
            let holder = match self.store.compare_and_set(&key, None, &claim).await {
                Ok(true) => Some(claim.clone()),
                Ok(false) | Err(StoreError::MaybeApplied(_)) => self.store.value(&key).await?,
                Err(error) => return Err(error),
            };
            let Some(holder) = holder else {
                return Err(StoreError::Unavailable("a claim was lost".to_owned()));
            };
            held_lease.unclaimed.pop_front();
            held_lease.claimed.push((holder.clone(), code.clone()));
            if holder == claim {
                return Ok(Some(code));
            }
        }
        Err(StoreError::Unavailable(format!("its next {SKIPS_MAX} codes were issued already")))
    }

    /// Adds codes, skipping those that were added to the pool before.
    pub async fn add(&self, pool: &str, codes: Vec<String>) -> Result<AddedCodes, AddCodesError> {
        self.level(pool).await?;
        self.stored(pool).add(codes).await
    }

    /// Marks codes as issued, even if the pool does not contain them yet. Used for issuances lost in a restore. Returns how many were newly
    /// marked.
    ///
    /// # Errors
    /// The store failed. The call is safe to repeat.
    pub async fn mark_issued(&self, pool: &str, codes: &[String]) -> Result<u64, StoreError> {
        self.level(pool).await?;
        let stored = self.stored(pool);
        let mut marked = 0;
        for chunk in codes.chunks(STORE_CONCURRENCY) {
            let keys: Vec<String> = chunk.iter().map(|code| stored.claim_key(code)).collect();
            let created =
                try_join_all(keys.iter().map(|key| self.store.compare_and_set(key, None, "marked")));
            marked += created.await?.into_iter().map(u64::from).sum::<u64>();
        }
        let numbers = stored.look_up_numbers(codes).await?;
        let remove =
            |state: &mut PoolState| numbers.iter().flatten().for_each(|number| state.free.remove(*number));
        stored.document().update(remove).await?;
        Ok(marked)
    }

    /// How full a pool is. Codes that other nodes have issued in the last seconds may still count as left.
    pub async fn level(&self, pool: &str) -> Result<PoolLevel, StoreError> {
        let local = self.local(pool);
        self.renew(pool, &mut *local.lock().await, 0).await
    }

    /// Returns this node's lease and those that are abandoned, and leases up to `size` codes. After an error the node's own lease counts
    /// as abandoned.
    async fn renew(&self, pool: &str, local: &mut LocalPool, size: u64) -> Result<PoolLevel, StoreError> {
        let stored = self.stored(pool);
        if local.level.is_none() {
            stored.migrate().await?;
        }
        let mut ended: Vec<HeldLease> = local.held_lease.take().into_iter().collect();
        let mut may_adopt = true;
        let (lease, level) = loop {
            let now_ms = (self.clock)().ms();
            let claimed = ended.iter().flat_map(|held_lease| &held_lease.claimed);
            let rows: Vec<Row> = claimed.filter_map(|(claim, code)| order_row(pool, claim, code)).collect();
            if !rows.is_empty() {
                self.store.write_rows(rows, now_ms).await?;
            }
            let exchange = |state: &mut PoolState| {
                for held_lease in &ended {
                    if let Some(index) = state.leases.iter().position(|lease| *lease == held_lease.lease) {
                        state.leases.remove(index);
                        held_lease
                            .unclaimed
                            .iter()
                            .for_each(|(number, _)| state.free.insert(*number..number + 1));
                    }
                }
                let is_abandoned =
                    |lease: &&Lease| lease.node == self.node || now_ms - lease.since_ms >= ABANDONED_AFTER_MS;
                let abandoned: Vec<Lease> = state.leases.iter().filter(is_abandoned).cloned().collect();
                if may_adopt && !abandoned.is_empty() {
                    return Err(abandoned);
                }
                // Keep leases small when few codes remain, so that other nodes get some too.
                let numbers = state.free.take(size.min(state.free.len().div_ceil(4)));
                let lease = Some(Lease { node: self.node.clone(), since_ms: now_ms, numbers })
                    .filter(|lease| lease.numbers != RangeSet::default());
                state.leases.extend(lease.clone());
                Ok((lease, state.level()))
            };
            match stored.document().update(exchange).await? {
                Ok(leased) => break leased,
                Err(abandoned) => {
                    may_adopt = false;
                    ended.clear();
                    for lease in abandoned {
                        ended.push(self.adopt(&stored, lease).await?);
                    }
                }
            }
        };
        local.level = Some(level);
        if let Some(lease) = lease {
            let ends_at = Instant::now() + LEASE_TERM;
            let unclaimed = stored.codes(&lease.numbers).await?.into();
            local.held_lease = Some(HeldLease { lease, ends_at, unclaimed, claimed: Vec::new() });
        }
        Ok(level)
    }

    /// Takes over an abandoned lease, and reads its claims to find out which codes were issued.
    async fn adopt(&self, stored: &StoredPool<'_>, lease: Lease) -> Result<HeldLease, StoreError> {
        let codes = stored.codes(&lease.numbers).await?;
        let mut held_lease =
            HeldLease { lease, ends_at: Instant::now(), unclaimed: VecDeque::new(), claimed: Vec::new() };
        for chunk in codes.chunks(STORE_CONCURRENCY) {
            let keys: Vec<String> = chunk.iter().map(|(_, code)| stored.claim_key(code)).collect();
            let claims = try_join_all(keys.iter().map(|key| self.store.value(key))).await?;
            for ((number, code), claim) in chunk.iter().cloned().zip(claims) {
                match claim {
                    Some(claim) => held_lease.claimed.push((claim, code)),
                    None => held_lease.unclaimed.push_back((number, code)),
                }
            }
        }
        Ok(held_lease)
    }

    /// The code that an earlier attempt of an order got.
    async fn find_issued_code(
        &self,
        pool: &str,
        claim: &str,
        held_lease: Option<&HeldLease>,
    ) -> Result<Option<String>, StoreError> {
        if let Some((_, code)) =
            held_lease.and_then(|held_lease| held_lease.claimed.iter().find(|(holder, _)| holder == claim))
        {
            return Ok(Some(code.clone()));
        }
        let Some(Row { partition, key, .. }) = order_row(pool, claim, "") else { return Ok(None) };
        let rows = self.store.rows(RowRange::single(&partition, &key), (self.clock)().ms()).await?;
        Ok(rows.first().map(|row| String::from_utf8_lossy(&row.value).into_owned()))
    }

    fn stored<'a>(&'a self, pool: &'a str) -> StoredPool<'a> {
        StoredPool { store: &*self.store, pool, clock: &self.clock }
    }

    fn local(&self, pool: &str) -> Arc<tokio::sync::Mutex<LocalPool>> {
        let mut local = self.local.lock();
        Arc::clone(local.entry(pool.to_owned()).or_default())
    }
}

impl HeldLease {
    fn has_ended(&self) -> bool {
        Instant::now() >= self.ends_at
    }
}

/// The row in which a retried order finds its code. `None` for a claim that names no order.
fn order_row(pool: &str, claim: &str, code: &str) -> Option<Row> {
    let (created_at_ms, key) = claim.split_once(' ')?;
    let created_at_ms: i64 = created_at_ms.parse().ok()?;
    Some(Row {
        partition: format!("vouchers/orders/{}/{pool}", created_at_ms / ORDER_SPAN_MS),
        key: key.to_owned(),
        version: 1,
        value: code.into(),
        expires_at_ms: Some(created_at_ms + ORDER_RETENTION_MS),
    })
}
