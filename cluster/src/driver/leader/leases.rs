//! Grants leases to live members after a quorum has confirmed leadership (Raft's ReadIndex).

use super::Driver;
use crate::command::Command;
use crate::handle::Done;
use crate::id::{Incarnation, NodeId};
use crate::membership::Phase;
use crate::raft::{ConfirmedRead, Replica};
use crate::wire::Body;

/// A request that is answered once leadership is confirmed.
#[derive(Clone)]
pub(super) enum ConfirmationRequest {
    Renewal { node: NodeId, incarnation: Incarnation, address: String, sent_at_ms: u64 },
    Confirm { address: String, incarnation: Incarnation, ticket: u64 },
}

pub(super) struct LeadConfirmation {
    number: u64,
    since_ms: u64,
    who: Vec<ConfirmationRequest>,
}

impl Driver {
    pub(in crate::driver) fn on_renew(
        &mut self,
        node: NodeId,
        incarnation: Incarnation,
        address: String,
        sent_at_ms: u64,
    ) {
        let Some(leading) = &mut self.leading else { return };
        let member = self.state.members.get(&node).filter(|member| member.incarnation == incarnation);
        let Some(phase) = member.map(|member| member.phase).filter(|phase| phase.is_up()) else {
            return;
        };
        if !leading.leases.on_renewal(&node, incarnation, self.now_ms) {
            return;
        }
        let other = |waiting: &ConfirmationRequest| !matches!(waiting, ConfirmationRequest::Renewal { node: known, .. } if *known == node);
        leading.to_confirm.retain(other);
        let renewal = ConfirmationRequest::Renewal { node: node.clone(), incarnation, address, sent_at_ms };
        leading.to_confirm.push(renewal);
        if phase == Phase::Joining {
            // A renewal proves that it has applied the log up to its own admission.
            self.propose(&Command::Ready { node, incarnation });
        }
    }

    /// Starts one leadership check for all waiting requests. At most once per tick, since it costs a message to every member.
    pub(super) fn confirm_lead(&mut self) {
        let (retry_ms, tick_ms) = (self.options.timings.retry_ms, self.options.timings.tick_ms);
        let (Some(leading), Some(replica)) = (&mut self.leading, &mut self.replica) else { return };
        if let Some(confirming) = &mut leading.confirming {
            if self.now_ms < confirming.since_ms + retry_ms {
                return;
            }
            // The check timed out; add its requests to the next one.
            leading.to_confirm.append(&mut confirming.who);
            leading.confirming = None;
        }
        if leading.to_confirm.is_empty() || self.now_ms < leading.confirmed_at_ms + tick_ms {
            return;
        }
        leading.confirmed_at_ms = self.now_ms;
        leading.tickets += 1;
        let number = leading.tickets;
        replica.read(number.to_le_bytes().to_vec());
        let who = std::mem::take(&mut leading.to_confirm);
        leading.confirming = Some(LeadConfirmation { number, since_ms: self.now_ms, who });
    }

    /// Grants what was confirmed.
    pub(super) fn grant_leases(&mut self) {
        let Some(leading) = &mut self.leading else { return };
        let applied = self.replica.as_ref().map_or(0, Replica::applied);
        let reads = std::mem::take(&mut leading.reads);
        let anyway = self.options.flaws.grants_without_majority;
        let confirmed = leading.confirming.take_if(|confirming| {
            let said = |read: &ConfirmedRead| {
                read.context == confirming.number.to_le_bytes() && read.index <= applied
            };
            anyway || reads.iter().any(said)
        });
        // Applied follows at once: reads wait for a later round of the same pump at most.
        leading.reads = reads.into_iter().filter(|read| read.index > applied).collect();
        for who in confirmed.into_iter().flat_map(|confirming| confirming.who) {
            match who {
                ConfirmationRequest::Renewal { node, incarnation, address, sent_at_ms } => {
                    let known = self.state.members.get(&node);
                    let up =
                        known.is_some_and(|member| member.incarnation == incarnation && member.phase.is_up());
                    let condemned = self
                        .leading
                        .as_ref()
                        .is_some_and(|leading| leading.leases.condemned(&node, incarnation));
                    if up && !condemned {
                        self.send(&address, Body::Granted { incarnation, sent_at_ms, applied });
                    }
                }
                ConfirmationRequest::Confirm { address, incarnation, ticket } => {
                    let answer = Ok(Done { version: self.state.version });
                    self.send(&address, Body::Answered { incarnation, ticket, answer, applied });
                }
            }
        }
    }
}
