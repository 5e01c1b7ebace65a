//! The start times of a repeating run's rounds. Each is computed from the first, so a late round, a short month or a clock change does not
//! shift later ones.

use compiler::compile::duration_ms;
use jiff::Span;
use jiff::tz::TimeZone;
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use std::fmt;

/// The units of fixed intervals, the largest first.
const UNITS: [(&str, i64); 4] =
    [("day", DAY_MS), ("hour", HOUR_MS), ("minute", MINUTE_MS), ("second", 1_000)];
/// The longest interval in months.
const MONTHS_MAX: u32 = 120;

/// The time between two rounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interval {
    /// Milliseconds. Whole days are calendar days.
    Fixed(i64),
    /// Calendar months. The day is clamped to the length of the month.
    Months(u32),
}

/// The planned start of a run's first round.
#[derive(Clone, Copy, Debug)]
pub struct Anchor {
    pub at: Timestamp,
    /// The local time as entered, interpreted as UTC. It differs from the local time of `at` if a clock change skipped it.
    pub local: Option<Timestamp>,
}

impl Interval {
    /// Reads `7d`, `90m`, `week`, `month` or `3 months`.
    pub fn parse(text: &str) -> Option<Interval> {
        let text = text.trim();
        if let Some(ms) = duration_ms(text) {
            return Some(Interval::Fixed(ms));
        }
        let (count, unit) = text.split_at(text.find(|ch: char| !ch.is_ascii_digit())?);
        let count: u32 = if count.is_empty() { 1 } else { count.parse().ok()? };
        let months = |count: u32| (1..=MONTHS_MAX).contains(&count).then_some(Interval::Months(count));
        let unit = unit.trim_start();
        match unit.strip_suffix('s').unwrap_or(unit) {
            "month" => months(count),
            "year" => months(count.checked_mul(12)?),
            unit @ ("second" | "minute" | "hour" | "day" | "week") => {
                duration_ms(&format!("{count}{}", &unit[..1])).map(Interval::Fixed)
            }
            _ => None,
        }
    }

    /// The first planned start after `after`.
    pub fn next_start(self, anchor: Anchor, after: Timestamp, zone: &TimeZone) -> Timestamp {
        let offset_ms = i64::from(zone.to_offset(anchor.at.to_jiff()).seconds()) * 1_000;
        let local = anchor.local.unwrap_or(anchor.at.plus_ms(offset_ms));
        let start = |round: i64| match self {
            Interval::Fixed(ms) if ms % DAY_MS != 0 => Some(anchor.at.plus_ms(ms.checked_mul(round)?)),
            Interval::Fixed(ms) => Some(local.plus_ms(ms.checked_mul(round)?).same_clock_time_in(zone)),
            Interval::Months(months) => {
                let span = Span::new().try_months(i64::from(months) * round).ok()?;
                let later = local.to_jiff().to_zoned_datetime(TimeZone::UTC).checked_add(span).ok()?;
                Some(Timestamp::from(later.timestamp()).same_clock_time_in(zone))
            }
        };
        let elapsed_rounds = (after.since_ms(anchor.at) / self.longest_ms() - 1).max(0);
        // `elapsed_rounds` underestimates by far fewer than 3,650 rounds, which bounds the search.
        (elapsed_rounds..elapsed_rounds + 3_650)
            .map_while(start)
            .find(|start| *start > after)
            .unwrap_or(Timestamp::MAX)
    }

    /// Moves a time back by whole intervals, to before `limit`. A month has 31 days here.
    pub fn rewind(self, at: Timestamp, limit: Timestamp) -> Timestamp {
        limit.plus_ms(at.since_ms(limit).rem_euclid(self.longest_ms()) - self.longest_ms())
    }

    fn longest_ms(self) -> i64 {
        match self {
            Interval::Fixed(ms) => ms.max(1),
            Interval::Months(months) => i64::from(months) * 31 * DAY_MS,
        }
    }
}

/// Formats the interval to follow "every": `minute`, `7 days`, `month`.
impl fmt::Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, count) = match *self {
            Interval::Months(months) => ("month", i64::from(months)),
            Interval::Fixed(ms) => {
                let (unit, unit_ms) =
                    UNITS.into_iter().find(|(_, unit_ms)| ms % unit_ms == 0).unwrap_or(UNITS[3]);
                (unit, ms / unit_ms)
            }
        };
        if count == 1 { f.write_str(unit) } else { write!(f, "{count} {unit}s") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_are_parsed_and_formatted() {
        for (text, expected) in [
            ("1m", Some("minute")),
            ("90m", Some("90 minutes")),
            ("month", Some("month")),
            ("3 months", Some("3 months")),
            ("year", Some("12 months")),
            ("week", Some("7 days")),
            ("0 months", None),
            ("1M", None),
            ("7", None),
            ("", None),
        ] {
            assert_eq!(Interval::parse(text).map(|every| every.to_string()).as_deref(), expected, "{text}");
        }
    }
}
