//! The shards of one node: lazy start, call dispatch, handover and draining.

mod slot;
mod placement_changes;
pub mod timers;
mod unparking;
pub mod batch;
mod fallback;

use crate::serving::bulk_turns::BulkTurnLimiter;
use crate::serving::call::{CallPriority, CallResponse, CustomerCall};
use crate::serving::error::{TurnError, overloaded};
use crate::serving::future_dates::FutureDates;
pub(crate) use crate::serving::in_flight::CallPermit;
use crate::serving::leases::Leases;
use crate::serving::load::{LoadCounter, NodeLoad};
use crate::serving::options::{Clock, RegionOptions};
use crate::serving::refused_values::RefusedValues;
use crate::serving::shard::memory_budget::RunningShards;
use crate::serving::shard::{QueuedCall, ReplyTo, Shard, ShardActor};
use crate::serving::shared::SharedState;
use crate::serving::slow_calls::SlowCalls;
use crate::serving::timers::Timers;
use actix::{Actor, Addr, Arbiter, ArbiterHandle};
use cluster::{Epoch, ShardId};
use fallback::Fallbacks;
use learning::active::ActivePlaybook;
use slot::{RunningShard, ShardAccess, ShardSlot};
use std::cell::Cell;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use storage::Store;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

/// How long past its deadline a call in flight is awaited, to learn its actual outcome.
const DEADLINE_GRACE_MS: u64 = 1_000;
/// How often draining checks for calls in flight.
const DRAIN_POLL_MS: u64 = 5;

thread_local! {
    static RUNS_TURNS: Cell<bool> = const { Cell::new(false) };
}

/// Makes calls from this thread run their turns on it, which avoids a context switch. For worker threads with an actix system;
/// calls from other threads run on the region's threads.
pub fn run_turns_on_current_thread() {
    RUNS_TURNS.set(true);
}

/// Names one of actix's threads for `top` and profilers, which would show them all alike. Has an effect only on Linux.
pub fn name_current_thread(name: &str) {
    let _best_effort = std::fs::write("/proc/thread-self/comm", name);
}

/// The shards of one node.
pub struct Region {
    pub(crate) shared: Arc<SharedState>,
    /// Empty if the region runs on the thread that started it.
    arbiters: Vec<Arbiter>,
    threads: Vec<ArbiterHandle>,
    slots: Arc<[ShardSlot]>,
    stopping: AtomicBool,
    fallbacks: Fallbacks,
}

/// How many customers are in memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResidentCounts {
    /// Customers in memory.
    pub customers: u64,
    /// Bytes of their encoded states, including per-customer overhead.
    pub bytes: u64,
    /// Calls in flight.
    pub calls: u64,
}

impl Region {
    /// Sets a region up. Must be called on a thread with an actix system; starts its own arbiters.
    pub fn start(
        options: RegionOptions,
        store: Arc<dyn Store>,
        playbook: ActivePlaybook,
        clock: Clock,
        ownership: cluster::Handle,
    ) -> Region {
        let arbiters: Vec<Arbiter> = (0..options.thread_count).map(|_| Arbiter::new()).collect();
        for arbiter in &arbiters {
            arbiter.spawn_fn(|| name_current_thread("turns"));
        }
        let threads: Vec<ArbiterHandle> = if arbiters.is_empty() {
            vec![Arbiter::current()]
        } else {
            arbiters.iter().map(Arbiter::handle).collect()
        };

        let timers = Timers::new(ownership.shard_count().get());
        let slots = (0..ownership.shard_count().get()).map(|_| ShardSlot::default()).collect();
        let load = LoadCounter::new(ownership.shard_count().get());
        let bulk_store = store.for_bulk().unwrap_or_else(|| Arc::clone(&store));
        let leases = Leases::new(Arc::clone(&store), ownership.clone(), options.uptime.clone());
        threads[0].spawn(Leases::run_maintenance(Arc::downgrade(&leases), Arc::clone(&clock)));
        let bulk_turns = Arc::new(BulkTurnLimiter::new(options.bulk_turns_max));

        let shared = Arc::new(SharedState {
            options,
            store,
            bulk_store,
            playbook,
            clock,
            ownership,
            resident_customers: AtomicU64::new(0),
            resident_bytes: AtomicU64::new(0),
            running_shards: RunningShards::default(),
            in_flight: AtomicU64::new(0),
            load,
            slow_calls: SlowCalls::default(),
            refused_values: RefusedValues::default(),
            future_dates: FutureDates::default(),
            bulk_turns,
            timers,
            send_slots: Arc::default(),
            leases,
            placement_changed: Notify::new(),
        });

        let region = Region {
            shared,
            arbiters,
            threads,
            slots,
            stopping: AtomicBool::new(false),
            fallbacks: Fallbacks::default(),
        };
        region.threads[0].spawn(placement_changes::follow_placement(
            Arc::clone(&region.shared),
            Arc::clone(&region.slots),
        ));
        region
    }

