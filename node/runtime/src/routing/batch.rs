//! Routes the calls of a bulk load, grouped by owning node.
//!
//! Each call is admitted, served or rejected like a single call. Calls that can't be served in the batch (an alias, a moving shard, an
//! unreachable node) are retried individually.

use super::attempts::Hop;
use super::id_normalisation::{IdSearch, is_unknown_id, lookup_command, playbook_with_id_kinds};
use super::router::{AdmittedCall, Router};
use crate::call_error::{Applied, CallError};
use crate::peer::PeerError;
use crate::peer::frame::{CallOutcome, PeerCall, RoutedCall};
use crate::{metrics, random};
use actors::serving::call::CallResponse;
use actors::serving::error::TurnError;
use cluster::{Epoch, NodeId};
use engine::turn::{Command, Reply};
use futures_util::future::{LocalBoxFuture, join_all};
use futures_util::{StreamExt, stream};
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// Maximum concurrent individual retries per batch.
const SINGLE_CALLS_MAX: usize = 64;

/// An admitted call of a batch.
struct BatchCall<'a> {
    /// The call's index in the batch.
    ix: usize,
    admitted: AdmittedCall<'a>,
    customer: CustomerId,
    command: Arc<Command>,
}

/// Calls for one node, each with the epoch by which it was routed.
type NodeBatch<'a> = Vec<(BatchCall<'a>, Epoch)>;

/// The responses of a batch by index; `None` while pending.
type Responses = [Option<Result<CallResponse, CallError>>];

/// A call and its response, or `None` if it must be retried individually.
type BatchResponse<'a> = (BatchCall<'a>, Option<Result<CallResponse, CallError>>);

impl<'a> BatchCall<'a> {
    fn new(
        admitted: AdmittedCall<'a>,
        (ix, (customer, mut command)): (usize, (CustomerId, Command)),
    ) -> Self {
        command.mark_undated_opt_outs(random::nonce);
        BatchCall { ix, admitted, customer, command: Arc::new(command) }
    }

    fn begin_attempt(&self, epoch: Epoch, hop: Hop) -> PeerCall {
        let command = Arc::clone(&self.command);
        let creation = self.admitted.attempts.begin(&command, epoch, hop);
        PeerCall { customer: self.customer.clone(), via: None, traceparent: None, command, creation }
    }
}

