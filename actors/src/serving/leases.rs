//! The units of quotas (stocks, budgets, shared caps) that this node has leased from the store and not yet used.
//!
//! A node has one lease request per quota in flight. It requests what its waiting turns need, plus spare units for a few seconds
//! of recent demand, and returns the spares when demand ends. A crash loses the leases, so a quota may be undersold but never
//! oversold. For how a turn uses units, see [`super::shard`].

use crate::serving::options::Uptime;
use engine::effects::units::{TakenUnit, UnitChanges};
use engine::inputs::UnitsLeft;
use engine::state::orders::sales::Spending;
use engine::state::policy::contact_history::Unit;
use futures_util::future::join_all;
use parking_lot::{Mutex, MutexGuard};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use storage::{QUOTA_RETENTION_MS, QuotaLease, Store, StoreError};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};
use tokio::time::sleep;

/// Maximum spare units per node and quota, which bounds the loss in a crash.
const SPARE_MAX: u64 = 1_024;
/// The cluster's spare units are at most a quota's limit divided by this.
const SPARE_DIVISOR: u64 = 10;
/// Quotas up to this limit get no spare units: each unit matters, and they are too few to strain the store.
const SMALL_QUOTA: u64 = 500;
/// Spare units leased for each unit of recent demand.
const SPARE_PER_DEMAND: u64 = 4;
/// Spare units are returned once they exceed this many for each unit of recent demand.
const RETAINED_PER_DEMAND: u64 = 16;
/// Recent demand is halved, and excess units are returned, at this interval.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);
/// How long to cache whether a quota is exhausted in the store.
const EXHAUSTION_TTL_MS: u64 = 2_000;
/// Maximum attempts per lease request, which may conflict with other nodes' requests.
const ATTEMPTS_MAX: u32 = 3;
/// The delay before the second attempt. Grows linearly with each further attempt.
const RETRY_DELAY: Duration = Duration::from_millis(20);

pub(crate) struct Leases {
    store: Arc<dyn Store>,
    ownership: cluster::Handle,
    uptime: Uptime,
    state: Mutex<State>,
    /// Whether [`State::sold_out`] has entries. Lets turns skip the lock.
    has_sold_out: AtomicBool,
}

#[derive(Default)]
struct State {
    totals: BTreeMap<Name, Lease>,
    /// The global quotas that the store has recently reported as exhausted.
    sold_out: Vec<Name>,
}

#[derive(Default)]
struct Lease {
    /// Units held. Negative if contacts were delivered after their units had been released.
    units: i64,
    /// Units taken recently.
    demand: u64,
    spare_max: u64,
    /// Whether the store had no units left, and the uptime in ms at which this expires.
    cached_exhaustion: Option<(bool, u64)>,
    window_end: Option<Timestamp>,
    /// Held during a store request. The reference count gives the number of waiting turns.
    request_lock: Arc<AsyncMutex<()>>,
}

/// Units of one quota that a turn needs, and that the node does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shortage {
    pub name: Name,
    total: Spending,
    needed: i64,
    /// The units that the node still holds. Set only if the store has none left.
    pub last_units: Option<u32>,
}

impl Lease {
    fn is_exhausted(&self, now_ms: u64) -> Option<bool> {
        self.cached_exhaustion
            .filter(|(_, until_ms)| now_ms < *until_ms)
            .map(|(is_exhausted, _)| is_exhausted)
    }

    fn held_units(&self) -> u64 {
        u64::try_from(self.units).unwrap_or(0)
    }

    fn spare_units(&self, per_demand: u64) -> u64 {
        (self.demand * per_demand).min(self.spare_max)
    }

    fn waiter_count(&self) -> u64 {
        Arc::strong_count(&self.request_lock) as u64 - 1
    }

    /// Removes the units that neither waiting turns nor recent demand justify.
    fn take_excess(&mut self) -> u64 {
        let excess =
            self.held_units().saturating_sub(self.spare_units(RETAINED_PER_DEMAND) + self.waiter_count());
        self.units -= excess as i64;
        excess
    }
}

impl Leases {
    pub fn new(store: Arc<dyn Store>, ownership: cluster::Handle, uptime: Uptime) -> Arc<Leases> {
        Arc::new(Leases { store, ownership, uptime, state: Mutex::default(), has_sold_out: false.into() })
    }

    /// The global quotas that are known to be exhausted. An input of every decision.
    pub fn sold_out(&self) -> Vec<UnitsLeft> {
        if !self.has_sold_out.load(Ordering::Relaxed) {
            return Vec::new();
        }
        let state = self.state();
        let now_ms = self.uptime.ms();
        let is_used_up = |lease: &Lease| lease.units <= 0 && lease.is_exhausted(now_ms) == Some(true);
        let names = state.sold_out.iter().filter(|name| state.totals.get(*name).is_some_and(is_used_up));
        names.map(|name| UnitsLeft { name: Name::clone(name), units: 0 }).collect()
    }