    /// Serves one call. Returns once the turn is durable.
    ///
    /// # Errors
    /// Each [`TurnError`] variant documents whether the call may have been applied.
    pub async fn call(&self, call: CustomerCall) -> Result<CallResponse, TurnError> {
        self.call_with_epoch(call, Epoch(0)).await
    }

    /// Serves a call routed here under `routed_epoch`. Waits if this node has not seen that epoch yet, or during a handover.
    pub async fn call_with_epoch(
        &self,
        call: CustomerCall,
        routed_epoch: Epoch,
    ) -> Result<CallResponse, TurnError> {
        let options = &self.shared.options;
        let _in_flight = InFlight::try_acquire(&self.shared.in_flight, options.in_flight_max, "the node")?;

        let shard = self.shared.ownership.shard_count().shard_of(call.customer.hash64());
        let deadline = call.deadline + Duration::from_millis(DEADLINE_GRACE_MS);
        let _interactive = (call.priority == CallPriority::Interactive)
            .then(|| self.shared.bulk_turns.begin_interactive_call(&call.command, self.shared.uptime_ms()));

        let receiver = self.send_to_shard(shard, call, routed_epoch).await?;
        match tokio::time::timeout_at(deadline, receiver).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(TurnError::MaybeApplied("the shard stopped".to_owned())),
            Err(_) => Err(TurnError::MaybeApplied("the deadline passed before the response".to_owned())),
        }
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Sends a call to its shard, first waiting for any pending change of ownership.
    async fn send_to_shard(
        &self,
        shard: ShardId,
        call: CustomerCall,
        routed_epoch: Epoch,
    ) -> Result<oneshot::Receiver<Result<CallResponse, TurnError>>, TurnError> {
        let received_at = Instant::now();
        if let ShardAccess::Served(running, permit) = self.find_shard(shard, routed_epoch)? {
            return Ok(self.enqueue(&running, permit, call, received_at).await);
        }

        let _parked = self.slot(shard).park(self.shared.options.waiting_per_shard_max)?;
        tracing::debug!(%shard, %routed_epoch, "a call waits for a change of its shard's owner");
        loop {
            // Subscribe before checking, so that no placement change is missed.
            let mut next_change = pin!(self.shared.placement_changed.notified());
            next_change.as_mut().enable();
            if let ShardAccess::Served(running, permit) = self.find_shard(shard, routed_epoch)? {
                return Ok(self.enqueue(&running, permit, call, received_at).await);
            }

            let changed = tokio::time::timeout_at(call.deadline, next_change).await;
            changed.map_err(|_| TurnError::DeadlinePassed)?;
        }
    }

    /// Enqueues a call, on this thread if it runs turns. A bulk call first waits for its permit.
    async fn enqueue(
        &self,
        running: &RunningShard,
        permit: CallPermit,
        call: CustomerCall,
        received_at: Instant,
    ) -> oneshot::Receiver<Result<CallResponse, TurnError>> {
        let (reply, receiver) = ReplyTo::single();
        let bulk_permit = match call.priority {
            CallPriority::Interactive => None,
            // Boxed to keep every call's future small.
            CallPriority::Bulk => Box::pin(self.shared.bulk_permit(Instant::now(), call.deadline)).await,
        };

        let queued_call = QueuedCall { call, received_at, reply, _permit: permit, _bulk_permit: bulk_permit };
        if self.arbiters.is_empty() || RUNS_TURNS.get() {
            running.shard.enqueue(queued_call);
        } else {
            // Permits already bound the mailbox. The actor's own bound would reject a burst during its startup.
            self.shard_actor(running).do_send(queued_call);
        }
        receiver
    }

