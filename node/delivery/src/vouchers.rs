//! Pools of voucher codes: each code is issued to one order.
//!
//! A code is issued by creating its *claim*, a record that names the order. That compare-and-set alone keeps a code from being issued
//! twice. Nodes lease ranges of codes only so that they do not compete for the same claims, so any node may safely take over a lease
//! that seems abandoned: it reads the claims, and returns the other codes to the pool.
//!
//! Leaves out how codes are stored and loaded (`pool`), and the background jobs.

pub(crate) mod jobs;
mod numbers;
mod pool;
#[cfg(test)]
mod tests;

use actors::serving::options::Clock;
use futures_util::future::try_join_all;
use numbers::Numbers;
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
pub use pool::{AddedCodes, FillError, POOL_CODES_MAX, PoolLevel};
use pool::{Lease, PoolState, StoredPool};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError};
use tokio::time::{Duration, Instant};

/// How long a node issues codes of one lease.
const LEASE_TERM: Duration = Duration::from_secs(3);
/// A lease of this age is taken over. That is before an order is retried, which then finds the code that a dead node issued to it.
const ABANDONED_AFTER_MS: i64 = 6_000;
/// The bounds of a lease's size, which is twice what the node issued of its last lease.
const LEASE_CODES: (u64, u64) = (16, 512);
/// Codes that turn out to be claimed already, which one attempt skips at most.
const SKIPS_MAX: usize = 512;
/// Store requests at once.
const AT_ONCE: usize = 32;
/// How long an order's code can be looked up. Orders give up after a day.
const ORDER_KEPT_MS: i64 = 7 * DAY_MS;
/// Orders made within such a span share a partition: 40,000 rows at 4,000 codes a second.
const ORDER_SPAN_MS: i64 = 10_000;

/// The pools, and this node's leases of them.
#[derive(Clone)]
pub struct VoucherPools {
    store: Arc<dyn Store>,
    node: String,
    clock: Clock,
    local: Arc<Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<LocalPool>>>>>,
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

/// What this node knows of a pool.
#[derive(Default)]
struct LocalPool {
    held: Option<HeldLease>,
    /// As of this node's last lease or return.
    level: Option<PoolLevel>,
}

struct HeldLease {
    lease: Lease,
    ends_at: Instant,
    /// Numbers and codes.
    unclaimed: VecDeque<(u64, String)>,
    /// Claims and their codes.
    claimed: Vec<(String, String)>,
}

impl VoucherPools {
    /// The pools in this store, for the node with this name.
    pub fn new(store: Arc<dyn Store>, node: &str, clock: Clock) -> Self {
        VoucherPools { store, node: node.to_owned(), clock, local: Arc::default() }
    }

    /// Issues a code; `None`: the pool is empty.
    ///
    /// # Errors
    /// Those of the store, and [`StoreError::Unavailable`] while other nodes hold the last codes. The order then asks again.
    pub async fn give(&self, pool: &str, order: CodeOrder<'_>) -> Result<Option<String>, StoreError> {
        let (stored, local) = (self.stored(pool), self.local(pool));
        let mut local = local.lock().await;
        let claim = format!("{} {}", order.made_at.ms(), order.key);
        for skips in 0..SKIPS_MAX {
            if local.held.as_ref().is_none_or(|held| held.unclaimed.is_empty() || held.has_ended()) {
                let issued = local.held.as_ref().map_or(0, |held| held.claimed.len() as u64);
                self.renew(pool, &mut local, (2 * issued).clamp(LEASE_CODES.0, LEASE_CODES.1)).await?;
            }
            if skips == 0
                && order.asks_again
                && let Some(code) = self.issued_before(pool, &claim, local.held.as_ref()).await?
            {
                return Ok(Some(code));
            }
            let is_empty = local.level.is_some_and(|level| level.left() == 0);
            let Some(held) = &mut local.held else {
                let leased = || StoreError::Unavailable("other nodes have leased its last codes".to_owned());
                return if is_empty { Ok(None) } else { Err(leased()) };
            };
            let Some((_, code)) = held.unclaimed.front().cloned() else { continue };
            let key = stored.claim_key(&code);
            let holder = match self.store.compare_and_set(&key, None, &claim).await {
                Ok(true) => Some(claim.clone()),
                Ok(false) | Err(StoreError::MaybeApplied(_)) => self.store.value(&key).await?,
                Err(error) => return Err(error),
            };
            let Some(holder) = holder else {
                return Err(StoreError::Unavailable("a claim was lost".to_owned()));
            };
            held.unclaimed.pop_front();
            held.claimed.push((holder.clone(), code.clone()));
            if holder == claim {
                return Ok(Some(code));
            }
        }
        Err(StoreError::Unavailable(format!("its next {SKIPS_MAX} codes were issued already")))
    }

