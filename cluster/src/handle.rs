//! The node's interface to the cluster: routing, ownership checks and change notifications.
//!
//! Reads are local and cheap. Requests that need consensus go to the driver ([`Handle::submit`]).

use crate::command::OperatorRequest;
use crate::handoff::{OwnershipChange, changes};
use crate::health::Health;
use crate::id::{Epoch, NodeId, ShardCount, ShardId};
use crate::lease::Lease;
use crate::placement::Placement;
use crate::placement::planner::Plan;
use crate::placement::policy::Policy;
use crate::router::Route;
use crate::state::Refusal;
use crate::view::{JoinState, Status, View};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A completed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestApplied {
    /// A state version that includes the request's effect.
    pub version: u64,
}

/// A callback for a request's result.
pub type ResultCallback = Box<dyn FnOnce(Result<RequestApplied, Refusal>) + Send>;

/// Called on the cluster's thread after every view change. Must do nothing but notify.
pub type Waker = Box<dyn Fn() + Send + Sync>;

/// Passes a node's requests to the driver without waiting for their results.
pub trait DriverQueue: Send + Sync {
    fn submit(&self, request: OperatorRequest, seen_version: Option<u64>, on_result: ResultCallback);
    /// Reports that a shard has been drained.
    fn confirm_handover(&self, shard: ShardId, epoch: Epoch);
    /// Reports the node's health. May be dropped.
    fn report_health(&self, _health: Health) {}
}

/// A node's view of the cluster. Cheap to clone.
#[derive(Clone)]
pub struct Handle {
    node: NodeId,
    lease: Arc<Lease>,
    policy: Arc<Policy>,
    shared: Arc<Shared>,
}

/// The state that the driver publishes to all handles.
pub struct Shared {
    view: RwLock<Arc<View>>,
    wakers: Mutex<Vec<Waker>>,
    driver_queue: Option<Box<dyn DriverQueue>>,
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
    pub fn publish_stopped(&self, reason: String) {
        let view = View::clone(&self.view.read());
        self.publish(View { join_state: JoinState::Stopped(reason), ..view });
    }
}

impl Handle {
    /// A handle with a fixed placement.
    pub fn new(node: NodeId, placement: Placement, lease: Lease) -> Self {
        let view = View::standalone(node, placement);
        Handle::from_parts(view, Arc::new(lease), Policy::default(), None)
    }

    /// Creates a handle whose view a driver keeps up to date.
    pub fn from_parts(
        view: View,
        lease: Arc<Lease>,
        policy: Policy,
        driver_queue: Option<Box<dyn DriverQueue>>,
    ) -> Self {
        let node = view.node.clone();
        let shared = Shared { view: RwLock::new(Arc::new(view)), wakers: Mutex::default(), driver_queue };
        Handle { node, lease, policy: Arc::new(policy), shared: Arc::new(shared) }
    }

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

    pub fn is_standalone(&self) -> bool {
        self.shared.driver_queue.is_none()
    }

    /// Returns a snapshot of this node's view.
    pub fn view(&self) -> Arc<View> {
        Arc::clone(&self.latest())
    }

