//! Throttles all scans on a node. Each page takes a slot. Under live traffic the slot then cools down, so that scans get a bounded share of
//! the CPUs and the store. A slower store lengthens pages, and with them the cooldowns.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};

/// The cooldown as a multiple of the page's duration, so that a slot works a quarter of the time.
const COOLDOWN_FACTOR: u32 = 3;
const COOLDOWN_MAX: Duration = Duration::from_secs(1);
/// A node has live traffic for this long after a call was noticed.
const LIVE_TRAFFIC_WINDOW: Duration = Duration::from_secs(1);

/// Maximum customers of a page in memory at once.
const SLICE_ROWS_MAX: usize = 1_000;
/// Under live traffic a page is read in this many slices, since a concurrent decision has to wait for a whole read.
const LIVE_SLICES: usize = 8;
/// Smaller reads are no cheaper for the store.
const SLICE_ROWS_MIN: usize = 25;

pub(crate) struct ScanThrottle {
    slots: Arc<Semaphore>,
    /// The router's total of live calls, and when it last changed.
    traffic: Mutex<(usize, Option<Instant>)>,
}

/// A permit to read one page.
pub(super) struct Slot {
    permit: Option<OwnedSemaphorePermit>,
    taken_at: Instant,
}

impl ScanThrottle {
    pub(crate) fn new(slot_count: usize) -> ScanThrottle {
        let slots = Arc::new(Semaphore::new(slot_count.clamp(1, Semaphore::MAX_PERMITS)));
        ScanThrottle { slots, traffic: Mutex::default() }
    }

    pub(super) async fn take_slot(&self) -> Slot {
        let permit = Arc::clone(&self.slots).acquire_owned().await.ok();
        Slot { permit, taken_at: Instant::now() }
    }

    /// How many rows to read at once, of a page of `page_rows`.
    pub(super) fn slice_rows(&self, page_rows: usize) -> usize {
        let (_, noticed_at) = *self.traffic.lock();
        let slices = if is_live(noticed_at) { LIVE_SLICES } else { 1 };
        page_rows.div_ceil(slices).clamp(SLICE_ROWS_MIN, SLICE_ROWS_MAX)
    }

    /// Releases a slot. The cooldown delays the next page, not the caller.
    pub(super) fn release(&self, slot: Slot, live_call_total: usize) {
        let mut traffic = self.traffic.lock();
        if traffic.0 != live_call_total {
            *traffic = (live_call_total, Some(Instant::now()));
        }
        if is_live(traffic.1) {
            let cooldown = sleep((slot.taken_at.elapsed() * COOLDOWN_FACTOR).min(COOLDOWN_MAX));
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
    async fn scans_get_a_quarter_of_the_time_beside_live_traffic_and_all_of_it_otherwise() {
        for (calls_per_page, expected_ms, rows) in [(0, 100, 400), (1, 400, 50)] {
            let throttle = ScanThrottle::new(1);
            let started = Instant::now();
            for page in 1..=10 {
                let slot = throttle.take_slot().await;
                sleep(Duration::from_millis(10)).await;
                throttle.release(slot, page * calls_per_page);
            }
            drop(throttle.take_slot().await);
            assert_eq!(started.elapsed().as_millis(), expected_ms);
            assert_eq!((throttle.slice_rows(400), throttle.slice_rows(20_000)), (rows, 1_000));
        }
    }
}