impl Router {
    /// Like [`Router::call`], for many calls to distinct customers. Responses are in call order. A busy node applies backpressure: each
    /// wait for permits lasts up to the call timeout, after which the remaining calls are rejected.
    ///
    /// If an `earlier` attempt may have applied the calls, these are its retries.
    pub fn call_batch(
        &self,
        mut calls: Vec<(CustomerId, Command)>,
        earlier: Applied,
    ) -> LocalBoxFuture<'_, Vec<Result<CallResponse, CallError>>> {
        Box::pin(async move {
            let mut responses: Vec<Option<Result<CallResponse, CallError>>> =
                calls.iter().map(|_| None).collect();
            self.resolve_ids(&mut calls, &mut responses).await;
            for ((_, command), response) in calls.iter().zip(&mut responses) {
                if earlier == Applied::Maybe && !command.is_idempotent() {
                    *response = Some(Err(missing_response()));
                }
            }

            let pending = calls.into_iter().enumerate().filter(|(ix, _)| responses[*ix].is_none());
            let pending = pending.collect();
            self.admit_and_serve(pending, earlier, &mut responses).await;
            responses
                .into_iter()
                .map(|response| response.unwrap_or_else(|| Err(missing_response())))
                .collect()
        })
    }

    /// Resolves customer ids like [`AdmittedCall::resolve_id`]. If a lookup fails, its error becomes the call's response.
    async fn resolve_ids(&self, calls: &mut [(CustomerId, Command)], responses: &mut Responses) {
        let Some(playbook) = playbook_with_id_kinds(&self.node) else { return };
        let search = |(ix, (requested_id, _)): (usize, &(CustomerId, Command))| {
            Some((ix, IdSearch::new(&playbook, requested_id)?))
        };
        let mut searches: Vec<(usize, IdSearch)> = calls.iter().enumerate().filter_map(search).collect();
        while !searches.is_empty() {
            let lookups = searches
                .iter()
                .map(|(ix, search)| (*ix, (search.candidates[0].clone(), lookup_command())))
                .collect();
            self.admit_and_serve(lookups, Applied::No, responses).await;
            for (ix, mut search) in std::mem::take(&mut searches) {
                let candidate = search.candidates.remove(0);
                match responses[ix].take().unwrap_or_else(|| Err(missing_response())) {
                    Ok(response) if !is_unknown_id(&response) => calls[ix].0 = candidate,
                    Ok(_) if search.candidates.is_empty() => calls[ix].0 = search.default,
                    Ok(_) => searches.push((ix, search)),
                    Err(error) => responses[ix] = Some(Err(error)),
                }
            }
        }
    }

    /// Serves the indexed calls as permits become available.
    async fn admit_and_serve(
        &self,
        calls: Vec<(usize, (CustomerId, Command))>,
        earlier: Applied,
        responses: &mut Responses,
    ) {
        let mut waiting = calls.into_iter();
        while waiting.len() > 0 {
            let admitted = match self.admit_batch(waiting.len()).await {
                Ok(admitted) => admitted,
                Err(error) => return waiting.for_each(|(ix, _)| responses[ix] = Some(Err(error.clone()))),
            };
            if earlier == Applied::Maybe {
                admitted.iter().for_each(|call| call.attempts.assume_doubt());
            }

            let calls = admitted.into_iter().zip(waiting.by_ref());
            self.serve_admitted(
                calls.map(|(admitted, call)| BatchCall::new(admitted, call)).collect(),
                responses,
            )
            .await;
        }
    }

    /// Sends one batch to each owning node, then retries individually the calls that need it.
    async fn serve_admitted(&self, calls: Vec<BatchCall<'_>>, responses: &mut Responses) {
        let ownership = self.node.ownership();
        let mut by_node: BTreeMap<NodeId, NodeBatch<'_>> = BTreeMap::new();
        for call in calls {
            let owner = ownership.route(call.customer.hash64());
            by_node.entry(owner.node).or_default().push((call, owner.epoch));
        }
        let requests = by_node.into_iter().map(|(node, batch)| async move {
            if node == *ownership.node() {
                self.call_local(batch).await
            } else {
                self.call_remote(&node, batch).await
            }
        });
        let mut single_calls = Vec::new();
        for (call, response) in join_all(requests).await.into_iter().flatten() {
            if let Some(result) = &response {
                call.admitted.attempts.end(&call.command, result.as_ref());
            }
            match response {
                None | Some(Ok(CallResponse { reply: Reply::Redirect(_), .. })) => single_calls.push(call),
                Some(Err(error)) if call.admitted.attempts.may_retry(&call.command, &error) => {
                    single_calls.push(call);
                }
                response => responses[call.ix] = response,
            }
        }
        let retries = single_calls.into_iter().map(|call| async move {
            (call.ix, actors::serving::identity::call(&call.admitted, &call.customer, call.command).await)
        });
        let mut results = stream::iter(retries).buffer_unordered(SINGLE_CALLS_MAX);
        while let Some((ix, response)) = results.next().await {
            responses[ix] = Some(response);
        }
    }

    async fn call_local<'a>(&self, batch: NodeBatch<'a>) -> Vec<BatchResponse<'a>> {
        if self.node.fence.is_behind() {
            return retry_individually(batch);
        }

        let Some((first, _)) = batch.first() else { return Vec::new() };
        let region = Arc::clone(&first.admitted.region);
        let customer_call = |(call, epoch): &(BatchCall<'_>, Epoch)| {
            let attempt = call.begin_attempt(*epoch, Hop::Local);
            (attempt.into_local(call.admitted.deadline, call.admitted.priority), *epoch)
        };
        let calls = batch.iter().map(customer_call).collect();
        let responses = region.serve_batch(calls, last_deadline(&batch), self.deadline).await;
        batch.into_iter().zip(responses).map(|((call, _), response)| (call, Some(response))).collect()
    }

    async fn call_remote<'a>(&self, node: &NodeId, batch: NodeBatch<'a>) -> Vec<BatchResponse<'a>> {
        let (Some(peers), Some(address)) = (self.peers.get(), self.node.ownership().address(node)) else {
            return retry_individually(batch);
        };
        metrics::count_forwarded_calls(batch.len());
        let activation = self.node.fence.agreed();
        let routed_call = |(call, epoch): &(BatchCall<'_>, Epoch)| RoutedCall {
            activation,
            ..RoutedCall::new(call.begin_attempt(*epoch, Hop::Forwarded), *epoch, call.admitted.priority)
        };
        let calls = batch.iter().map(routed_call).collect();
        match peers.send_batch(&address, node, calls, last_deadline(&batch)).await {
            Ok(outcomes) => {
                let to_response = |outcome| match outcome {
                    CallOutcome::Succeeded(response) => Ok(response.into()),
                    CallOutcome::Failed { error, .. } => Err(error),
                    CallOutcome::Relayed(_) => Err(missing_response()),
                };
                let results = batch.into_iter().zip(outcomes);
                results.map(|((call, _), outcome)| (call, Some(to_response(outcome)))).collect()
            }
            Err(PeerError::NotSent(_) | PeerError::Full) => retry_individually(batch),
            Err(PeerError::OutcomeUnknown(detail)) => {
                let maybe_applied = || Some(Err(TurnError::MaybeApplied(detail.clone()).into()));
                batch.into_iter().map(|(call, _)| (call, maybe_applied())).collect()
            }
        }
    }
}

fn retry_individually(batch: NodeBatch<'_>) -> Vec<BatchResponse<'_>> {
    batch.into_iter().map(|(call, _)| (call, None)).collect()
}

pub(super) fn missing_response() -> CallError {
    TurnError::MaybeApplied("the call has no answer".to_owned()).into()
}

/// The latest deadline in a batch. Deadlines differ because calls are admitted one at a time.
fn last_deadline(batch: &NodeBatch<'_>) -> Instant {
    batch.iter().map(|(call, _)| call.admitted.deadline).max().unwrap_or_else(Instant::now)
}
