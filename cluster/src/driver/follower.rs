//! Joining, lease renewal and handover confirmation.
//!
//! Each request is repeated until its effect appears in the replicated state, so messages may be lost.

use super::Driver;
use super::node_record::ClusterRecord;
use crate::id::{ClusterId, Epoch, PeerId, ShardCount, ShardId};
use crate::placement::Placement;
use crate::raft::{DiskError, Replica};
use crate::state::Refusal;
use crate::view::Standing;
use crate::wire::Body;
use std::collections::BTreeSet;
use tracing::{info, warn};

/// Confirmations in one message, at most.
const RELEASED_MAX: usize = 4_096;

#[derive(Default)]
pub(super) struct FollowerState {
    /// When to ask to be let in again.
    admit_at_ms: u64,
    /// The round-robin index of the next address to try.
    next: usize,
    /// The leader's address, from a redirect.
    hint: Option<String>,
    /// When to renew the lease again, and of whom it was asked last.
    renew_at_ms: u64,
    renewed_with: Option<PeerId>,
    /// Pending grants: the request time, and the index to apply first.
    granted: Vec<(u64, u64)>,
    /// Shards with nothing in flight, until the agreed state has moved on.
    pub released: BTreeSet<(ShardId, Epoch)>,
    pub release_at_ms: u64,
    welcome: Option<ClusterRecord>,
}

impl Driver {
    /// Does what is due.
    pub(super) fn follow(&mut self) -> Result<(), DiskError> {
        if let Some(record) = self.following.welcome.take() {
            self.join_cluster(record)?;
        }
        self.take_up_leases();
        if !matches!(self.standing, Standing::Refused(_)) {
            self.ask_for_admission();
            self.renew();
        }
        self.confirm_released();
        Ok(())
    }

    /// Requests admission while this incarnation is not admitted or no leader is known.
    fn ask_for_admission(&mut self) {
        let known = self.own_member().is_some_and(|member| member.phase.is_up());
        let leader = self.leader_address();
        if known && leader.is_some() {
            self.following.hint = None;
            return;
        }
        if self.now_ms < self.following.admit_at_ms {
            return;
        }
        self.following.admit_at_ms = self.now_ms + self.options.timings.retry_ms;
        let Some(address) = leader.or_else(|| self.address_to_ask()) else { return };
        let admission = self.own.admission(&self.options);
        let request = if self.may_rejoin() { Body::Rejoin(admission) } else { Body::Admit(admission) };
        self.send(&address, request);
    }

    /// The leader hint, or else the next known address.
    fn address_to_ask(&mut self) -> Option<String> {
        if let Some(hint) = self.following.hint.take() {
            return Some(hint);
        }
        let up = self.state.members.iter().filter(|(_, member)| member.phase.is_up());
        let mut addresses: Vec<String> = up.map(|(_, member)| member.address.clone()).collect();
        addresses.extend(self.options.join.iter().cloned());
        addresses.retain(|address| *address != self.options.address);
        self.following.next = self.following.next.wrapping_add(1);
        let count = addresses.len();
        (count > 0).then(|| addresses.swap_remove(self.following.next % count))
    }

    pub(super) fn on_welcome(&mut self, cluster: ClusterId, peer: PeerId, shard_count: ShardCount) {
        if self.own.belongs.is_none() {
            self.following.welcome = Some(ClusterRecord { cluster, peer, shard_count, log_begun: false });
        }
    }

    fn join_cluster(&mut self, record: ClusterRecord) -> Result<(), DiskError> {
        info!(cluster = %record.cluster, peer = record.peer.0, "joined the cluster");
        if !self.disk.read_log()?.is_empty() {
            // It is that of a removed member.
            self.disk.replace_log(&[])?;
        }
        self.own.belongs = Some(record);
        self.own.save(&mut *self.disk)?;
        self.open_replica()
    }

    pub(super) fn on_elsewhere(&mut self, leader: Option<String>, ticket: Option<u64>) {
        match ticket {
            Some(ticket) => self.asks.not_taken(ticket),
            None => self.following.hint = leader,
        }
    }

    pub(super) fn on_refused(&mut self, refusal: Refusal) {
        let over = matches!(refusal, Refusal::Removed { .. } | Refusal::OldStart { .. });
        let is_ignored = if self.standing == Standing::Member { !over } else { self.rejoins_after(&refusal) };
        if is_ignored {
            return;
        }
        warn!(%refusal, "the join request was refused");
        self.lease.give_up();
        self.standing = Standing::Refused(refusal);
    }

    /// Renews the lease in time, and at once with a new leader.
    fn renew(&mut self) {
        let up = self.own_member().is_some_and(|member| member.phase.is_up());
        let leader = self.replica.as_ref().and_then(Replica::leader);
        let changed = leader != self.following.renewed_with;
        if !up || leader.is_none() || (self.now_ms < self.following.renew_at_ms && !changed) {
            return;
        }
        self.following.renewed_with = leader;
        self.following.renew_at_ms = self.now_ms + self.options.timings.renew_ms;
        let sent_at_ms = self.now_ms;
        if let Some(address) = self.leader_address() {
            self.send(&address, Body::Renew { sent_at_ms });
        }
    }

    pub(super) fn on_granted(&mut self, sent_at_ms: u64, applied: u64) {
        // One that is not applied yet stays; a few are on their way at most.
        self.following.granted.truncate(8);
        self.following.granted.insert(0, (sent_at_ms, applied));
    }

    /// Activates grants once everything committed before them is applied, so that no lease covers a stale placement. A lease runs
    /// from its request time.
    fn take_up_leases(&mut self) {
        let applied = self.replica.as_ref().map_or(0, Replica::applied);
        let up = self.own_member().is_some_and(|member| member.phase.is_up());
        let (now, later) = self.following.granted.drain(..).partition(|(_, index)| *index <= applied);
        self.following.granted = later;
        let latest = Vec::into_iter(now).map(|(sent_at_ms, _)| sent_at_ms).max();
        if let Some(sent_at_ms) = latest.filter(|_| up) {
            let until_ms = sent_at_ms + self.options.timings.lease_ms;
            self.effects.lease_until_ms = self.effects.lease_until_ms.max(Some(until_ms));
        }
    }

    /// Reports drained shards to the leader until the placement changes.
    fn confirm_released(&mut self) {
        let (placement, node) = (&self.state.placement, &self.options.node);
        let waits = |placement: &Placement, shard: ShardId, epoch: Epoch| {
            placement.owned(shard, node) == Some(epoch) && placement.handovers().contains_key(&shard)
        };
        self.following.released.retain(|(shard, epoch)| waits(placement, *shard, *epoch));
        if self.following.released.is_empty() || self.now_ms < self.following.release_at_ms {
            return;
        }
        let Some(address) = self.leader_address() else { return };
        self.following.release_at_ms = self.now_ms + self.options.timings.retry_ms;
        let shards = self.following.released.iter().copied().take(RELEASED_MAX).collect();
        self.send(&address, Body::Released(shards));
    }
}
