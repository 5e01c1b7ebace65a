//! Forwards operator requests to the leader, and completes them once the result is applied locally.
//!
//! A duplicate could be refused because of the original's effect, so a request is resent only after a "not leader" reply.

use super::Driver;
use crate::command::OperatorRequest;
use crate::handle::RequestApplied;
use crate::raft::Replica;
use crate::state::Refusal;
use crate::wire::Body;
use std::collections::BTreeMap;

/// The limit on pending requests. They come only from operators and node start-ups.
const WAITING_MAX: usize = 1_000;

#[derive(Default)]
pub(super) struct PendingRequests {
    waiting: BTreeMap<u64, PendingRequest>,
    refused: Vec<u64>,
}

struct PendingRequest {
    request: OperatorRequest,
    seen_version: Option<u64>,
    deadline_ms: u64,
    stage: RequestStage,
}

enum RequestStage {
    /// Not sent yet, or sent to a non-leader.
    ToSend {
        after_ms: u64,
    },
    Sent,
    /// Waiting for the local applied index to reach `applied`.
    Replied {
        result: Result<RequestApplied, Refusal>,
        applied: u64,
    },
}

impl PendingRequests {
    pub fn add(
        &mut self,
        ticket: u64,
        request: OperatorRequest,
        seen_version: Option<u64>,
        deadline_ms: u64,
    ) {
        if self.waiting.len() >= WAITING_MAX {
            self.refused.push(ticket);
        } else {
            self.waiting.insert(
                ticket,
                PendingRequest {
                    request,
                    seen_version,
                    deadline_ms,
                    stage: RequestStage::ToSend { after_ms: 0 },
                },
            );
        }
    }

    pub fn record_reply(&mut self, ticket: u64, result: Result<RequestApplied, Refusal>, applied: u64) {
        if let Some(pending) = self.waiting.get_mut(&ticket) {
            pending.stage = RequestStage::Replied { result, applied };
        }
    }

    pub fn schedule_retry(&mut self, ticket: u64) {
        if let Some(pending) = self.waiting.get_mut(&ticket) {
            pending.stage = RequestStage::ToSend { after_ms: u64::MAX };
        }
    }
}

impl Driver {
    /// Sends due requests, and completes those that have an applied result or have timed out.
    pub(super) fn process_requests(&mut self) {
        for ticket in std::mem::take(&mut self.requests.refused) {
            self.effects.results.push((ticket, Err(Refusal::Overloaded)));
        }
        let applied = self.replica.as_ref().map_or(0, Replica::applied);
        let leader = self.leader_address();
        let now_ms = self.now_ms;
        let retry_ms = self.options.timings.retry_ms;
        let mut to_send = Vec::new();
        let mut results = Vec::new();
        for (ticket, pending) in &mut self.requests.waiting {
            let is_expired = now_ms >= pending.deadline_ms;
            match &mut pending.stage {
                // A read barrier fails unless this node has caught up.
                RequestStage::Replied { applied: index, .. }
                    if is_expired && *index > applied && pending.request == OperatorRequest::ReadBarrier =>
                {
                    results.push((*ticket, Err(Refusal::Unconfirmed)));
                }
                RequestStage::Replied { result, applied: index } if *index <= applied || is_expired => {
                    results.push((*ticket, result.clone()));
                }
                RequestStage::Sent if is_expired => results.push((*ticket, Err(Refusal::Unconfirmed))),
                RequestStage::ToSend { .. } if is_expired => results.push((*ticket, Err(Refusal::NoLeader))),
                RequestStage::ToSend { after_ms } if *after_ms == u64::MAX => *after_ms = now_ms + retry_ms,
                RequestStage::ToSend { after_ms } if *after_ms <= now_ms && leader.is_some() => {
                    pending.stage = RequestStage::Sent;
                    to_send.push(Body::Request {
                        ticket: *ticket,
                        request: pending.request.clone(),
                        seen_version: pending.seen_version,
                    });
                }
                _ => {}
            }
        }
        for (ticket, _) in &results {
            self.requests.waiting.remove(ticket);
        }
        self.effects.results.extend(results);
        for body in to_send {
            if let Some(address) = &leader {
                self.send(address, body);
            }
        }
    }
}
