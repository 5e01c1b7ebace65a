//! Counts a shard's calls in flight. A handover can complete once the count is zero.

use crate::serving::error::TurnError;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct InFlightCalls {
    count: AtomicU64,
    idle: Notify,
}

/// Counts one call as in flight until its turn ends.
pub(crate) struct CallPermit(Arc<InFlightCalls>);

impl InFlightCalls {
    pub(crate) fn try_acquire(self: &Arc<Self>, max: usize) -> Result<CallPermit, TurnError> {
        let previous_count = self.count.fetch_add(1, Ordering::AcqRel);
        let permit = CallPermit(Arc::clone(self));
        if previous_count >= max as u64 {
            Err(crate::serving::error::overloaded("the shard"))
        } else {
            Ok(permit)
        }
    }

    /// Waits until no call is in flight.
    pub async fn wait_until_idle(&self) {
        loop {
            let idle = self.idle.notified();
            if self.count.load(Ordering::Acquire) == 0 {
                return;
            }
            idle.await;
        }
    }
}

impl Drop for CallPermit {
    fn drop(&mut self) {
        if self.0.count.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.idle.notify_waiters();
        }
    }
}
