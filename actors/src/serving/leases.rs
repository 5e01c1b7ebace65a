//! The units of totals (stocks, budgets, shared caps) that this node has leased from the store and not yet used.
//!
//! A node has one lease request per total in flight. It requests what its waiting turns need, plus spare units for a few seconds
//! of recent demand, and returns the spares when demand ends. A crash loses the leases, so a total may be undersold but never
//! oversold. For how a turn uses units, see [`super::shard`].

use crate::serving::options::Uptime;
use engine::customer::contact_history::Unit;
use engine::decision::totals::{TakenUnit, UnitsLeft};
use futures_util::future::join_all;
use parking_lot::{Mutex, MutexGuard};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use storage::{Store, StoreError, TOTAL_KEPT_MS, TotalLease};
use tokio::sync::{Mutex as Gate, OwnedMutexGuard};
use tokio::time::sleep;

/// The most spare units that a node holds of one total, and so loses in a crash.
const SPARE_MAX: u64 = 1_024;
/// All nodes together hold at most one part in this many of a total as spare units.
const SPARE_SHARE: u64 = 10;
/// No spare units are leased of a total up to this limit: each unit matters, and they are too few to load the store.
const SMALL_TOTAL: u32 = 500;
/// Spare units leased for each unit of recent demand.
const SPARE_PER_DEMAND: u64 = 4;
/// Spare units are returned once they exceed this many for each unit of recent demand.
const KEPT_PER_DEMAND: u64 = 16;
/// Recent demand is halved, and excess units are returned, at this interval.
const UPKEEP_EVERY: Duration = Duration::from_secs(1);
/// How long the store's answer that a total is exhausted, or is not, is trusted.
const TRUSTED_FOR_MS: u64 = 2_000;
/// Attempts of a lease request, which may lose against those of other nodes.
const ATTEMPTS_MAX: u32 = 3;
/// The pause before the second attempt. Grows with each.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

pub(crate) struct Leases {
    store: Arc<dyn Store>,
    ownership: cluster::Handle,
    uptime: Uptime,
    state: Mutex<State>,
    /// Whether [`State::sold_out`] has entries. Spares turns the lock.
    has_sold_out: AtomicBool,
}

#[derive(Default)]
struct State {
    totals: BTreeMap<Name, Lease>,
    /// The totals over all customers that the store has recently reported as exhausted.
    sold_out: Vec<Name>,
}

#[derive(Default)]
struct Lease {
    /// Below zero: owed by contacts that arrived after they were given up.
    units: i64,
    /// Units taken recently.
    demand: u64,
    spare_max: u64,
    /// Whether the store had no units left, and until which uptime that is trusted.
    store_answer: Option<(bool, u64)>,
    window_end: Option<Timestamp>,
    /// Held during a store request. Its other references are the turns that wait.
    gate: Arc<Gate<()>>,
}

/// Units of one total that a turn needs, and that the node does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shortage {
    pub name: Name,
    total: TakenUnit,
    needed: i64,
    /// If the store has none either: the units that the node holds.
    pub last_units: Option<u32>,
}

impl Lease {
    fn is_exhausted(&self, now_ms: u64) -> Option<bool> {
        self.store_answer.filter(|(_, until_ms)| now_ms < *until_ms).map(|(is_exhausted, _)| is_exhausted)
    }

    fn held(&self) -> u64 {
        u64::try_from(self.units).unwrap_or(0)
    }

    fn spare(&self, per_demand: u64) -> u64 {
        (self.demand * per_demand).min(self.spare_max)
    }

    fn waiting(&self) -> u64 {
        Arc::strong_count(&self.gate) as u64 - 1
    }

    /// Removes the units that neither waiting turns nor recent demand justify.
    fn take_excess(&mut self) -> u64 {
        let excess = self.held().saturating_sub(self.spare(KEPT_PER_DEMAND) + self.waiting());
        self.units -= excess as i64;
        excess
    }
}

impl Leases {
    pub fn new(store: Arc<dyn Store>, ownership: cluster::Handle, uptime: Uptime) -> Arc<Leases> {
        Arc::new(Leases { store, ownership, uptime, state: Mutex::default(), has_sold_out: false.into() })
    }

