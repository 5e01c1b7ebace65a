//! Clamps TTLs to the servers' maximum expiry time.
//!
//! Cassandra stores expiry as 31 bits of seconds and rejects a later one, which would fail the whole turn. The server's clock is
//! read once and extrapolated.

use tokio::time::Instant;

/// The last end that every server can note, seconds since 1970 in UTC: 2038-01-19 03:14:06, less a day for servers whose clocks differ.
const LAST_END_S: i64 = 2_147_483_646 - 86_400;

/// What the servers' clock says.
pub(super) struct ServerClock {
    read_at: Instant,
    read_ms: i64,
}

impl ServerClock {
    /// As just read from a server, milliseconds since 1970 in UTC.
    pub fn says(now_ms: i64) -> ServerClock {
        ServerClock { read_at: Instant::now(), read_ms: now_ms }
    }

    /// Now, microseconds since 1970 in UTC.
    pub fn now_us(&self) -> i64 {
        let passed_us = i64::try_from(self.read_at.elapsed().as_micros()).unwrap_or(i64::MAX);
        self.read_ms.saturating_mul(1000).saturating_add(passed_us)
    }

    /// Now, seconds since 1970 in UTC.
    pub fn now_s(&self) -> i64 {
        self.now_us().div_euclid(1_000_000)
    }

    /// The time to live of a row that is written now and should live for `wanted_s`.
    pub fn ttl_s(&self, wanted_s: i32) -> i32 {
        ttl_s(wanted_s, self.now_s())
    }

    /// The same from milliseconds. Servers count whole seconds: two more, so that they never remove a row before it has expired.
    pub fn ttl_for_ms(&self, wanted_ms: i64) -> i32 {
        self.ttl_s(i32::try_from(wanted_ms.max(0) / 1_000 + 2).unwrap_or(i32::MAX))
    }
}

/// 0, for ever, once servers can note no end any more: a row too many is no harm, as reads leave out what is past.
fn ttl_s(wanted_s: i32, now_s: i64) -> i32 {
    let left_s = LAST_END_S.saturating_sub(now_s).max(0);
    wanted_s.min(i32::try_from(left_s).unwrap_or(i32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ttls_are_clamped_to_the_servers_maximum_expiry() {
        const TEN_YEARS_S: i32 = 315_360_000;
        let check = |wanted_s: i32, now_s: i64, expected: i32| {
            assert_eq!(ttl_s(wanted_s, now_s), expected, "{wanted_s} at {now_s}");
        };
        let last_whole_s = LAST_END_S - i64::from(TEN_YEARS_S);
        check(TEN_YEARS_S, 1_797_500_000, TEN_YEARS_S);
        check(TEN_YEARS_S, last_whole_s, TEN_YEARS_S);
        check(TEN_YEARS_S, last_whole_s + 1, TEN_YEARS_S - 1);
        check(60, LAST_END_S - 60, 60);
        check(60, LAST_END_S, 0);
        check(60, i64::MAX, 0);
        check(i32::MAX, i64::MIN, i32::MAX);
    }
}
