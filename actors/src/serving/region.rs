//! The shards of one node: lazy start, call dispatch, handover and draining.

mod place;
mod placement_changes;
pub mod timers;
pub mod batch;
mod fallback;

use crate::serving::activation_limit::ActivationLimit;
use crate::serving::call::{Answer, CustomerCall, Urgency};
use crate::serving::error::{TurnError, overloaded};
pub(crate) use crate::serving::in_flight::Ticket;
use crate::serving::leases::Leases;
use crate::serving::options::{Clock, RegionOptions};
use crate::serving::refused_values::RefusedValues;
use crate::serving::shard::{QueuedCall, ReplyTo, Shard, ShardActor};
use crate::serving::shared::SharedState;
use crate::serving::timers::Timers;
use actix::{Actor, Addr, Arbiter, ArbiterHandle};
use cluster::{Epoch, ShardId};
use fallback::Fallbacks;
use learning::active::ActivePlaybook;
use place::{RunningShard, ShardAccess, ShardPlace};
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
    static TAKES_TURNS: Cell<bool> = const { Cell::new(false) };
}

/// Makes calls from this thread run their turns on it, which avoids a context switch. For worker threads with an actix system;
/// calls from other threads go to the region's own.
pub fn take_turns_here() {
    TAKES_TURNS.set(true);
}

/// The shards of one node.
pub struct Region {
    pub(crate) shared: Arc<SharedState>,
    /// Empty if the region runs on the thread that started it.
    arbiters: Vec<Arbiter>,
    threads: Vec<ArbiterHandle>,
    places: Arc<[ShardPlace]>,
    stopping: AtomicBool,
    fallbacks: Fallbacks,
}

