//! A shard's local state: idle, serving or leaving.
//!
//! A call is counted before the shard can start leaving and until its turn ends, so a zero count means that the shard is drained.
//! For what triggers the transitions, see [`super::placement_changes`].

use crate::serving::error::TurnError;
use crate::serving::in_flight::{CallPermit, InFlightCalls};
use crate::serving::shard::{Shard, ShardActor};
use actix::Addr;
use cluster::Epoch;
use parking_lot::{Mutex, MutexGuard};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct ShardSlot {
    current: Mutex<EpochState>,
    parked: AtomicU64,
}

/// A shard's state and the epoch it belongs to.
///
/// The epoch never decreases. A caller with a stale placement must not replace newer state, or two actors could serve the shard
/// under one epoch.
#[derive(Default)]
pub(super) struct EpochState {
    pub epoch: Epoch,
    pub state: ShardState,
}

#[derive(Default)]
pub(super) enum ShardState {
    /// Not used yet, or owned by another node.
    #[default]
    Idle,
    Serving(Arc<RunningShard>),
    /// Calls wait until the handover completes or is cancelled.
    Leaving {
        /// When calls started to wait.
        since: Instant,
    },
}

/// A shard under one epoch.
pub(super) struct RunningShard {
    pub shard: Arc<Shard>,
    /// Started lazily, by the first call from a thread that does not run turns.
    pub actor: OnceLock<Addr<ShardActor>>,
    pub calls: Arc<InFlightCalls>,
}

/// The result of a shard lookup.
pub(super) enum ShardAccess {
    /// The running shard. The call counts as in flight until the permit is dropped.
    Served(Arc<RunningShard>, CallPermit),
    /// Ownership is changing: check again, then wait for the next placement.
    Wait,
}

impl ShardSlot {
    /// Admits a call under `epoch`, starting the shard if necessary.
    pub fn admit(
        &self,
        epoch: Epoch,
        waiting_max: usize,
        start: impl FnOnce() -> Arc<Shard>,
    ) -> Result<ShardAccess, TurnError> {
        let mut current = self.lock();
        if epoch < current.epoch {
            return Ok(ShardAccess::Wait);
        }
        let running = match &current.state {
            ShardState::Leaving { .. } if epoch == current.epoch => return Ok(ShardAccess::Wait),
            ShardState::Serving(running) if epoch == current.epoch => Arc::clone(running),
            _ => {
                let running =
                    Arc::new(RunningShard { shard: start(), actor: OnceLock::new(), calls: Arc::default() });
                *current = EpochState { epoch, state: ShardState::Serving(Arc::clone(&running)) };
                running
            }
        };
        let permit = running.calls.try_acquire(waiting_max)?;
        Ok(ShardAccess::Served(running, permit))
    }

    /// Advances to a new epoch, whichever node owns it, and returns the previous state. `None` if a call has already advanced
    /// that far.
    pub fn advance_epoch(&self, epoch: Epoch) -> Option<ShardState> {
        let mut current = self.lock();
        let next = EpochState { epoch, state: ShardState::Idle };
        (current.epoch < epoch).then(|| std::mem::replace(&mut *current, next).state)
    }

    /// Starts parking calls for a handover and returns the previous state. `None` if already leaving or at a newer epoch.
    pub fn leave(&self, epoch: Epoch) -> Option<EpochState> {
        let mut current = self.lock();
        let is_leaving = current.epoch == epoch && matches!(current.state, ShardState::Leaving { .. });
        let next = EpochState { epoch, state: ShardState::Leaving { since: Instant::now() } };
        (current.epoch <= epoch && !is_leaving).then(|| std::mem::replace(&mut *current, next))
    }

    /// The running shard, if this node is serving it.
    pub fn serving(&self) -> Option<Arc<RunningShard>> {
        match &self.lock().state {
            ShardState::Serving(running) => Some(Arc::clone(running)),
            _ => None,
        }
    }

    /// Counts a parked call until the guard is dropped.
    pub fn park(&self, waiting_max: usize) -> Result<ParkedCall<'_>, TurnError> {
        let previous_count = self.parked.fetch_add(1, Ordering::AcqRel);
        let parked = ParkedCall(&self.parked);
        if previous_count >= waiting_max as u64 {
            Err(crate::serving::error::overloaded("the moving shard"))
        } else {
            Ok(parked)
        }
    }

    fn lock(&self) -> MutexGuard<'_, EpochState> {
        self.current.lock()
    }
}

/// A call that waits for an ownership change to finish.
pub(super) struct ParkedCall<'a>(&'a AtomicU64);

impl Drop for ParkedCall<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serving::options::RegionOptions;
    use crate::serving::region::Region;
    use cluster::{Handle, Lease, NodeId, Placement, ShardCount, ShardId};
    use compiler::compile::compile;
    use learning::active::{ActivePlaybook, PlaybookState};
    use playbook::Dictionary;
    use playbook::base::timestamp::Timestamp;
    use storage::memory::Memory;

    #[actix::test]
    async fn a_stale_epoch_replaces_no_shard_state() {
        let node = NodeId::new("n1").expect("a name");
        let shards = ShardCount::new(1).expect("a power of two");
        let ownership = Handle::new(
            node.clone(),
            Placement::single_owner(&node, Epoch(1), shards),
            Lease::never_expiring(),
        );
        let options = RegionOptions { thread_count: 0, ..RegionOptions::default() };
        let now = Timestamp::from_ms(0);
        let text = "tags:\n  - {id: t, type: int}\noffers:\n  - {id: o, value: {clv: 1}}\n".to_owned();
        let compiled = compile(&[("p.yaml".to_owned(), text)], &Dictionary::default()).expect("a playbook");
        let active = ActivePlaybook::new(PlaybookState::new(Arc::new(compiled.playbook), now));
        let region =
            Region::start(options, Arc::new(Memory::default()), active, Arc::new(move || now), ownership);
        let slot = ShardSlot::default();
        let start_shard = |epoch| Shard::new(ShardId(0), epoch, Arc::clone(&region.shared));
        let admit = |epoch| match slot.admit(Epoch(epoch), 10, || start_shard(Epoch(epoch))) {
            Ok(ShardAccess::Served(running, _)) => Some(running),
            Ok(ShardAccess::Wait) => None,
            Err(error) => panic!("{error}"),
        };
        let first = admit(2).expect("served");
        let is_first =
            |running: Option<Arc<RunningShard>>| running.is_some_and(|running| Arc::ptr_eq(&running, &first));
        assert!(admit(1).is_none(), "a call with a stale placement waits");
        assert!(
            slot.advance_epoch(Epoch(1)).is_none() && slot.advance_epoch(Epoch(2)).is_none(),
            "a call has already advanced the epoch"
        );
        assert!(slot.leave(Epoch(1)).is_none(), "a stale handover is ignored");
        assert!(is_first(slot.serving()) && is_first(admit(2)), "one shard instance per epoch");

        assert!(
            slot.leave(Epoch(2)).is_some() && slot.leave(Epoch(2)).is_none(),
            "a handover starts only once"
        );
        assert!(admit(2).is_none(), "calls wait");
        assert!(slot.advance_epoch(Epoch(3)).is_some(), "the handover completes");
        assert!(admit(2).is_none() && slot.serving().is_none(), "no shard starts under a stale epoch");
        assert!(admit(4).is_some());
    }
}
