//! The node's interface to the cluster: routing, ownership checks and change notifications.
//!
//! Reads are local and cheap. Requests that need consensus go to the driver ([`Handle::ask`]).

use crate::command::OperatorRequest;
use crate::handoff::{OwnershipChange, changes};
use crate::id::{Epoch, NodeId, ShardCount, ShardId};
use crate::lease::Lease;
use crate::placement::Placement;
use crate::placement::planner::Plan;
use crate::placement::policy::Policy;
use crate::router::Route;
use crate::state::Refusal;
use crate::view::{Standing, Status, View};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A completed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Done {
    /// The version of the state in which it is done.
    pub version: u64,
}

/// A callback for a request's result.
pub type Answer = Box<dyn FnOnce(Result<Done, Refusal>) + Send>;

/// Called after every change of the view, on the cluster's thread: must only notify.
pub type Waker = Box<dyn Fn() + Send + Sync>;

/// Takes what a node asks of the cluster to the driver. Never blocks.
pub trait Intake: Send + Sync {
    fn ask(&self, ask: OperatorRequest, seen: Option<u64>, answer: Answer);
    /// A shard's owner has nothing in flight any more.
    fn released(&self, shard: ShardId, epoch: Epoch);
}

/// A node's view of the cluster. Cheap to clone.
#[derive(Clone)]
pub struct Handle {
    node: NodeId,
    lease: Arc<Lease>,
    policy: Arc<Policy>,
    shared: Arc<Shared>,
}

/// What the driver keeps up to date.
pub struct Shared {
    view: RwLock<Arc<View>>,
    wakers: Mutex<Vec<Waker>>,
    intake: Option<Box<dyn Intake>>,
}

impl Shared {
    /// Publishes a view and notifies the listeners.
    pub fn publish(&self, view: View) {
        *self.view.write() = Arc::new(view);
        for waker in &*self.wakers.lock() {
            waker();
        }
    }

    /// Publishes the final view, in which this node has stopped participating.
    pub fn end(&self, why: String) {
        let view = View::clone(&self.view.read());
        self.publish(View { standing: Standing::Over(why), ..view });
    }
}

impl Handle {
    /// A handle with a fixed placement.
    pub fn new(node: NodeId, placement: Placement, lease: Lease) -> Self {
        let view = View::alone(node, placement);
        Handle::with(view, Arc::new(lease), Policy::default(), None)
    }

    /// A view that a driver keeps up to date.
    pub fn with(view: View, lease: Arc<Lease>, policy: Policy, intake: Option<Box<dyn Intake>>) -> Self {
        let node = view.of.clone();
        let shared = Shared { view: RwLock::new(Arc::new(view)), wakers: Mutex::default(), intake };
        Handle { node, lease, policy: Arc::new(policy), shared: Arc::new(shared) }
    }

    /// What the driver keeps up to date.
    pub fn shared(&self) -> Arc<Shared> {
        Arc::clone(&self.shared)
    }

    pub fn node(&self) -> &NodeId {
        &self.node
    }

    /// The configured shard count until the node is a member, then the cluster's.
    pub fn shard_count(&self) -> ShardCount {
        self.latest().state.placement.shard_count()
    }

    /// Whether the node is standalone.
    pub fn decides_alone(&self) -> bool {
        self.shared.intake.is_none()
    }

    /// Everything this node knows, at one moment.
    pub fn view(&self) -> Arc<View> {
        Arc::clone(&self.latest())
    }

