//! Limits on slow clients: a shared memory budget, and a minimum transfer rate for each.
//!
//! Applied to requests ([`super::request`], `node_ingest::lines`) and responses ([`super::buffered_response`]).

use actors::serving::error::TurnError;
use node_runtime::options::NodeOptions;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// Bodies up to this size (a decision request, an event, a customer) may use the whole budget. Larger ones get three quarters, so
/// they can't starve small ones.
pub const SMALL_BYTES: usize = 64 << 10;
/// Bytes that a client must transfer to reset its timeout: 0.5 KB per second by default, slower than any phone line.
const PROGRESS_BYTES_MIN: usize = 16 << 10;

/// The size limit of a body that carries a playbook. JSON escaping at most doubles a playbook's size.
pub fn playbook_body_bytes_max(options: &NodeOptions) -> usize {
    options.playbook_bytes_max.saturating_mul(2)
}

/// The memory budget for all buffered request and response bodies.
#[derive(Debug)]
pub struct BufferBudget {
    used: AtomicUsize,
    bytes_max: usize,
    retry_after_ms: u64,
}

impl BufferBudget {
    /// The budget always fits the largest allowed body, regardless of `waiting_bytes_max`.
    pub fn new(options: &NodeOptions) -> Self {
        let largest = options.body_bytes_max.max(playbook_body_bytes_max(options));
        let needed = largest.saturating_add(largest / 3).saturating_add(SMALL_BYTES);
        BufferBudget {
            used: AtomicUsize::new(0),
            bytes_max: options.waiting_bytes_max.max(needed),
            retry_after_ms: options.retry_after_s.saturating_mul(1000),
        }
    }

    /// Whether another body of this size fits.
    pub fn has_capacity(&self, bytes: usize) -> bool {
        self.used.load(Ordering::Acquire).saturating_add(bytes) <= self.limit_for(bytes)
    }

    /// The error returned when the budget is exhausted.
    pub fn overloaded(&self) -> TurnError {
        let reason = "the buffer memory for requests and responses is full because of slow clients";
        TurnError::Overloaded { queue: reason, retry_after_ms: self.retry_after_ms }
    }

    fn limit_for(&self, bytes: usize) -> usize {
        if bytes <= SMALL_BYTES { self.bytes_max } else { self.bytes_max / 4 * 3 }
    }
}

/// One body's share of the budget, released on drop.
#[derive(Debug)]
pub struct BufferReservation {
    budget: Arc<BufferBudget>,
    bytes: usize,
}

impl BufferReservation {
    pub fn empty(budget: &Arc<BufferBudget>) -> Self {
        BufferReservation { budget: Arc::clone(budget), bytes: 0 }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Resizes the reservation to `bytes`.
    ///
    /// # Errors
    /// The budget is exhausted. The reservation is unchanged.
    pub fn try_resize(&mut self, bytes: usize) -> Result<(), TurnError> {
        if bytes > self.bytes {
            let additional = bytes - self.bytes;
            let limit = self.budget.limit_for(bytes);
            let add_if_fits = |used: usize| used.checked_add(additional).filter(|used| *used <= limit);
            let result = self.budget.used.try_update(Ordering::AcqRel, Ordering::Acquire, add_if_fits);
            result.map_err(|_| self.budget.overloaded())?;
            self.bytes = bytes;
        }
        self.force_resize(bytes);
        Ok(())
    }

    /// Resizes the reservation, even beyond the budget.
    pub fn force_resize(&mut self, bytes: usize) {
        self.budget.used.fetch_add(bytes, Ordering::AcqRel);
        self.budget.used.fetch_sub(self.bytes, Ordering::AcqRel);
        self.bytes = bytes;
    }
}

impl Drop for BufferReservation {
    fn drop(&mut self) {
        self.force_resize(0);
    }
}

/// Detects a stalled client: the next 16 KiB, or the rest of the body, must be transferred within the timeout.
///
/// Counts only the time that the node waits for the client: a client that the node keeps waiting is not slow.
#[derive(Clone, Debug)]
pub struct StallTimer {
    timeout: Duration,
    waited: Duration,
    bytes: usize,
}

impl StallTimer {
    pub fn new(timeout: Duration) -> Self {
        StallTimer { timeout, waited: Duration::ZERO, bytes: 0 }
    }

    /// The time until the timeout.
    pub fn remaining(&self) -> Duration {
        self.timeout.saturating_sub(self.waited)
    }

    /// Records a transfer and the time spent waiting for it.
    pub fn record(&mut self, bytes: usize, waited: Duration) {
        self.bytes = self.bytes.saturating_add(bytes);
        self.waited = self.waited.saturating_add(waited);
        if self.bytes >= PROGRESS_BYTES_MIN {
            self.reset_timeout();
        }
    }

    /// Restarts the timer, for example after a complete record of any size.
    pub fn reset_timeout(&mut self) {
        *self = StallTimer::new(self.timeout);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget(bytes_max: usize) -> Arc<BufferBudget> {
        let options = NodeOptions {
            waiting_bytes_max: bytes_max,
            body_bytes_max: 1,
            playbook_bytes_max: 1,
            ..NodeOptions::default()
        };
        Arc::new(BufferBudget::new(&options))
    }

    #[test]
    fn large_bodies_leave_budget_for_small_ones_and_release_theirs() {
        let budget = budget(16 * SMALL_BYTES);
        let mut large = BufferReservation::empty(&budget);
        large.try_resize(12 * SMALL_BYTES).unwrap();
        assert!(large.try_resize(12 * SMALL_BYTES + 1).is_err() && !budget.has_capacity(SMALL_BYTES + 1));
        let small: Vec<_> = std::iter::from_fn(|| {
            let mut reservation = BufferReservation::empty(&budget);
            reservation.try_resize(SMALL_BYTES).is_ok().then_some(reservation)
        })
        .collect();
        assert_eq!(small.len(), 4);
        drop((large, small));
        assert!(budget.has_capacity(12 * SMALL_BYTES));
    }

    #[test]
    fn there_is_always_room_for_the_largest_body() {
        let options = NodeOptions { waiting_bytes_max: 1, ..NodeOptions::default() };
        let budget = BufferBudget::new(&options);
        assert!(budget.has_capacity(playbook_body_bytes_max(&options)));
    }

    #[test]
    fn only_a_client_below_the_minimum_rate_times_out() {
        let remaining_s = |bytes: usize, times: u32| {
            let mut timer = StallTimer::new(Duration::from_secs(30));
            (0..times).for_each(|_| timer.record(bytes, Duration::from_secs(1)));
            timer.remaining().as_secs()
        };
        assert_eq!(remaining_s(1, 29), 1);
        assert_eq!(remaining_s(1, 31), 0);
        assert_eq!(remaining_s(PROGRESS_BYTES_MIN / 16, 3_600), 30);
    }
}
