//! Stops bulk work that another node may have taken over.
//!
//! Each call has a deadline and an epoch, but both are new for each row. A node that thaws would therefore apply the rest of its rows,
//! over the erasures and the newer values of the meantime.

use super::node_state::NodeState;
use super::router::Router;
use crate::call_error::CallError;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

tokio::task_local! {
    /// The term of the lease in which this task's work began.
    static LEASE_TERM: u64;
}

impl Router {
    /// Runs `work` until it ends, this node's lease lapses, or it is no longer wanted. After `None`, a part of it may be applied.
    pub async fn while_leased<T>(
        &self,
        is_wanted: impl Fn() -> bool,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let term = lease_term(&self.node)?;
        let mut work = pin!(LEASE_TERM.scope(term, work));
        poll_fn(|context| {
            if lease_term(&self.node) == Some(term) && is_wanted() {
                work.as_mut().poll(context).map(Some)
            } else {
                Poll::Ready(None)
            }
        })
        .await
    }

    /// Fails if the lease has lapsed in the middle of a poll of [`Router::while_leased`].
    ///
    /// Call it after the deadline of a call is set: a freeze that begins later then runs against that deadline.
    pub(super) fn check_lease_term(&self) -> Result<(), CallError> {
        let has_lapsed = LEASE_TERM.try_with(|term| lease_term(&self.node) != Some(*term));
        if has_lapsed == Ok(true) { Err(self.overloaded()) } else { Ok(()) }
    }
}

fn lease_term(node: &NodeState) -> Option<u64> {
    node.ownership().lease().term_at(node.uptime_ms())
}