    /// Takes all units that a turn takes or spends, or takes none and returns the shortages. A required quota only needs a unit on some node
    /// or in the store, and counts as a shortage until that is confirmed.
    pub fn take(&self, changes: &UnitChanges) -> Vec<Shortage> {
        if changes.taken.is_empty() && changes.required.is_empty() && changes.spent.is_empty() {
            return Vec::new();
        }
        let single_unit = |taken: &TakenUnit| Spending {
            unit: taken.unit.clone(),
            limit: u64::from(taken.limit),
            amount: 1,
        };
        let mut needs: BTreeMap<Name, (i64, Spending)> = BTreeMap::new();
        for total in changes.taken.iter().map(single_unit).chain(changes.spent.iter().cloned()) {
            let amount = total.amount as i64;
            needs.entry(total.unit.name()).or_insert((0, total)).0 += amount;
        }
        for total in changes.required.iter().map(single_unit) {
            needs.entry(total.unit.name()).or_insert((0, total));
        }
        let mut state = self.state();
        let now_ms = self.uptime.ms();
        let mut shortages = Vec::new();
        for (name, (needed, total)) in &needs {
            let lease = state.lease(name, &total.unit);
            let is_exhausted = lease.is_exhausted(now_ms);
            if lease.units < (*needed).max(1) && (*needed > 0 || is_exhausted != Some(false)) {
                let last_units = (is_exhausted == Some(true))
                    .then(|| u32::try_from(lease.held_units()).unwrap_or(u32::MAX));
                shortages.push(Shortage {
                    name: name.clone(),
                    total: total.clone(),
                    needed: *needed,
                    last_units,
                });
            }
        }
        if shortages.is_empty() {
            for (name, (needed, total)) in &needs {
                let lease = state.lease(name, &total.unit);
                lease.units -= needed;
                lease.demand += *needed as u64;
            }
        }
        shortages
    }

    /// Waits until [`Leases::take`] is worth retrying: units were granted, or the store reported whether any are left.
    pub async fn refill(self: &Arc<Self>, shortage: Shortage) -> Result<(), StoreError> {
        let request_lock = Arc::clone(&self.state().lease(&shortage.name, &shortage.total.unit).request_lock);
        let guard = request_lock.lock_owned().await;
        let leases = Arc::clone(self);
        // Spawned, so that granted units are not lost if the turn is cancelled.
        let request = tokio::task::spawn_local(async move { leases.request(&shortage, guard).await });
        request.await.map_err(|error| StoreError::Unavailable(error.to_string()))?.map(drop)
    }

    /// Returns the guard, so that the requesting turn gets its units before the turns queued behind it.
    async fn request(
        &self,
        shortage: &Shortage,
        guard: OwnedMutexGuard<()>,
    ) -> Result<OwnedMutexGuard<()>, StoreError> {
        let mut attempt = 1;
        loop {
            match self.request_once(shortage).await {
                Ok(()) => return Ok(guard),
                Err(error) if attempt == ATTEMPTS_MAX => return Err(error),
                // The requested units may be lost. Stop requesting spares, to limit the loss from further failures.
                Err(StoreError::MaybeApplied(_)) => {
                    self.state().lease(&shortage.name, &shortage.total.unit).demand = 0;
                }
                Err(_) => {}
            }
            sleep(RETRY_DELAY * attempt).await;
            attempt += 1;
        }
    }

