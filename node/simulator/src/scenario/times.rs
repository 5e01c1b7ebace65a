//! Times in a scenario: offsets from its start, such as `1d12h`, or RFC 3339.

use super::fields::{Field, Parsed};
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use std::ops::RangeInclusive;

const UNITS: [(char, i64); 5] =
    [('w', 7 * DAY_MS), ('d', DAY_MS), ('h', HOUR_MS), ('m', MINUTE_MS), ('s', 1_000)];
const FIX: &str =
    "write an offset from the start, such as 0s or 1d12h, or a time such as 2027-03-01T09:00:00+01:00";

impl Field<'_> {
    pub fn time(self, start: Timestamp) -> Parsed<Timestamp> {
        self.text().ok().and_then(|text| parse_time(text, start)).ok_or_else(|| self.wrong_value(FIX))
    }

    /// A time, or `FROM..TO`. It includes the whole last second, because jitter has milliseconds.
    pub fn time_range(self, start: Timestamp) -> Parsed<RangeInclusive<Timestamp>> {
        let text = self.text().unwrap_or_default();
        let (from, to) = text.split_once("..").unwrap_or((text, text));
        match parse_time(from, start).zip(parse_time(to, start)) {
            Some((from, to)) if from <= to => Ok(from..=to.plus_ms(999)),
            Some(_) => Err(self.wrong_value("write the earlier time first")),
            None => Err(self.wrong_value(FIX)),
        }
    }
}

/// The time since `start` in whole seconds, as a scenario writes it.
pub fn format_offset(at: Timestamp, start: Timestamp) -> String {
    let mut remaining_ms = at.since_ms(start);
    let mut text = String::new();
    for &(unit, unit_ms) in &UNITS[1..] {
        if remaining_ms >= unit_ms {
            text += &format!("{}{unit}", remaining_ms / unit_ms);
            remaining_ms %= unit_ms;
        }
    }
    if text.is_empty() { "0s".to_owned() } else { text }
}

fn parse_time(text: &str, start: Timestamp) -> Option<Timestamp> {
    let text = text.trim();
    if let Some(at) = Timestamp::parse(text) {
        return Some(at);
    }
    let (sign, terms) = text.strip_prefix('-').map_or((1, text), |terms| (-1, terms));
    let mut at = None;
    for term in terms.split_inclusive(char::is_alphabetic) {
        let (count, unit_ms) =
            UNITS.iter().find_map(|(unit, unit_ms)| Some((term.strip_suffix(*unit)?, *unit_ms)))?;
        let count: u32 = count.trim().parse().ok()?;
        at = Some(at.unwrap_or(start).plus_ms(sign * i64::from(count) * unit_ms));
    }
    at
}
