//! Schedules prior updates and model training: often while there is little data, less often as it accumulates.
//!
//! Priors are updated by publishing a *table*: an immutable snapshot of the outcome counts. A *change* is one update to those
//! counts, such as a new impression or acceptance.
//!
//! A table is stored for as long as decisions refer to it, so one is published only when it adds information.

use std::time::Duration;

/// The minimum interval between two tables.
pub const TABLE_INTERVAL_MS_MIN: u64 = 2_000;
/// The maximum delay until a change, however small, is published in a table.
pub const TABLE_DELAY_MS_MAX: u64 = 60_000;
/// The maximum delay after `LARGE_SAMPLE_CHANGES` changes. Half an hour keeps a year of tables below a gigabyte.
const LARGE_SAMPLE_DELAY_MS_MAX: u64 = 1_800_000;
const LARGE_SAMPLE_CHANGES: u64 = 10_000;
/// A smaller share of new outcomes has no noticeable effect on a prior.
const NEW_SHARE_MIN: f64 = 0.01;

/// Publishing costs three lightweight transactions. Beyond this many changes, it therefore waits for
/// `LARGE_UPDATE_CHANGES` new changes or for `SMALL_UPDATE_DELAY_MS`.
const WARM_UP_CHANGES: u64 = 100;
const LARGE_UPDATE_CHANGES: u64 = 1_000;
const SMALL_UPDATE_DELAY_MS: u64 = 15_000;
/// Every node reads each table, so publication is limited to 2.4 MB a minute.
const BYTES_PER_MS_MAX: u64 = 40;

/// Whether a new table is due. The last one is `since_ms` old, has `bytes` bytes, and lacks `new_changes` of the total `changes`.
pub fn table_is_due(since_ms: u64, new_changes: u64, changes: u64, bytes: u64) -> bool {
    let justifies_write = new_changes >= LARGE_UPDATE_CHANGES
        || changes <= WARM_UP_CHANGES
        || since_ms >= SMALL_UPDATE_DELAY_MS;
    let is_significant = justifies_write && new_changes as f64 >= changes as f64 * NEW_SHARE_MIN;
    let delay_ms_max =
        if changes < LARGE_SAMPLE_CHANGES { TABLE_DELAY_MS_MAX } else { LARGE_SAMPLE_DELAY_MS_MAX };
    new_changes > 0
        && since_ms >= bytes / BYTES_PER_MS_MAX
        && (since_ms >= delay_ms_max || since_ms >= TABLE_INTERVAL_MS_MIN && is_significant)
}

/// The minimum interval between two training rounds.
pub const TRAINING_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// The sample size from which a few more examples change little.
pub const MANY_EXAMPLES: u64 = 10_000;

/// The pause after a training round, such that training takes at most a fifth of the time.
pub fn pause_after_training(elapsed: Duration) -> Duration {
    TRAINING_INTERVAL_MIN.max(elapsed * 4)
}

/// Limits the storage of model tables to about 3 GB a year, after a first 200 MB. Each is kept for as long as decisions refer to it.
#[derive(Clone, Copy, Debug, Default)]
pub struct StorageBudget {
    /// The bytes that the passage of time has not yet paid for.
    debt_bytes: u64,
}

impl StorageBudget {
    const BYTES_PER_SECOND: u64 = 100;
    const FREE_BYTES: u64 = 200_000_000;

    /// Records a table that follows the last one after `interval`. Returns the pause before the next.
    pub fn spend(&mut self, bytes: usize, interval: Duration) -> Duration {
        let paid_bytes = interval.as_secs() * Self::BYTES_PER_SECOND;
        self.debt_bytes = self.debt_bytes.saturating_sub(paid_bytes) + bytes as u64;
        Duration::from_secs(self.debt_bytes.saturating_sub(Self::FREE_BYTES) / Self::BYTES_PER_SECOND)
    }
}

/// Whether to retrain on a sample of `size` entries: once 2 % are new, or after a maximum wait if any are.
pub fn is_worth_training(new_entries: u64, size: u64, waited: Duration) -> bool {
    let wait_max = Duration::from_secs(if size < MANY_EXAMPLES { 5 } else { 24 * 3_600 });
    new_entries > 0 && (new_entries * 50 >= size || waited >= wait_max)
}

/// How long to wait before a sample of `size` entries is read again.
pub fn pause_after_reading(size: u64) -> Duration {
    Duration::from_secs(if size < MANY_EXAMPLES { 1 } else { (size / 2_000).min(60) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_year_of_tables_takes_less_than_four_gigabytes_however_large_they_are() {
        for bytes in [10_000, 500_000] {
            let mut budget = StorageBudget::default();
            let [mut elapsed, mut pause] = [Duration::ZERO; 2];
            let mut stored = 0;
            while elapsed.as_secs() < 365 * 86_400 {
                pause = budget.spend(bytes, pause).max(TRAINING_INTERVAL_MIN);
                elapsed += pause;
                stored += bytes;
            }
            assert!((3_000_000_000..4_000_000_000).contains(&stored), "{stored}");
        }
    }

    #[test]
    fn tables_are_published_less_often_as_data_accumulates() {
        let check = |since_ms, new_changes, changes, expected| {
            assert_eq!(
                table_is_due(since_ms, new_changes, changes, 0),
                expected,
                "{since_ms} {new_changes} {changes}"
            );
        };
        check(1_999, 1, 1, false);
        check(2_000, 1, 1, true);
        check(2_000, 1, 100, true);
        check(2_000, 1, 1_000, false);
        check(2_000, 10, 1_000, false);
        check(15_000, 10, 1_000, true);
        check(2_000, 1_000, 2_000, true);
        check(60_000, 1, 9_999, true);
        check(60_000, 1, 1_000_000, false);
        check(1_800_000, 1, 1_000_000, true);
        check(u64::MAX, 0, 1_000, false);
        assert_eq!([59_999, 60_000].map(|ms| table_is_due(ms, 900, 1_000, 2_400_000)), [false, true]);
    }
}
