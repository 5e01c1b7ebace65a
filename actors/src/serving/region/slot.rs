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
pub(super) struct ShardPlace {
    held: Mutex<HeldEpoch>,
    parked: AtomicU64,
}

/// A shard's state and the epoch it belongs to.
///
/// The epoch never decreases. A caller with a stale placement must not replace newer state, or two actors could serve the shard
/// under one epoch.
#[derive(Default)]
pub(super) struct HeldEpoch {
    pub epoch: Epoch,
    pub standing: ShardState,
}

#[derive(Default)]
pub(super) enum ShardState {
    /// Not used yet, or owned by another node.
    #[default]
    Idle,
    Serving(Arc<RunningShard>),
    /// Calls wait until the handover completes or is cancelled.
    Leaving {
        /// Since when calls wait.
        since: Instant,
    },
}

/// A shard under one epoch.
pub(super) struct RunningShard {
    pub shard: Arc<Shard>,
    /// Started for the first call that comes from a thread without turns.
    pub actor: OnceLock<Addr<ShardActor>>,
    pub calls: Arc<InFlightCalls>,
}

/// The result of a shard lookup.
pub(super) enum ShardAccess {
    /// The shard, which counts the call until the ticket is dropped.
    Served(Arc<RunningShard>, CallPermit),
    /// Ownership is changing: check again, then wait for the next placement.
    Wait,
}

impl ShardPlace {
    /// Lets a call in under `epoch`, beginning to serve the shard if need be.
    pub fn enter(
        &self,
        epoch: Epoch,
        waiting_max: usize,
        start: impl FnOnce() -> Arc<Shard>,
    ) -> Result<ShardAccess, TurnError> {
        let mut held = self.held();
        if epoch < held.epoch {
            return Ok(ShardAccess::Wait);
        }
        let hosted = match &held.standing {
            ShardState::Leaving { .. } if epoch == held.epoch => return Ok(ShardAccess::Wait),
            ShardState::Serving(hosted) if epoch == held.epoch => Arc::clone(hosted),
            _ => {
                let hosted =
                    Arc::new(RunningShard { shard: start(), actor: OnceLock::new(), calls: Arc::default() });
                *held = HeldEpoch { epoch, standing: ShardState::Serving(Arc::clone(&hosted)) };
                hosted
            }
        };
        let ticket = hosted.calls.try_acquire(waiting_max)?;
        Ok(ShardAccess::Served(hosted, ticket))
    }

    /// Advances to a new epoch, whichever node owns it, and returns the previous state. `None` if a call has already advanced
    /// that far.
    pub fn begin(&self, epoch: Epoch) -> Option<ShardState> {
        let mut held = self.held();
        let next = HeldEpoch { epoch, standing: ShardState::Idle };
        (held.epoch < epoch).then(|| std::mem::replace(&mut *held, next).standing)
    }

    /// Starts parking calls for a handover and returns the previous state. `None` if already leaving or at a newer epoch.
    pub fn leave(&self, epoch: Epoch) -> Option<HeldEpoch> {
        let mut held = self.held();
        let is_leaving = held.epoch == epoch && matches!(held.standing, ShardState::Leaving { .. });
        let next = HeldEpoch { epoch, standing: ShardState::Leaving { since: Instant::now() } };
        (held.epoch <= epoch && !is_leaving).then(|| std::mem::replace(&mut *held, next))
    }

    /// The shard as it is served; `None` when it is not.
    pub fn serving(&self) -> Option<Arc<RunningShard>> {
        match &self.held().standing {
            ShardState::Serving(hosted) => Some(Arc::clone(hosted)),
            _ => None,
        }
    }

    /// Counts a parked call until the guard is dropped.
    pub fn park(&self, waiting_max: usize) -> Result<ParkedCall<'_>, TurnError> {
        let before = self.parked.fetch_add(1, Ordering::AcqRel);
        let parked = ParkedCall(&self.parked);
        if before >= waiting_max as u64 {
            Err(crate::serving::error::overloaded("the moving shard"))
        } else {
            Ok(parked)
        }
    }

    /// Nothing in here panics half-way.
    fn held(&self) -> MutexGuard<'_, HeldEpoch> {
        self.held.lock()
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
    use learning::active::{Active, ActivePlaybook};
    use playbook::Dictionary;
    use playbook::base::timestamp::Timestamp;
    use storage::memory::Memory;

    #[actix::test]
    async fn a_stale_epoch_replaces_no_shard_state() {
        let (node, shards) =
            (NodeId::new("n1").expect("a name"), ShardCount::new(1).expect("a power of two"));
        let ownership =
            Handle::new(node.clone(), Placement::all_on(&node, Epoch(1), shards), Lease::unshared());
        let (options, now) =
            (RegionOptions { thread_count: 0, ..RegionOptions::default() }, Timestamp::from_ms(0));
        let text = "tags:\n  - {id: t, type: int}\noffers:\n  - {id: o, value: {clv: 1}}\n".to_owned();
        let compiled = compile(&[("p.yaml".to_owned(), text)], &Dictionary::default()).expect("a playbook");
        let active = ActivePlaybook::new(Active::new(Arc::new(compiled.playbook), now));
        let region =
            Region::start(options, Arc::new(Memory::default()), active, Arc::new(move || now), ownership);
        let place = ShardPlace::default();
        let begin = |epoch| Shard::new(ShardId(0), epoch, Arc::clone(&region.shared));
        let enter = |epoch| match place.enter(Epoch(epoch), 10, || begin(Epoch(epoch))) {
            Ok(ShardAccess::Served(hosted, _)) => Some(hosted),
            Ok(ShardAccess::Wait) => None,
            Err(error) => panic!("{error}"),
        };
        let first = enter(2).expect("served");
        let is_first =
            |hosted: Option<Arc<RunningShard>>| hosted.is_some_and(|hosted| Arc::ptr_eq(&hosted, &first));
        assert!(enter(1).is_none(), "a call that looked at the placement before");
        assert!(
            place.begin(Epoch(1)).is_none() && place.begin(Epoch(2)).is_none(),
            "news that a call overtook"
        );
        assert!(place.leave(Epoch(1)).is_none(), "a handover that is over");
        assert!(is_first(place.serving()) && is_first(enter(2)), "one shard an epoch");

        assert!(place.leave(Epoch(2)).is_some() && place.leave(Epoch(2)).is_none(), "it leaves once");
        assert!(enter(2).is_none(), "calls wait");
        assert!(place.begin(Epoch(3)).is_some(), "it has gone");
        assert!(
            enter(2).is_none() && place.serving().is_none(),
            "nothing is begun under an epoch that is over"
        );
        assert!(enter(4).is_some());
    }
}
