//! Calendar days for reports. The format `2026-01-31` sorts chronologically.

use crate::base::timestamp::Timestamp;
use jiff::ToSpan;
use jiff::civil::Date;
pub use jiff::tz::TimeZone;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Day(Date);

impl Day {
    /// The local date of `at` in `zone`.
    #[inline]
    pub fn from_timestamp(at: Timestamp, zone: &TimeZone) -> Self {
        Day(at.to_jiff().to_zoned_datetime(zone.clone()).date())
    }

    /// Reads `2026-01-31`, or the date of a time: `2026-01-31T09:00:00Z`.
    pub fn parse(text: &str) -> Option<Self> {
        let date = text.get(..10).filter(|_| text.len() == 10 || text.as_bytes()[10] == b'T')?;
        date.parse().ok().map(Day)
    }

    /// Adds `days`, which may be negative.
    #[inline]
    pub fn plus(self, days: i32) -> Self {
        Day(self.0.saturating_add(days.days()))
    }

    /// The number of days from `earlier` to this day.
    #[inline]
    pub fn since(self, earlier: Day) -> i32 {
        (self.0 - earlier.0).get_days()
    }

    /// The first instant of this day in `zone`.
    pub fn start(self, zone: &TimeZone) -> Timestamp {
        self.0
            .to_zoned_datetime(zone.clone())
            .map_or(Timestamp::MAX, |start| Timestamp::from_ms(start.timestamp().as_millisecond()))
    }

    /// The first day of this day's week.
    pub fn monday(self) -> Self {
        self.plus(-i32::from(self.0.weekday().to_monday_zero_offset()))
    }

    /// Its week by ISO 8601: `2026-W09`.
    pub fn week_name(self) -> String {
        self.0.strftime("%G-W%V").to_string()
    }

    /// As a number: 20260131.
    #[inline]
    pub fn number(self) -> i32 {
        i32::from(self.0.year()) * 10_000 + i32::from(self.0.month()) * 100 + i32::from(self.0.day())
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// A calendar month, quarter or year.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    first: Date,
    months: i8,
}

impl Period {
    /// The month, the quarter and the year that contain a day.
    pub fn containing(day: Day) -> [Period; 3] {
        [1, 3, 12].map(|months| {
            let month = (day.0.month() - 1) / months * months + 1;
            Period { first: jiff::civil::date(day.0.year(), month, 1), months }
        })
    }

    pub fn first(self) -> Day {
        Day(self.first)
    }

    pub fn last(self) -> Day {
        Day(self.first.saturating_add((self.months - 1).months()).last_of_month())
    }
}

/// `2026-03`, `2026-Q1` or `2026`.
impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let year = self.first.year();
        let month = self.first.month();
        match self.months {
            1 => write!(f, "{year:04}-{month:02}"),
            3 => write!(f, "{year:04}-Q{}", month / 3 + 1),
            _ => write!(f, "{year:04}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_lies_in_a_month_a_quarter_and_a_year() {
        let periods = Period::containing(Day::parse("2024-11-30").expect("a day"));
        assert_eq!(
            periods.map(|period| format!("{period} {} {}", period.first(), period.last())),
            ["2024-11 2024-11-01 2024-11-30", "2024-Q4 2024-10-01 2024-12-31", "2024 2024-01-01 2024-12-31"]
        );
    }

    #[test]
    fn a_day_is_read_strictly_and_counts_by_the_calendar() {
        let day = |text: &str| Day::parse(text).map(|day| day.to_string());
        assert_eq!(day("2026-01-31").as_deref(), Some("2026-01-31"));
        assert_eq!(day("2026-01-31T10:00:00Z").as_deref(), Some("2026-01-31"));
        for invalid in ["", "2026-02-30", "31.01.2026", "2026-1-31", "2026-01-31x", "2026-01-3é"] {
            assert_eq!(day(invalid), None, "{invalid}");
        }
        let last = Day::parse("2024-02-28").expect("a day");
        assert_eq!((last.plus(2).to_string(), last.plus(2).since(last)), ("2024-03-01".into(), 2));
        assert_eq!(last.number(), 20_240_228);
        let late = Timestamp::parse("2026-01-31T23:30:00Z").expect("a time");
        let berlin = TimeZone::get("Europe/Berlin").expect("a zone");
        assert_eq!(Day::from_timestamp(late, &berlin).to_string(), "2026-02-01");
    }
}
