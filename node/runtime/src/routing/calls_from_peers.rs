//! Serves calls that other nodes have routed to this node as their shard's owner.
//!
//! Such calls are never forwarded again, so a call takes at most one hop. A rejection names the owner in this node's view.

use super::admission::Priority;
use super::local::LocalRegion;
use super::router::Router;
use crate::call_error::CallError;
use crate::jobs::Jobs;
use crate::peer::PeerHandler;
use crate::peer::frame::{CallOutcome, Frame, OwnerHint, RoutedCall};
use actors::serving::call::CallResponse;
use cluster::Epoch;
use futures_util::future::BoxFuture;
use std::sync::{Arc, OnceLock};
use tokio::time::Instant;

/// The callback for incoming cluster messages.
pub type ReceiveClusterMessage = Box<dyn Fn(Vec<u8>) + Send + Sync>;

/// Handles requests from peers. Calls are rejected until [`PeerCalls::set_router`] is called.
pub struct PeerCalls {
    router: OnceLock<Arc<Router>>,
    receive_cluster_message: ReceiveClusterMessage,
    jobs: Jobs,
}

impl PeerCalls {
    /// Creates a handler that passes on cluster messages but does not serve calls yet.
    pub fn new(receive_cluster_message: ReceiveClusterMessage, jobs: Jobs) -> Self {
        PeerCalls { router: OnceLock::new(), receive_cluster_message, jobs }
    }

    /// Starts serving calls through `router`. Only the first call has an effect.
    pub fn set_router(&self, router: Arc<Router>) {
        // Set once, at startup.
        let _ = self.router.set(router);
    }
}

impl PeerHandler for PeerCalls {
    fn serve_calls(&self, calls: Vec<RoutedCall>, deadline: Instant) -> BoxFuture<'static, Vec<CallOutcome>> {
        let router = self.router.get().map(Arc::clone);
        Box::pin(async move {
            match router {
                Some(router) => router.serve_peer_calls(calls, deadline).await,
                None => vec![CallOutcome::Failed { error: CallError::NotAdmitted, hint: None }; calls.len()],
            }
        })
    }

    fn serve_relayed(&self, work: Vec<u8>) -> BoxFuture<'static, Option<Vec<u8>>> {
        let result = self.router.get().and_then(|router| router.accept_relayed(work));
        Box::pin(async move { result?.await })
    }

    fn receive_cluster_message(&self, message: Vec<u8>) {
        (self.receive_cluster_message)(message);
    }

    fn on_record_changed(&self, key: Option<&str>) {
        match key {
            Some(key) => _ = self.jobs.record_changed(key),
            None => self.jobs.any_record_changed(),
        }
    }
}

impl Router {
    /// Notifies the other members that a key-value record has changed. The jobs that watch a record also poll it.
    pub fn notify_peers(&self, key: &str) {
        self.broadcast(&Frame::RecordChanged(key.to_owned()));
    }

    /// Sends a frame to all other members. Best effort.
    pub fn broadcast(&self, frame: &Frame) {
        let (Some(peers), ownership) = (self.peers(), self.node().ownership()) else { return };
        for (node, member) in ownership.view().state.members.iter() {
            if node != ownership.node() && member.phase != cluster::membership::Phase::Left {
                peers.notify(&member.address, frame);
            }
        }
    }

    /// Serves a peer's calls. Outcomes are in call order.
    async fn serve_peer_calls(&self, calls: Vec<RoutedCall>, deadline: Instant) -> Vec<CallOutcome> {
        let keys: Vec<u64> = calls.iter().map(|routed| routed.call.customer.hash64()).collect();
        let responses = self.serve_locally(calls, deadline).await;
        let outcome = |(response, key)| match response {
            Ok(response) => CallOutcome::from_response(response),
            Err(error) => {
                let owner = self.node.ownership().route(key);
                CallOutcome::Failed {
                    error,
                    hint: Some(OwnerHint { node: owner.node, epoch: owner.epoch.0 }),
                }
            }
        };
        responses.into_iter().zip(keys).map(outcome).collect()
    }

    async fn serve_locally(
        &self,
        calls: Vec<RoutedCall>,
        deadline: Instant,
    ) -> Vec<Result<CallResponse, CallError>> {
        // The calls of a refused batch are sent again one by one.
        let fenced = |region: &LocalRegion| {
            let check = |routed: &RoutedCall| {
                self.node.fence.check(&routed.call, routed.activation, &region.playbook)
            };
            calls.iter().try_for_each(check)
        };
        let region = match self.node.require_region().and_then(|region| fenced(&region).map(|()| region)) {
            Ok(region) => region,
            Err(error) => return calls.iter().map(|_| Err(error.clone())).collect(),
        };
        let priority = match &calls[..] {
            // A call without a priority may be the care desk's.
            [routed] => routed.priority.unwrap_or(Priority::Care),
            // Peers batch calls only for bulk loads.
            _ => Priority::Batch,
        };
        let with_deadline =
            |RoutedCall { epoch, call, .. }| (call.into_local(deadline, priority), Epoch(epoch));
        match <[RoutedCall; 1]>::try_from(calls) {
            Ok([routed]) => {
                if self.shedder.should_refuse(priority) && !self.is_essential(&routed.call.command) {
                    return vec![Err(self.overloaded())];
                }
                if priority != Priority::Batch {
                    self.admission.count_live_call();
                }
                let _timed = self.shedder.start_call(priority);
                let (call, epoch) = with_deadline(routed);
                vec![region.serve_call(call, epoch, self.deadline).await]
            }
            Err(calls) => {
                let batch = calls.into_iter().map(with_deadline).collect();
                region.serve_batch(batch, deadline, self.deadline).await
            }
        }
    }
}