    /// Looks up the shard, starting it on first use.
    fn find_shard(&self, shard: ShardId, routed_epoch: Epoch) -> Result<ShardAccess, TurnError> {
        if self.is_stopping() {
            return Err(overloaded("the node, which is stopping,"));
        }

        let ownership = &self.shared.ownership;
        let placement = ownership.placement();
        let Some(epoch) = placement.owned_epoch(shard, ownership.node()) else {
            let current_epoch = placement.epoch(shard).unwrap_or(Epoch(0));
            if routed_epoch > current_epoch {
                // The caller has seen a placement that has yet to reach this node.
                return Ok(ShardAccess::Wait);
            }
            return Err(TurnError::NotOwner { shard: shard.0 });
        };

        if placement.handovers().contains_key(&shard) {
            return Ok(ShardAccess::Wait);
        }

        let start_shard = || Shard::new(shard, epoch, Arc::clone(&self.shared));
        self.slot(shard).admit(epoch, self.shared.options.waiting_per_shard_max, start_shard)
    }

    fn slot(&self, shard: ShardId) -> &ShardSlot {
        &self.slots[shard.0 as usize]
    }

    /// The actor that runs a shard's turns for callers on other threads.
    fn shard_actor<'a>(&self, running: &'a RunningShard) -> &'a Addr<ShardActor> {
        running.actor.get_or_init(|| {
            let shard = Arc::clone(&running.shard);
            let thread = &self.threads[shard.id.0 as usize % self.threads.len()];
            ShardActor::start_in_arbiter(thread, move |_| ShardActor::new(shard))
        })
    }

    /// Current memory use and calls in flight.
    pub fn residency(&self) -> ResidentCounts {
        ResidentCounts {
            customers: self.shared.resident_customers.load(Ordering::Relaxed),
            bytes: self.shared.resident_bytes.load(Ordering::Relaxed),
            calls: self.shared.in_flight.load(Ordering::Relaxed),
        }
    }

    /// The recent calls and turn time of each shard on this node.
    pub fn load(&self) -> NodeLoad {
        self.shared.load.recent()
    }

    /// Counts of tag values rejected since startup.
    pub fn refused_values(&self) -> &RefusedValues {
        &self.shared.refused_values
    }

    pub fn future_dates(&self) -> &FutureDates {
        &self.shared.future_dates
    }

    /// Stops accepting calls, waits up to `timeout_ms` for those in flight, and stops the region's threads. Returns the number
    /// of unfinished calls.
    pub async fn drain(&self, timeout_ms: u64) -> u64 {
        self.stopping.store(true, Ordering::Release);

        let deadline = Instant::now() + Duration::from_millis(timeout_ms);
        while self.residency().calls > 0 && Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(DRAIN_POLL_MS)).await;
        }

        let lease_deadline = deadline.max(Instant::now() + Duration::from_millis(DEADLINE_GRACE_MS));
        if tokio::time::timeout_at(lease_deadline, self.shared.leases.return_all()).await.is_err() {
            tracing::warn!("returning leased units of totals took too long");
        }

        for arbiter in &self.arbiters {
            arbiter.stop();
        }
        self.residency().calls
    }
}

/// Counts a call as in flight until dropped.
struct InFlight<'a>(&'a AtomicU64);

impl<'a> InFlight<'a> {
    fn try_acquire(count: &'a AtomicU64, max: usize, queue: &'static str) -> Result<Self, TurnError> {
        let previous_count = count.fetch_add(1, Ordering::AcqRel);
        let in_flight = InFlight(count);
        if previous_count >= max as u64 { Err(overloaded(queue)) } else { Ok(in_flight) }
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}
