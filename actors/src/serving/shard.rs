//! A shard (a fixed partition of the customers), and the actor that receives its calls from other threads.
//!
//! A call that finds its customer idle runs on the calling thread, without a context switch. Later calls queue in the activation
//! table and run on that same thread. For the turn itself, see `turn`.

mod activation;
mod due;
pub mod unsent_index;
mod totals;
mod addresses;
pub mod definitions;
pub mod passivation;
pub(crate) mod turn;
mod shared_turn;

pub use due::due_row;
pub use turn::decision_rows;

use crate::serving::bulk_turns::BulkTurnPermit;
use crate::serving::call::{CallPriority, CallResponse, CustomerCall};
use crate::serving::error::TurnError;
use crate::serving::region::CallPermit;
use crate::serving::shared::SharedState;
use activation::{Activations, ArrivalOutcome};
use actix::{Actor, Context, Handler, Message};
use engine::customer::snapshot::Snapshot;
use parking_lot::{Mutex, MutexGuard};
use passivation::Resident;
use playbook::base::customer_id::CustomerId;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use storage::{DueRow, OwnerCheck};
use tokio::sync::oneshot;

/// A call and its reply channel.
pub(crate) struct QueuedCall {
    pub call: CustomerCall,
    pub reply: ReplyTo,
    /// Counts the call in its shard until the turn is over, whether or not somebody still waits.
    pub _ticket: CallPermit,
    /// Counts the call among the turns of bulk loads, likewise.
    pub _bulk_turn: Option<BulkTurnPermit>,
}

/// A reply channel. Dropping it unanswered signals an unknown outcome.
pub(crate) struct ReplyTo(ReplyChannel);

enum ReplyChannel {
    One(oneshot::Sender<Result<CallResponse, TurnError>>),
    /// A call of a batch, with its index.
    InBatch(usize, Arc<BatchReplies>),
}

/// Collects a batch's answers. The caller is notified once, when the last reference is dropped.
pub(crate) struct BatchReplies {
    /// Holds as many as there are calls.
    pub answers: mpsc::SyncSender<(usize, Result<CallResponse, TurnError>)>,
    pub _open: oneshot::Sender<()>,
}

impl ReplyTo {
    pub fn to_one() -> (ReplyTo, oneshot::Receiver<Result<CallResponse, TurnError>>) {
        let (reply, answered) = oneshot::channel();
        (ReplyTo(ReplyChannel::One(reply)), answered)
    }

    pub fn in_batch(ix: usize, replies: Arc<BatchReplies>) -> ReplyTo {
        ReplyTo(ReplyChannel::InBatch(ix, replies))
    }

    /// Sends the result, or discards it if the caller has gone.
    pub fn send(self, result: Result<CallResponse, TurnError>) {
        match self.0 {
            ReplyChannel::One(reply) => drop(reply.send(result)),
            ReplyChannel::InBatch(ix, replies) => drop(replies.answers.try_send((ix, result))),
        }
    }
}

impl Message for QueuedCall {
    type Result = ();
}

/// A shard's state. Customers of the shard take their turns side by side, on any thread that serves. No lock is held for longer than
/// it takes to look something up.
pub(crate) struct Shard {
    pub id: cluster::ShardId,
    pub epoch: cluster::Epoch,
    pub shared: Arc<SharedState>,
    pub owner: OwnerCheck,
    activations: Mutex<Activations>,
    resident: Mutex<Resident>,
}

/// Nothing panics half-way under these locks.
fn locked<T>(state: &Mutex<T>) -> MutexGuard<'_, T> {
    state.lock()
}

impl Shard {
    pub fn new(id: cluster::ShardId, epoch: cluster::Epoch, shared: Arc<SharedState>) -> Arc<Self> {
        let activations = Mutex::new(Activations::new(shared.options.waiting_per_customer_max));
        let owners = Arc::clone(&shared);
        let owner = OwnerCheck::new(move || owners.holds(id, epoch));
        Arc::new(Shard { id, epoch, shared, owner, activations, resident: Mutex::default() })
    }

