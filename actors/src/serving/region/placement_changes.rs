//! Applies placement changes: takes shards over, hands them off, and drops lost ones.
//!
//! A handover parks the shard's new calls, finishes its turns in flight, evicts its customers, and only then confirms. Other
//! shards are unaffected. The parked calls then fail as not owned and are retried at the new owner.

use super::slot::{HeldEpoch, ShardPlace, ShardState};
use crate::serving::metrics;
use crate::serving::shared::SharedState;
use cluster::handoff::OwnershipChange;
use cluster::{Epoch, NodeId, ShardId};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// Handovers further apart than this are logged as separate rebalances.
const QUIET: Duration = Duration::from_secs(5);

/// Follows the placement until the task is dropped.
pub(super) async fn follow_placement(shared: Arc<SharedState>, places: Arc<[ShardPlace]>) {
    let changed = Arc::new(Notify::new());
    let waker = Arc::clone(&changed);
    shared.ownership.on_change(Box::new(move || waker.notify_one()));
    let mut watch = shared.ownership.watch();
    let follower = Follower { shared, places };
    let mut arrivals = Arrivals::default();
    loop {
        let changes = watch.changes();
        for change in &changes {
            follower.on(change);
        }
        follower.shared.placement_changed.notify_waiters();
        arrivals.record(&changes);
        if arrivals.count > 0 && (arrivals.are_over() || follower.are_whole(&changes)) {
            tracing::info!(shards = arrivals.count, "acquired shards");
            arrivals = Arrivals::default();
        }
        match arrivals.last_at {
            // On a timeout, the next iteration logs them.
            Some(last_at) => drop(timeout_at(last_at + QUIET, changed.notified()).await),
            None => changed.notified().await,
        }
    }
}

/// Takeovers not logged yet. A rebalance is logged as one line, however many steps it takes.
#[derive(Default)]
struct Arrivals {
    count: usize,
    last_at: Option<Instant>,
}

impl Arrivals {
    fn record(&mut self, changes: &[OwnershipChange]) {
        let taken =
            changes.iter().filter(|change| matches!(change, OwnershipChange::TakeOver { .. })).count();
        if taken > 0 {
            self.count += taken;
            self.last_at = Some(Instant::now());
        }
    }

    fn are_over(&self) -> bool {
        self.last_at.is_some_and(|last_at| Instant::now() >= last_at + QUIET)
    }
}

struct Follower {
    shared: Arc<SharedState>,
    places: Arc<[ShardPlace]>,
}

impl Follower {
    fn on(&self, change: &OwnershipChange) {
        match change {
            OwnershipChange::TakeOver { shard, epoch, from } => self.take_over(*shard, *epoch, from.as_ref()),
            OwnershipChange::HandOff { shard, epoch, .. } => self.hand_off(*shard, *epoch),
            OwnershipChange::Stop { shard, to } => self.stop(*shard, to.epoch),
        }
    }

    /// Nothing is started yet: the first call does that. What an earlier epoch has in memory is forgotten.
    fn take_over(&self, shard: ShardId, epoch: Epoch, from: Option<&NodeId>) {
        if from.is_some_and(|from| self.has_gone(from)) {
            self.shared.activation_limit.record_failover(self.shared.uptime_ms());
        }
        let Some(before) = self.places[shard.0 as usize].begin(epoch) else { return };
        if let ShardState::Leaving { since } = &before {
            metrics::record_handover("called_off", since.elapsed());
        }
        tracing::debug!(%shard, %epoch, "acquired a shard");
    }

    /// Whether a node failed and lost all its shards at once. A live node hands over a few at a time, which needs no rate limit.
    fn has_gone(&self, node: &NodeId) -> bool {
        let ownership = &self.shared.ownership;
        let is_up =
            |node| ownership.view().state.members.get(node).is_some_and(|member| member.phase.is_up());
        node != ownership.node() && !is_up(node)
    }

    /// Whether these changes are the node's first shards or complete a failover, leaving no shard without a live owner. These are
    /// logged immediately, because failover time matters.
    fn are_whole(&self, changes: &[OwnershipChange]) -> bool {
        let is_first =
            |change: &OwnershipChange| matches!(change, OwnershipChange::TakeOver { from: None, .. });
        let from_gone = |change: &OwnershipChange| match change {
            OwnershipChange::TakeOver { from: Some(from), .. } => self.has_gone(from),
            _ => false,
        };
        let view = self.shared.ownership.view();
        if changes.iter().any(is_first) {
            let us = self.shared.ownership.node();
            return !view.state.placement.handovers().values().any(|to| to == us);
        }
        let runs = |node: &NodeId| view.state.members.get(node).is_some_and(|member| member.phase.is_up());
        changes.iter().any(from_gone) && view.state.placement.owners().all(|(_, owner, _)| runs(owner))
    }

    fn hand_off(&self, shard: ShardId, epoch: Epoch) {
        let shared = Arc::clone(&self.shared);
        match self.places[shard.0 as usize].leave(epoch) {
            // This handover is already in progress.
            None => {}
            Some(HeldEpoch { epoch: served, standing: ShardState::Serving(hosted) }) if served == epoch => {
                tokio::task::spawn_local(async move {
                    hosted.calls.wait_until_idle().await;
                    drop(hosted);
                    shared.ownership.released(shard, epoch);
                });
            }
            Some(_) => shared.ownership.released(shard, epoch),
        }
    }

    /// The shard is another node's under `epoch`.
    fn stop(&self, shard: ShardId, epoch: Epoch) {
        let Some(before) = self.places[shard.0 as usize].begin(epoch) else { return };
        if let ShardState::Leaving { since } = &before {
            metrics::record_handover("moved", since.elapsed());
        }
        tracing::debug!(%shard, "released a shard");
    }
}