    /// Adds the codes that the pool has not had yet.
    pub async fn add(&self, pool: &str, codes: Vec<String>) -> Result<AddedCodes, FillError> {
        self.level(pool).await?;
        self.stored(pool).add(codes).await
    }

    /// Marks codes as issued, such as those that a restored store has forgotten, even if the pool does not hold them yet. Returns how
    /// many were not marked before.
    ///
    /// # Errors
    /// Those of the store. The call is safe to repeat.
    pub async fn mark_issued(&self, pool: &str, codes: &[String]) -> Result<u64, StoreError> {
        self.level(pool).await?;
        let (stored, mut marked) = (self.stored(pool), 0);
        for part in codes.chunks(AT_ONCE) {
            let keys: Vec<String> = part.iter().map(|code| stored.claim_key(code)).collect();
            let created =
                try_join_all(keys.iter().map(|key| self.store.compare_and_set(key, None, "marked")));
            marked += created.await?.into_iter().map(u64::from).sum::<u64>();
        }
        let numbers = stored.numbers_of(codes).await?;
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
        let mut ended: Vec<HeldLease> = local.held.take().into_iter().collect();
        let mut may_adopt = true;
        let (lease, level) = loop {
            let now_ms = (self.clock)().ms();
            let claimed = ended.iter().flat_map(|held| &held.claimed);
            let rows: Vec<Row> = claimed.filter_map(|(claim, code)| order_row(pool, claim, code)).collect();
            if !rows.is_empty() {
                self.store.write_rows(rows, now_ms).await?;
            }
            let exchange = |state: &mut PoolState| {
                for held in &ended {
                    if let Some(at) = state.leases.iter().position(|lease| *lease == held.lease) {
                        state.leases.remove(at);
                        held.unclaimed.iter().for_each(|(number, _)| state.free.insert(*number..number + 1));
                    }
                }
                let is_abandoned =
                    |lease: &&Lease| lease.node == self.node || now_ms - lease.since_ms >= ABANDONED_AFTER_MS;
                let abandoned: Vec<Lease> = state.leases.iter().filter(is_abandoned).cloned().collect();
                if may_adopt && !abandoned.is_empty() {
                    return Err(abandoned);
                }
                // The last codes are shared out in small leases.
                let numbers = state.free.take(size.min(state.free.len().div_ceil(4)));
                let lease = Some(Lease { node: self.node.clone(), since_ms: now_ms, numbers })
                    .filter(|lease| lease.numbers != Numbers::default());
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
            let (ends_at, unclaimed) =
                (Instant::now() + LEASE_TERM, stored.codes(&lease.numbers).await?.into());
            local.held = Some(HeldLease { lease, ends_at, unclaimed, claimed: Vec::new() });
        }
        Ok(level)
    }

    /// Finds out from the claims how far an abandoned lease was used.
    async fn adopt(&self, stored: &StoredPool<'_>, lease: Lease) -> Result<HeldLease, StoreError> {
        let codes = stored.codes(&lease.numbers).await?;
        let mut held =
            HeldLease { lease, ends_at: Instant::now(), unclaimed: VecDeque::new(), claimed: Vec::new() };
        for part in codes.chunks(AT_ONCE) {
            let keys: Vec<String> = part.iter().map(|(_, code)| stored.claim_key(code)).collect();
            let claims = try_join_all(keys.iter().map(|key| self.store.value(key))).await?;
            for ((number, code), claim) in part.iter().cloned().zip(claims) {
                match claim {
                    Some(claim) => held.claimed.push((claim, code)),
                    None => held.unclaimed.push_back((number, code)),
                }
            }
        }
        Ok(held)
    }

    /// The code that an earlier attempt of an order got.
    async fn issued_before(
        &self,
        pool: &str,
        claim: &str,
        held: Option<&HeldLease>,
    ) -> Result<Option<String>, StoreError> {
        if let Some((_, code)) = held.and_then(|held| held.claimed.iter().find(|(holder, _)| holder == claim))
        {
            return Ok(Some(code.clone()));
        }
        let Some(Row { partition, key, .. }) = order_row(pool, claim, "") else { return Ok(None) };
        let found = self.store.rows(RowRange::one(&partition, &key), (self.clock)().ms()).await?;
        Ok(found.first().map(|row| String::from_utf8_lossy(&row.value).into_owned()))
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

/// The row by which an order finds its code again; `None` for a claim that names no order.
fn order_row(pool: &str, claim: &str, code: &str) -> Option<Row> {
    let (made_at_ms, key) = claim.split_once(' ')?;
    let made_at_ms: i64 = made_at_ms.parse().ok()?;
    Some(Row {
        partition: format!("vouchers/orders/{}/{pool}", made_at_ms / ORDER_SPAN_MS),
        key: key.to_owned(),
        version: 1,
        value: code.into(),
        expires_at_ms: Some(made_at_ms + ORDER_KEPT_MS),
    })
}
