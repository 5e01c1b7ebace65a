//! The pace of all scans on a node. Each page takes a slot; beside live traffic the slot then rests, so that scans get a bounded share
//! of the processors and of the store. A slower store makes pages, and so the rests, longer.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};

/// Beside live traffic a slot rests this many times as long as its page took, so it works a quarter of the time.
const REST_FACTOR: u32 = 3;
/// The longest rest.
const REST_MAX: Duration = Duration::from_secs(1);
/// A node has live traffic for this long after a call was noticed.
const LIVE_FOR: Duration = Duration::from_secs(1);

/// Customers in memory at once, of a page that has more.
const ROWS_AT_ONCE: usize = 1_000;
/// Beside live traffic a page is read in this many slices, since a decision that meets a read waits for all of it.
const LIVE_SLICES: usize = 8;
/// Below this, a read costs the store no less.
const SLICE_ROWS_MIN: usize = 25;

pub(crate) struct Pace {
    slots: Arc<Semaphore>,
    /// The router's total of live calls, and when it last changed.
    traffic: Mutex<(usize, Option<Instant>)>,
}

/// The right to read one page.
pub(super) struct Slot {
    permit: Option<OwnedSemaphorePermit>,
    taken_at: Instant,
}

impl Pace {
    pub(crate) fn new(slot_count: usize) -> Pace {
        let slots = Arc::new(Semaphore::new(slot_count.clamp(1, Semaphore::MAX_PERMITS)));
        Pace { slots, traffic: Mutex::default() }
    }

    pub(super) async fn take_slot(&self) -> Slot {
        let permit = Arc::clone(&self.slots).acquire_owned().await.ok();
        Slot { permit, taken_at: Instant::now() }
    }

    /// How many rows to read at once, of a page of `page_rows`.
    pub(super) fn rows_at_once(&self, page_rows: usize) -> usize {
        let (_, noticed_at) = *self.traffic.lock();
        let slices = if is_live(noticed_at) { LIVE_SLICES } else { 1 };
        page_rows.div_ceil(slices).clamp(SLICE_ROWS_MIN, ROWS_AT_ONCE)
    }

    /// The rest delays the next page, not the caller.
    pub(super) fn release(&self, slot: Slot, live_call_total: usize) {
        let mut traffic = self.traffic.lock();
        if traffic.0 != live_call_total {
            *traffic = (live_call_total, Some(Instant::now()));
        }
        if is_live(traffic.1) {
            let rest = sleep((slot.taken_at.elapsed() * REST_FACTOR).min(REST_MAX));
            tokio::spawn(async move {
                rest.await;
                drop(slot.permit);
            });
        }
    }
}

fn is_live(noticed_at: Option<Instant>) -> bool {
    noticed_at.is_some_and(|at| at.elapsed() < LIVE_FOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn scans_get_a_quarter_of_the_time_beside_live_traffic_and_all_of_it_otherwise() {
        for (calls_per_page, expected_ms, rows) in [(0, 100, 400), (1, 400, 50)] {
            let (pace, began) = (Pace::new(1), Instant::now());
            for page in 1..=10 {
                let slot = pace.take_slot().await;
                sleep(Duration::from_millis(10)).await;
                pace.release(slot, page * calls_per_page);
            }
            drop(pace.take_slot().await);
            assert_eq!(began.elapsed().as_millis(), expected_ms);
            assert_eq!((pace.rows_at_once(400), pace.rows_at_once(20_000)), (rows, 1_000));
        }
    }
}
