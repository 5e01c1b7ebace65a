//! Local calendars: the day, week, month or quarter around a moment, and quiet hours, in a zone.
//!
//! The time zone database is bundled, so that a decision replays identically on every machine.

use jiff::ToSpan;
use jiff::civil::{Date, DateTime, Time, Weekday};
use jiff::tz::{AmbiguousOffset, AmbiguousTimestamp, TimeZone};
use playbook::base::timestamp::{MINUTE_MS, Timestamp};
use playbook::contact_rules::{CalendarUnit, QuietHours};

/// First moment of the calendar unit around `at`, and first moment of the next.
pub fn calendar_window(unit: CalendarUnit, at: Timestamp, zone: &TimeZone) -> (Timestamp, Timestamp) {
    let today = zone.to_datetime(at.to_jiff()).date();
    let (first, length) = match unit {
        CalendarUnit::Day => (today, 1.day()),
        CalendarUnit::Week => {
            let since_monday = today.weekday().since(Weekday::Monday);
            (add_days(today, -i64::from(since_monday)), 7.days())
        }
        CalendarUnit::Month => (today.first_of_month(), 1.month()),
        CalendarUnit::Quarter => {
            let month = (today.month() - 1) / 3 * 3 + 1;
            (Date::new(today.year(), month, 1).unwrap_or(today), 3.months())
        }
    };
    (midnight(first, zone), midnight(first.saturating_add(length), zone))
}

/// The first moments of the calendar units after the one around `at`.
pub fn next_calendar_windows(
    unit: CalendarUnit,
    at: Timestamp,
    zone: &TimeZone,
) -> impl Iterator<Item = Timestamp> {
    let next = move |at: &Timestamp| Some(calendar_window(unit, *at, zone).1).filter(|next| next > at);
    std::iter::successors(next(&at), next)
}

/// Limits the lookahead to about a week of consecutive quiet periods.
const CONSECUTIVE_PERIODS_MAX: usize = 14;

/// When the quiet time around `at` ends; `None` when `at` is not quiet.
///
/// Adjacent or overlapping quiet periods are merged. When clocks go back, a repeated quiet hour is quiet both times.
pub fn quiet_until(hours: &QuietHours, at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    end_of_consecutive_periods(at, |at| quiet_end_around(hours, at, zone))
}

/// Like [`quiet_until`] for several rules combined, so that a weekend and the following night form one period.
pub fn quiet_until_all(hours: &[&QuietHours], at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    end_of_consecutive_periods(at, |at| hours.iter().filter_map(|rule| quiet_until(rule, at, zone)).max())
}

fn end_of_consecutive_periods(
    at: Timestamp,
    period_end: impl Fn(Timestamp) -> Option<Timestamp>,
) -> Option<Timestamp> {
    let mut end = period_end(at)?;
    for _ in 0..CONSECUTIVE_PERIODS_MAX {
        match period_end(end) {
            Some(next) if next > end => end = next,
            _ => break,
        }
    }
    Some(end)
}

/// When the next quiet time begins, if it does within a day or two.
pub fn next_quiet_start(hours: &QuietHours, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    let today = zone.to_datetime(after.to_jiff()).date();
    // Holidays begin at midnight.
    let minutes = hours.local.iter().map(|(from, _)| *from).chain([0]);
    let starts = minutes
        .flat_map(|minute| (0..=2).map(move |days| first_instant(add_days(today, days), minute, zone)));
    starts.filter(|start| *start > after && quiet_end_around(hours, *start, zone).is_some()).min()
}

fn quiet_end_around(hours: &QuietHours, at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    let today = zone.to_datetime(at.to_jiff()).date();
    if hours.holidays.contains(&today) {
        return Some(midnight(add_days(today, 1), zone));
    }
    let mut end: Option<Timestamp> = None;
    for start_date in [add_days(today, -1), today] {
        let weekday = start_date.weekday().to_monday_zero_offset() as u8;
        if !hours.days.is_empty() && !hours.days.contains(&weekday) {
            continue;
        }
        for (from, to) in &hours.local {
            let end_date = if to > from { start_date } else { add_days(start_date, 1) };
            let from = first_instant(start_date, *from, zone);
            let to = last_instant(end_date, *to, zone);
            if from <= at && at < to {
                end = Some(end.map_or(to, |latest| latest.max(to)));
            }
        }
    }
    end
}

pub(crate) fn add_days(date: Date, days: i64) -> Date {
    date.saturating_add(days.days())
}

fn midnight(date: Date, zone: &TimeZone) -> Timestamp {
    first_instant(date, 0, zone)
}

/// The first occurrence of a local time, or the end of the gap if a clock change skips it.
pub(crate) fn first_instant(date: Date, minute_of_day: u16, zone: &TimeZone) -> Timestamp {
    let ambiguous = zone.to_ambiguous_timestamp(local_datetime(date, minute_of_day));
    let at = match ambiguous.offset() {
        AmbiguousOffset::Gap { .. } => after_gap(ambiguous, zone),
        AmbiguousOffset::Unambiguous { .. } | AmbiguousOffset::Fold { .. } => ambiguous.earlier().ok(),
    };
    at.map_or_else(|| saturated_timestamp(date), Timestamp::from)
}

/// The instant after which the local clock never again shows an earlier time of that day. Differs from [`first_instant`] only within a
/// repeated hour.
fn last_instant(date: Date, minute_of_day: u16, zone: &TimeZone) -> Timestamp {
    let minute_before = local_datetime(date, minute_of_day).saturating_sub(1.minute());
    let ambiguous = zone.to_ambiguous_timestamp(minute_before);
    match ambiguous.offset() {
        AmbiguousOffset::Gap { .. } => after_gap(ambiguous, zone).map(Timestamp::from),
        AmbiguousOffset::Unambiguous { .. } | AmbiguousOffset::Fold { .. } => {
            ambiguous.later().ok().map(|at| Timestamp::from(at).plus_ms(MINUTE_MS))
        }
    }
    .unwrap_or_else(|| saturated_timestamp(date))
}

/// The moment at which clocks jump over a local time.
fn after_gap(skipped: AmbiguousTimestamp, zone: &TimeZone) -> Option<jiff::Timestamp> {
    let before_jump = skipped.earlier().ok()?;
    zone.following(before_jump).next().map(|jump| jump.timestamp())
}

fn local_datetime(date: Date, minute_of_day: u16) -> DateTime {
    let hour = (minute_of_day / 60) as i8;
    let minute = (minute_of_day % 60) as i8;
    match hour {
        24.. => DateTime::from_parts(add_days(date, 1), Time::midnight()),
        _ => date.at(hour, minute, 0, 0),
    }
}

/// The saturated timestamp for a date outside the representable range.
fn saturated_timestamp(date: Date) -> Timestamp {
    Timestamp::from_ms(if date.year() < 1970 { i64::MIN } else { i64::MAX })
}

#[cfg(test)]
mod tests;
