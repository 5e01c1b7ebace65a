//! Calendar windows and quiet hours in local time: fractional offsets, half-hour daylight saving, zones at the date line, month
//! ends and leap days.

use crate::clearance::objections;
use crate::fixture::{Subject, at, playbook_with, request};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS, Timestamp};
use playbook::base::value::Value;
use proptest::prelude::*;
use proptest::sample::select;

/// Quiet hours are for telesales alone, so that caps are seen by themselves.
fn living_in(zone: &str, changes: &[(&str, &str)]) -> Subject {
    let mut ann = Subject::consenting(playbook_with(changes));
    ann.now = at("2026-01-01T00:00:00Z");
    ann.consent_all();
    ann.tag("zone", Value::Text(zone.into()));
    ann
}

const NO_NIGHT: (&str, &str) = ("c.purpose == 'marketing'\", local", "c.purpose == 'telesales'\", local");

/// Sends one contact, or returns when the next is possible.
fn send(subject: &mut Subject) -> Result<(), Option<Timestamp>> {
    let mut decision_request = request("sms", Direction::Outbound);
    decision_request.purpose = Some("marketing".into());
    let decision = subject.decide_with(decision_request);
    match decision.items.first().and_then(|item| item.contact_id.clone()) {
        Some(contact) => {
            subject.receipt(&contact, ResponseKind::Sent);
            Ok(())
        }
        None => Err(decision.next_free_at),
    }
}

#[test]
fn monthly_cap_resets_in_the_customers_time_zone() {
    let check = |zone: &str, last: &str, next_month: &str| {
        let mut ann = living_in(zone, &[NO_NIGHT]);
        ann.now = at(last).plus_ms(-4 * MINUTE_MS);
        for _ in 0..4 {
            assert_eq!(send(&mut ann), Ok(()), "{zone} {last}");
            ann.wait(MINUTE_MS);
        }
        assert_eq!((ann.now, send(&mut ann)), (at(last), Err(Some(at(next_month)))), "{zone}");
        ann.now = at(next_month).plus_ms(-1);
        assert_eq!(send(&mut ann), Err(Some(at(next_month))), "{zone}");
        ann.now = at(next_month);
        assert_eq!(send(&mut ann), Ok(()), "{zone}: a new month");
    };
    check("Asia/Kathmandu", "2028-02-29T12:00:00Z", "2028-02-29T18:15:00Z");
    check("Asia/Kathmandu", "2027-02-28T12:00:00Z", "2027-02-28T18:15:00Z");
    check("Australia/Lord_Howe", "2027-04-20T12:00:00Z", "2027-04-30T13:30:00Z");
    check("Australia/Lord_Howe", "2027-03-20T12:00:00Z", "2027-03-31T13:00:00Z");
    check("Pacific/Kiritimati", "2026-12-31T09:00:00Z", "2026-12-31T10:00:00Z");
    check("Pacific/Pago_Pago", "2027-01-01T09:00:00Z", "2027-01-01T11:00:00Z");
    check("Europe/Berlin", "2026-10-31T12:00:00Z", "2026-10-31T23:00:00Z");
    check("Europe/Berlin", "2026-03-31T12:00:00Z", "2026-03-31T22:00:00Z");
    // A zone that nobody knows is no zone: the tenant's counts.
    check("Mars/Olympus", "2026-06-30T12:00:00Z", "2026-06-30T22:00:00Z");
}

#[test]
fn a_week_begins_on_the_customers_monday_and_a_quarter_on_its_first_day() {
    let check = |window: &str, zone: &str, last: &str, next: &str| {
        let cap = format!("limit: 1, window: {{calendar: {window}}}");
        let mut ann = living_in(zone, &[NO_NIGHT, ("limit: 4, window: {calendar: month}", &cap)]);
        ann.now = at(last);
        assert_eq!(send(&mut ann), Ok(()), "{zone}");
        assert_eq!(send(&mut ann), Err(Some(at(next))), "{zone}");
    };
    check("week", "Asia/Kathmandu", "2026-11-22T18:00:00Z", "2026-11-22T18:15:00Z");
    check("week", "Pacific/Kiritimati", "2026-11-22T09:00:00Z", "2026-11-22T10:00:00Z");
    check("quarter", "Australia/Lord_Howe", "2026-08-01T00:00:00Z", "2026-09-30T13:30:00Z");
    check("quarter", "Australia/Lord_Howe", "2026-11-01T00:00:00Z", "2026-12-31T13:00:00Z");
    // The day on which clocks go back has 25 hours, and the one on which they go forward 23.
    check("day", "Europe/Berlin", "2026-10-24T22:00:00Z", "2026-10-25T23:00:00Z");
    check("day", "Europe/Berlin", "2026-03-28T23:00:00Z", "2026-03-29T22:00:00Z");
    check("day", "Australia/Lord_Howe", "2027-04-03T13:00:00Z", "2027-04-04T13:30:00Z");
}

