//! Days, weeks, months and nights in zones that change their clocks by an hour, by half an hour, or not at all.

use super::*;
use playbook::contact_rules::OnQuiet;
use playbook::rules::Scope;
use playbook::{Dictionary, Rule};

fn zone(name: &str) -> TimeZone {
    TimeZone::get(name).expect("a zone")
}

fn at(text: &str) -> Timestamp {
    Timestamp::parse(text).expect("a time")
}

#[test]
fn a_window_begins_and_ends_at_local_midnight() {
    let check = |unit, name: &str, now: &str, from: &str, to: &str| {
        assert_eq!(calendar_window(unit, at(now), &zone(name)), (at(from), at(to)), "{name} {now}");
    };
    use CalendarUnit::{Day, Month, Quarter, Week};
    let berlin = "Europe/Berlin";
    check(Month, berlin, "2026-03-31T21:59:59Z", "2026-02-28T23:00:00Z", "2026-03-31T22:00:00Z");
    check(Month, berlin, "2026-03-31T22:00:00Z", "2026-03-31T22:00:00Z", "2026-04-30T22:00:00Z");
    check(Month, "Asia/Kolkata", "2026-02-28T18:29:59Z", "2026-01-31T18:30:00Z", "2026-02-28T18:30:00Z");
    check(Month, "UTC", "2024-02-29T12:00:00Z", "2024-02-01T00:00:00Z", "2024-03-01T00:00:00Z");
    check(Day, berlin, "2026-03-29T12:00:00Z", "2026-03-28T23:00:00Z", "2026-03-29T22:00:00Z");
    check(Day, berlin, "2026-10-25T12:00:00Z", "2026-10-24T22:00:00Z", "2026-10-25T23:00:00Z");
    check(Week, "UTC", "2026-11-22T12:00:00Z", "2026-11-16T00:00:00Z", "2026-11-23T00:00:00Z");
    check(Quarter, "UTC", "2026-11-22T12:00:00Z", "2026-10-01T00:00:00Z", "2027-01-01T00:00:00Z");
    // Midnight does not exist on this day in Santiago: the day begins at one o'clock.
    check(Day, "America/Santiago", "2026-09-06T12:00:00Z", "2026-09-06T04:00:00Z", "2026-09-07T03:00:00Z");
}

#[test]
fn quiet_hours_end_when_the_local_morning_comes() {
    let check = |hours: &QuietHours, now: &str, expected: Option<&str>| {
        assert_eq!(quiet_until(hours, at(now), &zone("Europe/Berlin")), expected.map(at), "{now}");
    };
    let night = quiet(&[(21 * 60, 8 * 60)], &[], &[]);
    check(&night, "2026-11-22T19:59:59Z", None);
    check(&night, "2026-11-22T20:00:00Z", Some("2026-11-23T07:00:00Z"));
    check(&night, "2026-11-23T06:59:59Z", Some("2026-11-23T07:00:00Z"));
    check(&night, "2026-11-23T07:00:00Z", None);
    let clocks_change = "2026-03-29T06:00:00Z";
    check(&night, "2026-03-28T23:30:00Z", Some(clocks_change));
    let sundays = quiet(&[(0, 24 * 60)], &[6], &[]);
    check(&sundays, "2026-11-22T12:00:00Z", Some("2026-11-22T23:00:00Z"));
    check(&sundays, "2026-11-23T12:00:00Z", None);
    let christmas = Date::new(2026, 12, 25).expect("a date");
    let holiday = quiet(&[(21 * 60, 8 * 60)], &[], &[christmas]);
    check(&holiday, "2026-12-25T12:00:00Z", Some("2026-12-26T07:00:00Z"));
}

/// Zones of every habit: offsets of quarters of an hour, summer times of a whole and a half hour, in both halves of the
/// globe, at midnight and in the night, days that begin a day before everybody else's.
const ZONES: [&str; 14] = [
    "Europe/Berlin",
    "America/New_York",
    "America/St_Johns",
    "America/Santiago",
    "America/Havana",
    "Africa/Cairo",
    "Asia/Beirut",
    "Asia/Kathmandu",
    "Asia/Kolkata",
    "Australia/Lord_Howe",
    "Pacific/Chatham",
    "Pacific/Kiritimati",
    "Pacific/Pago_Pago",
    "UTC",
];

/// What clocks call the day, week, month or quarter at a moment.
fn name(unit: CalendarUnit, at: Timestamp, zone: &TimeZone) -> String {
    let date = zone.to_datetime(at.to_jiff()).date();
    match unit {
        CalendarUnit::Day => date.to_string(),
        CalendarUnit::Week => format!("{:?}", (date.iso_week_date().year(), date.iso_week_date().week())),
        CalendarUnit::Month => format!("{}-{}", date.year(), date.month()),
        CalendarUnit::Quarter => format!("{}-{}", date.year(), (date.month() + 2) / 3),
    }
}

