//! Coalesces a customer's queued bulk events from several requests into one turn.
//!
//! Otherwise a busy customer would be written once per request. An event sent singly keeps its own turn, because its sender may
//! count revisions. For the queue, see [`super::activation`].

use crate::serving::call::{CallPriority, CallResponse, CustomerCall};
use crate::serving::creation::Creation;
use crate::serving::error::TurnError;
use crate::serving::shard::{QueuedCall, Shard};
use engine::inputs::event::Event;
use engine::turn::{Command, Reply};
use playbook::base::limits::EVENTS_PER_TURN_MAX;
use std::iter::once;
use std::sync::Arc;

impl Shard {
    /// Coalesces `first` with the calls queued behind it, and repeats while possible. Returns the next call that needs its own turn.
    pub(super) async fn run_shared_turns(&self, mut first: QueuedCall) -> Option<QueuedCall> {
        let customer = first.call.customer.clone();
        loop {
            let following =
                self.activations().queued_calls(&customer).map_while(SharedCall::from_call).collect();
            let Some((call, counts)) = join_calls(&first.call, following) else { return Some(first) };
            let (result, finished_timers) = self.run_turn(call, first.received_at, counts.len() as u64).await;
            let failure = result.as_ref().err().cloned();
            // Nothing was applied, but the calls may succeed separately, for example if only their sum makes the customer too large.
            let Some(results) = split_response(result, &counts) else { return Some(first) };
            let others = self.activations().take_first(&customer, counts.len() - 1);
            once(first).chain(others).zip(results).for_each(|(queued, result)| queued.reply.send(result));
            self.end_turn(&customer, finished_timers, CallPriority::Bulk, failure).await;
            first = self.activations().next(&customer)?;
        }
    }
}

/// Whether a call may share its turn.
pub(super) fn may_share(call: &CustomerCall) -> bool {
    matches!(*call.command, Command::Events(_)) && call.priority == CallPriority::Bulk && call.via.is_none()
}

/// The command and deadline of a call, which stays queued while the shared turn runs.
struct SharedCall {
    command: Arc<Command>,
    deadline: tokio::time::Instant,
}

impl SharedCall {
    fn from_call(call: &CustomerCall) -> Option<SharedCall> {
        may_share(call).then(|| SharedCall { command: Arc::clone(&call.command), deadline: call.deadline })
    }

    fn events(&self) -> &[Event] {
        match &*self.command {
            Command::Events(events) => events,
            _ => &[],
        }
    }
}

/// Combines as many calls as fit into a turn, under their earliest deadline. Also returns each call's event count.
fn join_calls(first: &CustomerCall, following: Vec<SharedCall>) -> Option<(CustomerCall, Vec<usize>)> {
    let mut remaining = EVENTS_PER_TURN_MAX;
    let take_if_fits = |call: SharedCall| {
        remaining = remaining.checked_sub(call.events().len())?;
        Some(call)
    };
    let calls: Vec<SharedCall> =
        once(SharedCall::from_call(first)?).chain(following).map_while(take_if_fits).collect();
    if calls.len() < 2 {
        return None;
    }
    let call = CustomerCall {
        customer: first.customer.clone(),
        via: None,
        // For a missing customer the reply is a refusal, after which each call is judged separately.
        creation: Creation::Never,
        traceparent: None,
        command: Arc::new(Command::Events(calls.iter().flat_map(SharedCall::events).cloned().collect())),
        deadline: calls.iter().map(|call| call.deadline).fold(first.deadline, Ord::min),
        priority: CallPriority::Bulk,
    };
    Some((call, calls.iter().map(|call| call.events().len()).collect()))
}

/// Splits the result among the callers. `None`: each call must be retried separately.
fn split_response(
    result: Result<CallResponse, TurnError>,
    counts: &[usize],
) -> Option<Vec<Result<CallResponse, TurnError>>> {
    match result {
        Ok(CallResponse {
            reply: Reply::Events(outcomes),
            customer,
            revision,
            mut is_new_customer,
            shard,
            epoch,
        }) => {
            let mut outcomes = outcomes.into_iter();
            let next_response = |count: &usize| {
                let reply = Reply::Events(outcomes.by_ref().take(*count).collect());
                let is_new_customer = std::mem::take(&mut is_new_customer);
                Ok(CallResponse {
                    customer: customer.clone(),
                    reply,
                    revision,
                    is_new_customer,
                    shard,
                    epoch,
                })
            };
            Some(counts.iter().map(next_response).collect())
        }
        Ok(_) | Err(TurnError::DeadlinePassed | TurnError::Corrupt(_)) => None,
        Err(error) => Some(counts.iter().map(|_| Err(error.clone())).collect()),
    }
}
