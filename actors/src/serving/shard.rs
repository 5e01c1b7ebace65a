//! A shard (a fixed partition of the customers), and the actor that receives its calls from other threads.
//!
//! A call that finds its customer idle runs on the calling thread, without a context switch. Later calls queue in the activation
//! table and run on that same thread. For the turn itself, see `turn`.

mod activation;
mod due;
pub mod unsent_index;
pub mod list_index;
mod totals;
mod addresses;
pub mod definitions;
pub mod passivation;
pub(crate) mod memory_budget;
pub(crate) mod turn;
mod refusals;
mod commit;
mod channels;
mod in_doubt;
mod shared_turn;

pub use commit::decision_rows;
pub use due::due_rows;

use crate::serving::bulk_turns::BulkTurnPermit;
use crate::serving::call::{CallPriority, CallResponse, CustomerCall};
use crate::serving::creation::Erasures;
use crate::serving::error::TurnError;
use crate::serving::region::CallPermit;
use crate::serving::shared::SharedState;
use activation::{Activations, EnqueueOutcome};
use actix::{Actor, Context, Handler, Message};
use engine::state::snapshot::Snapshot;
use in_doubt::InDoubt;
use parking_lot::{Mutex, MutexGuard};
use passivation::CustomerCache;
use playbook::base::customer_id::CustomerId;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use storage::{OwnerCheck, TimerRow};
use tokio::sync::oneshot;
use tokio::time::Instant;

/// A call and its reply channel.
pub(crate) struct QueuedCall {
    pub call: CustomerCall,
    pub received_at: Instant,
    pub reply: ReplyTo,
    /// Counts the call as in flight until its turn ends, even if the caller has gone.
    pub _permit: CallPermit,
    /// Counts the call against the limit on bulk turns until its turn ends.
    pub _bulk_permit: Option<BulkTurnPermit>,
}

/// A reply channel. Dropping it unanswered signals an unknown outcome.
pub(crate) struct ReplyTo(ReplyChannel);

enum ReplyChannel {
    Single(oneshot::Sender<Result<CallResponse, TurnError>>),
    /// A call of a batch, with its index.
    InBatch(usize, Arc<BatchReplies>),
}

/// Collects a batch's results. The caller is notified once, when the last reference is dropped.
pub(crate) struct BatchReplies {
    /// Has capacity for every call of the batch.
    pub results: mpsc::SyncSender<(usize, Result<CallResponse, TurnError>)>,
    pub _done_sender: oneshot::Sender<()>,
}

impl ReplyTo {
    pub fn single() -> (ReplyTo, oneshot::Receiver<Result<CallResponse, TurnError>>) {
        let (sender, receiver) = oneshot::channel();
        (ReplyTo(ReplyChannel::Single(sender)), receiver)
    }

    pub fn in_batch(ix: usize, replies: Arc<BatchReplies>) -> ReplyTo {
        ReplyTo(ReplyChannel::InBatch(ix, replies))
    }

    /// Sends the result, or discards it if the caller has gone.
    pub fn send(self, result: Result<CallResponse, TurnError>) {
        match self.0 {
            ReplyChannel::Single(reply) => drop(reply.send(result)),
            ReplyChannel::InBatch(ix, replies) => drop(replies.results.try_send((ix, result))),
        }
    }
}

impl Message for QueuedCall {
    type Result = ();
}

/// A shard's state. Turns of different customers run concurrently, on any serving thread. Locks are held only for lookups.
pub(crate) struct Shard {
    pub id: cluster::ShardId,
    pub epoch: cluster::Epoch,
    pub shared: Arc<SharedState>,
    pub owner: OwnerCheck,
    activations: Mutex<Activations>,
    cache: Mutex<CustomerCache>,
    in_doubt: Mutex<InDoubt>,
    erasures: Mutex<Erasures>,
}

impl Shard {
    pub fn new(id: cluster::ShardId, epoch: cluster::Epoch, shared: Arc<SharedState>) -> Arc<Self> {
        let activations = Mutex::new(Activations::new(shared.options.waiting_per_customer_max));
        let node_state = Arc::clone(&shared);
        let owner = OwnerCheck::new(move || node_state.owns_shard(id, epoch));
        let shard = Arc::new(Shard {
            id,
            epoch,
            shared,
            owner,
            activations,
            cache: Mutex::default(),
            in_doubt: Mutex::default(),
            erasures: Mutex::new(Erasures::new(epoch.0)),
        });

        shard.shared.running_shards.insert(&shard);
        shard
    }

