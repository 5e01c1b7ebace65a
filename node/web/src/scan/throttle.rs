//! Throttles all scans on a node. Each slice of a page takes a slot. Under live traffic the slot then cools down, so that scans get a
//! bounded share of the CPUs and the store. A slower store lengthens slices, and with them the cooldowns.
//!
//! A node has two throttles: one for the slices in flight, and one with a slot per thread for the work on them.

use node_runtime::options::{NodeOptions, StoreKind};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};

/// The cooldown as a multiple of the slice's duration, so that a slot works 40 % of the time.
const COOLDOWN_FACTOR: f64 = 1.5;
const COOLDOWN_MAX: Duration = Duration::from_secs(1);
/// A node has live traffic for this long after a call was noticed.
const LIVE_TRAFFIC_WINDOW: Duration = Duration::from_secs(1);

/// Customers per slice: one response of a CQL server.
pub(super) const SLICE_ROWS: usize = 200;
/// Under live traffic slices are small, since a concurrent decision may have to wait for a whole one. The more cores, the less likely that is.
const LIVE_SLICE_ROWS: (usize, usize) = (25, 100);
const LIVE_SLICE_ROWS_PER_THREAD: usize = 6;

/// A read of a CQL server mostly waits for the network.
const REMOTE_READS_PER_THREAD: usize = 4;

pub(crate) struct ScanThrottle {
    slots: Arc<Semaphore>,
    slot_count: usize,
    live_slice_rows: usize,
    /// The router's total of live calls, and when it last changed.
    traffic: Mutex<(usize, Option<Instant>)>,
}

/// A permit to read one slice.
pub(super) struct Slot {
    permit: Option<OwnedSemaphorePermit>,
    taken_at: Instant,
}

impl ScanThrottle {
    pub(crate) fn new(slot_count: usize) -> ScanThrottle {
        let slot_count = slot_count.clamp(1, Semaphore::MAX_PERMITS);
        let slots = Arc::new(Semaphore::new(slot_count));
        ScanThrottle { slots, slot_count, live_slice_rows: LIVE_SLICE_ROWS.0, traffic: Mutex::default() }
    }

    pub(crate) fn for_reads(options: &NodeOptions) -> ScanThrottle {
        let threads = options.thread_count;
        if options.store != StoreKind::Scylla {
            return ScanThrottle::new(threads);
        }

        let (min, max) = LIVE_SLICE_ROWS;
        let live_slice_rows = threads.saturating_mul(LIVE_SLICE_ROWS_PER_THREAD).clamp(min, max);
        let slot_count = threads.max(2).saturating_mul(REMOTE_READS_PER_THREAD);
        ScanThrottle { live_slice_rows, ..ScanThrottle::new(slot_count) }
    }

    pub(super) async fn take_slot(&self) -> Slot {
        let permit = Arc::clone(&self.slots).acquire_owned().await.ok();
        Slot { permit, taken_at: Instant::now() }
    }

    pub(super) fn slot_count(&self) -> usize {
        self.slot_count
    }

    /// How many rows to read at once.
    pub(super) fn slice_rows(&self) -> usize {
        if is_live(self.traffic.lock().1) { self.live_slice_rows } else { SLICE_ROWS }
    }

    /// Releases a slot. The cooldown delays the next slice, not the caller.
    pub(super) fn release(&self, slot: Slot, live_call_total: usize) {
        let mut traffic = self.traffic.lock();
        if traffic.0 != live_call_total {
            *traffic = (live_call_total, Some(Instant::now()));
        }
        if is_live(traffic.1) {
            let cooldown = sleep(slot.taken_at.elapsed().mul_f64(COOLDOWN_FACTOR).min(COOLDOWN_MAX));
            tokio::spawn(async move {
                cooldown.await;
                drop(slot.permit);
            });
        }
    }
}

fn is_live(noticed_at: Option<Instant>) -> bool {
    noticed_at.is_some_and(|at| at.elapsed() < LIVE_TRAFFIC_WINDOW)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn scans_get_two_fifths_of_the_time_beside_live_traffic_and_all_of_it_otherwise() {
        for (calls_per_page, expected_ms, rows) in [(0, 100, 200), (1, 250, 25)] {
            let throttle = ScanThrottle::new(1);
            let started = Instant::now();
            for page in 1..=10 {
                let slot = throttle.take_slot().await;
                sleep(Duration::from_millis(10)).await;
                throttle.release(slot, page * calls_per_page);
            }
            drop(throttle.take_slot().await);
            assert_eq!(started.elapsed().as_millis(), expected_ms);
            assert_eq!(throttle.slice_rows(), rows);
        }
    }
}
