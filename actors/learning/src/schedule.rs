//! When priors are updated: often while there is little data, less often as it accumulates.
//!
//! A table is stored for as long as decisions refer to it, so one is published only when it adds information.

use std::time::Duration;

/// Between two tables at least, in milliseconds: 2 s.
pub const BETWEEN_TABLES_MS: u64 = 2_000;
/// What was counted is in a table after this long at most, however little it is, in milliseconds: 60 s.
pub const TABLE_WAITS_MS_MAX: u64 = 60_000;
/// The same once much has been counted, in milliseconds: half an hour. The tables of a year stay below a gigabyte then.
const LATE_TABLE_WAITS_MS_MAX: u64 = 1_800_000;
/// So many changes are much.
const MUCH: u64 = 10_000;
/// Less than this share of new outcomes moves a prior by less than anybody would notice.
const NEWS_SHARE: f64 = 0.01;

/// A table costs three lightweight transactions. So after the first changes, it waits for many new ones or for 15 s.
const FIRST_CHANGES: u64 = 100;
const MANY_NEWS: u64 = 1_000;
const FEW_NEWS_WAIT_MS: u64 = 15_000;
/// Every node reads each table, so large tables come more rarely: 2.4 MB a minute.
const BYTES_PER_MS_MAX: u64 = 40;

/// Whether a new table is due: `since_ms` after the last one of `bytes`, with `changes` counted of which `news` are not in it.
pub fn table_is_due(since_ms: u64, news: u64, changes: u64, bytes: u64) -> bool {
    let is_worth_it = news >= MANY_NEWS || changes <= FIRST_CHANGES || since_ms >= FEW_NEWS_WAIT_MS;
    let enough = is_worth_it && news as f64 >= changes as f64 * NEWS_SHARE;
    let waits_ms_max = if changes < MUCH { TABLE_WAITS_MS_MAX } else { LATE_TABLE_WAITS_MS_MAX };
    news > 0
        && since_ms >= bytes / BYTES_PER_MS_MAX
        && (since_ms >= waits_ms_max || since_ms >= BETWEEN_TABLES_MS && enough)
}

/// Between two rounds of training at least.
pub const BETWEEN_MODELS: Duration = Duration::from_secs(1);
/// Some more of so many examples change little.
pub const MANY_EXAMPLES: u64 = 10_000;

/// How long to wait after a round of training that took so long: it takes a fifth of the time at most.
pub fn pause_after_training(took: Duration) -> Duration {
    BETWEEN_MODELS.max(took * 4)
}

/// Whether a sample of `size` entries, of which `news` are new, is worth learning from: at 2 %, or at any after a while.
pub fn is_worth_training(news: u64, size: u64, waited: Duration) -> bool {
    let waits_max = Duration::from_secs(if size < MANY_EXAMPLES { 5 } else { 24 * 3_600 });
    news > 0 && (news * 50 >= size || waited >= waits_max)
}

/// How long to wait before a sample of `size` entries is read again.
pub fn pause_after_reading(size: u64) -> Duration {
    Duration::from_secs(if size < MANY_EXAMPLES { 1 } else { (size / 2_000).min(60) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_come_soon_at_first_and_rarely_later() {
        let check = |since_ms, news, changes, expected| {
            assert_eq!(table_is_due(since_ms, news, changes, 0), expected, "{since_ms} {news} {changes}");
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
