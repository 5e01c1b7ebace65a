//! UTC timestamps with millisecond precision. This module never reads the clock.

use crate::base::limits::FUTURE_MAX_MS;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Milliseconds since 1970-01-01T00:00:00Z. Between the years 1 and 9999.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Timestamp(i64);

pub const MINUTE_MS: i64 = 60_000;
pub const HOUR_MS: i64 = 60 * MINUTE_MS;
/// One day of 24 hours in milliseconds.
pub const DAY_MS: i64 = 24 * HOUR_MS;

const FIRST_MS: i64 = -62_135_596_800_000;
const LAST_MS: i64 = 253_402_207_200_000;

impl Timestamp {
    pub const MIN: Timestamp = Timestamp(FIRST_MS);
    pub const MAX: Timestamp = Timestamp(LAST_MS);

    /// From Unix time in milliseconds, clamped to the years 1 to 9999.
    #[inline]
    pub fn from_ms(ms: i64) -> Self {
        Timestamp(ms.clamp(FIRST_MS, LAST_MS))
    }

    /// Unix time in milliseconds.
    pub fn ms(self) -> i64 {
        self.0
    }

    /// Days since 1970, in UTC.
    #[inline]
    pub fn utc_day(self) -> i32 {
        self.0.div_euclid(DAY_MS) as i32
    }

    /// Parses an RFC 3339 time with its offset, truncated to milliseconds. ["No end"](Timestamp::is_no_end) is [`Timestamp::MAX`].
    pub fn parse(text: &str) -> Option<Self> {
        match text.parse::<jiff::Timestamp>() {
            Ok(at) => Some(at.into()),
            Err(_) => Timestamp::is_no_end(text).then_some(Timestamp::MAX),
        }
    }

    /// Whether the text is 9999-12-31, which databases use for "no end", or another valid time beyond [`Timestamp::MAX`]. It needs
    /// neither a time of day nor an offset.
    pub fn is_no_end(text: &str) -> bool {
        text.starts_with("9999-12-3")
            && text.parse::<jiff::Timestamp>().is_err()
            && jiff::fmt::temporal::Pieces::parse(text)
                .is_ok_and(|pieces| pieces.date().day() == 31 || pieces.offset().is_some())
    }

    /// Parses RFC 3339, or a local time in `zone` such as `2027-01-01T00:00`. A time in a DST gap moves an hour forward; an
    /// ambiguous one resolves to the earlier instant.
    pub fn parse_in(text: &str, zone: &jiff::tz::TimeZone) -> Option<Self> {
        Timestamp::parse(text).or_else(|| {
            let local: jiff::civil::DateTime = text.parse().ok()?;
            Some(local.to_zoned_datetime(zone.clone()).ok()?.timestamp().into())
        })
    }

    /// Reinterprets this UTC wall-clock time as local time in `zone`. DST is handled as in [`Timestamp::parse_in`].
    pub fn same_clock_time_in(self, zone: &jiff::tz::TimeZone) -> Self {
        if self == Timestamp::MAX {
            return self;
        }
        zone.to_timestamp(jiff::tz::Offset::UTC.to_datetime(self.to_jiff())).map_or(self, Timestamp::from)
    }

    pub fn local_date(self, zone: &jiff::tz::TimeZone) -> jiff::civil::Date {
        zone.to_datetime(self.to_jiff()).date()
    }

    /// A date without a time is stored as midnight in UTC or in the tenant's zone. It names that day in every zone.
    pub fn as_date(self, tenant_zone: &jiff::tz::TimeZone) -> Option<jiff::civil::Date> {
        let starting_day = |zone: &jiff::tz::TimeZone| {
            Some(self.local_date(zone)).filter(|day| *day != self.plus_ms(-1).local_date(zone))
        };
        starting_day(tenant_zone).or_else(|| starting_day(&jiff::tz::TimeZone::UTC))
    }

    /// The moment `ms` later (or earlier, when negative).
    #[inline]
    pub fn plus_ms(self, ms: i64) -> Self {
        Timestamp::from_ms(self.0.saturating_add(ms))
    }

    /// Milliseconds from `earlier` to this; negative when `earlier` is later.
    #[inline]
    pub fn since_ms(self, earlier: Timestamp) -> i64 {
        self.0.saturating_sub(earlier.0)
    }

    /// Whether this time is further after `now` than clock skew explains. If it was stored as a past time, a clock was wrong.
    #[inline]
    pub fn is_future_dated(self, now: Timestamp) -> bool {
        self.since_ms(now) > FUTURE_MAX_MS
    }

    /// The same moment for calendar arithmetic.
    pub fn to_jiff(self) -> jiff::Timestamp {
        jiff::Timestamp::from_millisecond(self.0).unwrap_or(jiff::Timestamp::UNIX_EPOCH)
    }
}

impl From<jiff::Timestamp> for Timestamp {
    fn from(at: jiff::Timestamp) -> Self {
        Timestamp::from_ms(at.as_millisecond())
    }
}

/// RFC 3339 in UTC with `Z`.
impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_jiff().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_with_their_offset_and_written_in_utc() {
        let check = |input: &str, expected: Option<&str>| {
            assert_eq!(Timestamp::parse(input).map(|at| at.to_string()).as_deref(), expected, "{input}");
        };
        check("2026-03-01T10:00:00+01:00", Some("2026-03-01T09:00:00Z"));
        check("2026-03-01T09:00:00.1239Z", Some("2026-03-01T09:00:00.123Z"));
        check("2026-03-01T09:00:00", None);
        check("yesterday", None);
        for no_end in
            ["9999-12-31", "9999-12-31 23:59:59.997", "9999-12-31T23:59:59Z", "9999-12-30T23:00:00Z"]
        {
            assert_eq!(Timestamp::parse(no_end), Some(Timestamp::MAX), "{no_end}");
        }
        check("9999-12-32", None);
    }

    #[test]
    fn time_without_an_offset_is_local_to_the_zone() {
        let zone = crate::base::zones::find_zone("Europe/Berlin").expect("a zone");
        let check = |input: &str, expected: Option<&str>| {
            let parsed = Timestamp::parse_in(input, &zone).map(|at| at.to_string());
            assert_eq!(parsed.as_deref(), expected, "{input}");
        };
        check("2027-01-01T00:00", Some("2026-12-31T23:00:00Z"));
        check("2027-07-01T00:00:00", Some("2027-06-30T22:00:00Z"));
        check("2027-01-01T00:00:00Z", Some("2027-01-01T00:00:00Z"));
        check("2027-03-28T02:30", Some("2027-03-28T01:30:00Z"));
        check("midnight", None);
    }

    #[test]
    fn arithmetic_stays_within_the_calendar() {
        for ms in [i64::MIN, i64::MAX] {
            assert!(!Timestamp::from_ms(ms).plus_ms(ms).to_string().is_empty());
        }
    }
}
