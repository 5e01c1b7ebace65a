//! Quotas: caps across all customers (a stock, a budget, a sending limit), or across those who share an address or household.
//!
//! A contact takes a unit in every window in which it may be sent, and releases the unused ones. A decision does not see the
//! global balance: its input, which is logged, lists the quotas that are locally low or exhausted. For how units are allocated,
//! see `actors::serving::shard`.

use crate::effects::CapUse;
use crate::inputs::UnitsLeft;
use crate::policy::caps::SendingSpan;
use crate::policy::windows::calendar_window;
use crate::state::orders::sales::Spending;
use crate::state::{Customer, Unit};
use jiff::tz::TimeZone;
use playbook::base::arithmetic::Arithmetic;
use playbook::contact_rules::{Cap, CapSubject, CapWindow};
use playbook::orders::OrderBudget;
use playbook::{Name, TagValue, Timestamp};

/// Passed with the quotas when the customer has no room for another contact. Their names contain `@`, so none collides.
pub const CONTACT_CAPACITY: &str = "contacts";

/// Quota units per unit of the currency. Stored quotas depend on it, so it must never change.
pub const BUDGET_SCALE: f64 = 10_000.0;

impl Spending {
    /// An order's cost in the budget's period of `now`. Rounds the cost up and the budget down, so that rounding never exceeds the budget.
    pub(crate) fn from_budget(
        order: &Name,
        budget: OrderBudget,
        cost: f64,
        now: Timestamp,
        tenant_zone: &TimeZone,
    ) -> Spending {
        let (from, to) = budget.period.map(|unit| calendar_window(unit, now, tenant_zone)).unzip();
        Spending {
            unit: Unit { cap: format!("order:{order}").into(), from, to },
            limit: Arithmetic::Decimal.product(budget.amount, BUDGET_SCALE).floor() as u64,
            amount: Arithmetic::Decimal.product(cost, BUDGET_SCALE).ceil() as u64,
        }
    }

    /// The units of its budget that a turn may use.
    pub(crate) fn available(&self, units_left: &[UnitsLeft]) -> u64 {
        let name = self.unit.name();
        units_left.iter().find(|quota| quota.name == name).map_or(self.limit, |quota| u64::from(quota.units))
    }
}

/// Whether a cap is counted across customers.
pub fn is_quota(cap: &Cap) -> bool {
    matches!(cap.subject, CapSubject::OfferTotal | CapSubject::Shared(_))
}

/// The units of a quota that a contact sent within `sending` takes. Windows use the tenant's time zone, since customers share them.
pub fn required_quota_units(
    cap: &Cap,
    customer: &Customer,
    sending: SendingSpan,
    tenant_zone: &TimeZone,
) -> Vec<Unit> {
    let Some(name) = counter_name(cap, customer) else { return Vec::new() };
    let last = sending.until.plus_ms(-1).max(sending.from);
    match cap.window {
        CapWindow::Lifetime => vec![Unit { cap: name, from: None, to: None }],
        CapWindow::Rolling { length_ms } => rolling_units(&name, length_ms, (sending.from, last)),
        CapWindow::Calendar(window) => {
            let mut units = Vec::new();
            let (mut from, mut to) = calendar_window(window, sending.from, tenant_zone);
            loop {
                units.push(Unit { cap: Name::clone(&name), from: Some(from), to: Some(to) });
                if to > last || to <= from {
                    return units;
                }
                (from, to) = calendar_window(window, to, tenant_zone);
            }
        }
    }
}

/// Approximates a rolling window by fixed windows of twice its length, overlapping by half. Every rolling window lies within one
/// of them, so the cap is never exceeded, but may be underused.
fn rolling_units(name: &Name, length_ms: i64, (first, last): (Timestamp, Timestamp)) -> Vec<Unit> {
    let indices = first.ms().div_euclid(length_ms) - 1..=last.ms().div_euclid(length_ms);
    let unit = |ix: i64| Unit {
        cap: Name::clone(name),
        from: Some(Timestamp::from_ms(ix * length_ms)),
        to: Some(Timestamp::from_ms((ix + 2) * length_ms)),
    };
    indices.map(unit).collect()
}

/// The quota's counter name. A shared value appears only as a hash that ignores case and whitespace. A customer without the tag
/// shares nothing.
fn counter_name(cap: &Cap, customer: &Customer) -> Option<Name> {
    let CapSubject::Shared(tag) = cap.subject else { return Some(Name::clone(&cap.id)) };
    let shared = match &customer.tags.get(tag)?.value {
        TagValue::Text(text) => {
            text.chars().filter(|c| !c.is_whitespace()).flat_map(char::to_lowercase).collect()
        }
        TagValue::Int(value) => value.to_string(),
        TagValue::Number(value) => value.to_string(),
        TagValue::Bool(value) => value.to_string(),
        TagValue::Enum(value) => value.to_string(),
        TagValue::Time(at) => at.to_string(),
    };
    let hash = xxhash_rust::xxh3::xxh3_128(format!("{}\n{shared}", cap.id).as_bytes());
    Some(format!("{}/{hash:032x}", cap.id).into())
}

