//! Sums per billing month. A tag reads one month, or the mean of several complete months.

use super::calendar::Calendar;
use super::packed::{put_buckets, take_buckets};
use crate::state::encoding::compact::{Input, put_count, put_signed};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::unreadable::Unreadable;
use playbook::{MonthSelector, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Sums by month.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Months {
    /// The first month that was counted or imported. Earlier months are unknown.
    first: i64,
    /// (month, sum), sorted.
    sums: Vec<(i64, f64)>,
    newest: Timestamp,
    /// By month: the time as of which its sum was imported. The sum includes all earlier events.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    imported: BTreeMap<i64, Timestamp>,
}

/// The value that a tag with this selector had at a time.
#[derive(Clone, Copy, Debug)]
pub struct MonthImport {
    pub selector: MonthSelector,
    pub amount: f64,
    pub at: Timestamp,
}

impl Months {
    pub fn new(at: Timestamp, calendar: &Calendar) -> Self {
        Months { first: calendar.month(at), sums: Vec::new(), newest: at, imported: BTreeMap::new() }
    }

    /// The state after a direct write of `amount`, which is assigned to the selected month, or to the previous one for a mean.
    pub fn from_direct_write(
        selector: MonthSelector,
        amount: f64,
        at: Timestamp,
        calendar: &Calendar,
    ) -> Self {
        let back = match selector {
            MonthSelector::Back(back) => i64::from(back),
            MonthSelector::MeanOf(_) => 1,
        };
        let month = calendar.month(at) - back;
        Months { first: month, sums: vec![(month, amount)], newest: at, imported: BTreeMap::new() }
    }

    /// Sets the imported month, or each month of a mean, unless it has newer data. `selector` is that of this state's own tag.
    pub fn import(&mut self, import: MonthImport, selector: MonthSelector, calendar: &Calendar) {
        let current = calendar.month(import.at);
        let oldest = current - months_back(import.selector);
        let is_mean = matches!(import.selector, MonthSelector::MeanOf(_));
        let latest = if is_mean { current - 1 } else { oldest };
        self.first = self.first.min(oldest);
        for month in oldest.max(current - months_back(selector))..=latest {
            // A mean wins a tie, so that its tag has the imported value in any order of columns.
            let is_newer = |at: &Timestamp| *at > import.at || (*at == import.at && !is_mean);
            let has_newer_events = month == current
                && self.newest > import.at
                && self.sums.iter().any(|(other, _)| *other == month);
            // The tag that was written decides that for its series: the others' `newest` may be of another month.
            if self.imported.get(&month).is_some_and(is_newer)
                || (has_newer_events && selector == import.selector)
            {
                continue;
            }
            self.sums.retain(|(other, _)| *other != month);
            self.add(month, import.amount);
            self.imported.insert(month, import.at);
            self.newest = self.newest.max(import.at);
        }
    }

    /// Adds an amount to the month of that time, unless an import includes it.
    pub fn record(&mut self, amount: f64, at: Timestamp, calendar: &Calendar) {
        let month = calendar.month(at);
        if self.imported.get(&month).is_some_and(|imported_at| at < *imported_at) {
            return;
        }
        self.first = self.first.min(month);
        self.newest = self.newest.max(at);
        self.add(month, amount);
    }

    /// Lets events and imports after `at` count, whatever was dated later.
    pub fn backdate(&mut self, at: Timestamp) {
        self.newest = at;
        self.imported.retain(|_, imported_at| *imported_at <= at);
    }

    /// Adds the other's sums by month number, even if the billing days differ.
    pub fn merge(&mut self, other: &Months) {
        self.first = self.first.min(other.first);
        self.newest = self.newest.max(other.newest);
        for (month, sum) in &other.sums {
            self.add(*month, *sum);
        }
        for (month, at) in &other.imported {
            let latest = self.imported.entry(*month).or_insert(*at);
            *latest = (*latest).max(*at);
        }
    }

    /// The selected month's sum, or the mean of the complete months since the first event. `None` if there is no such month.
    pub fn value(
        &self,
        selector: MonthSelector,
        now: Timestamp,
        calendar: &Calendar,
        arithmetic: Arithmetic,
    ) -> Option<f64> {
        let current = calendar.month(now);
        let sum_of = |month: i64| {
            let found = self.sums.binary_search_by_key(&month, |(month, _)| *month);
            found.map_or(0.0, |ix| self.sums[ix].1)
        };
        match selector {
            MonthSelector::Back(back) => {
                let month = current - i64::from(back);
                (month >= self.first).then(|| sum_of(month))
            }
            MonthSelector::MeanOf(count) => {
                let from = self.first.max(current - i64::from(count));
                let total = (from..current).map(sum_of).reduce(|total, sum| arithmetic.sum(total, sum))?;
                Some(arithmetic.quotient(total, (current - from) as f64))
            }
        }
    }

    /// Whether every month in the value had an event. A month without events counts as 0, but its data may be missing.
    pub fn is_complete(&self, selector: MonthSelector, now: Timestamp, calendar: &Calendar) -> bool {
        let current = calendar.month(now);
        let mut months = match selector {
            MonthSelector::Back(back) => current - i64::from(back)..current - i64::from(back) + 1,
            MonthSelector::MeanOf(count) => self.first.max(current - i64::from(count))..current,
        };
        months.all(|month| self.sums.binary_search_by_key(&month, |(month, _)| *month).is_ok())
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.newest
    }

    /// Drops months that `selector` no longer covers.
    pub fn remove_expired(&mut self, selector: MonthSelector, now: Timestamp, calendar: &Calendar) {
        let oldest = calendar.month(now) - months_back(selector);
        self.imported.retain(|month, _| *month >= oldest);
        self.sums.retain(|(month, _)| *month >= oldest);
    }

    fn add(&mut self, month: i64, amount: f64) {
        match self.sums.binary_search_by_key(&month, |(month, _)| *month) {
            Ok(ix) => self.sums[ix].1 = Arithmetic::Decimal.sum(self.sums[ix].1, amount),
            Err(ix) => self.sums.insert(ix, (month, amount)),
        }
    }

    /// Drops the months before that of `at`.
    pub fn discard_before(&mut self, at: Timestamp, calendar: &Calendar) {
        let month = calendar.month(at);
        self.first = self.first.max(month);
        self.sums.retain(|(other, _)| *other >= month);
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        put_signed(out, self.first);
        put_signed(out, self.newest.ms());
        put_buckets(out, &self.sums, self.first);
        put_count(out, self.imported.len());
        for (month, at) in &self.imported {
            put_signed(out, *month);
            put_signed(out, at.ms());
        }
    }

    pub(super) fn read(input: &mut Input<'_>) -> Result<Self, Unreadable> {
        let first = input.signed()?;
        let newest = Timestamp::from_ms(input.signed()?);
        let sums = take_buckets(input, first)?;
        let mut imported = BTreeMap::new();
        for _ in 0..input.count()? {
            imported.insert(input.signed()?, Timestamp::from_ms(input.signed()?));
        }
        Ok(Months { first, sums, newest, imported })
    }
}

/// The age of the oldest month that a selector reads.
fn months_back(selector: MonthSelector) -> i64 {
    let (MonthSelector::Back(months) | MonthSelector::MeanOf(months)) = selector;
    i64::from(months)
}