    /// The totals over all customers that are known to be used up. Every decision receives them.
    pub fn sold_out(&self) -> Vec<UnitsLeft> {
        if !self.has_sold_out.load(Ordering::Relaxed) {
            return Vec::new();
        }
        let (state, now_ms) = (self.state(), self.uptime.ms());
        let is_used_up = |lease: &Lease| lease.units <= 0 && lease.is_exhausted(now_ms) == Some(true);
        let names = state.sold_out.iter().filter(|name| state.totals.get(*name).is_some_and(is_used_up));
        names.map(|name| UnitsLeft { name: Name::clone(name), units: 0 }).collect()
    }

    /// Takes all units of `taken`, or none and returns what is short. A total in `required` only has to have a unit on some node or
    /// in the store; it is short while that is not known.
    pub fn take(&self, taken: &[TakenUnit], required: &[TakenUnit]) -> Vec<Shortage> {
        if taken.is_empty() && required.is_empty() {
            return Vec::new();
        }
        let mut needs: BTreeMap<Name, (i64, &TakenUnit)> = BTreeMap::new();
        for (total, count) in taken.iter().map(|one| (one, 1)).chain(required.iter().map(|one| (one, 0))) {
            needs.entry(total.unit.name()).or_insert((0, total)).0 += count;
        }
        let (mut state, now_ms) = (self.state(), self.uptime.ms());
        let mut short = Vec::new();
        for (name, (needed, total)) in &needs {
            let lease = state.lease(name, &total.unit);
            let is_exhausted = lease.is_exhausted(now_ms);
            if lease.units < (*needed).max(1) && (*needed > 0 || is_exhausted != Some(false)) {
                let last_units = (is_exhausted == Some(true)).then(|| lease.held() as u32);
                short.push(Shortage {
                    name: name.clone(),
                    total: (*total).clone(),
                    needed: *needed,
                    last_units,
                });
            }
        }
        if short.is_empty() {
            for (name, (needed, total)) in &needs {
                let lease = state.lease(name, &total.unit);
                lease.units -= needed;
                lease.demand += *needed as u64;
            }
        }
        short
    }

    /// Waits until the shortage is worth another [`Leases::take`]: units have come, or the store has said how it stands.
    pub async fn refill(self: &Arc<Self>, short: Shortage) -> Result<(), StoreError> {
        let gate = Arc::clone(&self.state().lease(&short.name, &short.total.unit).gate);
        let (guard, leases) = (gate.lock_owned().await, Arc::clone(self));
        // A task of its own, so that granted units are not lost when the turn stops waiting.
        let request = tokio::task::spawn_local(async move { leases.request(&short, guard).await });
        request.await.map_err(|error| StoreError::Unavailable(error.to_string()))?.map(drop)
    }

    /// Returns the guard, so that the turn that asked gets its units before those behind it.
    async fn request(
        &self,
        short: &Shortage,
        guard: OwnedMutexGuard<()>,
    ) -> Result<OwnedMutexGuard<()>, StoreError> {
        let mut attempt = 1;
        loop {
            match self.request_once(short).await {
                Ok(()) => return Ok(guard),
                Err(error) if attempt == ATTEMPTS_MAX => return Err(error),
                // Its units may be lost. Without spare ones, further failures lose few.
                Err(StoreError::MaybeApplied(_)) => {
                    self.state().lease(&short.name, &short.total.unit).demand = 0;
                }
                Err(_) => {}
            }
            sleep(RETRY_PAUSE * attempt).await;
            attempt += 1;
        }
    }

