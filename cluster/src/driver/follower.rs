//! Joining, lease renewal and handover confirmation.
//!
//! Each request is repeated until its effect appears in the replicated state, so messages may be lost.

use super::Driver;
use super::node_record::ClusterRecord;
use crate::clock::ClockVerdict;
use crate::health::Health;
use crate::id::{ClusterId, Epoch, PeerId, ShardCount, ShardId};
use crate::placement::Placement;
use crate::raft::{DiskError, Replica};
use crate::state::Refusal;
use crate::view::JoinState;
use crate::wire::Body;
use std::collections::BTreeSet;
use tracing::{info, warn};

/// The maximum number of handover confirmations per message.
const RELEASED_MAX: usize = 4_096;

#[derive(Default)]
pub(super) struct FollowerState {
    /// The time of the next join request.
    admit_at_ms: u64,
    /// The round-robin index of the next address to try.
    next: usize,
    /// The leader's address, from a redirect.
    leader_hint: Option<String>,
    /// The time of the next renewal. `renewed_with` is the leader that got the last one.
    pub renew_at_ms: u64,
    renewed_with: Option<PeerId>,
    /// Pending grants: the request time, and the index to apply first.
    pending_grants: Vec<(u64, u64)>,
    /// Drained shards whose handover is not committed yet.
    pub released: BTreeSet<(ShardId, Epoch)>,
    pub release_at_ms: u64,
    welcome: Option<ClusterRecord>,
}

impl Driver {
    /// Performs the duties of every member: joining, renewing the lease and confirming handovers.
    pub(super) fn run_follower_duties(&mut self) -> Result<(), DiskError> {
        if let Some(record) = self.follower.welcome.take() {
            self.join_cluster(record)?;
        }
        self.activate_grants();
        if !matches!(self.join_state, JoinState::Refused(_)) {
            self.request_admission();
            self.renew();
        }
        self.confirm_released();
        Ok(())
    }

    /// Requests admission while this incarnation is not admitted or no leader is known.
    fn request_admission(&mut self) {
        let is_admitted = self.local_member().is_some_and(|member| member.phase.is_up());
        let leader = self.leader_address();
        if is_admitted && leader.is_some() {
            self.follower.leader_hint = None;
            return;
        }
        if self.now_ms < self.follower.admit_at_ms {
            return;
        }
        self.follower.admit_at_ms = self.now_ms + self.options.timings.retry_ms;
        let Some(address) = leader.or_else(|| self.next_join_address()) else { return };
        let admission = self.identity.admission(&self.options);
        let request = if self.may_rejoin() { Body::Rejoin(admission) } else { Body::Admit(admission) };
        self.send(&address, request);
    }

    /// The leader hint, or else the next known address.
    fn next_join_address(&mut self) -> Option<String> {
        if let Some(hint) = self.follower.leader_hint.take() {
            return Some(hint);
        }
        let live_members = self.state.members.iter().filter(|(_, member)| member.phase.is_up());
        let mut addresses: Vec<String> = live_members.map(|(_, member)| member.address.clone()).collect();
        addresses.extend(self.options.join.iter().cloned());
        addresses.retain(|address| *address != self.options.address);
        self.follower.next = self.follower.next.wrapping_add(1);
        let count = addresses.len();
        (count > 0).then(|| addresses.swap_remove(self.follower.next % count))
    }

    pub(super) fn on_welcome(&mut self, cluster: ClusterId, peer: PeerId, shard_count: ShardCount) {
        if self.identity.cluster_record.is_none() {
            self.follower.welcome = Some(ClusterRecord { cluster, peer, shard_count, log_started: false });
        }
    }

    fn join_cluster(&mut self, record: ClusterRecord) -> Result<(), DiskError> {
        info!(cluster = %record.cluster, peer = record.peer.0, "joined the cluster");
        if !self.disk.read_log()?.is_empty() {
            // The log is left over from a removed member.
            self.disk.replace_log(&[])?;
        }
        self.identity.cluster_record = Some(record);
        self.identity.save(&mut *self.disk)?;
        self.open_replica()
    }

