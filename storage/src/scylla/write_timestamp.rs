//! Write timestamps that make a later owner's write win, whatever the order of arrival.
//!
//! A timestamp is `(epoch << 30) | sequence`: below the current time in microseconds, and independent of clocks. The sequence
//! grows with every write of a customer in an epoch, including those with unknown outcomes, so a delayed write never beats one
//! acknowledged after it. Sequences are striped across customers and take a fixed megabyte.

use crate::{Fence, StoreError};
use parking_lot::{Mutex, MutexGuard};

const SEQUENCE_BITS: u32 = 30;
/// Epochs from here on would make timestamps larger than today's microseconds since 1970.
pub(super) const EPOCH_END: u64 = 1 << 20;
/// At 20,000 saves a second a stripe's sequence lasts 27 years.
const STRIPES: usize = 1 << 14;

/// When a write happened, in the order of owners and of their writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct WriteTimestamp(pub u64);

impl WriteTimestamp {
    /// Before every write.
    pub const NEVER: WriteTimestamp = WriteTimestamp(0);

    /// The owner's epoch.
    pub fn fence(self) -> Fence {
        Fence(self.0 >> SEQUENCE_BITS)
    }

    /// As the server takes it: it reads microseconds.
    pub fn micros(self) -> i64 {
        self.0 as i64
    }

    /// From a cell's write time on the server.
    pub fn from_micros(micros: i64) -> WriteTimestamp {
        WriteTimestamp(u64::try_from(micros).unwrap_or(0))
    }
}

/// What this process has read and written lately, by stripes of a customer's key.
pub(super) struct WriteClock {
    stripes: Vec<Mutex<Stripe>>,
}

#[derive(Default)]
struct Stripe {
    sequence: u64,
    /// Who was read or written last, and the timestamp of that. One customer a stripe is enough: the timestamp is asked for right
    /// after a read.
    latest: (u64, WriteTimestamp),
    /// Whose last write has an outcome nobody knows.
    doubtful: Vec<u64>,
    /// More were in doubt than are remembered one by one: everybody is.
    all_doubtful: bool,
}

/// A stripe remembers so many doubtful customers by name; a dead server leaves a handful a stripe.
const DOUBTFUL_MAX: usize = 64;

/// A write about to be sent. Dropped before its outcome is known, it leaves its customer in doubt.
pub(super) struct WriteAttempt<'a> {
    /// Under which timestamp.
    pub timestamp: WriteTimestamp,
    key: u64,
    clock: &'a WriteClock,
    settled: bool,
    leaves_rows: bool,
}

impl WriteClock {
    pub fn new() -> WriteClock {
        WriteClock { stripes: (0..STRIPES).map(|_| Mutex::default()).collect() }
    }

    /// Records the timestamp at which a customer was read, or [`WriteTimestamp::NEVER`] if absent. Later writes exceed it, even
    /// if this process continues an existing epoch.
    pub fn read(&self, key: u64, timestamp: WriteTimestamp) {
        let mut stripe = self.stripe(key);
        stripe.latest = (key, timestamp);
        stripe.sequence = stripe.sequence.max(timestamp.0 % EPOCH_UNIT);
    }

    /// The customer's last timestamp, where it is still known.
    pub fn known(&self, key: u64) -> Option<WriteTimestamp> {
        let (whose, timestamp) = self.stripe(key).latest;
        (whose == key).then_some(timestamp)
    }

    /// Whether the customer's last write may or may not have been applied, or still be on its way.
    pub fn in_doubt(&self, key: u64) -> bool {
        let stripe = self.stripe(key);
        stripe.all_doubtful || stripe.doubtful.contains(&key)
    }

    /// The timestamp of the next write of a customer under `fence`.
    ///
    /// Errors: [`Fenced`](StoreError::Fenced) when the customer is known to have a newer owner;
    /// [`Unavailable`](StoreError::Unavailable) when epoch or sequence have run out.
    pub fn attempt(&self, key: u64, fence: Fence) -> Result<WriteAttempt<'_>, StoreError> {
        if let Some(stored) = self.known(key).map(WriteTimestamp::fence).filter(|stored| *stored > fence) {
            return Err(StoreError::Fenced { stored, ours: fence });
        }
        if fence.0 >= EPOCH_END {
            let what = format!("epoch {} is beyond the last one, {}", fence.0, EPOCH_END - 1);
            return Err(StoreError::Unavailable(what));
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
        Ok(WriteAttempt { timestamp, key, clock: self, settled: false, leaves_rows: false })
    }

