//! Location checks: the distance to an offer's place, and its opening hours.

use crate::decision::reasons::reason::ExclusionReason;
use crate::policy::windows::{add_days, first_instant};
use crate::profile::context::DecisionInputs;
use jiff::tz::TimeZone;
use playbook::extras::OpenHours;
use playbook::{Extras, RuleInputs, Timestamp};

/// Checks that the offer's place is within range and open.
///
/// # Errors
/// [`ExclusionReason::PlaceUnknown`], [`ExclusionReason::OutOfReach`] with the distance, [`ExclusionReason::Closed`] with the next opening.
pub fn check(extras: &Extras, inputs: &DecisionInputs<'_>) -> Result<(), ExclusionReason> {
    if let Some(place) = &extras.location {
        let (lat, lon) = customer_location(inputs).ok_or(ExclusionReason::PlaceUnknown)?;
        let distance_m = place.distance_m(lat, lon);
        if distance_m > place.within_m {
            return Err(ExclusionReason::OutOfReach { distance_m: distance_m.round() as u32 });
        }
    }
    let zone = extras.zone.as_ref().unwrap_or(&inputs.playbook.tenant.zone);
    if extras.hours.is_empty() || is_open(&extras.hours, inputs.now, zone) {
        Ok(())
    } else {
        Err(ExclusionReason::Closed { opens_at: opens_at(&extras.hours, inputs.now, zone) })
    }
}

/// Encodes which location-bound offers are reachable now, as part of the context fingerprint.
pub fn fingerprint_bytes<'a>(inputs: &'a DecisionInputs<'a>) -> impl Iterator<Item = u8> + 'a {
    let reachable = |ix: &&usize| {
        let offer = &inputs.playbook.offers[**ix];
        offer.extras.as_ref().is_some_and(|extras| check(extras, inputs).is_ok())
    };
    inputs
        .playbook
        .located_offers
        .iter()
        .filter(reachable)
        .flat_map(|ix| (*ix as u64 | 1 << 63).to_le_bytes())
}

/// The customer's latitude and longitude in degrees, from `context.place`.
fn customer_location(inputs: &DecisionInputs<'_>) -> Option<(f64, f64)> {
    let degrees =
        |path: &str, max: f64| inputs.context(path)?.as_number().filter(|degrees| degrees.abs() <= max);
    Some((degrees("place.lat", 90.0)?, degrees("place.lon", 180.0)?))
}

/// Whether `at` is within any of the opening hours.
pub fn is_open(hours: &[OpenHours], at: Timestamp, zone: &TimeZone) -> bool {
    open_intervals(hours, at, zone, -1..=0).any(|(from, to)| from <= at && at < to)
}

/// The next opening within nine days; `None` when there is none.
pub fn opens_at(hours: &[OpenHours], at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    open_intervals(hours, at, zone, 0..=9).map(|(from, _)| from).filter(|from| *from > at).min()
}

/// The opening intervals that start on `days`, given as offsets from the local date of `at`.
fn open_intervals<'a>(
    hours: &'a [OpenHours],
    at: Timestamp,
    zone: &'a TimeZone,
    days: std::ops::RangeInclusive<i64>,
) -> impl Iterator<Item = (Timestamp, Timestamp)> + 'a {
    let today = zone.to_datetime(at.to_jiff()).date();
    days.flat_map(move |offset| {
        let start_date = add_days(today, offset);
        let weekday = start_date.weekday().to_monday_zero_offset() as u8;
        let opens = move |hours: &&OpenHours| {
            (hours.days.is_empty() || hours.days.contains(&weekday)) && !hours.holidays.contains(&start_date)
        };
        hours.iter().filter(opens).flat_map(move |hours| {
            hours.local.iter().map(move |(from, to)| {
                let end_date = if to > from { start_date } else { add_days(start_date, 1) };
                (first_instant(start_date, *from, zone), first_instant(end_date, *to, zone))
            })
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::civil::Date;
    use playbook::extras::GeoCircle;

    #[test]
    fn distances_are_great_circle_distances() {
        let check = |place: (f64, f64), here: (f64, f64), expected_m: f64| {
            let place = GeoCircle { lat: place.0, lon: place.1, within_m: 0.0 };
            let found_m = place.distance_m(here.0, here.1);
            assert!((found_m - expected_m).abs() <= expected_m * 0.005 + 0.01, "{found_m} {expected_m}");
        };
        check((52.52, 13.405), (52.52, 13.405), 0.0);
        // Berlin to Paris, one degree across the antimeridian, one degree of latitude, and pole to pole.
        check((52.52, 13.405), (48.8566, 2.3522), 877_500.0);
        check((0.0, 179.5), (0.0, -179.5), 111_195.0);
        check((1.0, 0.0), (0.0, 0.0), 111_195.0);
        check((90.0, 0.0), (-90.0, 0.0), 20_015_114.0);
    }

    #[test]
    fn opening_hours_use_the_shops_time_zone() {
        let berlin = TimeZone::get("Europe/Berlin").expect("a zone");
        let at = |text: &str| Timestamp::parse(text).expect("a time");
        let christmas = Date::new(2026, 12, 25).expect("a date");
        let hours = [
            OpenHours { local: vec![(600, 1200)], days: vec![0, 1, 2, 3, 4], holidays: vec![christmas] },
            OpenHours { local: vec![(1320, 120)], days: vec![5], holidays: vec![] },
        ];
        let check = |now: &str, open: bool, next: &str| {
            assert_eq!(is_open(&hours, at(now), &berlin), open, "{now}");
            assert_eq!(opens_at(&hours, at(now), &berlin), Some(at(next)), "{now}");
        };
        // A Tuesday in winter, local time is one hour ahead.
        check("2026-11-10T08:59:59Z", false, "2026-11-10T09:00:00Z");
        check("2026-11-10T09:00:00Z", true, "2026-11-11T09:00:00Z");
        check("2026-11-10T19:00:00Z", false, "2026-11-11T09:00:00Z");
        // In summer, local time is two hours ahead. After Friday's closing, the shop next opens from Saturday night into Sunday.
        check("2026-07-10T18:00:00Z", false, "2026-07-11T20:00:00Z");
        check("2026-07-11T23:59:59Z", true, "2026-07-13T08:00:00Z");
        check("2026-07-12T00:00:00Z", false, "2026-07-13T08:00:00Z");
        // Christmas, a Friday: closed.
        check("2026-12-25T12:00:00Z", false, "2026-12-26T21:00:00Z");
        assert_eq!(opens_at(&[], at("2026-12-25T12:00:00Z"), &berlin), None);
    }
}
