//! Work that one node forwards to another, such as unparsed import rows to the owner of their customers.
//!
//! Best effort: without a result the sender does the work itself, so it must be idempotent.

use super::router::Router;
use cluster::NodeId;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// Pieces of work that wait at most, about a megabyte each.
const WAITING_MAX: usize = 32;
/// Work may take as long as so many calls in a row.
const DEADLINES: u32 = 3;

/// Work of another node, and where its result goes.
pub type Relayed = (Vec<u8>, oneshot::Sender<Vec<u8>>);

impl Router {
    /// Has another node do some work. `None`: it may or may not have been done.
    pub async fn relay(&self, to: &NodeId, work: Vec<u8>) -> Option<Vec<u8>> {
        let address = self.node.ownership().address(to)?;
        self.peers()?.relay(&address, to, work, Instant::now() + self.deadline * DEADLINES).await
    }

    /// The work that other nodes pass on from now on. It is refused while nobody holds the receiver.
    pub fn take_relayed(&self) -> mpsc::Receiver<Relayed> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        *self.relayed.lock() = Some(sender);
        receiver
    }

    pub(super) fn queue_relayed(&self, work: Vec<u8>) -> Option<oneshot::Receiver<Vec<u8>>> {
        self.node.check_ready().ok()?;
        let (sender, result) = oneshot::channel();
        self.relayed.lock().as_ref()?.try_send((work, sender)).ok()?;
        Some(result)
    }
}
