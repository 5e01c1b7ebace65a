//! Limits concurrent bulk turns while there is interactive traffic.
//!
//! A thread runs ready turns in FIFO order, so each bulk turn delays the calls behind it. A few are enough to fill the store's
//! commits; the rest wait here. Admission control bounds a load's total calls in flight.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;

/// The limit is lifted after this long without an interactive call.
const UNLIMITED_AFTER_MS: u64 = 1_000;

/// Limits a node's concurrent bulk turns.
#[derive(Default)]
pub(crate) struct BulkTurnLimiter {
    turns_max: u64,
    count: AtomicU64,
    turn_ended: Notify,
    /// When the limit is lifted, on the node's monotonic clock.
    limited_until_ms: AtomicU64,
}

/// A permit for one bulk turn, released on drop.
pub(crate) struct BulkTurnPermit(Arc<BulkTurnLimiter>);

impl BulkTurnLimiter {
    pub fn new(turns_max: usize) -> Self {
        BulkTurnLimiter { turns_max: turns_max as u64, ..BulkTurnLimiter::default() }
    }

    /// Records an interactive call.
    pub fn record_interactive_call(&self, now_ms: u64) {
        self.limited_until_ms.store(now_ms + UNLIMITED_AFTER_MS, Ordering::Relaxed);
    }

    /// Waits until another bulk turn may start.
    pub async fn acquire(self: &Arc<Self>, now_ms: impl Fn() -> u64) -> BulkTurnPermit {
        loop {
            // Subscribe before checking, so that no notification is lost.
            let turn_ended = self.turn_ended.notified();
            let is_unlimited = now_ms() >= self.limited_until_ms.load(Ordering::Relaxed);
            let try_increment = |count| (is_unlimited || count < self.turns_max).then_some(count + 1);
            if self.count.fetch_update(Ordering::AcqRel, Ordering::Acquire, try_increment).is_ok() {
                return BulkTurnPermit(Arc::clone(self));
            }
            turn_ended.await;
        }
    }
}

impl Drop for BulkTurnPermit {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::AcqRel);
        self.0.turn_ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    const TURNS_MAX: u64 = 4;

    #[test]
    fn bulk_turns_are_limited_during_interactive_traffic() {
        let turns = Arc::new(BulkTurnLimiter::new(TURNS_MAX as usize));
        let try_acquire = |now_ms: u64| turns.acquire(move || now_ms).now_or_never();
        let unlimited_permits: Vec<_> = (0..2 * TURNS_MAX).map_while(|_| try_acquire(0)).collect();
        assert_eq!(unlimited_permits.len() as u64, 2 * TURNS_MAX);
        turns.record_interactive_call(5);
        assert!(try_acquire(6).is_none());
        drop(unlimited_permits);
        let limited_permits: Vec<_> = std::iter::from_fn(|| try_acquire(6)).collect();
        assert_eq!(limited_permits.len() as u64, TURNS_MAX);
        assert!(try_acquire(5 + UNLIMITED_AFTER_MS).is_some());
    }
}
