//! Grants leases to live members after a quorum has confirmed leadership (Raft's ReadIndex).

use super::Driver;
use crate::command::Command;
use crate::handle::RequestApplied;
use crate::health::{Health, PlaybookHealth};
use crate::id::{Incarnation, NodeId};
use crate::membership::Phase;
use crate::raft::{ConfirmedRead, Replica};
use crate::wire::Body;
use std::collections::BTreeMap;

/// The most sick members that a grant lists, so that its size does not grow with the cluster.
const SICK_LISTED_MAX: usize = 32;

/// A request that completes once leadership is confirmed.
#[derive(Clone)]
pub(super) enum ConfirmationRequest {
    Renewal { node: NodeId, incarnation: Incarnation, address: String, sent_at_ms: u64 },
    ReadBarrier { address: String, incarnation: Incarnation, ticket: u64 },
}

pub(super) struct LeadershipCheck {
    ticket: u64,
    since_ms: u64,
    requests: Vec<ConfirmationRequest>,
}

impl Driver {
    pub(in crate::driver) fn on_renew(
        &mut self,
        node: NodeId,
        incarnation: Incarnation,
        address: String,
        sent_at_ms: u64,
        health: Health,
    ) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let member = self.state.members.get(&node).filter(|member| member.incarnation == incarnation);
        let Some(phase) = member.map(|member| member.phase).filter(|phase| phase.is_up()) else {
            return;
        };
        // An evicted member that the leader can't reach never learns of its handovers, so its lease has to expire.
        let is_cut_off = self.state.members.is_evicted(&node) && self.health.unreachable.contains(&node);
        if is_cut_off || !leader_state.leases.on_renewal(&node, incarnation, self.now_ms) {
            return;
        }
        let has_loaded = health.playbook != PlaybookHealth::Loading;
        leader_state.monitor.record(node.clone(), health, self.now_ms);
        let is_unrelated = |waiting: &ConfirmationRequest| !matches!(waiting, ConfirmationRequest::Renewal { node: renewing_node, .. } if *renewing_node == node);
        leader_state.to_confirm.retain(is_unrelated);
        let renewal = ConfirmationRequest::Renewal { node: node.clone(), incarnation, address, sent_at_ms };
        leader_state.to_confirm.push(renewal);
        if phase == Phase::Joining && has_loaded {
            if let Some(eviction) = leader_state.monitor.decide_on_return(&self.state, &node, incarnation) {
                tracing::warn!(%node, "evicting a member that keeps losing its lease");
                self.propose(&eviction);
            }
            // A renewal proves that it has applied the log up to its own admission.
            self.propose(&Command::Ready { node, incarnation });
        }
    }

    /// Starts one leadership check for all waiting requests. At most once per tick, since it costs a message to every member.
    pub(super) fn start_leadership_check(&mut self) {
        let retry_ms = self.options.timings.retry_ms;
        let tick_ms = self.options.timings.tick_ms;
        let (Some(leader_state), Some(replica)) = (&mut self.leader_state, &mut self.replica) else { return };
        if let Some(confirming) = &mut leader_state.confirming {
            if self.now_ms < confirming.since_ms + retry_ms {
                return;
            }
            // The check timed out; add its requests to the next one.
            leader_state.to_confirm.append(&mut confirming.requests);
            leader_state.confirming = None;
        }
        if leader_state.to_confirm.is_empty() || self.now_ms < leader_state.confirmed_at_ms + tick_ms {
            return;
        }
        leader_state.confirmed_at_ms = self.now_ms;
        leader_state.last_ticket += 1;
        let ticket = leader_state.last_ticket;
        replica.read_index(ticket.to_le_bytes().to_vec());
        let requests = std::mem::take(&mut leader_state.to_confirm);
        leader_state.confirming = Some(LeadershipCheck { ticket, since_ms: self.now_ms, requests });
    }

    /// Grants the leases and completes the read barriers whose leadership check has succeeded.
    pub(super) fn grant_leases(&mut self) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let applied = self.replica.as_ref().map_or(0, Replica::applied);
        let reads = std::mem::take(&mut leader_state.reads);
        let skips_quorum = self.options.disabled_rules.grants_without_majority;
        let confirmed = leader_state.confirming.take_if(|confirming| {
            let confirms_check = |read: &ConfirmedRead| {
                read.context == confirming.ticket.to_le_bytes() && read.index <= applied
            };
            skips_quorum || reads.iter().any(confirms_check)
        });
        // Keep reads that are not applied yet. They will be in a later round of the same pump.
        leader_state.reads = reads.into_iter().filter(|read| read.index > applied).collect();
        let Some(confirmed) = confirmed else { return };
        let listed = leader_state.monitor.sick().take(SICK_LISTED_MAX);
        let sick = BTreeMap::from_iter(listed.map(|(node, sickness)| (node.clone(), sickness.clone())));
        for request in confirmed.requests {
            match request {
                ConfirmationRequest::Renewal { node, incarnation, address, sent_at_ms } => {
                    let member = self.state.members.get(&node);
                    let is_up = member
                        .is_some_and(|member| member.incarnation == incarnation && member.phase.is_up());
                    let is_expired = self
                        .leader_state
                        .as_ref()
                        .is_some_and(|leader_state| leader_state.leases.is_expired(&node, incarnation));
                    if is_up && !is_expired {
                        self.send(
                            &address,
                            Body::Granted { incarnation, sent_at_ms, applied, sick: sick.clone() },
                        );
                    }
                }
                ConfirmationRequest::ReadBarrier { address, incarnation, ticket } => {
                    let result = Ok(RequestApplied { version: self.state.version });
                    self.send(&address, Body::Reply { incarnation, ticket, result, applied });
                }
            }
        }
    }
}