    async fn request_once(&self, short: &Shortage) -> Result<(), StoreError> {
        let Shortage { name, total, needed, .. } = short;
        let (limit, spare_max) = (u64::from(total.limit), self.spare_max(total.limit));
        let units = {
            let mut state = self.state();
            let lease = state.lease(name, &total.unit);
            let is_exhausted = lease.is_exhausted(self.uptime.ms());
            let is_answered = is_exhausted.is_some_and(|is_exhausted| is_exhausted || *needed == 0);
            if is_answered || lease.units >= (*needed).max(1) {
                return Ok(());
            }
            lease.spare_max = spare_max;
            // Of a total that decisions only check, the waiting turns may want nothing: their units count as spare ones.
            let others = (lease.waiting().saturating_sub(1) * *needed as u64).min(limit / SPARE_SHARE);
            (needed - lease.units) as u64 + others.max(lease.spare(SPARE_PER_DEMAND))
        };
        let (granted, is_exhausted) = if *needed == 0 {
            (0, Some(self.store.granted_total(name).await? >= limit))
        } else {
            let granted = self.store.lease_total(TotalLease { name: name.to_string(), units, limit }).await?;
            (granted, (granted < units).then_some(true))
        };
        let mut state = self.state();
        let lease = state.lease(name, &total.unit);
        lease.units += granted as i64;
        lease.store_answer = is_exhausted.map(|answer| (answer, self.uptime.ms() + TRUSTED_FOR_MS));
        if is_exhausted == Some(true) && !total.unit.is_shared() && !state.sold_out.contains(name) {
            state.sold_out.push(Name::clone(name));
            self.has_sold_out.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// This node's part of the spare units, by its part of the shards.
    fn spare_max(&self, limit: u32) -> u64 {
        if limit <= SMALL_TOTAL {
            return 0;
        }
        let placement = self.ownership.placement();
        let (owned, all) = (placement.owned_by(self.ownership.node()), placement.shard_count().get());
        (u64::from(limit) * owned as u64 / (SPARE_SHARE * u64::from(all))).min(SPARE_MAX)
    }

    /// Adds units that a turn has not used, or with `each` below zero, that it owes.
    pub fn add<'a>(&self, units: impl IntoIterator<Item = &'a Unit>, each: i64) {
        for unit in units {
            self.state().lease(&unit.name(), unit).units += each;
        }
    }

    /// Adds units that a turn gives back, and passes the excess on to the store, for other nodes.
    pub async fn give_back(self: &Arc<Self>, units: &[Unit]) {
        self.add(units, 1);
        for unit in units {
            let (name, leases) = (unit.name(), Arc::clone(self));
            let excess = self.state().lease(&name, unit).take_excess();
            // A task of its own, like a request.
            let _ = tokio::task::spawn_local(async move { leases.return_units(name, excess).await }).await;
        }
    }

    /// Returns everything to the store, after the requests in flight.
    pub async fn return_all(&self) {
        let gates: Vec<_> = self.state().totals.values().map(|lease| Arc::clone(&lease.gate)).collect();
        for gate in gates {
            drop(gate.lock().await);
        }
        self.return_excess(|lease| lease.demand = 0).await;
    }

    /// Returns the units that demand no longer justifies, until the leases are dropped. An idle node makes no store request.
    pub async fn upkeep(leases: Weak<Leases>, clock: crate::serving::options::Clock) {
        loop {
            sleep(UPKEEP_EVERY).await;
            let Some(leases) = leases.upgrade() else { return };
            if leases.state().totals.is_empty() {
                continue;
            }
            let is_drained = leases.ownership.placement().owned_by(leases.ownership.node()) == 0;
            leases.return_excess(|lease| lease.demand = if is_drained { 0 } else { lease.demand / 2 }).await;
            leases.forget_idle(clock());
        }
    }

    async fn return_excess(&self, update: impl Fn(&mut Lease)) {
        let excess = |(name, lease): (&Name, &mut Lease)| {
            update(lease);
            Some((Name::clone(name), lease.take_excess())).filter(|(_, units)| *units > 0)
        };
        let excess: Vec<(Name, u64)> = self.state().totals.iter_mut().filter_map(excess).collect();
        join_all(excess.into_iter().map(|(name, units)| self.return_units(name, units))).await;
    }

    async fn return_units(&self, name: Name, units: u64) {
        if units == 0 {
            return;
        }
        let returned = self.store.give_back_total(&name, units).await;
        let mut state = self.state();
        let lease = state.totals.entry(Name::clone(&name)).or_default();
        lease.store_answer = None;
        match returned {
            Ok(()) => {}
            // Returned twice, they would be sold twice.
            Err(StoreError::MaybeApplied(_)) => {
                tracing::warn!(total = %name, units, "leased units of a global cap may be lost");
            }
            Err(_) => lease.units += units as i64,
        }
    }

    fn forget_idle(&self, now: Timestamp) {
        let (mut state, now_ms) = (self.state(), self.uptime.ms());
        let State { totals, sold_out } = &mut *state;
        totals.retain(|_, lease| {
            let is_open = lease.window_end.is_none_or(|end| now.since_ms(end) < TOTAL_KEPT_MS);
            let is_used = lease.units != 0 || lease.demand > 0 || lease.is_exhausted(now_ms).is_some();
            is_open && is_used || lease.waiting() > 0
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