#[test]
fn a_month_ends_at_the_midnight_of_every_zone_february_29_included() {
    let check = |name: &str, now: &str, from: &str, to: &str| {
        let found = calendar_window(CalendarUnit::Month, at(now), &zone(name));
        assert_eq!(found, (at(from), at(to)), "{name} {now}");
    };
    check("Asia/Kathmandu", "2028-02-29T18:14:59Z", "2028-01-31T18:15:00Z", "2028-02-29T18:15:00Z");
    check("Asia/Kathmandu", "2028-02-29T18:15:00Z", "2028-02-29T18:15:00Z", "2028-03-31T18:15:00Z");
    check("Pacific/Kiritimati", "2027-02-28T09:59:59Z", "2027-01-31T10:00:00Z", "2027-02-28T10:00:00Z");
    check("Pacific/Pago_Pago", "2027-03-01T10:59:59Z", "2027-02-01T11:00:00Z", "2027-03-01T11:00:00Z");
    // Lord Howe leaves summer time, half an hour of it, on the first Sunday of April.
    check("Australia/Lord_Howe", "2027-04-10T00:00:00Z", "2027-03-31T13:00:00Z", "2027-04-30T13:30:00Z");
    // The Chatham Islands go into summer time on the last Sunday of September.
    check("Pacific/Chatham", "2026-09-30T10:14:59Z", "2026-08-31T11:15:00Z", "2026-09-30T10:15:00Z");
}

#[test]
fn window_spans_one_local_day_week_month_or_quarter() {
    let units = [CalendarUnit::Day, CalendarUnit::Week, CalendarUnit::Month, CalendarUnit::Quarter];
    for zone in ZONES.map(zone) {
        // Every 37 hours of four years, a leap year among them: all hours of the day, all days of a change of clocks nearby.
        let mut now = at("2026-01-01T00:00:00Z");
        while now < at("2030-01-01T00:00:00Z") {
            for unit in units {
                let (from, to) = calendar_window(unit, now, &zone);
                let called = |at| name(unit, at, &zone);
                let inside = [from, now, to.plus_ms(-1)].map(called);
                assert!(from <= now && now < to, "{now} is in {from} to {to}");
                assert!(inside.iter().all(|period| *period == inside[1]), "{inside:?} at {now} in {zone:?}");
                assert!(
                    called(from.plus_ms(-1)) != inside[1] && called(to) != inside[1],
                    "{now} in {zone:?}"
                );
            }
            now = now.plus_ms(37 * 60 * MINUTE_MS);
        }
    }
}

fn quiet(local: &[(u16, u16)], days: &[u8], holidays: &[Date]) -> QuietHours {
    QuietHours {
        matches: Rule::compile("true", &Scope::new(&Dictionary::default())).expect("a rule"),
        local: local.to_vec(),
        days: days.to_vec(),
        holidays: holidays.to_vec(),
        on_hit: OnQuiet::Defer,
        expire_ms: 0,
    }
}

#[test]
fn quiet_hours_follow_the_clock_when_it_goes_back_and_when_it_goes_forward() {
    let check = |name: &str, local: (u16, u16), now: &str, expected: Option<&str>| {
        let found = quiet_until(&quiet(&[local], &[], &[]), at(now), &zone(name));
        assert_eq!(found, expected.map(at), "{name} {local:?} {now}");
    };
    let berlin = "Europe/Berlin";
    let howe = "Australia/Lord_Howe";
    // 25 October 2026: three o'clock becomes two o'clock again. The night is an hour longer.
    let night = (21 * 60, 8 * 60);
    check(berlin, night, "2026-10-24T19:00:00Z", Some("2026-10-25T07:00:00Z"));
    check(berlin, night, "2026-10-25T06:59:59Z", Some("2026-10-25T07:00:00Z"));
    // Half past two comes twice: it is quiet until the second one.
    let until_half_past_two = (22 * 60, 2 * 60 + 30);
    check(berlin, until_half_past_two, "2026-10-25T00:15:00Z", Some("2026-10-25T01:30:00Z"));
    check(berlin, until_half_past_two, "2026-10-25T01:15:00Z", Some("2026-10-25T01:30:00Z"));
    check(berlin, until_half_past_two, "2026-10-25T01:30:00Z", None);
    // It begins with the first half past two and is not over while it is half past two again.
    let from_half_past_two = (2 * 60 + 30, 6 * 60);
    check(berlin, from_half_past_two, "2026-10-25T00:29:59Z", None);
    check(berlin, from_half_past_two, "2026-10-25T00:30:00Z", Some("2026-10-25T05:00:00Z"));
    check(berlin, from_half_past_two, "2026-10-25T01:10:00Z", Some("2026-10-25T05:00:00Z"));
    // Two and three o'clock come once each: before and behind what comes twice.
    check(berlin, (22 * 60, 2 * 60), "2026-10-24T23:59:59Z", Some("2026-10-25T00:00:00Z"));
    check(berlin, (22 * 60, 3 * 60), "2026-10-25T01:59:59Z", Some("2026-10-25T02:00:00Z"));
    // 29 March 2026: two o'clock is three o'clock, there is no half past two.
    check(berlin, until_half_past_two, "2026-03-29T00:59:59Z", Some("2026-03-29T01:00:00Z"));
    check(berlin, until_half_past_two, "2026-03-29T01:00:00Z", None);
    check(berlin, from_half_past_two, "2026-03-29T00:59:59Z", None);
    check(berlin, from_half_past_two, "2026-03-29T01:00:00Z", Some("2026-03-29T04:00:00Z"));
    // In Lord Howe two o'clock becomes half past one, and in October half past two.
    check(howe, (22 * 60, 60 + 45), "2027-04-03T14:50:00Z", Some("2027-04-03T15:15:00Z"));
    check(howe, (22 * 60, 60 + 45), "2027-04-03T15:15:00Z", None);
    check(howe, (22 * 60, 2 * 60 + 15), "2026-10-03T15:29:59Z", Some("2026-10-03T15:30:00Z"));
    // In Santiago the day ends with its last hour twice.
    check("America/Santiago", (20 * 60, 23 * 60 + 30), "2026-04-05T02:45:00Z", Some("2026-04-05T03:30:00Z"));
    check("Asia/Kathmandu", night, "2026-11-10T15:14:59Z", None);
    check("Asia/Kathmandu", night, "2026-11-10T15:15:00Z", Some("2026-11-11T02:15:00Z"));
}

