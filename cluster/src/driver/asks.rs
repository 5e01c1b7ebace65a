//! Forwards operator requests to the leader, and answers once the result is applied locally.
//!
//! A duplicate could be refused because of the original's effect, so a request is resent only after a "not leader" reply.

use super::Driver;
use crate::command::Ask;
use crate::handle::Done;
use crate::raft::Replica;
use crate::state::Refusal;
use crate::wire::Body;
use std::collections::BTreeMap;

/// Requests waiting at once, at most: they come from people and start-ups.
const WAITING_MAX: usize = 1_000;

#[derive(Default)]
pub(super) struct PendingAsks {
    waiting: BTreeMap<u64, PendingAsk>,
    refused: Vec<u64>,
}

struct PendingAsk {
    ask: Ask,
    seen: Option<u64>,
    until_ms: u64,
    stage: AskStage,
}

enum AskStage {
    /// Not sent yet, or sent to a non-leader.
    ToSend {
        after_ms: u64,
    },
    Sent,
    /// Waiting for the local applied index to reach `applied`.
    Answered {
        answer: Result<Done, Refusal>,
        applied: u64,
    },
}

impl PendingAsks {
    pub fn add(&mut self, ticket: u64, ask: Ask, seen: Option<u64>, until_ms: u64) {
        if self.waiting.len() >= WAITING_MAX {
            self.refused.push(ticket);
        } else {
            self.waiting
                .insert(ticket, PendingAsk { ask, seen, until_ms, stage: AskStage::ToSend { after_ms: 0 } });
        }
    }

    pub fn answered(&mut self, ticket: u64, answer: Result<Done, Refusal>, applied: u64) {
        if let Some(waiting) = self.waiting.get_mut(&ticket) {
            waiting.stage = AskStage::Answered { answer, applied };
        }
    }

    pub fn not_taken(&mut self, ticket: u64) {
        if let Some(waiting) = self.waiting.get_mut(&ticket) {
            waiting.stage = AskStage::ToSend { after_ms: u64::MAX };
        }
    }
}

impl Driver {
    /// Sends what has to be sent and answers what can be answered.
    pub(super) fn answer_asks(&mut self) {
        for ticket in std::mem::take(&mut self.asks.refused) {
            self.effects.answers.push((ticket, Err(Refusal::Overloaded)));
        }
        let applied = self.replica.as_ref().map_or(0, Replica::applied);
        let leader = self.leader_address();
        let (now_ms, retry_ms) = (self.now_ms, self.options.timings.retry_ms);
        let mut to_send = Vec::new();
        let mut answers = Vec::new();
        for (ticket, waiting) in &mut self.asks.waiting {
            let over = now_ms >= waiting.until_ms;
            match &mut waiting.stage {
                // A read barrier fails unless this node has caught up.
                AskStage::Answered { applied: index, .. }
                    if over && *index > applied && waiting.ask == Ask::Confirm =>
                {
                    answers.push((*ticket, Err(Refusal::Unconfirmed)));
                }
                AskStage::Answered { answer, applied: index } if *index <= applied || over => {
                    answers.push((*ticket, answer.clone()));
                }
                AskStage::Sent if over => answers.push((*ticket, Err(Refusal::Unconfirmed))),
                AskStage::ToSend { .. } if over => answers.push((*ticket, Err(Refusal::NoLeader))),
                AskStage::ToSend { after_ms } if *after_ms == u64::MAX => *after_ms = now_ms + retry_ms,
                AskStage::ToSend { after_ms } if *after_ms <= now_ms && leader.is_some() => {
                    waiting.stage = AskStage::Sent;
                    to_send.push(Body::Ask { ticket: *ticket, ask: waiting.ask.clone(), seen: waiting.seen });
                }
                _ => {}
            }
        }
        for (ticket, _) in &answers {
            self.asks.waiting.remove(ticket);
        }
        self.effects.answers.extend(answers);
        for body in to_send {
            if let Some(address) = &leader {
                self.send(address, body);
            }
        }
    }
}
