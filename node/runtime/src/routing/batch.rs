//! Many calls of a bulk load at once: the calls for customers of one node go there together.
//!
//! Each call is admitted, answered and refused as a single call is. A call that can't be answered together
//! with the others (an alias, a shard that moves, a node that can't be reached) is asked again by itself.

use super::router::{AdmittedCall, Router};
use super::spelling::{IdSearch, is_nobody, who, with_kinds};
use crate::call_error::CallError;
use crate::metrics;
use crate::peer::PeerError;
use crate::peer::frame::{CallOutcome, PeerCall, RoutedCall};
use actors::serving::call::{CallResponse, CustomerCall};
use actors::serving::error::TurnError;
use cluster::{Epoch, NodeId};
use engine::command::{Command, Reply};
use futures_util::future::{LocalBoxFuture, join_all};
use futures_util::{StreamExt, stream};
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// Calls of a batch that are asked by themselves side by side.
const SINGLE_CALLS_MAX: usize = 64;

/// An admitted call of a batch.
struct BatchCall<'a> {
    /// Its place in the batch.
    ix: usize,
    admitted: AdmittedCall<'a>,
    customer: CustomerId,
    command: Arc<Command>,
}

/// Calls for one node, each with the epoch by which it was routed.
type NodeBatch<'a> = Vec<(BatchCall<'a>, Epoch)>;

/// The answers to the calls of a batch, as far as there are any.
type Answers = [Option<Result<CallResponse, CallError>>];

/// A call and its answer; no answer when the call has to be asked by itself.
type BatchAnswer<'a> = (BatchCall<'a>, Option<Result<CallResponse, CallError>>);

impl<'a> BatchCall<'a> {
    fn new(admitted: AdmittedCall<'a>, (ix, (customer, command)): (usize, (CustomerId, Command))) -> Self {
        BatchCall { ix, admitted, customer, command: Arc::new(command) }
    }
}

