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
const PACE_BYTES: usize = 16 << 10;

/// The largest body that may carry a playbook: as a text in JSON a playbook is longer than by itself, twice at most.
pub fn playbook_body_bytes_max(options: &NodeOptions) -> usize {
    options.playbook_bytes_max.saturating_mul(2)
}

/// Counts the bytes of all bodies and answers in memory.
#[derive(Debug)]
pub struct WaitingBytes {
    count: AtomicUsize,
    bytes_max: usize,
    retry_after_ms: u64,
}

impl WaitingBytes {
    /// None yet. There is always room for the largest body, whatever `waiting_bytes_max` says.
    pub fn new(options: &NodeOptions) -> Self {
        let largest = options.body_bytes_max.max(playbook_body_bytes_max(options));
        let needed = largest.saturating_add(largest / 3).saturating_add(SMALL_BYTES);
        WaitingBytes {
            count: AtomicUsize::new(0),
            bytes_max: options.waiting_bytes_max.max(needed),
            retry_after_ms: options.retry_after_s.saturating_mul(1000),
        }
    }

    /// Whether there is room for one more body or answer of this size.
    pub fn has_room(&self, bytes: usize) -> bool {
        self.count.load(Ordering::Acquire).saturating_add(bytes) <= self.share(bytes)
    }

    /// The error returned when the budget is exhausted.
    pub fn overloaded(&self) -> TurnError {
        let what = "the buffer memory for requests and responses is full because of slow clients";
        TurnError::Overloaded { queue: what, retry_after_ms: self.retry_after_ms }
    }

    fn share(&self, bytes: usize) -> usize {
        if bytes <= SMALL_BYTES { self.bytes_max } else { self.bytes_max / 4 * 3 }
    }
}

/// The bytes of one body or answer, counted until dropped.
#[derive(Debug)]
pub struct HeldBytes {
    waiting: Arc<WaitingBytes>,
    bytes: usize,
}

impl HeldBytes {
    /// None yet.
    pub fn none(waiting: &Arc<WaitingBytes>) -> Self {
        HeldBytes { waiting: Arc::clone(waiting), bytes: 0 }
    }

    /// How many.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Holds so many from now on.
    ///
    /// # Errors
    /// There is no room for more. Those before are held on.
    pub fn hold(&mut self, bytes: usize) -> Result<(), TurnError> {
        if bytes > self.bytes {
            let (more, share) = (bytes - self.bytes, self.waiting.share(bytes));
            let counted = |count: usize| count.checked_add(more).filter(|count| *count <= share);
            let held = self.waiting.count.fetch_update(Ordering::AcqRel, Ordering::Acquire, counted);
            held.map_err(|_| self.waiting.overloaded())?;
            self.bytes = bytes;
        }
        self.set(bytes);
        Ok(())
    }

    /// Counts what is there, whether there is room or not.
    pub fn set(&mut self, bytes: usize) {
        self.waiting.count.fetch_add(bytes, Ordering::AcqRel);
        self.waiting.count.fetch_sub(self.bytes, Ordering::AcqRel);
        self.bytes = bytes;
    }
}

impl Drop for HeldBytes {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// Whether a client keeps moving on: the next 16 KiB have to pass within its patience, or all that is left.
///
/// Counts only the time that the node waits for the client: a client that the node keeps waiting is not slow.
#[derive(Clone, Debug)]
pub struct Pace {
    patience: Duration,
    waited: Duration,
    bytes: usize,
}

impl Pace {
    pub fn new(patience: Duration) -> Self {
        Pace { patience, waited: Duration::ZERO, bytes: 0 }
    }

    /// How much longer the node waits.
    pub fn left(&self) -> Duration {
        self.patience.saturating_sub(self.waited)
    }

    /// So many bytes passed, after so long.
    pub fn pass(&mut self, bytes: usize, waited: Duration) {
        self.bytes = self.bytes.saturating_add(bytes);
        self.waited = self.waited.saturating_add(waited);
        if self.bytes >= PACE_BYTES {
            self.reset_timeout();
        }
    }

    /// Something whole has passed, however small.
    pub fn reset_timeout(&mut self) {
        *self = Pace::new(self.patience);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting(bytes_max: usize) -> Arc<WaitingBytes> {
        let options = NodeOptions {
            waiting_bytes_max: bytes_max,
            body_bytes_max: 1,
            playbook_bytes_max: 1,
            ..NodeOptions::default()
        };
        Arc::new(WaitingBytes::new(&options))
    }

    #[test]
    fn large_bodies_leave_budget_for_small_ones_and_release_theirs() {
        let waiting = waiting(16 * SMALL_BYTES);
        let mut large = HeldBytes::none(&waiting);
        large.hold(12 * SMALL_BYTES).unwrap();
        assert!(large.hold(12 * SMALL_BYTES + 1).is_err() && !waiting.has_room(SMALL_BYTES + 1));
        let small: Vec<_> = std::iter::from_fn(|| {
            let mut held = HeldBytes::none(&waiting);
            held.hold(SMALL_BYTES).is_ok().then_some(held)
        })
        .collect();
        assert_eq!(small.len(), 4);
        drop((large, small));
        assert!(waiting.has_room(12 * SMALL_BYTES));
    }

    #[test]
    fn there_is_always_room_for_the_largest_body() {
        let options = NodeOptions { waiting_bytes_max: 1, ..NodeOptions::default() };
        let waiting = WaitingBytes::new(&options);
        assert!(waiting.has_room(playbook_body_bytes_max(&options)));
    }

    #[test]
    fn a_client_that_moves_on_is_waited_for_and_one_that_drips_is_not() {
        let left = |bytes: usize, times: u32| {
            let mut pace = Pace::new(Duration::from_secs(30));
            (0..times).for_each(|_| pace.pass(bytes, Duration::from_secs(1)));
            pace.left().as_secs()
        };
        assert_eq!(left(1, 29), 1);
        assert_eq!(left(1, 31), 0);
        assert_eq!(left(PACE_BYTES / 16, 3_600), 30);
    }
}
