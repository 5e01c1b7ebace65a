//! Write timestamps that make a later owner's write win, whatever the order of arrival.
//!
//! A timestamp is `(epoch << 30) | sequence`: below the current time in microseconds, and independent of clocks. The sequence
//! grows with every write of a customer in an epoch, including those with unknown outcomes, so a delayed write never beats one
//! acknowledged after it. Sequences are striped across customers and take a fixed 128 KB.

use crate::{Fence, StoreError, StoredCustomer};
use std::sync::atomic::{AtomicU64, Ordering};

const SEQUENCE_BITS: u32 = 30;
/// The number of timestamps per epoch.
const EPOCH_UNIT: u64 = 1 << SEQUENCE_BITS;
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

    /// The timestamp of the write that was loaded, or `None` if the owner has declared the state final.
    pub fn of_loaded(stored: &StoredCustomer) -> Option<WriteTimestamp> {
        Some(WriteTimestamp(stored.fence.0 << SEQUENCE_BITS | u64::from(stored.sequence?)))
    }

    /// The position within the epoch.
    pub fn sequence(self) -> u32 {
        (self.0 % EPOCH_UNIT) as u32
    }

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

/// Issues write timestamps. Holds the last sequence of each stripe of keys.
pub(super) struct WriteClock {
    sequences: Vec<AtomicU64>,
}

impl WriteClock {
    pub fn new() -> WriteClock {
        WriteClock { sequences: (0..STRIPES).map(|_| AtomicU64::new(0)).collect() }
    }

    /// Records the timestamp at which a customer was read. Later writes exceed it, even if this process continues an existing epoch.
    pub fn record_read(&self, key: u64, timestamp: WriteTimestamp) {
        self.sequence(key).fetch_max(timestamp.sequence().into(), Ordering::Relaxed);
    }

    /// The timestamp of the next write of a key under `fence`.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when epoch or sequence have run out.
    pub fn next(&self, key: u64, fence: Fence) -> Result<WriteTimestamp, StoreError> {
        if fence.0 >= EPOCH_END {
            let message = format!("epoch {} is beyond the last one, {}", fence.0, EPOCH_END - 1);
            return Err(StoreError::Unavailable(message));
        }

        let sequence = self.sequence(key).fetch_add(1, Ordering::Relaxed) + 1;
        if sequence >= EPOCH_UNIT {
            return Err(StoreError::Unavailable(
                "the sequence of timestamps has run out for some customers".into(),
            ));
        }

        Ok(WriteTimestamp(fence.0 << SEQUENCE_BITS | sequence))
    }

    fn sequence(&self, key: u64) -> &AtomicU64 {
        &self.sequences[(key % STRIPES as u64) as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: u64 = 7;

    #[test]
    fn timestamps_order_by_epoch_then_sequence() {
        let clock = WriteClock::new();
        let mut last = WriteTimestamp::NEVER;
        for fence in [1, 1, 2, 2, 2, 700_000, (1 << 20) - 1] {
            let timestamp = clock.next(KEY, Fence(fence)).unwrap();
            assert!(timestamp > last && timestamp.fence() == Fence(fence));
            last = timestamp;
        }
        // September 2005 in Unix microseconds, so a write with a wall-clock timestamp always beats a logical one.
        assert!(last.micros() < 1_126_000_000_000_000);
    }

    #[test]
    fn a_write_exceeds_what_was_read_and_every_earlier_attempt() {
        let clock = WriteClock::new();
        let read = WriteTimestamp((5 << 30) | 3);
        for sequence in [4, 5] {
            clock.record_read(KEY, read);
            assert_eq!(clock.next(KEY, Fence(5)), Ok(WriteTimestamp((5 << 30) | sequence)));
        }
    }

    #[test]
    fn exhausted_epoch_or_sequence_is_rejected() {
        let clock = WriteClock::new();
        assert!(matches!(clock.next(KEY, Fence(1 << 20)), Err(StoreError::Unavailable(_))));
        clock.record_read(KEY, WriteTimestamp((3 << 30) | ((1 << 30) - 1)));
        assert!(matches!(clock.next(KEY, Fence(3)), Err(StoreError::Unavailable(_))));
    }
}
