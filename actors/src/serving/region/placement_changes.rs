//! Applies placement changes: takes shards over, hands them off, and drops lost ones.
//!
//! A handover parks the shard's new calls, finishes its turns in flight, evicts its customers, and only then confirms. Other
//! shards are unaffected. The parked calls then fail as not owned and are retried at the new owner.

use super::slot::{EpochState, ShardSlot, ShardState};
use crate::serving::metrics;
use crate::serving::shared::SharedState;
use cluster::handoff::OwnershipChange;
use cluster::{Epoch, NodeId, ShardId, View};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// Handovers further apart than this are logged as separate rebalances.
const REBALANCE_GAP: Duration = Duration::from_secs(5);

/// Follows the placement until the task is dropped.
pub(super) async fn follow_placement(shared: Arc<SharedState>, slots: Arc<[ShardSlot]>) {
    let changed = Arc::new(Notify::new());
    let waker = Arc::clone(&changed);
    shared.ownership.on_change(Box::new(move || waker.notify_one()));
    let mut watch = shared.ownership.watch();
    let follower = PlacementFollower { shared, slots };
    let mut takeovers = RecentTakeovers::default();
    loop {
        let changes = watch.changes();
        for change in &changes {
            follower.apply(change);
        }
        follower.shared.placement_changed.notify_waiters();
        takeovers.record(&changes);
        if takeovers.count > 0
            && (takeovers.has_settled() || follower.completes_startup_or_failover(&changes))
        {
            tracing::info!(shards = takeovers.count, "acquired shards");
            takeovers = RecentTakeovers::default();
        }
        match takeovers.last_at {
            // On a timeout, the next iteration logs the takeovers.
            Some(last_at) => drop(timeout_at(last_at + REBALANCE_GAP, changed.notified()).await),
            None => changed.notified().await,
        }
    }
}

/// Takeovers not logged yet. A rebalance is logged as one line, however many steps it takes.
#[derive(Default)]
struct RecentTakeovers {
    count: usize,
    last_at: Option<Instant>,
}

impl RecentTakeovers {
    fn record(&mut self, changes: &[OwnershipChange]) {
        let count =
            changes.iter().filter(|change| matches!(change, OwnershipChange::TakeOver { .. })).count();
        if count > 0 {
            self.count += count;
            self.last_at = Some(Instant::now());
        }
    }

    fn has_settled(&self) -> bool {
        self.last_at.is_some_and(|last_at| Instant::now() >= last_at + REBALANCE_GAP)
    }
}

struct PlacementFollower {
    shared: Arc<SharedState>,
    slots: Arc<[ShardSlot]>,
}

impl PlacementFollower {
    fn apply(&self, change: &OwnershipChange) {
        match change {
            OwnershipChange::TakeOver { shard, epoch, .. } => self.take_over(*shard, *epoch),
            OwnershipChange::HandOff { shard, epoch, .. } => self.hand_off(*shard, *epoch),
            OwnershipChange::Stop { shard, to } => self.stop(*shard, to.epoch),
        }
    }

    /// Drops the in-memory state of an earlier epoch. The shard starts lazily, on its first call.
    fn take_over(&self, shard: ShardId, epoch: Epoch) {
        let Some(previous) = self.slots[shard.0 as usize].advance_epoch(epoch) else { return };
        if let ShardState::Leaving { since } = &previous {
            metrics::record_handover("called_off", since.elapsed());
        }
        tracing::debug!(%shard, %epoch, "acquired a shard");
    }

    /// Whether a node failed or was evicted, and so loses all its shards at once.
    fn has_failed(&self, node: &NodeId) -> bool {
        let ownership = &self.shared.ownership;
        node != ownership.node() && !can_serve(&ownership.view(), node)
    }

    /// Whether these changes are the node's first shards or complete a failover, leaving no shard without a live owner. These are
    /// logged immediately, because failover time matters.
    fn completes_startup_or_failover(&self, changes: &[OwnershipChange]) -> bool {
        let is_first =
            |change: &OwnershipChange| matches!(change, OwnershipChange::TakeOver { from: None, .. });
        let is_from_failed_node = |change: &OwnershipChange| match change {
            OwnershipChange::TakeOver { from: Some(from), .. } => self.has_failed(from),
            _ => false,
        };
        let view = self.shared.ownership.view();
        if changes.iter().any(is_first) {
            let local_node = self.shared.ownership.node();
            return !view.state.placement.handovers().values().any(|to| to == local_node);
        }
        changes.iter().any(is_from_failed_node)
            && view.state.placement.owners().all(|(_, owner, _)| can_serve(&view, owner))
    }

    fn hand_off(&self, shard: ShardId, epoch: Epoch) {
        let shared = Arc::clone(&self.shared);
        match self.slots[shard.0 as usize].leave(epoch) {
            // This handover is already in progress.
            None => {}
            Some(EpochState { epoch: served_epoch, state: ShardState::Serving(running) })
                if served_epoch == epoch =>
            {
                tokio::task::spawn_local(async move {
                    running.calls.wait_until_idle().await;
                    drop(running);
                    shared.ownership.confirm_handover(shard, epoch);
                });
            }
            Some(_) => shared.ownership.confirm_handover(shard, epoch),
        }
    }

    /// Stops serving a shard that another node owns as of `epoch`.
    fn stop(&self, shard: ShardId, epoch: Epoch) {
        let Some(previous) = self.slots[shard.0 as usize].advance_epoch(epoch) else { return };
        if let ShardState::Leaving { since } = &previous {
            metrics::record_handover("moved", since.elapsed());
        }
        tracing::debug!(%shard, "released a shard");
    }
}

fn can_serve(view: &View, node: &NodeId) -> bool {
    view.state.members.get(node).is_some_and(|member| member.phase.is_up() && !member.eviction.is_active())
}
