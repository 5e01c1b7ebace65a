//! Send-time optimisation: defers a message to the hour at which the customer reads messages.
//!
//! Uses the customer's own hour if there is enough usable data, otherwise the playbook's. Quiet hours are skipped for the next
//! best hour. The function is pure, so a deferral can be replayed. For the waiting, see [`crate::sending::send_and_retry`].

use crate::decision::context::DecisionContext;
use crate::decision::ends_at;
use crate::effects::Basis;
use crate::policy::candidate::Candidate;
use crate::policy::protection::{blocking_campaign, exclusive_campaigns};
use jiff::tz::TimeZone;
use playbook::RuleInputs;
use playbook::base::decision_request::Delivery;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS, Timestamp};
use playbook::offer::Offer;

/// The withholding code of a deferred decision.
pub const CODE: &str = "best_hour";
/// In every time zone, local hours start on a UTC quarter hour.
const STEP_MS: i64 = 15 * MINUTE_MS;
/// Covers 25 hours, the length of the day on which daylight saving time ends.
const STEPS_MAX: i64 = 4 * 25;

/// The time to which the delivery of the top recommendation is deferred; `None` to send it now.
pub fn deferred_until(cx: &DecisionContext<'_>, first: &Offer) -> Option<Timestamp> {
    let inputs = &cx.inputs;
    let rule = inputs.playbook.best_hour.as_ref().filter(|_| inputs.request.delivery == Delivery::Outbox)?;
    if rule.matches.holds(&inputs.with_offer(first)) != Some(true) {
        return None;
    }
    let may_profile = inputs.basis == Basis::Full;
    let customer_hours =
        if may_profile { inputs.customer.hours.by_engagement(rule.observations_min) } else { Vec::new() };
    let zone = inputs.customer.zone(inputs.playbook, inputs.now());
    let at = customer_hours
        .into_iter()
        .chain(rule.otherwise)
        .find_map(|hour| earliest_send_time(hour, cx, first, &zone))?;
    let is_within_limit = at > inputs.now() && at.since_ms(inputs.now()) <= rule.within_ms;
    let has_ended = ends_at(cx, first).is_some_and(|ends| ends <= at);
    let exclusive = exclusive_campaigns(&Candidate::from_decision(*inputs, cx.revision), at);
    let is_blocked = blocking_campaign(&exclusive, &cx.candidate(first)).is_some();
    (is_within_limit && !has_ended && !is_blocked).then_some(at)
}

/// The next time within this local hour at which the offer may be sent; `None` if quiet hours cover the whole hour or a clock change skips
/// it.
fn earliest_send_time(
    hour: u8,
    cx: &DecisionContext<'_>,
    offer: &Offer,
    zone: &TimeZone,
) -> Option<Timestamp> {
    let hour_start = next_hour_start(hour, cx.inputs.now, zone).unwrap_or(cx.inputs.now);
    let earliest = cx.policy.quiet.end_at(&cx.candidate(offer), hour_start).unwrap_or(hour_start);
    (local_hour(earliest, zone) == hour && earliest.since_ms(hour_start) < HOUR_MS).then_some(earliest)
}

pub fn local_hour(at: Timestamp, zone: &TimeZone) -> u8 {
    zone.to_datetime(at.to_jiff()).hour().unsigned_abs()
}

/// The next start of this local hour; `None` if it is the current hour or a clock change skips it.
fn next_hour_start(hour: u8, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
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
    fn hour_starts_in_the_customers_time_zone() {
        let check = |zone: &str, hour: u8, now: &str, expected: Option<&str>| {
            let time_zone = TimeZone::get(zone).expect("a zone");
            let now = Timestamp::parse(now).expect("a time");
            let found = next_hour_start(hour, now, &time_zone).map(|at| at.to_string());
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
