//! Send-time optimisation: defers a message to the hour at which the customer reads messages.
//!
//! Uses the customer's own hour if there is enough usable data, otherwise the playbook's. Quiet hours are skipped for the next
//! best hour. The function is pure, so a deferral can be replayed. For the waiting, see [`crate::command::send_and_retry`].

use crate::decision::answer::Basis;
use crate::decision::ends_at;
use crate::decision::offer_checks::Case;
use crate::decision::protection::{exclusive_campaigns, kept_away_by};
use jiff::tz::TimeZone;
use playbook::Facts;
use playbook::base::decision_request::Delivery;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS, Timestamp};
use playbook::offer::Offer;

/// The withholding code of a deferred decision.
pub const CODE: &str = "best_hour";
/// Hours of all zones begin on a quarter of an hour of UTC.
const STEP_MS: i64 = 15 * MINUTE_MS;
/// So many steps are a day and an hour: on the day when clocks are set back an hour may be 25 away.
const STEPS_MAX: i64 = 4 * 25;

/// Until when the top recommendation of a decision that is to be delivered waits for a better hour; `None`: it leaves now.
pub fn waits_until(case: &Case<'_>, first: &Offer) -> Option<Timestamp> {
    let facts = &case.facts;
    let rule = facts.playbook.best_hour.as_ref().filter(|_| facts.request.delivery == Delivery::Outbox)?;
    if rule.matches.holds(&facts.with(first)) != Some(true) {
        return None;
    }
    let may_know = facts.basis == Basis::Full;
    let own = if may_know { facts.customer.hours.by_engagement(rule.looks_min) } else { Vec::new() };
    let zone = facts.customer.zone(facts.playbook, facts.now());
    let at = own.into_iter().chain(rule.otherwise).find_map(|hour| opens_at(hour, case, first, &zone))?;
    let waits = at > facts.now() && at.since_ms(facts.now()) <= rule.within_ms;
    let is_over = ends_at(case, first).is_some_and(|ends| ends <= at);
    let exclusive = exclusive_campaigns(facts.playbook, facts, at);
    let is_kept_away = kept_away_by(&exclusive, &first.purpose, first.campaign()).is_some();
    (waits && !is_over && !is_kept_away).then_some(at)
}

/// The next moment of this local hour at which the offer may be sent; `None`: it rests all through that hour, or there is none on a
/// day when clocks are set.
fn opens_at(hour: u8, case: &Case<'_>, offer: &Offer, zone: &TimeZone) -> Option<Timestamp> {
    let begins = next_beginning(hour, case.facts.now, zone).unwrap_or(case.facts.now);
    let opens = case.rests_until(offer, begins).unwrap_or(begins);
    (local_hour(opens, zone) == hour && opens.since_ms(begins) < HOUR_MS).then_some(opens)
}

/// The local hour of a moment.
pub fn local_hour(at: Timestamp, zone: &TimeZone) -> u8 {
    zone.to_datetime(at.to_jiff()).hour().unsigned_abs()
}

/// When this hour begins next; `None`: it is now, or there is none on a day when clocks are set.
fn next_beginning(hour: u8, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    if local_hour(now, zone) == hour {
        return None;
    }
    let first = now.ms().div_euclid(STEP_MS) + 1;
    let steps = (first..first + STEPS_MAX).map(|step| Timestamp::from_ms(step * STEP_MS));
    steps.into_iter().find(|at| local_hour(*at, zone) == hour)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hour_begins_on_the_customers_clock() {
        let check = |zone: &str, hour: u8, now: &str, expected: Option<&str>| {
            let zone_found = TimeZone::get(zone).expect("a zone");
            let now = Timestamp::parse(now).expect("a time");
            let found = next_beginning(hour, now, &zone_found).map(|at| at.to_string());
            assert_eq!(found.as_deref(), expected, "{zone} {hour} after {now}");
        };
        check("UTC", 18, "2026-11-10T12:34:56Z", Some("2026-11-10T18:00:00Z"));
        check("UTC", 18, "2026-11-10T18:59:59Z", None);
        check("UTC", 18, "2026-11-10T19:00:00Z", Some("2026-11-11T18:00:00Z"));
        check("Europe/Berlin", 8, "2026-11-10T12:00:00Z", Some("2026-11-11T07:00:00Z"));
        check("Asia/Kolkata", 18, "2026-11-10T12:00:00Z", Some("2026-11-10T12:30:00Z"));
        check("Asia/Kathmandu", 18, "2026-11-10T12:00:00Z", Some("2026-11-10T12:15:00Z"));
        // Clocks go forward: there is no two o'clock in the morning on that day.
        check("Europe/Berlin", 2, "2026-03-29T00:30:00Z", Some("2026-03-30T00:00:00Z"));
        // Clocks go back: six in the evening is an hour later than yesterday.
        check("Europe/Berlin", 18, "2026-10-24T17:00:00Z", Some("2026-10-25T17:00:00Z"));
    }
}