/// How many customers are in memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Residency {
    /// Customers in memory.
    pub customers: u64,
    /// Bytes of their encoded states and what is kept beside each.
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
        let threads: Vec<ArbiterHandle> = match arbiters.is_empty() {
            true => vec![Arbiter::current()],
            false => arbiters.iter().map(Arbiter::handle).collect(),
        };
        let timers = Timers::new(ownership.shard_count().get());
        let places = (0..ownership.shard_count().get()).map(|_| ShardPlace::default()).collect();
        let activation_limit = ActivationLimit::new(options.activations_per_second_max);
        let bulk_store = store.for_bulk().unwrap_or_else(|| Arc::clone(&store));
        let leases = Leases::new(Arc::clone(&store), ownership.clone(), options.uptime.clone());
        threads[0].spawn(Leases::upkeep(Arc::downgrade(&leases), Arc::clone(&clock)));
        let shared = Arc::new(SharedState {
            options,
            store,
            bulk_store,
            playbook,
            clock,
            ownership,
            resident_customers: AtomicU64::new(0),
            resident_bytes: AtomicU64::new(0),
            in_flight: AtomicU64::new(0),
            refused_values: RefusedValues::default(),
            bulk_turns: Arc::default(),
            timers,
            leases,
            activation_limit,
            placement_changed: Notify::new(),
        });
        let region = Region {
            shared,
            arbiters,
            threads,
            places,
            stopping: AtomicBool::new(false),
            fallbacks: Fallbacks::default(),
        };
        region.threads[0].spawn(placement_changes::follow_placement(
            Arc::clone(&region.shared),
            Arc::clone(&region.places),
        ));
        region
    }

    /// Serves one call: the answer comes after the turn is durable.
    ///
    /// # Errors
    /// See [`TurnError`]: each says whether the call may have been applied.
    pub async fn call(&self, call: CustomerCall) -> Result<Answer, TurnError> {
        self.call_with_epoch(call, Epoch(0)).await
    }

    /// Serves a call routed here under the epoch `routed`. Waits if this node has not seen that epoch yet, or during a handover.
    pub async fn call_with_epoch(&self, call: CustomerCall, routed: Epoch) -> Result<Answer, TurnError> {
        let options = &self.shared.options;
        let _in_node = InFlight::within(&self.shared.in_flight, options.in_flight_max, "the node")?;
        let shard = self.shared.ownership.shard_count().shard_of(call.customer.hash64());
        let patience = call.deadline + Duration::from_millis(DEADLINE_GRACE_MS);
        if call.urgency == Urgency::Awaited {
            self.shared.bulk_turns.record_awaited(self.shared.uptime_ms());
        }
        let answered = self.send_to_shard(shard, call, routed).await?;
        match tokio::time::timeout_at(patience, answered).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(TurnError::MaybeApplied("the shard stopped".to_owned())),
            Err(_) => Err(TurnError::MaybeApplied("the deadline passed before the response".to_owned())),
        }
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Hands a call to its shard, once it is known whether the shard is this node's.
    async fn send_to_shard(
        &self,
        shard: ShardId,
        call: CustomerCall,
        routed: Epoch,
    ) -> Result<oneshot::Receiver<Result<Answer, TurnError>>, TurnError> {
        if let ShardAccess::Served(hosted, ticket) = self.find_shard(shard, routed)? {
            return Ok(self.begin(&hosted, ticket, call));
        }
        let _parked = self.place(shard).park(self.shared.options.waiting_per_shard_max)?;
        loop {
            // Subscribe before checking, so that no placement change is missed.
            let mut next_change = pin!(self.shared.placement_changed.notified());
            next_change.as_mut().enable();
            if let ShardAccess::Served(hosted, ticket) = self.find_shard(shard, routed)? {
                return Ok(self.begin(&hosted, ticket, call));
            }
            let changed = tokio::time::timeout_at(call.deadline, next_change).await;
            changed.map_err(|_| TurnError::DeadlinePassed)?;
        }
    }

    /// Enqueues a call, on this thread if it runs turns.
    fn begin(
        &self,
        hosted: &RunningShard,
        ticket: Ticket,
        call: CustomerCall,
    ) -> oneshot::Receiver<Result<Answer, TurnError>> {
        let (reply, answered) = ReplyTo::to_one();
        let waiting = QueuedCall { call, reply, _ticket: ticket, _bulk_turn: None };
        if self.arbiters.is_empty() || TAKES_TURNS.get() {
            hosted.shard.enqueue(waiting);
        } else {
            // What waits in the mailbox is bounded by the ticket: the actor's own bound would refuse a burst while it starts.
            self.actor_of(hosted).do_send(waiting);
        }
        answered
    }

    /// Looks up the shard, starting it on first use.
    fn find_shard(&self, shard: ShardId, routed: Epoch) -> Result<ShardAccess, TurnError> {
        if self.is_stopping() {
            return Err(overloaded("the node, which is stopping,"));
        }
        let ownership = &self.shared.ownership;
        let placement = ownership.placement();
        let Some(epoch) = placement.owned(shard, ownership.node()) else {
            let known = placement.epoch(shard).unwrap_or(Epoch(0));
            return if routed > known {
                Ok(ShardAccess::Wait)
            } else {
                Err(TurnError::NotOwner { shard: shard.0 })
            };
        };
        if placement.handovers().contains_key(&shard) {
            return Ok(ShardAccess::Wait);
        }
        let begin = || Shard::new(shard, epoch, Arc::clone(&self.shared));
        self.place(shard).enter(epoch, self.shared.options.waiting_per_shard_max, begin)
    }

    fn place(&self, shard: ShardId) -> &ShardPlace {
        &self.places[shard.0 as usize]
    }

    /// The actor that runs a shard's turns for threads that run none.
    fn actor_of<'a>(&self, hosted: &'a RunningShard) -> &'a Addr<ShardActor> {
        hosted.actor.get_or_init(|| {
            let shard = Arc::clone(&hosted.shard);
            let thread = &self.threads[shard.id.0 as usize % self.threads.len()];
            ShardActor::start_in_arbiter(thread, move |_| ShardActor::new(shard))
        })
    }

    /// How much is in memory now.
    pub fn residency(&self) -> Residency {
        Residency {
            customers: self.shared.resident_customers.load(Ordering::Relaxed),
            bytes: self.shared.resident_bytes.load(Ordering::Relaxed),
            calls: self.shared.in_flight.load(Ordering::Relaxed),
        }
    }

    /// Values that tags refused since the start.
    pub fn refused_values(&self) -> &RefusedValues {
        &self.shared.refused_values
    }

    /// Stops accepting calls, waits up to `patience_ms` for those in flight, and stops the region's threads. Returns the number
    /// of unfinished calls.
    pub async fn drain(&self, patience_ms: u64) -> u64 {
        self.stopping.store(true, Ordering::Release);
        let until = Instant::now() + Duration::from_millis(patience_ms);
        while self.residency().calls > 0 && Instant::now() < until {
            tokio::time::sleep(Duration::from_millis(DRAIN_POLL_MS)).await;
        }
        let returned_by = until.max(Instant::now() + Duration::from_millis(DEADLINE_GRACE_MS));
        if tokio::time::timeout_at(returned_by, self.shared.leases.return_all()).await.is_err() {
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
    fn within(count: &'a AtomicU64, max: usize, what: &'static str) -> Result<Self, TurnError> {
        let before = count.fetch_add(1, Ordering::AcqRel);
        let in_flight = InFlight(count);
        if before >= max as u64 { Err(overloaded(what)) } else { Ok(in_flight) }
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}
