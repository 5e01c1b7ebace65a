//! Makes bulk turns yield to interactive calls.
//!
//! Each bulk turn delays the calls behind it, on its thread and in the store. While there is interactive traffic, only a few therefore
//! run at once, which is enough to fill the store's commits. And none starts while a call is waiting for its reply, unless the node is
//! never without one. Admission control bounds a load's total calls in flight.

use engine::turn::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, Notify};
use tokio::time::sleep;

/// The limit is lifted after this long without an interactive call.
const UNLIMITED_AFTER_MS: u64 = 1_000;
/// How long a series of overlapping interactive calls holds bulk turns back. A busy node's series never ends.
const PAUSE_MS_MAX: u64 = 10;
/// A paused turn polls, because a thread that the call woke would take its CPU just before the response is written.
const PAUSE_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Limits a node's concurrent bulk turns.
#[derive(Default)]
pub(crate) struct BulkTurnLimiter {
    turns_max: u64,
    count: AtomicU64,
    turn_ended: Notify,
    /// When the limit is lifted, on the node's monotonic clock.
    limited_until_ms: AtomicU64,
    /// The interactive calls in flight.
    call_count: AtomicU64,
    /// When bulk turns stop waiting for these calls.
    paused_until_ms: AtomicU64,
    /// Keeps paused turns in order. Only the first one polls.
    paused_turns: Mutex<()>,
}

/// Holds bulk turns back until it is dropped.
pub(crate) struct InteractiveCall<'a>(&'a BulkTurnLimiter);

/// A permit for one bulk turn, released on drop.
pub(crate) struct BulkTurnPermit(Arc<BulkTurnLimiter>);

impl BulkTurnLimiter {
    pub fn new(turns_max: usize) -> Self {
        BulkTurnLimiter { turns_max: turns_max as u64, ..BulkTurnLimiter::default() }
    }

    /// Records an interactive call. Nobody waits for a timer, so it holds no bulk turn back.
    pub fn begin_interactive_call(&self, command: &Command, now_ms: u64) -> Option<InteractiveCall<'_>> {
        self.limited_until_ms.store(now_ms + UNLIMITED_AFTER_MS, Ordering::Relaxed);
        if matches!(command, Command::Timer(_) | Command::Unpark(_)) {
            return None;
        }

        if self.call_count.fetch_add(1, Ordering::Relaxed) == 0 {
            self.paused_until_ms.store(now_ms + PAUSE_MS_MAX, Ordering::Relaxed);
        }
        Some(InteractiveCall(self))
    }

    /// Waits until another bulk turn may start.
    pub async fn acquire(self: &Arc<Self>, now_ms: impl Fn() -> u64) -> BulkTurnPermit {
        let permit = self.take_permit(&now_ms).await;
        if self.is_paused(now_ms()) {
            let _first = self.paused_turns.lock().await;
            while self.is_paused(now_ms()) {
                sleep(PAUSE_POLL_INTERVAL).await;
            }
        }
        permit
    }

    fn is_paused(&self, now_ms: u64) -> bool {
        self.call_count.load(Ordering::Relaxed) > 0 && now_ms < self.paused_until_ms.load(Ordering::Relaxed)
    }

    async fn take_permit(self: &Arc<Self>, now_ms: impl Fn() -> u64) -> BulkTurnPermit {
        loop {
            // Subscribe before checking, so that no notification is lost.
            let turn_ended = self.turn_ended.notified();
            let is_unlimited = now_ms() >= self.limited_until_ms.load(Ordering::Relaxed);
            let try_increment = |count| (is_unlimited || count < self.turns_max).then_some(count + 1);
            if self.count.try_update(Ordering::AcqRel, Ordering::Acquire, try_increment).is_ok() {
                return BulkTurnPermit(Arc::clone(self));
            }
            turn_ended.await;
        }
    }
}

impl Drop for InteractiveCall<'_> {
    fn drop(&mut self) {
        self.0.call_count.fetch_sub(1, Ordering::Relaxed);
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
    use futures_util::future::{join, join_all};
    use tokio::time::Instant;

    const TURNS_MAX: u64 = 4;

    #[test]
    fn bulk_turns_are_limited_during_interactive_traffic() {
        let turns = Arc::new(BulkTurnLimiter::new(TURNS_MAX as usize));
        let try_acquire = |now_ms: u64| turns.acquire(move || now_ms).now_or_never();
        let unlimited_permits: Vec<_> = (0..2 * TURNS_MAX).map_while(|_| try_acquire(0)).collect();
        assert_eq!(unlimited_permits.len() as u64, 2 * TURNS_MAX);
        drop(turns.begin_interactive_call(&Command::View, 5));
        assert!(try_acquire(6).is_none());
        drop(unlimited_permits);
        let limited_permits: Vec<_> = std::iter::from_fn(|| try_acquire(6)).collect();
        assert_eq!(limited_permits.len() as u64, TURNS_MAX);
        assert!(try_acquire(5 + UNLIMITED_AFTER_MS).is_some());
    }

    /// When a bulk turn that is ready at `ready_ms` starts, beside calls that begin and end at the given times.
    async fn start_ms(calls: &[(u64, u64)], ready_ms: u64) -> u64 {
        let turns = Arc::new(BulkTurnLimiter::new(TURNS_MAX as usize));
        let began = Instant::now();
        let now_ms = || began.elapsed().as_millis() as u64;

        let call = async |&(from_ms, to_ms): &(u64, u64)| {
            sleep(Duration::from_millis(from_ms)).await;
            let _call = turns.begin_interactive_call(&Command::View, now_ms());
            sleep(Duration::from_millis(to_ms - from_ms)).await;
        };
        let bulk_turn = async {
            sleep(Duration::from_millis(ready_ms)).await;
            let _permit = turns.acquire(now_ms).await;
            now_ms()
        };
        join(join_all(calls.iter().map(call)), bulk_turn).await.1
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_calls_run_first_but_cannot_starve_bulk_turns() {
        let continuous = Vec::from_iter((0..50).map(|number| (2 * number, 2 * number + 3)));
        for (calls, ready_ms, expected_ms) in [
            (&[(0, 1)][..], 2, 2),
            (&[(0, 4)], 2, 4),
            (&[(0, 4), (3, 7)], 2, 7),
            (&[(0, 1_000)], 2, PAUSE_MS_MAX),
            (&continuous, 2, PAUSE_MS_MAX),
            (&continuous, 50, 50),
            (&[(0, 20), (30, 35)], 31, 35),
        ] {
            assert_eq!(start_ms(calls, ready_ms).await, expected_ms, "{calls:?}, ready at {ready_ms}");
        }
    }
}
