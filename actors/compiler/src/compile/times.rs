//! Dates, zones and times of day.

use super::contact_match::contact_match;
use super::context::{CompileContext, optional};
use super::sites::Site;
use crate::source::{Located, Source, Text};
use crate::text::DiagnosticSink;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS, Timestamp};
use playbook::contact_rules::{OnQuiet, QuietHours};
use playbook::offer::BestHour;

/// Whether a date stands for the start or the end of its day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DayBound {
    /// The start of the day.
    Start,
    /// The start of the next day, so that an end date is inclusive.
    End,
}

/// Parses a time with an offset, or a date in the tenant's zone.
pub fn parse_time(
    text: &Text,
    bound: DayBound,
    zone: &TimeZone,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Timestamp> {
    let timestamp = cx.timestamp(&text.value, text.at).or_else(|| day_bound(&text.value, bound, zone));
    if timestamp.is_none() {
        let message = format!("{label}: {} is not a date", text.value);
        cx.error(text.at, message, "write 2026-01-31 or 2026-01-31T12:00:00Z");
    }
    timestamp
}

fn day_bound(text: &str, bound: DayBound, zone: &TimeZone) -> Option<Timestamp> {
    let date = plain_date(text)?;
    let date = match bound {
        DayBound::Start => date,
        DayBound::End => date.tomorrow().ok()?,
    };
    Some(Timestamp::from(date.to_zoned_datetime(zone.clone()).ok()?.timestamp()))
}

/// Parses exactly the format `2026-01-31`.
fn plain_date(text: &str) -> Option<Date> {
    let is_well_formed = text.len() == 10 && text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
    if is_well_formed { text.parse().ok() } else { None }
}

/// The longest duration: 100 years.
const DURATION_MS_MAX: i64 = 36_525 * DAY_MS;

/// Parses a duration into milliseconds: `30d`, `12h`, `15m`, `60s`, `2w`.
pub fn duration(text: &Text, label: &str, diagnostics: &mut DiagnosticSink) -> Option<i64> {
    let ms = duration_ms(&text.value);
    if ms.is_none() {
        let message = format!("{label}: {} is not a duration", text.value);
        diagnostics.error(text.at, message, "write a number and s, m, h, d or w, such as 30d");
    }
    ms
}

/// Like [`duration`], but without reporting an error.
pub fn duration_ms(text: &str) -> Option<i64> {
    let text = text.trim();
    let unit_at = text.len() - text.chars().next_back()?.len_utf8();
    let (count, unit) = text.split_at(unit_at);
    let unit_ms = match unit {
        "s" => 1000,
        "m" => MINUTE_MS,
        "h" => HOUR_MS,
        "d" => DAY_MS,
        "w" => 7 * DAY_MS,
        _ => return None,
    };
    if !count.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let ms = count.parse::<i64>().ok()?.checked_mul(unit_ms)?;
    (1..=DURATION_MS_MAX).contains(&ms).then_some(ms)
}

/// Default maximum wait of a deferred contact: 24 hours, the lifetime of a contact.
const QUIET_EXPIRE_MS: i64 = DAY_MS;

/// Compiles `quiet_hours`.
pub fn quiet_hours(source: &Source, cx: &mut CompileContext<'_>) -> Vec<QuietHours> {
    let label = "quiet hours";
    let mut compiled = Vec::new();
    for raw in &source.quiet_hours {
        let matches = contact_match(&raw.matches, label, cx);
        let local: Vec<(u16, u16)> = raw.local.iter().filter_map(|text| span(text, label, cx)).collect();
        let days = raw.days.iter().filter_map(|text| cx.keyword(text, label, &DAYS)).collect();
        let holidays: Vec<Date> = raw.holidays.iter().filter_map(|text| date(text, label, cx)).collect();
        let on_hit =
            raw.on_hit.as_ref().map_or(Some(OnQuiet::Defer), |text| cx.keyword(text, label, &ON_HIT));
        let expire = raw.expire.as_ref().and_then(|expire| cx.duration(expire, label));
        let expire_ms = expire.unwrap_or(QUIET_EXPIRE_MS);
        if raw.local.is_empty() && raw.holidays.is_empty() {
            let fix = "add local: [\"21:00-08:00\"] or holidays";
            cx.error(raw.matches.at, "quiet hours specify no time", fix);
        }
        if let (Some(matches), Some(on_hit)) = (matches, on_hit) {
            compiled.push(QuietHours { matches, local, days, holidays, on_hit, expire_ms });
        }
    }
    compiled
}

/// Default number of observations needed to choose a customer's best hour.
const OBSERVATIONS_DEFAULT: i64 = 5;
/// Limited by the capacity of a customer's counters.
const OBSERVATIONS_MAX: i64 = 200;

/// Compiles `best_hour`, the send-time optimisation.
pub fn best_hour(source: &Source, cx: &mut CompileContext<'_>) -> Option<BestHour> {
    let raw = source.best_hour.as_ref()?;
    let label = "best_hour";
    let matches = cx.rule(&raw.matches, Site::Contact, label);
    let within_ms = optional(&raw.within, |text| cx.duration(text, label))?.unwrap_or(DAY_MS);
    if let Some(text) = raw.within.as_ref().filter(|_| within_ms > DAY_MS) {
        cx.error(text.at, format!("{label}: within is too long"), "give at most 24h");
    }
    let mut bounded = |setting: &Option<Located<i64>>, name: &str, max: i64| {
        let setting = setting.as_ref()?;
        cx.check_range(setting, 0, max, format_args!("{label}: {name}"));
        Some(setting.value.clamp(0, max))
    };
    let observations_min =
        bounded(&raw.looks_min, "looks_min", OBSERVATIONS_MAX).unwrap_or(OBSERVATIONS_DEFAULT);
    let otherwise = bounded(&raw.otherwise, "otherwise", 23);
    Some(BestHour {
        matches: matches?,
        observations_min: observations_min.unsigned_abs() as u32,
        within_ms,
        otherwise: otherwise.map(|hour| hour.unsigned_abs() as u8),
    })
}

const ON_HIT: [(&str, OnQuiet); 3] =
    [("defer", OnQuiet::Defer), ("drop", OnQuiet::Drop), ("switch_channel", OnQuiet::SwitchChannel)];

/// Weekdays as playbooks name them.
pub const DAYS: [(&str, u8); 7] =
    [("mon", 0), ("tue", 1), ("wed", 2), ("thu", 3), ("fri", 4), ("sat", 5), ("sun", 6)];

/// Parses a time range such as `21:00-08:00` into minutes after midnight.
pub fn span(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<(u16, u16)> {
    let minutes = span_minutes(&text.value);
    if minutes.is_none() {
        let message = format!("{label}: `{}` is not a time of day", text.value);
        cx.error(text.at, message, "write \"21:00-08:00\", with two different times");
    }
    minutes
}

/// Like [`span`], but without reporting an error.
pub fn span_minutes(text: &str) -> Option<(u16, u16)> {
    let (from, to) = text.split_once('-')?;
    let from = minute_of_day(from)?;
    let to = minute_of_day(to)?;
    (from != to).then_some((from, to))
}

/// `24:00` is the end of a day.
pub(super) fn minute_of_day(text: &str) -> Option<u16> {
    let (hour, minute) = text.trim().split_once(':')?;
    if hour.len() != 2
        || minute.len() != 2
        || !(hour.bytes().chain(minute.bytes())).all(|b| b.is_ascii_digit())
    {
        return None;
    }
    let hour: u16 = hour.parse().ok()?;
    let minute: u16 = minute.parse().ok()?;
    let minutes = hour * 60 + minute;
    (minute < 60 && minutes <= 24 * 60).then_some(minutes)
}

/// A local date: `2026-12-25`.
pub fn date(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<Date> {
    let date = plain_date(&text.value);
    if date.is_none() {
        cx.error(text.at, format!("{label}: {} is not a date", text.value), "write 2026-12-25");
    }
    date
}

/// The value of a key `daily`.
pub(crate) fn daily_minute(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<u16> {
    let minute = minute_of_day(&text.value).filter(|minute| *minute < 24 * 60);
    if minute.is_none() {
        cx.error(text.at, format!("{label}: daily is {}", text.value), "write a time from 00:00 to 23:59");
    }
    minute
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_one_number_and_one_unit() {
        let check = |text: &str, expected: Option<i64>| assert_eq!(duration_ms(text), expected, "{text}");
        check("30d", Some(30 * DAY_MS));
        check("12h", Some(12 * HOUR_MS));
        check("15m", Some(15 * MINUTE_MS));
        check("60s", Some(60_000));
        check("2w", Some(14 * DAY_MS));
        for bad in ["", "d", "30", "30 d", "-1d", "0d", "1.5h", "1y", "99999999999999999999d", "40000d", "3ä"]
        {
            check(bad, None);
        }
    }

    #[test]
    fn times_of_day_are_exact() {
        let check =
            |text: &str, expected: Option<(u16, u16)>| assert_eq!(span_minutes(text), expected, "{text}");
        check("21:00-08:00", Some((1260, 480)));
        check("00:00-24:00", Some((0, 1440)));
        for bad in
            ["", "21-8", "21:00", "25:00-08:00", "21:60-08:00", "08:00-08:00", "24:01-08:00", "2100-0800"]
        {
            check(bad, None);
        }
    }

    #[test]
    fn an_end_date_is_inclusive_in_the_tenants_zone() {
        let berlin = TimeZone::get("Europe/Berlin").unwrap();
        let check = |text: &str, bound: DayBound, expected: Option<&str>| {
            let found = day_bound(text, bound, &berlin).map(|at| at.to_string());
            assert_eq!(found.as_deref(), expected, "{text}");
        };
        check("2026-01-01", DayBound::Start, Some("2025-12-31T23:00:00Z"));
        check("2026-12-27", DayBound::End, Some("2026-12-27T23:00:00Z"));
        check("2026-03-28", DayBound::End, Some("2026-03-28T23:00:00Z"));
        check("2026-03-29", DayBound::End, Some("2026-03-29T22:00:00Z"));
        check("2026-02-30", DayBound::Start, None);
        check("soon", DayBound::Start, None);
    }
}
