//! Work that one node forwards to another, such as unparsed import rows to the owner of their customers.
//!
//! Best effort: without a result, the work may or may not have been done.

use super::router::Router;
use crate::call_error::Applied;
use crate::effects;
use crate::peer::PeerError;
use cluster::NodeId;
use futures_util::future::BoxFuture;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// Maximum queued work items, about a megabyte each.
const QUEUE_CAPACITY: usize = 32;
/// The timeout of relayed work, as a multiple of the call timeout.
const TIMEOUT_FACTOR: u32 = 3;

/// Work from another node.
pub struct RelayedWork {
    pub bytes: Vec<u8>,
    pub received_at: Instant,
    /// Closes with the sender's connection. Dropping it tells the sender that nothing was done.
    pub reply: oneshot::Sender<Vec<u8>>,
}

/// The kinds of work. Each has its own receiver, and is the last byte of the work on the wire.
#[derive(Clone, Copy, Debug)]
pub enum WorkKind {
    Import,
    TestMessage,
    /// A report for a [survey](super::survey), like the next two.
    Health,
    Diagnostics,
    ShardLoad,
    /// A report of the latest activation that a member knows of. Since `ClusterVersion::V4`.
    Activation,
    /// The id of a playbook that is about to be activated. Since `ClusterVersion::V4`.
    Compile,
}

impl Router {
    /// Runs work on another node, with `extra` added to the timeout. The error says whether it may have been done.
    pub async fn relay(
        &self,
        to: &NodeId,
        kind: WorkKind,
        mut work: Vec<u8>,
        extra: Duration,
    ) -> Result<Vec<u8>, Applied> {
        work.push(kind as u8);
        let (peers, address) = self.peers().zip(self.node.ownership().address(to)).ok_or(Applied::No)?;
        effects::record();
        let deadline = Instant::now() + self.relay_timeout() + extra;
        self.check_lease_term().map_err(|_| Applied::No)?;
        match peers.relay(&address, to, work, deadline).await {
            Ok(result) => result.ok_or(Applied::No),
            Err(PeerError::NotSent(_) | PeerError::Full) => Err(Applied::No),
            Err(PeerError::OutcomeUnknown(_)) => Err(Applied::Maybe),
        }
    }

    /// How long this node waits for the result of relayed work.
    pub fn relay_timeout(&self) -> Duration {
        self.deadline * TIMEOUT_FACTOR
    }

    /// Subscribes to relayed work of one kind. Work is rejected while there is no receiver.
    pub fn subscribe_relayed(&self, kind: WorkKind) -> mpsc::Receiver<RelayedWork> {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        self.relay_queues.lock().insert(kind as u8, sender);
        receiver
    }

    /// Returns `None` if the work is refused.
    pub(super) fn accept_relayed(&self, mut work: Vec<u8>) -> Option<BoxFuture<'static, Option<Vec<u8>>>> {
        let kind = work.pop()?;
        if let Some(report) = self.reports.build(kind) {
            return Some(report);
        }

        // A member may be unready because of the playbook that is being replaced.
        if kind != WorkKind::Compile as u8 {
            self.node.check_ready().ok()?;
        }
        // The sender then parses the rows itself, with the right playbook.
        if kind == WorkKind::Import as u8 && self.node.fence.is_behind() {
            return None;
        }
        let (reply, result) = oneshot::channel();
        let work = RelayedWork { bytes: work, received_at: Instant::now(), reply };
        self.relay_queues.lock().get(&kind)?.try_send(work).ok()?;
        Some(Box::pin(async move { result.await.ok() }))
    }
}