    pub(super) fn activations(&self) -> MutexGuard<'_, Activations> {
        locked(&self.activations)
    }

    pub(super) fn resident(&self) -> MutexGuard<'_, Resident> {
        locked(&self.resident)
    }

    /// A customer as it was saved last, if it is in memory here. A turn under way is not waited for.
    pub fn saved_state(&self, customer: &CustomerId) -> Option<Snapshot> {
        let idle = self.resident().touch(customer)?;
        // Another node may have saved it since.
        self.still_owner().ok()?;
        Some(idle.snapshot)
    }

    /// Queues a call. If its customer is idle, serves it on this thread.
    pub fn enqueue(self: &Arc<Self>, waiting: QueuedCall) {
        if let engine::command::Command::Relay(message, epoch) = &*waiting.call.command {
            let queued = self.relay(&waiting.call, message, *epoch);
            return waiting.reply.send(queued);
        }
        let arrival = self.activations().arrive(waiting);
        match arrival {
            ArrivalOutcome::First(waiting) => {
                tokio::task::spawn_local(Arc::clone(self).serve_customer(waiting));
            }
            ArrivalOutcome::Queued => {}
            ArrivalOutcome::Refused(waiting) => {
                let refused =
                    TurnError::Overloaded { queue: "the queue of this customer", retry_after_ms: 1_000 };
                waiting.reply.send(Err(refused));
            }
        }
    }

    /// One turn at a time, in the order of arrival, until nobody waits (I3).
    async fn serve_customer(self: Arc<Self>, first: QueuedCall) {
        let customer = first.call.customer.clone();
        let mut next = Some(first);
        while let Some(waiting) = next {
            let urgency = waiting.call.priority;
            let (result, done) = self.run_turn(waiting.call).await;
            let failed = result.as_ref().err().cloned();
            waiting.reply.send(result);
            self.end_turn(&customer, done, urgency, failed).await;
            next = self.activations().next(&customer);
            if let Some(waiting) = next.take_if(|waiting| shared_turn::may_share(&waiting.call)) {
                // Boxed to keep every call's future small.
                next = Box::pin(self.share_turns(waiting)).await;
            }
            // Evict only once this customer is idle, or each of thousands of shards would keep one too many.
            self.passivate();
        }
    }

    /// What is left to do when a turn is answered.
    async fn end_turn(
        &self,
        customer: &CustomerId,
        done: Vec<DueRow>,
        urgency: CallPriority,
        failed: Option<TurnError>,
    ) {
        // Must precede the customer's next turn, which may write the same row again.
        self.remove_due(done, urgency).await;
        if let Some(error) = failed {
            self.fail_waiting(customer, &error);
        }
    }

    /// After a store failure, fails the queued calls at once instead of letting each time out. None of them has started.
    fn fail_waiting(&self, customer: &CustomerId, error: &TurnError) {
        let told = match error {
            TurnError::MaybeApplied(detail) | TurnError::Unavailable(detail) => {
                TurnError::Unavailable(format!("the previous turn failed: {detail}"))
            }
            TurnError::NotOwner { .. } | TurnError::Corrupt(_) => error.clone(),
            TurnError::Overloaded { .. } | TurnError::DeadlinePassed => return,
        };
        let waiting_calls = self.activations().take_all(customer);
        for waiting in waiting_calls {
            waiting.reply.send(Err(told.clone()));
        }
    }
}

/// The customers in memory go with the last turn in flight.
impl Drop for Shard {
    fn drop(&mut self) {
        let (customers, bytes) = self.resident().size();
        self.shared.resident_customers.fetch_sub(customers, Ordering::Relaxed);
        self.shared.resident_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

/// The actix actor around a shard: takes its turns for threads that do not take their own.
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

    fn handle(&mut self, waiting: QueuedCall, _context: &mut Context<Self>) {
        self.shard.enqueue(waiting);
    }
}
