//! Work that one node forwards to another, such as unparsed import rows to the owner of their customers.
//!
//! Best effort: without a result, the work may or may not have been done.

use super::router::Router;
use cluster::NodeId;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// Pieces of work that wait at most, about a megabyte each.
const WAITING_MAX: usize = 32;
/// Work may take as long as so many calls in a row.
const DEADLINES: u32 = 3;

/// Work of another node, and where its result goes.
pub type Relayed = (Vec<u8>, oneshot::Sender<Vec<u8>>);

/// The kinds of work. Each has its own receiver, and is the last byte of the work on the wire.
#[derive(Clone, Copy, Debug)]
pub enum WorkKind {
    Import,
    TestMessage,
}

impl Router {
    /// Has another node do some work, which may take `extra` longer than a few calls. `None`: it may or may not have been done.
    pub async fn relay(
        &self,
        to: &NodeId,
        kind: WorkKind,
        mut work: Vec<u8>,
        extra: Duration,
    ) -> Option<Vec<u8>> {
        work.push(kind as u8);
        let address = self.node.ownership().address(to)?;
        self.peers()?.relay(&address, to, work, Instant::now() + self.deadline * DEADLINES + extra).await
    }

    /// The work that other nodes pass on from now on. It is refused while nobody holds the receiver.
    pub fn take_relayed(&self, kind: WorkKind) -> mpsc::Receiver<Relayed> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        self.relayed.lock().insert(kind as u8, sender);
        receiver
    }

    pub(super) fn queue_relayed(&self, mut work: Vec<u8>) -> Option<oneshot::Receiver<Vec<u8>>> {
        self.node.check_ready().ok()?;
        let (sender, result) = oneshot::channel();
        let kind = work.pop()?;
        self.relayed.lock().get(&kind)?.try_send((work, sender)).ok()?;
        Some(result)
    }
}