    /// Borrows the view. Hold the guard only briefly.
    fn latest(&self) -> RwLockReadGuard<'_, Arc<View>> {
        self.shared.view.read()
    }

    /// Returns a key's shard and owner.
    pub fn route(&self, key: u64) -> Route {
        Route::for_key(key, &self.latest().state.placement)
    }

    /// Returns a member's peer address, or `None` for a non-member.
    pub fn address(&self, node: &NodeId) -> Option<String> {
        self.view().state.members.get(node).map(|member| member.address.clone())
    }

    /// The epoch under which this node owns the shard; `None` when another does.
    pub fn owned_epoch(&self, shard: ShardId) -> Option<Epoch> {
        self.latest().state.placement.owned_epoch(shard, &self.node)
    }

    /// Whether this node owns the shard under exactly this epoch, with a valid lease and a trusted clock. Checked before and after a save.
    pub fn is_leased_owner(&self, shard: ShardId, epoch: Epoch, now_ms: u64) -> bool {
        // Check the lease first: a renewal is published after its view, so seeing it implies seeing that view.
        self.lease.may_act_at(now_ms) && self.owned_epoch(shard) == Some(epoch)
    }

    pub fn lease(&self) -> &Lease {
        &self.lease
    }

    pub fn placement(&self) -> Arc<Placement> {
        Arc::clone(&self.latest().state.placement)
    }

    /// Whether this node belongs to the cluster.
    pub fn join_state(&self) -> JoinState {
        self.view().join_state.clone()
    }

    /// Registers `waker` to be called after every view change.
    pub fn on_change(&self, waker: Waker) {
        self.shared.wakers.lock().push(waker);
    }

    /// Starts watching this node's ownership changes.
    pub fn watch(&self) -> Watch {
        Watch { handle: self.clone(), seen: None }
    }

    /// Confirms a handover: nothing is in flight under this epoch, and nothing will be acknowledged under it.
    pub fn confirm_handover(&self, shard: ShardId, epoch: Epoch) {
        if let Some(driver_queue) = &self.shared.driver_queue {
            driver_queue.confirm_handover(shard, epoch);
        }
    }

    /// Sets the health that lease renewals report. Call it periodically, since a busy driver drops reports.
    pub fn report_health(&self, health: Health) {
        if let Some(driver_queue) = &self.shared.driver_queue {
            driver_queue.report_health(health);
        }
    }

    /// Submits a request for consensus. `on_result` is called once, on the cluster's thread, within the request timeout.
    pub fn submit(&self, request: OperatorRequest, on_result: ResultCallback) {
        self.submit_at_version(request, None, on_result);
    }

    /// Like [`Handle::submit`], but refused if membership or operator settings have changed since `seen_version`.
    pub fn submit_at_version(
        &self,
        request: OperatorRequest,
        seen_version: Option<u64>,
        on_result: ResultCallback,
    ) {
        match &self.shared.driver_queue {
            Some(driver_queue) => driver_queue.submit(request, seen_version, on_result),
            None => on_result(Err(Refusal::Standalone)),
        }
    }

    /// The cluster status as seen by this node.
    pub fn status(&self) -> Status {
        self.view().status()
    }

    /// Returns the view's version, and the moves that the planner would make.
    pub fn plan(&self) -> (u64, Plan) {
        self.view().plan(&self.policy)
    }

    /// Like [`Handle::plan`], as if `request` had been committed.
    pub fn plan_after(&self, request: &OperatorRequest) -> Result<(u64, Plan), Refusal> {
        self.view().plan_after(request, &self.policy)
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
    /// Returns the ownership changes since the last call. The first call returns all owned shards. Returns nothing until the node is a
    /// member.
    pub fn changes(&mut self) -> Vec<OwnershipChange> {
        let view = self.handle.view();
        if view.join_state != JoinState::Member && self.seen.is_none() {
            return Vec::new();
        }
        let current = Arc::clone(&view.state.placement);
        if self.seen.as_ref().is_some_and(|seen| Arc::ptr_eq(seen, &current)) {
            return Vec::new();
        }
        let ownership_changes = changes(self.seen.as_deref(), &current, &self.handle.node);
        self.seen = Some(current);
        ownership_changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standalone_node_takes_all_shards_once_and_refuses_requests() {
        let node = NodeId::new("n1").expect("valid node name");
        let shards = ShardCount::new(4).expect("a power of two");
        let handle = Handle::new(
            node.clone(),
            Placement::single_owner(&node, Epoch(3), shards),
            Lease::never_expiring(),
        );
        let mut watch = handle.watch();
        assert_eq!(watch.changes().len(), 4);
        assert!(watch.changes().is_empty());
        assert!(
            handle.is_leased_owner(ShardId(2), Epoch(3), 5)
                && !handle.is_leased_owner(ShardId(2), Epoch(2), 5)
        );
        let (sender, receiver) = std::sync::mpsc::channel();
        handle.submit(
            OperatorRequest::Freeze,
            Box::new(move |result| sender.send(result).expect("the receiver is alive")),
        );
        assert_eq!(receiver.recv(), Ok(Err(Refusal::Standalone)));
        assert!(handle.is_standalone());
        assert_eq!(handle.status().members[0].owned_count, 4);
    }
}
