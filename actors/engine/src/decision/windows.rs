//! Local calendars: the day, week, month or quarter around a moment, and quiet hours, in a zone.
//!
//! Zones come with the program, so that a decision replays alike on every machine.

use jiff::civil::{Date, DateTime, Time, Weekday};
use jiff::tz::{AmbiguousOffset, AmbiguousTimestamp, TimeZone};
use jiff::{Span, ToSpan};
use playbook::base::timestamp::{MINUTE_MS, Timestamp};
use playbook::contact_rules::{CalendarUnit, QuietHours};

/// First moment of the calendar unit around `at`, and first moment of the next.
pub fn calendar_window(unit: CalendarUnit, at: Timestamp, zone: &TimeZone) -> (Timestamp, Timestamp) {
    let today = zone.to_datetime(at.to_jiff()).date();
    let (first, length) = match unit {
        CalendarUnit::Day => (today, 1.day()),
        CalendarUnit::Week => {
            let since_monday = today.weekday().since(Weekday::Monday);
            (later(today, -i64::from(since_monday)), 7.days())
        }
        CalendarUnit::Month => (today.first_of_month(), 1.month()),
        CalendarUnit::Quarter => {
            let month = (today.month() - 1) / 3 * 3 + 1;
            (Date::new(today.year(), month, 1).unwrap_or(today), 3.months())
        }
    };
    (midnight(first, zone), midnight(plus(first, length), zone))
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

/// A week of quiet stretches one after the other is as far as anybody looks ahead.
const STRETCHES_MAX: usize = 14;

/// When the quiet time around `at` ends; `None` when `at` is not quiet.
///
/// Quiet times that touch or overlap are one. Where clocks go back it stays quiet until they have shown a quiet time for the
/// last time: an hour that comes twice is quiet twice.
pub fn quiet_until(hours: &QuietHours, at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    let mut end = quiet_end_around(hours, at, zone)?;
    for _ in 0..STRETCHES_MAX {
        match quiet_end_around(hours, end, zone) {
            Some(next) if next > end => end = next,
            _ => break,
        }
    }
    Some(end)
}

/// When the quiet time that several hours make together ends: the weekend's and the night's behind it are one.
pub fn quiet_until_all(hours: &[&QuietHours], at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    let longest = |at| hours.iter().filter_map(|one| quiet_until(one, at, zone)).max();
    let mut end = longest(at)?;
    for _ in 0..STRETCHES_MAX {
        match longest(end) {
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
    let starts = minutes.flat_map(|minute| (0..=2).map(move |days| moment(later(today, days), minute, zone)));
    starts.filter(|start| *start > after && quiet_end_around(hours, *start, zone).is_some()).min()
}

fn quiet_end_around(hours: &QuietHours, at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    let today = zone.to_datetime(at.to_jiff()).date();
    if hours.holidays.contains(&today) {
        return Some(midnight(later(today, 1), zone));
    }
    let mut end: Option<Timestamp> = None;
    for begins in [later(today, -1), today] {
        let weekday = begins.weekday().to_monday_zero_offset() as u8;
        if !hours.days.is_empty() && !hours.days.contains(&weekday) {
            continue;
        }
        for (from, to) in &hours.local {
            let ends = if to > from { begins } else { later(begins, 1) };
            let (from, to) = (moment(begins, *from, zone), last_moment(ends, *to, zone));
            if from <= at && at < to {
                end = Some(end.map_or(to, |known| known.max(to)));
            }
        }
    }
    end
}

/// The date some days later, or earlier.
pub(super) fn later(date: Date, days: i64) -> Date {
    plus(date, days.days())
}

fn plus(date: Date, span: Span) -> Date {
    date.saturating_add(span)
}

fn midnight(date: Date, zone: &TimeZone) -> Timestamp {
    moment(date, 0, zone)
}

/// The first moment at which clocks show a local time; of one that a change of clocks skips, the first after the gap.
pub(super) fn moment(date: Date, minute_of_day: u16, zone: &TimeZone) -> Timestamp {
    let found = zone.to_ambiguous_timestamp(local(date, minute_of_day));
    let at = match found.offset() {
        AmbiguousOffset::Gap { .. } => after_gap(found, zone),
        AmbiguousOffset::Unambiguous { .. } | AmbiguousOffset::Fold { .. } => found.earlier().ok(),
    };
    at.map_or_else(|| end_of_time(date), Timestamp::from)
}

/// The moment after which clocks show no time of that day before a local one any more. It differs from [`moment`] within an
/// hour that comes twice.
fn last_moment(date: Date, minute_of_day: u16, zone: &TimeZone) -> Timestamp {
    let minute_before = local(date, minute_of_day).saturating_sub(1.minute());
    let found = zone.to_ambiguous_timestamp(minute_before);
    match found.offset() {
        AmbiguousOffset::Gap { .. } => after_gap(found, zone).map(Timestamp::from),
        AmbiguousOffset::Unambiguous { .. } | AmbiguousOffset::Fold { .. } => {
            found.later().ok().map(|at| Timestamp::from(at).plus_ms(MINUTE_MS))
        }
    }
    .unwrap_or_else(|| end_of_time(date))
}

/// The moment at which clocks jump over a local time.
fn after_gap(skipped: AmbiguousTimestamp, zone: &TimeZone) -> Option<jiff::Timestamp> {
    let before_jump = skipped.earlier().ok()?;
    zone.following(before_jump).next().map(|jump| jump.timestamp())
}

fn local(date: Date, minute_of_day: u16) -> DateTime {
    let (hour, minute) = ((minute_of_day / 60) as i8, (minute_of_day % 60) as i8);
    match hour {
        24.. => DateTime::from_parts(later(date, 1), Time::midnight()),
        _ => date.at(hour, minute, 0, 0),
    }
}

/// For dates at the ends of the calendar, which no moment can show.
fn end_of_time(date: Date) -> Timestamp {
    Timestamp::from_ms(if date.year() < 1970 { i64::MIN } else { i64::MAX })
}

#[cfg(test)]
mod tests;
