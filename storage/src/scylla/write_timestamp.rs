//! Write timestamps that make a later owner's write win, whatever the order of arrival.
//!
//! A timestamp is `(epoch << 30) | sequence`: below the current time in microseconds, and independent of clocks. The sequence
//! grows with every write of a customer in an epoch, including those with unknown outcomes, so a delayed write never beats one
//! acknowledged after it. Sequences are striped across customers and take a fixed megabyte.

use crate::{Fence, StoreError};
use parking_lot::{Mutex, MutexGuard};

const SEQUENCE_BITS: u32 = 30;
/// The exclusive upper bound of epochs. Larger ones would give timestamps beyond the current Unix time in microseconds.
pub(super) const EPOCH_END: u64 = 1 << 20;
/// At 20,000 saves a second a stripe's sequence lasts 27 years.
const STRIPES: usize = 1 << 14;

/// A logical timestamp, ordered by epoch and then by sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct WriteTimestamp(pub u64);

impl WriteTimestamp {
    /// Sorts before every write.
    pub const NEVER: WriteTimestamp = WriteTimestamp(0);

    /// The owner's epoch.
    pub fn fence(self) -> Fence {
        Fence(self.0 >> SEQUENCE_BITS)
    }

    /// The value for `USING TIMESTAMP`, which the server interprets as microseconds.
    pub fn micros(self) -> i64 {
        self.0 as i64
    }

    /// Converts a cell's `writetime`.
    pub fn from_micros(micros: i64) -> WriteTimestamp {
        WriteTimestamp(u64::try_from(micros).unwrap_or(0))
    }
}

/// Issues write timestamps and tracks this process's recent reads and writes, striped by customer key.
pub(super) struct WriteClock {
    stripes: Vec<Mutex<Stripe>>,
}

#[derive(Default)]
struct Stripe {
    sequence: u64,
    /// The key and timestamp of the last read or write. One entry per stripe suffices, since it is needed right after a read.
    latest: (u64, WriteTimestamp),
    /// Keys whose last write has an unknown outcome.
    in_doubt: Vec<u64>,
    /// Set once `in_doubt` has overflowed. Every key of the stripe then counts as in doubt.
    all_in_doubt: bool,
}

/// The number of in-doubt keys tracked per stripe. A server failure leaves only a handful in each.
const IN_DOUBT_MAX: usize = 64;

/// A write about to be sent. If it is dropped without an outcome, its customer is marked as in doubt.
pub(super) struct WriteAttempt<'a> {
    pub timestamp: WriteTimestamp,
    key: u64,
    clock: &'a WriteClock,
    settled: bool,
    has_written_ahead: bool,
}

impl WriteClock {
    pub fn new() -> WriteClock {
        WriteClock { stripes: (0..STRIPES).map(|_| Mutex::default()).collect() }
    }

    /// Records the timestamp at which a customer was read, or [`WriteTimestamp::NEVER`] if absent. Later writes exceed it, even
    /// if this process continues an existing epoch.
    pub fn record_read(&self, key: u64, timestamp: WriteTimestamp) {
        let mut stripe = self.stripe(key);
        stripe.latest = (key, timestamp);
        stripe.sequence = stripe.sequence.max(timestamp.0 % EPOCH_UNIT);
    }

    /// Returns the customer's last timestamp, if it is still cached.
    pub fn cached_timestamp(&self, key: u64) -> Option<WriteTimestamp> {
        let (cached_key, timestamp) = self.stripe(key).latest;
        (cached_key == key).then_some(timestamp)
    }

    /// Whether the customer's last write has an unknown outcome, or may still be in flight.
    pub fn in_doubt(&self, key: u64) -> bool {
        let stripe = self.stripe(key);
        stripe.all_in_doubt || stripe.in_doubt.contains(&key)
    }

    /// The timestamp of the next write of a customer under `fence`.
    ///
    /// Errors: [`Fenced`](StoreError::Fenced) when the customer is known to have a newer owner;
    /// [`Unavailable`](StoreError::Unavailable) when epoch or sequence have run out.
    pub fn attempt(&self, key: u64, fence: Fence) -> Result<WriteAttempt<'_>, StoreError> {
        if let Some(stored) =
            self.cached_timestamp(key).map(WriteTimestamp::fence).filter(|stored| *stored > fence)
        {
            return Err(StoreError::Fenced { stored, ours: fence });
        }
        if fence.0 >= EPOCH_END {
            let message = format!("epoch {} is beyond the last one, {}", fence.0, EPOCH_END - 1);
            return Err(StoreError::Unavailable(message));
        }
        let mut stripe = self.stripe(key);
        let sequence = stripe.sequence + 1;
        if sequence >= EPOCH_UNIT {
            return Err(StoreError::Unavailable(
                "the sequence of timestamps has run out for some customers".into(),
            ));
        }
        let timestamp = WriteTimestamp((fence.0 << SEQUENCE_BITS) | sequence);
        stripe.sequence = sequence;
        stripe.latest = (key, timestamp);
        drop(stripe);
        Ok(WriteAttempt { timestamp, key, clock: self, settled: false, has_written_ahead: false })
    }

    fn stripe(&self, key: u64) -> MutexGuard<'_, Stripe> {
        self.stripes[(key % STRIPES as u64) as usize].lock()
    }
}

