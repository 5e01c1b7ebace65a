//! Sums per day, week, month or quarter of the customer's calendar. Past periods are kept while late events may need them.

use super::LocalNow;
use super::packed::{put_buckets, take_buckets};
use super::window::even_shares;
use crate::state::encoding::compact::{Input, put_signed};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::unreadable::Unreadable;
use playbook::contact_rules::CalendarUnit;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeriodSums {
    /// The name of the unit by which the periods are numbered.
    unit: Name,
    sums: BTreeMap<i64, f64>,
    newest: Timestamp,
}

impl PeriodSums {
    pub fn new(unit: CalendarUnit, at: Timestamp) -> Self {
        PeriodSums { unit: unit.as_str().into(), sums: BTreeMap::new(), newest: at }
    }

    pub fn has_unit(&self, unit: CalendarUnit) -> bool {
        *self.unit == *unit.as_str()
    }

    pub fn record(&mut self, amount: f64, at: Timestamp, unit: CalendarUnit, local_now: &LocalNow) {
        self.newest = self.newest.max(at);
        self.add(local_now.calendar.period(unit, at), amount);
        self.remove_expired(unit, local_now);
    }

    /// Adds the other's sums by period number, even if the zones differ.
    pub fn merge(&mut self, other: &PeriodSums) {
        self.newest = self.newest.max(other.newest);
        for (period, sum) in &other.sums {
            self.add(*period, *sum);
        }
    }

    /// The sum of the period that contains `at`; `None` if it is no longer kept.
    pub fn value(&self, at: Timestamp, unit: CalendarUnit, local_now: &LocalNow) -> Option<f64> {
        let period = local_now.calendar.period(unit, at);
        let is_retained = at >= local_now.now || period >= oldest_period(unit, local_now);
        is_retained.then(|| self.sums.get(&period).copied().unwrap_or(0.0))
    }

    /// Adds to a sum of complete days. A day that has left the sum stays until [`PeriodSums::remove_days_before`], or until there are
    /// twice as many as needed.
    pub fn record_day(&mut self, amount: f64, at: Timestamp, count: u8, local_now: &LocalNow) {
        self.newest = self.newest.max(at);
        self.add(local_now.calendar.period(CalendarUnit::Day, at), amount);
        if self.sums.len() > 2 * usize::from(count) + 2 {
            self.remove_days_before(count, local_now);
        }
    }

    /// Replaces the days before that of `at`, by spreading their total over `count` of them.
    pub fn replace_days(&mut self, total: f64, at: Timestamp, count: u8, local_now: &LocalNow) {
        let day = local_now.calendar.period(CalendarUnit::Day, at);
        self.newest = self.newest.max(at);
        self.keep_from(day);
        self.sums.extend(even_shares(total, day - i64::from(count)..day));
    }

    /// The total of the `count` days before today.
    pub fn sum_of_days(&self, count: u8, local_now: &LocalNow) -> f64 {
        let today = local_now.calendar.period(CalendarUnit::Day, local_now.now);
        let days = self.sums.range(today - i64::from(count)..today);
        days.fold(0.0, |total, (_, sum)| local_now.arithmetic.sum(total, *sum))
    }

    /// Drops the days that precede the last `count` complete ones.
    pub fn remove_days_before(&mut self, count: u8, local_now: &LocalNow) {
        self.keep_from(local_now.calendar.period(CalendarUnit::Day, local_now.now) - i64::from(count));
    }

    /// Writes a sum of days.
    pub(super) fn write_days(&self, out: &mut Vec<u8>) {
        put_signed(out, self.newest.ms());
        put_buckets(out, &Vec::from_iter(self.sums.iter().map(|(day, sum)| (*day, *sum))), 0);
    }

    pub(super) fn read_days(input: &mut Input<'_>) -> Result<Self, Unreadable> {
        let empty = PeriodSums::new(CalendarUnit::Day, Timestamp::from_ms(input.signed()?));
        Ok(PeriodSums { sums: take_buckets(input, 0)?.into_iter().collect(), ..empty })
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.newest
    }

    pub fn remove_expired(&mut self, unit: CalendarUnit, local_now: &LocalNow) {
        self.keep_from(oldest_period(unit, local_now));
    }

    /// Drops the periods before this one.
    pub fn keep_from(&mut self, first: i64) {
        self.sums.retain(|period, _| *period >= first);
    }

    fn add(&mut self, period: i64, amount: f64) {
        let sum = self.sums.entry(period).or_default();
        *sum = Arithmetic::Decimal.sum(*sum, amount);
    }
}

fn oldest_period(unit: CalendarUnit, local_now: &LocalNow) -> i64 {
    local_now.calendar.period(unit, local_now.now.plus_ms(-LATE_MAX_MS))
}