    async fn request_once(&self, shortage: &Shortage) -> Result<(), StoreError> {
        let Shortage { name, total, needed, .. } = shortage;
        let limit = total.limit;
        // A budget's spares are measured in orders of this size.
        let spare_max = self.spare_max(limit / total.amount.max(1)) * total.amount;
        let units = {
            let mut state = self.state();
            let lease = state.lease(name, &total.unit);
            let is_exhausted = lease.is_exhausted(self.uptime.ms());
            let is_cached = is_exhausted.is_some_and(|is_exhausted| is_exhausted || *needed == 0);
            if is_cached || lease.units >= (*needed).max(1) {
                return Ok(());
            }
            lease.spare_max = spare_max;
            // If decisions only check this quota, the waiting turns may need no units, so theirs are limited like spares.
            let waiter_units =
                (lease.waiter_count().saturating_sub(1) * *needed as u64).min(limit / SPARE_DIVISOR);
            (needed - lease.units) as u64 + waiter_units.max(lease.spare_units(SPARE_PER_DEMAND))
        };
        let (granted, is_exhausted) = if *needed == 0 {
            (0, Some(self.store.granted_quota(name).await? >= limit))
        } else {
            let granted = self.store.lease_quota(QuotaLease { name: name.to_string(), units, limit }).await?;
            (granted, (granted < units).then_some(true))
        };
        let mut state = self.state();
        let lease = state.lease(name, &total.unit);
        lease.units += granted as i64;
        lease.cached_exhaustion =
            is_exhausted.map(|exhausted| (exhausted, self.uptime.ms() + EXHAUSTION_TTL_MS));
        if is_exhausted == Some(true) && !total.unit.is_shared() && !state.sold_out.contains(name) {
            state.sold_out.push(Name::clone(name));
            self.has_sold_out.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// This node's share of the spare units, in proportion to the shards it owns.
    fn spare_max(&self, limit: u64) -> u64 {
        if limit <= SMALL_QUOTA {
            return 0;
        }
        let placement = self.ownership.placement();
        let owned_shards = placement.count_owned_by(self.ownership.node());
        let shard_count = placement.shard_count().get();
        (limit.saturating_mul(owned_shards as u64) / (SPARE_DIVISOR * u64::from(shard_count))).min(SPARE_MAX)
    }

    /// Adds `delta` to the lease of each unit: positive for unused units, negative for units owed.
    pub fn add<'a>(&self, units: impl IntoIterator<Item = &'a Unit>, delta: i64) {
        for unit in units {
            self.state().lease(&unit.name(), unit).units += delta;
        }
    }

    /// Adds unspent amounts to their leases. Maintenance returns any excess to the store.
    pub fn refund(&self, amounts: &[Spending]) {
        for spending in amounts {
            self.add([&spending.unit], spending.amount as i64);
        }
    }

    /// Charges the units and amounts that a turn owes, even if none are left.
    pub fn charge_debts(&self, changes: &UnitChanges) {
        self.add(&changes.owed, -1);
        for spending in &changes.overspent {
            self.add([&spending.unit], -(spending.amount as i64));
        }
    }

    /// Releases a turn's units and returns any excess to the store, for other nodes.
    pub async fn release(self: &Arc<Self>, units: &[Unit]) {
        self.add(units, 1);
        for unit in units {
            let name = unit.name();
            let leases = Arc::clone(self);
            let excess = self.state().lease(&name, unit).take_excess();
            // Spawned, so that cancelling the turn does not lose the units.
            let _ = tokio::task::spawn_local(async move { leases.return_units(name, excess).await }).await;
        }
    }

    /// Returns everything to the store, after the requests in flight.
    pub async fn return_all(&self) {
        let request_locks: Vec<_> =
            self.state().totals.values().map(|lease| Arc::clone(&lease.request_lock)).collect();
        for request_lock in request_locks {
            drop(request_lock.lock().await);
        }
        self.return_excess(|lease| lease.demand = 0).await;
    }

    /// Returns the units that demand no longer justifies, until the leases are dropped. An idle node makes no store request.
    pub async fn run_maintenance(leases: Weak<Leases>, clock: crate::serving::options::Clock) {
        loop {
            sleep(MAINTENANCE_INTERVAL).await;
            let Some(leases) = leases.upgrade() else { return };
            if leases.state().totals.is_empty() {
                continue;
            }
            let is_drained = leases.ownership.placement().count_owned_by(leases.ownership.node()) == 0;
            leases.return_excess(|lease| lease.demand = if is_drained { 0 } else { lease.demand / 2 }).await;
            leases.evict_idle(clock());
        }
    }

    async fn return_excess(&self, update: impl Fn(&mut Lease)) {
        let take_excess = |(name, lease): (&Name, &mut Lease)| {
            update(lease);
            Some((Name::clone(name), lease.take_excess())).filter(|(_, units)| *units > 0)
        };
        let excess: Vec<(Name, u64)> = self.state().totals.iter_mut().filter_map(take_excess).collect();
        join_all(excess.into_iter().map(|(name, units)| self.return_units(name, units))).await;
    }

    async fn return_units(&self, name: Name, units: u64) {
        if units == 0 {
            return;
        }
        let result = self.store.release_quota(&name, units).await;
        let mut state = self.state();
        let lease = state.totals.entry(Name::clone(&name)).or_default();
        lease.cached_exhaustion = None;
        match result {
            Ok(()) => {}
            // Do not retry: units returned twice would be sold twice.
            Err(StoreError::MaybeApplied(_)) => {
                tracing::warn!(total = %name, units, "leased units of a global cap may be lost");
            }
            Err(_) => lease.units += units as i64,
        }
    }

    fn evict_idle(&self, now: Timestamp) {
        let mut state = self.state();
        let now_ms = self.uptime.ms();
        let State { totals, sold_out } = &mut *state;
        totals.retain(|_, lease| {
            let is_open = lease.window_end.is_none_or(|end| now.since_ms(end) < QUOTA_RETENTION_MS);
            let is_used = lease.units != 0 || lease.demand > 0 || lease.is_exhausted(now_ms).is_some();
            is_open && is_used || lease.waiter_count() > 0
        });
        sold_out.retain(|name| totals.contains_key(name));
        self.has_sold_out.store(!sold_out.is_empty(), Ordering::Relaxed);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    fn lease(&mut self, name: &Name, unit: &Unit) -> &mut Lease {
        let lease = self.totals.entry(Name::clone(name)).or_default();
        lease.window_end = unit.to;
        lease
    }
}