/// A quota's usage as the decision sees it: zero unless it is locally low. It frees up after its last exhausted window; a
/// lifetime quota never does.
pub fn total_use(cap: &Cap, units: &[Unit], units_left: &[UnitsLeft]) -> CapUse {
    let remaining = |unit: &Unit| {
        let name = unit.name();
        units_left.iter().find(|total| total.name == name).map(|total| total.units)
    };
    let min_remaining = units.iter().filter_map(remaining).min().unwrap_or(cap.limit).min(cap.limit);
    let exhausted = units.iter().filter(|unit| remaining(unit) == Some(0));
    let ends = exhausted.map(|unit| unit.to).max_by_key(|to| to.map_or(i64::MAX, Timestamp::ms)).flatten();
    CapUse {
        id: Name::clone(&cap.id),
        used: cap.limit - min_remaining,
        limit: cap.limit,
        next_free_at: ends.filter(|_| cap.limit > 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::customer_id::CustomerId;
    use playbook::base::timestamp::DAY_MS;
    use playbook::contact_rules::{CalendarUnit, CountedContacts};
    use playbook::rules::Scope;
    use playbook::{Dictionary, Rule};

    fn cap(window: CapWindow) -> Cap {
        let matches = Rule::compile("true", &Scope::new(&Dictionary::default())).expect("a rule");
        let subject = CapSubject::OfferTotal;
        Cap {
            id: "stock".into(),
            matches,
            subject,
            limit: 10,
            window,
            counts: CountedContacts::Reserved,
            reserve: None,
        }
    }

    fn blank_customer() -> Customer {
        Customer::new(&CustomerId::new("nobody").expect("an id"))
    }

    /// Any two contacts within one rolling window share a unit.
    #[test]
    fn rolling_total_uses_fixed_windows_of_twice_the_length() {
        let length_ms = 7 * DAY_MS;
        let unit_names = |at_ms: i64| {
            let at = Timestamp::from_ms(at_ms);
            let cap = cap(CapWindow::Rolling { length_ms });
            let units = required_quota_units(
                &cap,
                &blank_customer(),
                SendingSpan { from: at, until: at.plus_ms(1) },
                &TimeZone::UTC,
            );
            units.iter().map(Unit::name).collect::<Vec<_>>()
        };
        for from in (0..30 * DAY_MS).step_by(5 * 3_600_000) {
            for later in [0, 1, DAY_MS, length_ms - 1] {
                let first = unit_names(from);
                let last = unit_names(from + later);
                assert!(first.len() == 2 && first.iter().any(|unit| last.contains(unit)), "{from} {later}");
            }
        }
    }

    fn sending(from: &str, lifetime_ms: i64) -> SendingSpan {
        let from = Timestamp::parse(from).expect("a time");
        SendingSpan { from, until: from.plus_ms(lifetime_ms) }
    }

    #[test]
    fn a_contact_takes_a_unit_in_every_window_it_may_be_sent_in() {
        let berlin = TimeZone::get("Europe/Berlin").expect("a zone");
        let check = |window: CapWindow, from: &str, lifetime_ms: i64, expected: usize| {
            let units =
                required_quota_units(&cap(window), &blank_customer(), sending(from, lifetime_ms), &berlin);
            assert_eq!(units.len(), expected, "{from}: {units:?}");
            let mut names: Vec<_> = units.iter().map(Unit::name).collect();
            names.dedup();
            assert_eq!(names.len(), expected);
        };
        check(CapWindow::Lifetime, "2026-11-30T22:00:00Z", DAY_MS, 1);
        check(CapWindow::Calendar(CalendarUnit::Month), "2026-11-15T22:00:00Z", DAY_MS, 1);
        check(CapWindow::Calendar(CalendarUnit::Month), "2026-11-30T22:00:00Z", DAY_MS, 2);
        check(CapWindow::Calendar(CalendarUnit::Day), "2026-11-30T22:00:00Z", DAY_MS, 2);
        // The day in the middle has 23 hours.
        check(CapWindow::Calendar(CalendarUnit::Day), "2026-03-28T22:30:00Z", DAY_MS, 3);
    }

    #[test]
    fn a_total_is_as_full_as_its_fullest_window() {
        let cap = cap(CapWindow::Calendar(CalendarUnit::Month));
        let units = required_quota_units(
            &cap,
            &blank_customer(),
            sending("2026-11-30T12:00:00Z", DAY_MS),
            &TimeZone::UTC,
        );
        let check = |left: [Option<u32>; 2], used: u32, next_free_at: Option<&str>| {
            let units_left: Vec<UnitsLeft> = units
                .iter()
                .zip(left)
                .filter_map(|(unit, left)| Some(UnitsLeft { name: unit.name(), units: left? }))
                .collect();
            let found = total_use(&cap, &units, &units_left);
            let ends = next_free_at.map(|text| Timestamp::parse(text).expect("a time"));
            assert_eq!((found.used, found.next_free_at), (used, ends), "{left:?}");
        };
        check([None, None], 0, None);
        check([Some(3), None], 7, None);
        check([Some(99), Some(1)], 9, None);
        check([Some(0), Some(5)], 10, Some("2026-12-01T00:00:00Z"));
        check([Some(2), Some(0)], 10, Some("2027-01-01T00:00:00Z"));
    }
}
