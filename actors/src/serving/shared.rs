//! State shared by all shards of a node.

use crate::serving::backlog::Backlog;
use crate::serving::bulk_turns::{BulkTurnLimiter, BulkTurnPermit};
use crate::serving::call::CallPriority;
use crate::serving::future_dates::FutureDates;
use crate::serving::leases::Leases;
use crate::serving::load::LoadCounter;
use crate::serving::options::{Clock, RegionOptions};
use crate::serving::refused_values::RefusedValues;
use crate::serving::shard::memory_budget::RunningShards;
use crate::serving::slow_calls::SlowCalls;
use crate::serving::timers::Timers;
use learning::active::ActivePlaybook;
use playbook::base::send_slots::SendSlots;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use storage::Store;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

pub(crate) struct SharedState {
    pub options: RegionOptions,
    pub store: Arc<dyn Store>,
    /// A low-priority handle to the same store.
    pub bulk_store: Arc<dyn Store>,
    pub playbook: ActivePlaybook,
    pub clock: Clock,
    pub ownership: cluster::Handle,
    pub resident_customers: AtomicU64,
    pub resident_bytes: AtomicU64,
    pub running_shards: RunningShards,
    pub in_flight: AtomicU64,
    pub load: LoadCounter,
    pub slow_calls: SlowCalls,
    pub refused_values: RefusedValues,
    pub future_dates: FutureDates,
    pub bulk_turns: Arc<BulkTurnLimiter>,
    pub timers: Timers,
    pub send_slots: Arc<SendSlots>,
    pub leases: Arc<Leases>,
    /// Notifies parked calls, in arrival order, after a placement change is applied.
    pub placement_changed: Notify,
}

impl SharedState {
    pub fn backlog(&self) -> &Arc<Backlog> {
        &self.options.dispatcher.backlog
    }

    /// The store handle for calls of this priority.
    pub fn store_for(&self, priority: CallPriority) -> &dyn Store {
        match priority {
            CallPriority::Interactive => &*self.store,
            CallPriority::Bulk => &*self.bulk_store,
        }
    }

    /// Waits until another bulk turn may start. After half of its time since `queued_at` a call proceeds without a permit, so bulk work
    /// cannot starve.
    pub async fn bulk_permit(&self, queued_at: Instant, deadline: Instant) -> Option<BulkTurnPermit> {
        let timeout = deadline.saturating_duration_since(queued_at) / 2;
        timeout_at(queued_at + timeout, self.bulk_turns.acquire(|| self.uptime_ms())).await.ok()
    }

    /// Whether this node owns the shard under this epoch, by its lease.
    pub fn owns_shard(&self, shard: cluster::ShardId, epoch: cluster::Epoch) -> bool {
        self.ownership.is_leased_owner(shard, epoch, self.uptime_ms())
    }

    /// Milliseconds on the node's monotonic clock, which times leases.
    pub fn uptime_ms(&self) -> u64 {
        self.options.uptime.ms()
    }
}
