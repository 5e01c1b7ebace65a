//! Counts a shard's calls in flight. A handover can complete once the count is zero.

use crate::serving::error::TurnError;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct Calls {
    count: AtomicU64,
    ended: Notify,
}

/// Counts one call as in flight until its turn ends.
pub(crate) struct Ticket(Arc<Calls>);

impl Calls {
    pub(crate) fn enter(self: &Arc<Self>, max: usize) -> Result<Ticket, TurnError> {
        let before = self.count.fetch_add(1, Ordering::AcqRel);
        let ticket = Ticket(Arc::clone(self));
        if before >= max as u64 { Err(crate::serving::error::overloaded("the shard")) } else { Ok(ticket) }
    }

    /// Waits until no call is in flight.
    pub async fn over(&self) {
        loop {
            let ended = self.ended.notified();
            if self.count.load(Ordering::Acquire) == 0 {
                return;
            }
            ended.await;
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if self.0.count.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.ended.notify_waiters();
        }
    }
}