    pub(super) fn on_not_leader(&mut self, leader: Option<String>, ticket: Option<u64>) {
        match ticket {
            Some(ticket) => self.requests.schedule_retry(ticket),
            None => self.follower.leader_hint = leader,
        }
    }

    pub(super) fn on_refused(&mut self, refusal: Refusal) {
        let is_final = matches!(refusal, Refusal::Removed { .. } | Refusal::StaleIncarnation { .. });
        let is_ignored =
            if self.join_state == JoinState::Member { !is_final } else { self.rejoins_after(&refusal) };
        if is_ignored {
            return;
        }
        warn!(%refusal, "the join request was refused");
        self.lease.revoke();
        self.join_state = JoinState::Refused(refusal);
    }

    /// Renews the lease when due, sooner if the last renewal was not granted, and immediately after a change of leader.
    fn renew(&mut self) {
        let is_up = self.local_member().is_some_and(|member| member.phase.is_up());
        let leader = self.replica.as_ref().and_then(Replica::leader);
        let changed = leader != self.follower.renewed_with;
        if !is_up || leader.is_none() || (self.now_ms < self.follower.renew_at_ms && !changed) {
            return;
        }
        self.follower.renewed_with = leader;
        self.follower.renew_at_ms = self.now_ms + self.options.timings.renew_retry_ms;
        let sent_at_ms = self.now_ms;
        let has_wrong_clock = self.options.clock.status().verdict == ClockVerdict::Failed;
        let health = Health { has_wrong_clock, ..self.health.clone() };
        if let Some(address) = self.leader_address() {
            self.send(&address, Body::Renew { sent_at_ms, health });
        }
    }

    pub(super) fn on_granted(&mut self, sent_at_ms: u64, applied: u64) {
        self.follower.renew_at_ms = self.follower.renew_at_ms.max(sent_at_ms + self.options.timings.renew_ms);
        // Keep earlier grants that are not applied yet. Only a few are ever in flight.
        self.follower.pending_grants.truncate(8);
        self.follower.pending_grants.insert(0, (sent_at_ms, applied));
    }

    /// Activates grants once everything committed before them is applied, so that no lease covers a stale placement. A lease runs
    /// from its request time.
    fn activate_grants(&mut self) {
        let applied = self.replica.as_ref().map_or(0, Replica::applied);
        let is_up = self.local_member().is_some_and(|member| member.phase.is_up());
        let (ready, pending) =
            self.follower.pending_grants.drain(..).partition(|(_, index)| *index <= applied);
        self.follower.pending_grants = pending;
        let latest = Vec::into_iter(ready).map(|(sent_at_ms, _)| sent_at_ms).max();
        if let Some(sent_at_ms) = latest.filter(|_| is_up) {
            let until_ms = sent_at_ms + self.options.timings.lease_ms;
            self.effects.lease_until_ms = self.effects.lease_until_ms.max(Some(until_ms));
        }
    }

    /// Reports drained shards to the leader until the placement changes.
    fn confirm_released(&mut self) {
        let placement = &self.state.placement;
        let node = &self.options.node;
        let is_pending = |placement: &Placement, shard: ShardId, epoch: Epoch| {
            placement.owned_epoch(shard, node) == Some(epoch) && placement.handovers().contains_key(&shard)
        };
        self.follower.released.retain(|(shard, epoch)| is_pending(placement, *shard, *epoch));
        if self.follower.released.is_empty() || self.now_ms < self.follower.release_at_ms {
            return;
        }
        let Some(address) = self.leader_address() else { return };
        self.follower.release_at_ms = self.now_ms + self.options.timings.retry_ms;
        let shards = self.follower.released.iter().copied().take(RELEASED_MAX).collect();
        self.send(&address, Body::Released(shards));
    }
}