/// The number of timestamps per epoch.
const EPOCH_UNIT: u64 = 1 << SEQUENCE_BITS;

impl WriteAttempt<'_> {
    /// Records that the write was applied. It was a full snapshot or had a certain base, so the customer is no longer in doubt.
    pub fn mark_applied(mut self) {
        self.settled = true;
        let key = self.key;
        self.clock.stripe(key).in_doubt.retain(|other| *other != key);
    }

    /// Records that rows were written ahead under this timestamp. Unless the write is applied, the customer's next write must mark them
    /// dead.
    pub fn mark_written_ahead(&mut self) {
        self.has_written_ahead = true;
    }

    /// Records that the customer was certainly not written.
    pub fn mark_not_applied(mut self) {
        self.settled = !self.has_written_ahead;
    }
}

impl Drop for WriteAttempt<'_> {
    fn drop(&mut self) {
        if self.settled {
            return;
        }
        let mut stripe = self.clock.stripe(self.key);
        if stripe.in_doubt.len() >= IN_DOUBT_MAX {
            stripe.all_in_doubt = true;
        } else if !stripe.in_doubt.contains(&self.key) {
            stripe.in_doubt.push(self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: u64 = 7;

    fn attempt(clock: &WriteClock, fence: u64) -> WriteAttempt<'_> {
        clock.attempt(KEY, Fence(fence)).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn timestamps_order_by_epoch_then_sequence() {
        let clock = WriteClock::new();
        let mut last = WriteTimestamp::NEVER;
        for fence in [1, 1, 2, 2, 2, 700_000, (1 << 20) - 1] {
            let attempt = attempt(&clock, fence);
            assert!(attempt.timestamp > last && attempt.timestamp.fence() == Fence(fence));
            last = attempt.timestamp;
            attempt.mark_applied();
        }
        // September 2005 in Unix microseconds, so a write with a wall-clock timestamp always beats a logical one.
        assert!(last.micros() < 1_126_000_000_000_000);
    }

    #[test]
    fn a_known_newer_owner_fences_a_write_before_it_is_sent() {
        let clock = WriteClock::new();
        clock.record_read(KEY, WriteTimestamp((5 << 30) | 3));
        let fenced = StoreError::Fenced { stored: Fence(5), ours: Fence(4) };
        assert_eq!(clock.attempt(KEY, Fence(4)).err(), Some(fenced));
        assert_eq!(
            attempt(&clock, 5).timestamp,
            WriteTimestamp((5 << 30) | 4),
            "should exceed the timestamp read in this epoch"
        );
    }

    #[test]
    fn an_unacknowledged_write_is_in_doubt_until_a_later_one_is_applied() {
        let clock = WriteClock::new();
        attempt(&clock, 1).mark_applied();
        let unacknowledged = attempt(&clock, 1).timestamp;
        clock.record_read(KEY, WriteTimestamp((1 << 30) | 1));
        assert!(clock.in_doubt(KEY));
        let refused = attempt(&clock, 1);
        assert!(refused.timestamp > unacknowledged);
        refused.mark_not_applied();
        assert!(clock.in_doubt(KEY) && !clock.in_doubt(KEY + STRIPES as u64));
        attempt(&clock, 1).mark_applied();
        assert!(!clock.in_doubt(KEY));
    }

    #[test]
    fn in_doubt_overflow_marks_the_whole_stripe() {
        let clock = WriteClock::new();
        for n in 0..=IN_DOUBT_MAX as u64 {
            drop(clock.attempt(KEY + n * STRIPES as u64, Fence(1)));
        }
        assert!(clock.in_doubt(KEY + 1000 * STRIPES as u64));
        assert!(!clock.in_doubt(KEY + 1));
    }

    #[test]
    fn exhausted_epoch_or_sequence_is_rejected() {
        let clock = WriteClock::new();
        assert!(matches!(clock.attempt(KEY, Fence(1 << 20)), Err(StoreError::Unavailable(_))));
        clock.record_read(KEY, WriteTimestamp((3 << 30) | ((1 << 30) - 1)));
        assert!(matches!(clock.attempt(KEY, Fence(3)), Err(StoreError::Unavailable(_))));
    }
}