/// Slow and obvious: whether clocks show a quiet time, and whether they show the same time once more, or did already.
fn shown(hours: &QuietHours, at: Timestamp, zone: &TimeZone) -> (bool, bool) {
    let local = zone.to_datetime(at.to_jiff());
    let minute = local.hour() as u16 * 60 + local.minute() as u16;
    let on = |date: Date| {
        hours.days.is_empty() || hours.days.contains(&(date.weekday().to_monday_zero_offset() as u8))
    };
    let today = local.date();
    let yesterday = local.date().yesterday().expect("a day");
    let inside = |(from, to): &(u16, u16)| {
        if to > from {
            on(today) && (*from..*to).contains(&minute)
        } else {
            (on(today) && minute >= *from) || (on(yesterday) && minute < *to)
        }
    };
    let is_quiet = hours.holidays.contains(&today) || hours.local.iter().any(inside);
    (is_quiet, zone.to_ambiguous_timestamp(local).is_ambiguous())
}

/// Checks `until` against the local clock on the days around every offset change.
fn follows_the_clock(
    until: fn(&QuietHours, Timestamp, &TimeZone) -> Option<Timestamp>,
) -> Result<(), String> {
    let wednesday = Date::new(2026, 10, 28).expect("a date");
    let all = [
        quiet(&[(21 * 60, 8 * 60)], &[], &[]),
        quiet(&[(0, 60 + 30), (23 * 60 + 30, 24 * 60)], &[], &[wednesday]),
        quiet(&[(60 + 45, 2 * 60 + 15)], &[5, 6], &[]),
        quiet(&[(23 * 60 + 15, 45), (2 * 60, 3 * 60)], &[], &[]),
    ];
    for zone in ZONES.map(zone) {
        let first = at("2026-09-01T00:00:00Z");
        let last = at("2027-09-01T00:00:00Z");
        let changes: Vec<_> = zone
            .following(first.to_jiff())
            .map(|transition| Timestamp::from(transition.timestamp()))
            .take_while(|at| *at < last)
            .collect();
        for change in changes.into_iter().chain([at("2026-10-28T12:00:00Z")]) {
            for step in -40..=40 {
                let now = change.plus_ms(step * 15 * MINUTE_MS);
                for hours in &all {
                    let end = until(hours, now, &zone);
                    let (is_quiet, is_double) = shown(hours, now, &zone);
                    let describe = || format!("{now} in {zone:?} with {:?}: until {end:?}", hours.local);
                    if is_quiet != end.is_some() && !(is_double && end.is_some()) {
                        return Err(describe());
                    }
                    let Some(end) = end else { continue };
                    let between = until(hours, end.plus_ms(-1), &zone);
                    if end <= now
                        || until(hours, end, &zone).is_some()
                        || between != Some(end)
                        || shown(hours, end, &zone).0
                    {
                        return Err(describe());
                    }
                }
            }
        }
    }
    Ok(())
}

#[test]
fn it_is_quiet_exactly_while_clocks_show_a_quiet_time_in_every_zone() {
    assert_eq!(follows_the_clock(quiet_until), Ok(()));
}

#[test]
fn check_detects_quiet_hours_that_ignore_offset_changes() {
    fn naive_quiet_end(hours: &QuietHours, at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let fixed = jiff::tz::TimeZone::fixed(zone.to_offset(at.to_jiff()));
        quiet_until(hours, at, &fixed)
    }
    assert!(follows_the_clock(naive_quiet_end).is_err());
}