    pub(super) fn activations(&self) -> MutexGuard<'_, Activations> {
        self.activations.lock()
    }

    pub(super) fn cache(&self) -> MutexGuard<'_, CustomerCache> {
        self.cache.lock()
    }

    fn in_doubt(&self) -> MutexGuard<'_, InDoubt> {
        self.in_doubt.lock()
    }

    /// The customer's last saved state, if it is cached here. Does not wait for a turn in progress.
    pub fn saved_state(&self, customer: &CustomerId) -> Option<Snapshot> {
        let idle = self.cache().touch(customer)?;
        // Another node may have saved it since.
        self.check_ownership().ok()?;
        Some(idle.snapshot)
    }

    /// Queues a call. If its customer is idle, serves it on this thread.
    pub fn enqueue(self: &Arc<Self>, queued: QueuedCall) {
        if let engine::turn::Command::Relay(message, epoch) = &*queued.call.command {
            let result = self.relay(&queued.call, message, *epoch);
            return queued.reply.send(result);
        }

        let outcome = self.activations().enqueue(queued);
        match outcome {
            EnqueueOutcome::First(queued) => {
                tokio::task::spawn_local(Arc::clone(self).serve_customer(queued));
            }
            EnqueueOutcome::Queued => {}
            EnqueueOutcome::Refused(queued) => {
                let customer = &queued.call.customer;
                tracing::debug!(
                    customer = customer.pseudonym(),
                    "refused a call: the customer's queue is full"
                );
                let error =
                    TurnError::Overloaded { queue: "the queue of this customer", retry_after_ms: 1_000 };
                queued.reply.send(Err(error));
            }
        }
    }

    /// Runs the customer's turns one at a time, in arrival order, until the queue is empty.
    async fn serve_customer(self: Arc<Self>, first: QueuedCall) {
        let customer = first.call.customer.clone();
        let mut next = Some(first);
        while let Some(queued) = next {
            let priority = queued.call.priority;
            let (result, finished_timers) = self.run_turn(queued.call, queued.received_at, 1).await;
            let failure = result.as_ref().err().cloned();
            queued.reply.send(result);
            self.end_turn(&customer, finished_timers, priority, failure).await;

            next = self.activations().next(&customer);
            if let Some(queued) = next.take_if(|queued| shared_turn::may_share(&queued.call)) {
                // Boxed to keep every call's future small.
                next = Box::pin(self.run_shared_turns(queued)).await;
            }

            // Evict only once this customer is idle, or each of thousands of shards would keep one too many.
            self.passivate();
        }
    }

    /// Cleans up after a turn's reply has been sent.
    async fn end_turn(
        &self,
        customer: &CustomerId,
        finished_timers: Vec<TimerRow>,
        priority: CallPriority,
        failure: Option<TurnError>,
    ) {
        // Must precede the customer's next turn, which may write the same row again.
        self.remove_timers(finished_timers, priority).await;
        if let Some(error) = failure {
            self.fail_waiting(customer, &error);
        }
    }

    /// After a store failure, fails the queued calls at once instead of letting each time out. None of them has started.
    fn fail_waiting(&self, customer: &CustomerId, error: &TurnError) {
        let queued_error = match error {
            TurnError::MaybeApplied(detail) | TurnError::Unavailable(detail) => {
                TurnError::Unavailable(format!("the previous turn failed: {detail}"))
            }
            TurnError::NotOwner { .. } | TurnError::Corrupt(_) => error.clone(),
            TurnError::Overloaded { .. } | TurnError::DeadlinePassed | TurnError::MaybeErased(_) => return,
        };
        let waiting_calls = self.activations().take_all(customer);
        for queued in waiting_calls {
            queued.reply.send(Err(queued_error.clone()));
        }
    }
}

/// Runs when the last turn in flight ends, and removes the cached customers from the node's totals.
impl Drop for Shard {
    fn drop(&mut self) {
        let (customers, bytes) = self.cache().size();
        self.shared.resident_customers.fetch_sub(customers, Ordering::Relaxed);
        self.shared.resident_bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.shared.running_shards.remove_if_stopped(self.id);
    }
}

/// Runs a shard's turns for callers on threads that do not run turns themselves.
pub(crate) struct ShardActor {
    shard: Arc<Shard>,
}

impl ShardActor {
    pub fn new(shard: Arc<Shard>) -> Self {
        ShardActor { shard }
    }
}

impl Actor for ShardActor {
    type Context = Context<Self>;
}

impl Handler<QueuedCall> for ShardActor {
    type Result = ();

    fn handle(&mut self, queued: QueuedCall, _context: &mut Context<Self>) {
        self.shard.enqueue(queued);
    }
}
