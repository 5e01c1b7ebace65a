//! Sends calls for different customers to the serving threads in batches, and collects their answers together.
//!
//! A single call costs two context switches, which would dominate a bulk load. Turns and their guarantees are the same as for
//! single calls.

use super::place::{RunningShard, ShardAccess};
use super::{DEADLINE_GRACE_MS, InFlight, Region};
use crate::serving::call::{Answer, CustomerCall};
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
type BatchAnswers = Vec<Option<Result<Answer, TurnError>>>;

/// Calls for the shards of one thread.
type ThreadBatch = Vec<(Arc<RunningShard>, QueuedCall)>;

/// Enqueues calls as bulk permits become free. After half of its remaining time a call proceeds without one, so loads cannot
/// starve.
async fn send_thread_batch(shared: Arc<SharedState>, thread_batch: ThreadBatch) {
    let began = Instant::now();
    for (hosted, waiting) in thread_batch {
        let patience = waiting.call.deadline.saturating_duration_since(began) / 2;
        let turn = shared.bulk_turns.enter(|| shared.uptime_ms());
        let turn = tokio::time::timeout_at(began + patience, turn).await.ok();
        hosted.shard.enqueue(QueuedCall { _bulk_turn: turn, ..waiting });
    }
}

impl Region {
    /// Serves many calls, as [`Region::call_with_epoch`] serves each. Calls of one customer keep no order among themselves.
    pub async fn call_batch(&self, batch: CallBatch) -> Vec<Result<Answer, TurnError>> {
        let count = batch.len();
        let Some(patience) = batch.iter().map(|(call, _)| call.deadline).max() else { return Vec::new() };
        let patience = patience + Duration::from_millis(DEADLINE_GRACE_MS);
        let ((answers, answered), (open, closed)) = (mpsc::sync_channel(count), oneshot::channel());
        let replies = Arc::new(BatchReplies { answers, _open: open });
        let mut answers: BatchAnswers = (0..count).map(|_| None).collect();
        let mut in_flight = Vec::with_capacity(count);
        let mut thread_batches: Vec<ThreadBatch> = self.threads.iter().map(|_| Vec::new()).collect();
        let mut apart = Vec::new();
        for (ix, (call, routed)) in batch.into_iter().enumerate() {
            match self.enter_batch(&call, routed, &mut in_flight) {
                Ok(ShardAccess::Served(hosted, ticket)) => {
                    let shard = self.shared.ownership.shard_count().shard_of(call.customer.hash64());
                    let reply = ReplyTo::in_batch(ix, Arc::clone(&replies));
                    let waiting = QueuedCall { call, reply, _ticket: ticket, _bulk_turn: None };
                    let thread_batch = shard.0 as usize % thread_batches.len();
                    thread_batches[thread_batch].push((hosted, waiting));
                }
                // Its shard is moving. Wait separately, so as not to block the batch.
                Ok(ShardAccess::Wait) => {
                    apart.push(async move { (ix, self.call_with_epoch(call, routed).await) });
                }
                Err(error) => answers[ix] = Some(Err(error)),
            }
        }
        drop(replies);
        for (thread, thread_batch) in self.threads.iter().zip(thread_batches) {
            if !thread_batch.is_empty() {
                // A thread that has ended drops the calls, and with them their replies.
                thread.spawn(send_thread_batch(Arc::clone(&self.shared), thread_batch));
            }
        }
        let (waited, apart) = join(tokio::time::timeout_at(patience, closed), join_all(apart)).await;
        for (ix, result) in answered.try_iter().chain(apart) {
            answers[ix] = Some(result);
        }
        let unheard = match waited {
            Ok(_) => "the shard stopped",
            Err(_) => "the deadline passed before the response",
        };
        answers
            .into_iter()
            .map(|answer| answer.unwrap_or_else(|| Err(TurnError::MaybeApplied(unheard.to_owned()))))
            .collect()
    }

    /// Counts a call in and finds its shard.
    fn enter_batch<'a>(
        &'a self,
        call: &CustomerCall,
        routed: Epoch,
        in_flight: &mut Vec<InFlight<'a>>,
    ) -> Result<ShardAccess, TurnError> {
        let counted =
            InFlight::within(&self.shared.in_flight, self.shared.options.in_flight_max, "the node")?;
        let met =
            self.find_shard(self.shared.ownership.shard_count().shard_of(call.customer.hash64()), routed)?;
        if let ShardAccess::Served(..) = &met {
            in_flight.push(counted);
        }
        Ok(met)
    }
}