    fn stripe(&self, key: u64) -> MutexGuard<'_, Stripe> {
        self.stripes[(key % STRIPES as u64) as usize].lock()
    }
}

/// One epoch's share of all timestamps.
const EPOCH_UNIT: u64 = 1 << SEQUENCE_BITS;

impl WriteAttempt<'_> {
    /// The write was applied, and it replaced the whole customer or built on what is certain.
    pub fn applied(mut self) {
        self.settled = true;
        let key = self.key;
        self.clock.stripe(key).doubtful.retain(|other| *other != key);
    }

    /// Rows are written ahead under this timestamp. Unless the write is applied, the customer's next one must declare them dead.
    pub fn leaves_rows(&mut self) {
        self.leaves_rows = true;
    }

    /// The customer was certainly not written.
    pub fn not_applied(mut self) {
        self.settled = !self.leaves_rows;
    }
}

impl Drop for WriteAttempt<'_> {
    fn drop(&mut self) {
        if self.settled {
            return;
        }
        let mut stripe = self.clock.stripe(self.key);
        if stripe.doubtful.len() >= DOUBTFUL_MAX {
            stripe.all_doubtful = true;
        } else if !stripe.doubtful.contains(&self.key) {
            stripe.doubtful.push(self.key);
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
    fn marks_grow_within_an_epoch_and_a_higher_epoch_is_above_all_of_it() {
        let clock = WriteClock::new();
        let mut last = WriteTimestamp::NEVER;
        for fence in [1, 1, 2, 2, 2, 700_000, (1 << 20) - 1] {
            let attempt = attempt(&clock, fence);
            assert!(attempt.timestamp > last && attempt.timestamp.fence() == Fence(fence));
            last = attempt.timestamp;
            attempt.applied();
        }
        // Microseconds since 1970, in September 2005: a plain write of today is above all of ours.
        assert!(last.micros() < 1_126_000_000_000_000);
    }

    #[test]
    fn a_known_newer_owner_fences_a_write_before_it_is_sent() {
        let clock = WriteClock::new();
        clock.read(KEY, WriteTimestamp((5 << 30) | 3));
        let fenced = StoreError::Fenced { stored: Fence(5), ours: Fence(4) };
        assert_eq!(clock.attempt(KEY, Fence(4)).err(), Some(fenced));
        assert_eq!(
            attempt(&clock, 5).timestamp,
            WriteTimestamp((5 << 30) | 4),
            "above what was read in this epoch"
        );
    }

    #[test]
    fn an_unacknowledged_write_is_in_doubt_until_a_later_one_is_applied() {
        let clock = WriteClock::new();
        attempt(&clock, 1).applied();
        let lost = attempt(&clock, 1).timestamp;
        clock.read(KEY, WriteTimestamp((1 << 30) | 1));
        assert!(clock.in_doubt(KEY));
        let refused = attempt(&clock, 1);
        assert!(refused.timestamp > lost);
        refused.not_applied();
        assert!(clock.in_doubt(KEY) && !clock.in_doubt(KEY + STRIPES as u64));
        attempt(&clock, 1).applied();
        assert!(!clock.in_doubt(KEY));
    }

    #[test]
    fn doubt_is_bounded_and_errs_on_the_safe_side() {
        let clock = WriteClock::new();
        for n in 0..=DOUBTFUL_MAX as u64 {
            drop(clock.attempt(KEY + n * STRIPES as u64, Fence(1)));
        }
        assert!(clock.in_doubt(KEY + 1000 * STRIPES as u64));
        assert!(!clock.in_doubt(KEY + 1));
    }

    #[test]
    fn what_has_run_out_is_refused() {
        let clock = WriteClock::new();
        assert!(matches!(clock.attempt(KEY, Fence(1 << 20)), Err(StoreError::Unavailable(_))));
        clock.read(KEY, WriteTimestamp((3 << 30) | ((1 << 30) - 1)));
        assert!(matches!(clock.attempt(KEY, Fence(3)), Err(StoreError::Unavailable(_))));
    }
}
