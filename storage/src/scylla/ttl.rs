//! Keeps TTLs within the servers' maximum expiry time.
//!
//! Cassandra stores expiry as 31 bits of seconds and rejects a later one, which would fail the whole turn. The server's clock is
//! read once and extrapolated.

use tokio::time::Instant;

/// The latest expiry that all servers support, in Unix seconds: 2038-01-19 03:14:06 UTC, minus a day for clock skew.
const EXPIRY_MAX_S: i64 = 2_147_483_646 - 86_400;

/// An estimate of the servers' wall clock.
pub(super) struct ServerClock {
    read_at: Instant,
    read_ms: i64,
}

impl ServerClock {
    /// Starts from a time just read from a server, in Unix milliseconds.
    pub fn new(now_ms: i64) -> ServerClock {
        ServerClock { read_at: Instant::now(), read_ms: now_ms }
    }

    /// The current Unix time in microseconds.
    pub fn now_us(&self) -> i64 {
        let elapsed_us = i64::try_from(self.read_at.elapsed().as_micros()).unwrap_or(i64::MAX);
        self.read_ms.saturating_mul(1000).saturating_add(elapsed_us)
    }

    /// The current Unix time in seconds.
    pub fn now_s(&self) -> i64 {
        self.now_us().div_euclid(1_000_000)
    }

    /// The TTL of a row written now.
    pub fn ttl_s(&self, requested_s: i32) -> i32 {
        ttl_s(requested_s, self.now_s())
    }

    /// Like [`Self::ttl_s`], from milliseconds. Adds two seconds, since servers count whole seconds and must not delete a row early.
    pub fn ttl_for_ms(&self, requested_ms: i64) -> i32 {
        self.ttl_s(i32::try_from(requested_ms.max(0) / 1_000 + 2).unwrap_or(i32::MAX))
    }
}

/// Returns 0 (no expiry) for a row that must outlive the maximum expiry. Reads filter out expired rows.
fn ttl_s(requested_s: i32, now_s: i64) -> i32 {
    if i64::from(requested_s) <= EXPIRY_MAX_S.saturating_sub(now_s) { requested_s } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_row_expires_before_its_retention() {
        const TEN_YEARS_S: i32 = 315_360_000;
        let check = |requested_s: i32, now_s: i64, expected: i32| {
            assert_eq!(ttl_s(requested_s, now_s), expected, "{requested_s} at {now_s}");
        };
        let last_s = EXPIRY_MAX_S - i64::from(TEN_YEARS_S);
        check(TEN_YEARS_S, 1_797_500_000, TEN_YEARS_S);
        check(TEN_YEARS_S, last_s, TEN_YEARS_S);
        check(TEN_YEARS_S, last_s + 1, 0);
        check(60, EXPIRY_MAX_S - 60, 60);
        check(60, EXPIRY_MAX_S, 0);
        check(60, i64::MAX, 0);
        check(i32::MAX, i64::MIN, i32::MAX);
    }
}
