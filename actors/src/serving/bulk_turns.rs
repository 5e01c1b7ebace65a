//! Limits concurrent bulk turns while there is interactive traffic.
//!
//! A thread runs ready turns in FIFO order, so each bulk turn delays the calls behind it. A few are enough to fill the store's
//! commits; the rest wait here. Admission control bounds a load's total calls in flight.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;

/// About 2,000 turns per second at 10 ms per commit.
const TURNS_MAX: u64 = 32;
/// The limit is lifted after this long without an interactive call.
const ALONE_AFTER_MS: u64 = 1_000;

/// The turns of bulk loads of one node.
#[derive(Default)]
pub(crate) struct BulkTurns {
    count: AtomicU64,
    ended: Notify,
    /// When the limit is lifted, on the node's monotonic clock.
    awaited_until_ms: AtomicU64,
}

/// A permit for one bulk turn, released on drop.
pub(crate) struct BulkTurn(Arc<BulkTurns>);

impl BulkTurns {
    /// Records an interactive call.
    pub fn record_awaited(&self, now_ms: u64) {
        self.awaited_until_ms.store(now_ms + ALONE_AFTER_MS, Ordering::Relaxed);
    }

    /// Waits until another turn of a load may begin.
    pub async fn enter(self: &Arc<Self>, now_ms: impl Fn() -> u64) -> BulkTurn {
        loop {
            // Subscribe before checking, so that no notification is lost.
            let ended = self.ended.notified();
            let is_alone = now_ms() >= self.awaited_until_ms.load(Ordering::Relaxed);
            let more = |count| (is_alone || count < TURNS_MAX).then_some(count + 1);
            if self.count.fetch_update(Ordering::AcqRel, Ordering::Acquire, more).is_ok() {
                return BulkTurn(Arc::clone(self));
            }
            ended.await;
        }
    }
}

impl Drop for BulkTurn {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::AcqRel);
        self.0.ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn bulk_turns_are_limited_during_interactive_traffic() {
        let turns = Arc::new(BulkTurns::default());
        let enter = |now_ms: u64| turns.enter(move || now_ms).now_or_never();
        let alone: Vec<_> = (0..2 * TURNS_MAX).map_while(|_| enter(0)).collect();
        assert_eq!(alone.len() as u64, 2 * TURNS_MAX);
        turns.record_awaited(5);
        assert!(enter(6).is_none());
        drop(alone);
        let beside: Vec<_> = std::iter::from_fn(|| enter(6)).collect();
        assert_eq!(beside.len() as u64, TURNS_MAX);
        assert!(enter(5 + ALONE_AFTER_MS).is_some());
    }
}
