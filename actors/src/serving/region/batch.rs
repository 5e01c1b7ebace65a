//! Sends calls for different customers to the serving threads in batches, and collects their responses.
//!
//! A single call costs two context switches, which would dominate a bulk load. Turns and their guarantees are the same as for
//! single calls.

use super::slot::{RunningShard, ShardAccess};
use super::{DEADLINE_GRACE_MS, InFlight, Region};
use crate::serving::call::{CallResponse, CustomerCall};
use crate::serving::error::TurnError;
use crate::serving::shard::{BatchReplies, QueuedCall, ReplyTo};
use crate::serving::shared::SharedState;
use cluster::Epoch;
use futures_util::future::{join, join_all};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Calls, each with the epoch by which it was routed.
pub type CallBatch = Vec<(CustomerCall, Epoch)>;

/// The results, in the order of the calls.
type BatchResults = Vec<Option<Result<CallResponse, TurnError>>>;

/// Calls for the shards of one thread.
type ThreadBatch = Vec<(Arc<RunningShard>, QueuedCall)>;

/// Enqueues calls as bulk permits become free.
async fn send_thread_batch(shared: Arc<SharedState>, thread_batch: ThreadBatch) {
    let started_at = Instant::now();
    for (running, queued_call) in thread_batch {
        let permit = shared.bulk_permit(started_at, queued_call.call.deadline).await;
        running.shard.enqueue(QueuedCall { _bulk_permit: permit, ..queued_call });
    }
}

impl Region {
    /// The batch form of [`Region::call_with_epoch`]. Calls for the same customer may run in any order.
    pub async fn call_batch(&self, batch: CallBatch) -> Vec<Result<CallResponse, TurnError>> {
        let received_at = Instant::now();
        let count = batch.len();
        let Some(deadline) = batch.iter().map(|(call, _)| call.deadline).max() else { return Vec::new() };
        let deadline = deadline + Duration::from_millis(DEADLINE_GRACE_MS);
        let (sender, receiver) = mpsc::sync_channel(count);
        let (done_sender, done_receiver) = oneshot::channel();
        let replies = Arc::new(BatchReplies { results: sender, _done_sender: done_sender });
        let mut results: BatchResults = (0..count).map(|_| None).collect();
        let mut in_flight = Vec::with_capacity(count);
        let mut thread_batches: Vec<ThreadBatch> = self.threads.iter().map(|_| Vec::new()).collect();
        let mut deferred_calls = Vec::new();
        for (ix, (call, routed_epoch)) in batch.into_iter().enumerate() {
            match self.admit_batch_call(&call, routed_epoch, &mut in_flight) {
                Ok(ShardAccess::Served(running, permit)) => {
                    let shard = self.shared.ownership.shard_count().shard_of(call.customer.hash64());
                    let reply = ReplyTo::in_batch(ix, Arc::clone(&replies));
                    let queued_call =
                        QueuedCall { call, received_at, reply, _permit: permit, _bulk_permit: None };
                    let thread_ix = shard.0 as usize % thread_batches.len();
                    thread_batches[thread_ix].push((running, queued_call));
                }
                // Its shard is moving. Wait separately, so as not to block the batch.
                Ok(ShardAccess::Wait) => {
                    deferred_calls.push(async move { (ix, self.call_with_epoch(call, routed_epoch).await) });
                }
                Err(error) => results[ix] = Some(Err(error)),
            }
        }
        drop(replies);
        for (thread, thread_batch) in self.threads.iter().zip(thread_batches) {
            if !thread_batch.is_empty() {
                // A thread that has ended drops the calls, and with them their replies.
                thread.spawn(send_thread_batch(Arc::clone(&self.shared), thread_batch));
            }
        }
        let (wait_result, deferred_results) =
            join(tokio::time::timeout_at(deadline, done_receiver), join_all(deferred_calls)).await;
        for (ix, result) in receiver.try_iter().chain(deferred_results) {
            results[ix] = Some(result);
        }
        let missing_reason = match wait_result {
            Ok(_) => "the shard stopped",
            Err(_) => "the deadline passed before the response",
        };
        results
            .into_iter()
            .map(|result| result.unwrap_or_else(|| Err(TurnError::MaybeApplied(missing_reason.to_owned()))))
            .collect()
    }

    /// Counts a call as in flight and finds its shard.
    fn admit_batch_call<'a>(
        &'a self,
        call: &CustomerCall,
        routed_epoch: Epoch,
        in_flight: &mut Vec<InFlight<'a>>,
    ) -> Result<ShardAccess, TurnError> {
        let guard =
            InFlight::try_acquire(&self.shared.in_flight, self.shared.options.in_flight_max, "the node")?;
        let access = self
            .find_shard(self.shared.ownership.shard_count().shard_of(call.customer.hash64()), routed_epoch)?;
        if let ShardAccess::Served(..) = &access {
            in_flight.push(guard);
        }
        Ok(access)
    }
}