impl Router {
    /// Serves many calls, each of another customer, as [`Router::call`] serves each. Answers come in the
    /// order of the calls. A node that is full slows the batch down: its calls wait for their places, each
    /// time as long as a call may take, before they are refused.
    pub fn call_batch(
        &self,
        mut calls: Vec<(CustomerId, Command)>,
    ) -> LocalBoxFuture<'_, Vec<Result<CallResponse, CallError>>> {
        Box::pin(async move {
            let mut answers: Vec<Option<Result<CallResponse, CallError>>> =
                calls.iter().map(|_| None).collect();
            self.find_ids(&mut calls, &mut answers).await;
            let unanswered = calls.into_iter().enumerate().filter(|(ix, _)| answers[*ix].is_none());
            let unanswered = unanswered.collect();
            self.answer_in_turn(unanswered, &mut answers).await;
            answers.into_iter().map(|answer| answer.unwrap_or_else(|| Err(no_answer()))).collect()
        })
    }

    /// Finds the ids under which to ask, as [`AdmittedCall::find_id`] does. A call whose id can't be found has that for an answer.
    async fn find_ids(&self, calls: &mut [(CustomerId, Command)], answers: &mut Answers) {
        let Some(playbook) = with_kinds(&self.node) else { return };
        let search =
            |(ix, (named, _)): (usize, &(CustomerId, Command))| Some((ix, IdSearch::of(&playbook, named)?));
        let mut searches: Vec<(usize, IdSearch)> = calls.iter().enumerate().filter_map(search).collect();
        while !searches.is_empty() {
            let asked =
                searches.iter().map(|(ix, search)| (*ix, (search.candidates[0].clone(), who()))).collect();
            self.answer_in_turn(asked, answers).await;
            for (ix, mut search) in std::mem::take(&mut searches) {
                let tried = search.candidates.remove(0);
                match answers[ix].take().unwrap_or_else(|| Err(no_answer())) {
                    Ok(answer) if !is_nobody(&answer) => calls[ix].0 = tried,
                    Ok(_) if search.candidates.is_empty() => calls[ix].0 = search.default,
                    Ok(_) => searches.push((ix, search)),
                    Err(error) => answers[ix] = Some(Err(error)),
                }
            }
        }
    }

    /// Answers calls, each with its place in the batch, as places for them become free.
    async fn answer_in_turn(&self, calls: Vec<(usize, (CustomerId, Command))>, answers: &mut Answers) {
        let mut waiting = calls.into_iter();
        while waiting.len() > 0 {
            let admitted = match self.admit_batch(waiting.len()).await {
                Ok(admitted) => admitted,
                Err(error) => return waiting.for_each(|(ix, _)| answers[ix] = Some(Err(error.clone()))),
            };
            let calls = admitted.into_iter().zip(waiting.by_ref());
            self.answer_admitted(
                calls.map(|(admitted, call)| BatchCall::new(admitted, call)).collect(),
                answers,
            )
            .await;
        }
    }

    /// Asks each node once for all of its customers, then asks by itself each call that could not be answered
    /// so.
    async fn answer_admitted(&self, calls: Vec<BatchCall<'_>>, answers: &mut Answers) {
        let ownership = self.node.ownership();
        let mut by_node: BTreeMap<NodeId, NodeBatch<'_>> = BTreeMap::new();
        for call in calls {
            let owner = ownership.route(call.customer.hash64());
            by_node.entry(owner.node).or_default().push((call, owner.epoch));
        }
        let asking = by_node.into_iter().map(|(node, batch)| async move {
            match node == *ownership.node() {
                true => self.ask_this_node(batch).await,
                false => self.ask_other_node(&node, batch).await,
            }
        });
        let mut single_calls = Vec::new();
        for (call, answer) in join_all(asking).await.into_iter().flatten() {
            match answer {
                None | Some(Ok(CallResponse { reply: Reply::Redirect(_), .. })) => single_calls.push(call),
                Some(Err(error)) if error.is_safe_to_retry(&call.command) => single_calls.push(call),
                answer => answers[call.ix] = answer,
            }
        }
        let asking = single_calls.into_iter().map(|call| async move {
            (call.ix, actors::serving::identity::call(&call.admitted, &call.customer, call.command).await)
        });
        let mut answered = stream::iter(asking).buffer_unordered(SINGLE_CALLS_MAX);
        while let Some((ix, answer)) = answered.next().await {
            answers[ix] = Some(answer);
        }
    }

    async fn ask_this_node<'a>(&self, batch: NodeBatch<'a>) -> Vec<BatchAnswer<'a>> {
        let Some((first, _)) = batch.first() else { return Vec::new() };
        let region = Arc::clone(&first.admitted.region);
        let customer_call = |(call, epoch): &(BatchCall<'_>, Epoch)| {
            let (customer, command) = (call.customer.clone(), Arc::clone(&call.command));
            let AdmittedCall { deadline, urgency, .. } = call.admitted;
            (
                CustomerCall { customer, via: None, traceparent: None, command, deadline, priority: urgency },
                *epoch,
            )
        };
        let calls = batch.iter().map(customer_call).collect();
        let answers = region.serve_batch(calls, last_deadline(&batch), self.deadline).await;
        batch.into_iter().zip(answers).map(|((call, _), answer)| (call, Some(answer))).collect()
    }

    async fn ask_other_node<'a>(&self, node: &NodeId, batch: NodeBatch<'a>) -> Vec<BatchAnswer<'a>> {
        let unanswered = |batch: NodeBatch<'a>| batch.into_iter().map(|(call, _)| (call, None)).collect();
        let (Some(peers), Some(address)) = (self.peers.get(), self.node.ownership().address(node)) else {
            return unanswered(batch);
        };
        metrics::count_forwarded_calls(batch.len());
        let routed_call = |(call, epoch): &(BatchCall<'_>, Epoch)| {
            let (customer, command) = (call.customer.clone(), Arc::clone(&call.command));
            RoutedCall { epoch: epoch.0, call: PeerCall { customer, via: None, traceparent: None, command } }
        };
        let calls = batch.iter().map(routed_call).collect();
        match peers.send_batch(&address, node, calls, last_deadline(&batch)).await {
            Ok(outcomes) => {
                let answer = |outcome| match outcome {
                    CallOutcome::Succeeded(answer) => Ok(answer.into()),
                    CallOutcome::Failed { error, .. } => Err(error),
                    CallOutcome::Relayed(_) => Err(no_answer()),
                };
                let answered = batch.into_iter().zip(outcomes);
                answered.map(|((call, _), outcome)| (call, Some(answer(outcome)))).collect()
            }
            Err(PeerError::NotSent(_) | PeerError::Full) => unanswered(batch),
            Err(PeerError::OutcomeUnknown(detail)) => {
                let lost = || Some(Err(TurnError::MaybeApplied(detail.clone()).into()));
                batch.into_iter().map(|(call, _)| (call, lost())).collect()
            }
        }
    }
}

pub(super) fn no_answer() -> CallError {
    TurnError::MaybeApplied("the call has no answer".to_owned()).into()
}

/// The last deadline of a batch: its calls were admitted one after the other.
fn last_deadline(batch: &NodeBatch<'_>) -> Instant {
    batch.iter().map(|(call, _)| call.admitted.deadline).max().unwrap_or_else(Instant::now)
}