#[test]
fn the_night_in_which_clocks_go_back_is_quiet_to_its_end_at_decision_and_at_dispatch() {
    let mut ann = living_in("Europe/Berlin", &[("21:00-08:00", "22:00-02:30")]);
    // Reserved in the evening before, by a playbook that knew no night.
    ann.now = at("2026-10-24T18:00:00Z");
    let mut decision_request = request("sms", Direction::Outbound);
    decision_request.purpose = Some("marketing".into());
    let contact = ann.decide_with(decision_request).items[0].contact_id.clone().expect("reserved");
    let second_half_past_two = at("2026-10-25T01:30:00Z");
    for (now, expected) in [
        ("2026-10-24T20:00:00Z", Some(second_half_past_two)),
        ("2026-10-25T00:29:00Z", Some(second_half_past_two)),
        // Half past two, for the first time: in an hour it is half past two again.
        ("2026-10-25T00:30:00Z", Some(second_half_past_two)),
        ("2026-10-25T01:29:59Z", Some(second_half_past_two)),
        ("2026-10-25T01:30:00Z", None),
    ] {
        ann.now = at(now);
        let until = objections(&mut ann, &contact).first().map(|objection| (objection.code, objection.until));
        assert_eq!(until, expected.map(|until| ("quiet_hours", Some(until))), "{now}");
        match expected {
            Some(until) => assert_eq!(send(&mut ann), Err(Some(until)), "{now}"),
            None => assert_eq!(send(&mut ann), Ok(()), "{now}"),
        }
    }
}

#[test]
fn the_night_in_which_clocks_go_forward_ends_where_its_last_hour_is_missing() {
    let check = |zone: &str, local: &str, last: &str, end: &str| {
        let mut ann = living_in(zone, &[("21:00-08:00", local)]);
        ann.now = at(last);
        assert_eq!(send(&mut ann), Err(Some(at(end))), "{zone}");
        ann.now = at(end);
        assert_eq!(send(&mut ann), Ok(()), "{zone}");
    };
    check("Europe/Berlin", "22:00-02:30", "2026-03-29T00:59:59Z", "2026-03-29T01:00:00Z");
    check("Europe/Berlin", "21:00-08:00", "2026-03-28T20:00:00Z", "2026-03-29T06:00:00Z");
    check("Australia/Lord_Howe", "22:00-02:15", "2026-10-03T15:00:00Z", "2026-10-03T15:30:00Z");
    check("Asia/Kathmandu", "21:00-08:00", "2026-10-03T15:15:00Z", "2026-10-04T02:15:00Z");
}

/// The month that a customer's clock shows.
fn month(at: Timestamp, zone: &str) -> (i16, i8) {
    let date = jiff::tz::TimeZone::get(zone).expect("a zone").to_datetime(at.to_jiff()).date();
    (date.year(), date.month())
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn no_month_of_any_zone_holds_a_fifth_contact(
            zone in select(vec!["Asia/Kathmandu", "Australia/Lord_Howe", "Pacific/Kiritimati", "Pacific/Chatham",
                                "America/Santiago", "Africa/Cairo", "Asia/Beirut", "America/St_Johns"]),
            year in 2026..2029i32,
            waits in proptest::collection::vec(1..9 * DAY_MS, 20..60),
        ) {
            let mut ann = living_in(zone, &[NO_NIGHT]);
            ann.now = at(&format!("{year}-01-20T00:00:00Z"));
            let mut sent = std::collections::BTreeMap::<(i16, i8), u32>::new();
            for wait in waits {
                ann.wait(wait % (3 * DAY_MS) + HOUR_MS / 7);
                let here = month(ann.now, zone);
                match send(&mut ann) {
                    Ok(()) => *sent.entry(here).or_default() += 1,
                    Err(next) => {
                        prop_assert_eq!(sent.get(&here), Some(&4), "{} was refused one at {}", zone, ann.now);
                        let next = next.expect("a month ends");
                        prop_assert_eq!((month(next.plus_ms(-1), zone), month(next, zone) == here), (here, false));
                    }
                }
                prop_assert!(sent.values().all(|count| *count <= 4), "{:?} in {}", sent, zone);
            }
        }
    }
}