    /// Borrows the view. Hold the guard only briefly.
    fn latest(&self) -> RwLockReadGuard<'_, Arc<View>> {
        self.shared.view.read()
    }

    /// Where a key belongs.
    pub fn route(&self, key: u64) -> Route {
        Route::of(key, &self.latest().state.placement)
    }

    /// Where a member is reached; `None` when it is none.
    pub fn address(&self, node: &NodeId) -> Option<String> {
        self.view().state.members.get(node).map(|member| member.address.clone())
    }

    /// The epoch under which this node owns the shard; `None` when another does.
    pub fn owned(&self, shard: ShardId) -> Option<Epoch> {
        self.latest().state.placement.owned(shard, &self.node)
    }

    /// Whether this node owns the shard under exactly this epoch and its lease has not run out: what is checked between a
    /// save and its reply.
    pub fn holds(&self, shard: ShardId, epoch: Epoch, now_ms: u64) -> bool {
        // Check the lease first: a renewal is published after its view, so seeing it implies seeing that view.
        self.lease.held_at(now_ms) && self.owned(shard) == Some(epoch)
    }

    pub fn lease(&self) -> &Lease {
        &self.lease
    }

    pub fn placement(&self) -> Arc<Placement> {
        Arc::clone(&self.latest().state.placement)
    }

    /// Whether this node belongs to the cluster.
    pub fn standing(&self) -> Standing {
        self.view().standing.clone()
    }

    /// Has `waker` called after every change of the view.
    pub fn on_change(&self, waker: Waker) {
        self.shared.wakers.lock().push(waker);
    }

    /// Starts watching this node's ownership changes.
    pub fn watch(&self) -> Watch {
        Watch { handle: self.clone(), seen: None }
    }

    /// Confirms a handover: nothing is in flight under this epoch, and nothing will be acknowledged under it.
    pub fn released(&self, shard: ShardId, epoch: Epoch) {
        if let Some(intake) = &self.shared.intake {
            intake.released(shard, epoch);
        }
    }

    /// Asks for something to be agreed. `answer` is called once, on the cluster's thread, within the time that the
    /// timings allow.
    pub fn ask(&self, ask: OperatorRequest, answer: Answer) {
        self.ask_seen(ask, None, answer);
    }

    /// The same, refused when the state is no longer the version that was `seen`.
    pub fn ask_seen(&self, ask: OperatorRequest, seen: Option<u64>, answer: Answer) {
        match &self.shared.intake {
            Some(intake) => intake.ask(ask, seen, answer),
            None => answer(Err(Refusal::Alone)),
        }
    }

    /// The cluster in this node's view.
    pub fn status(&self) -> Status {
        self.view().status()
    }

    /// What the planner would do about this node's view, and the version of that view.
    pub fn plan(&self) -> (u64, Plan) {
        self.view().plan(&self.policy)
    }

    /// What it would do if this were agreed.
    pub fn plan_after(&self, ask: &OperatorRequest) -> Result<(u64, Plan), Refusal> {
        self.view().plan_after(ask, &self.policy)
    }
}

impl std::fmt::Debug for Handle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Handle").field("node", &self.node).field("view", &self.view()).finish_non_exhaustive()
    }
}

/// Diffs the placement against the last one seen, so infrequent polling misses nothing.
#[derive(Debug)]
pub struct Watch {
    handle: Handle,
    seen: Option<Arc<Placement>>,
}

impl Watch {
    /// What this node has to do about its shards since the last call; everything it owns at the first. Nothing before
    /// the node is a member.
    pub fn changes(&mut self) -> Vec<OwnershipChange> {
        let view = self.handle.view();
        if view.standing != Standing::Member && self.seen.is_none() {
            return Vec::new();
        }
        let now = Arc::clone(&view.state.placement);
        if self.seen.as_ref().is_some_and(|seen| Arc::ptr_eq(seen, &now)) {
            return Vec::new();
        }
        let told = changes(self.seen.as_deref(), &now, &self.handle.node);
        self.seen = Some(now);
        told
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_alone_takes_over_everything_once_and_has_nobody_to_ask() {
        let node = NodeId::new("n1").expect("a name");
        let shards = ShardCount::new(4).expect("a power of two");
        let handle = Handle::new(node.clone(), Placement::all_on(&node, Epoch(3), shards), Lease::unshared());
        let mut watch = handle.watch();
        assert_eq!(watch.changes().len(), 4);
        assert!(watch.changes().is_empty());
        assert!(handle.holds(ShardId(2), Epoch(3), 5) && !handle.holds(ShardId(2), Epoch(2), 5));
        let (told, heard) = std::sync::mpsc::channel();
        handle.ask(OperatorRequest::Freeze, Box::new(move |answer| told.send(answer).expect("heard")));
        assert_eq!(heard.recv(), Ok(Err(Refusal::Alone)));
        assert!(handle.decides_alone());
        assert_eq!(handle.status().members[0].owned_count, 4);
    }
}
