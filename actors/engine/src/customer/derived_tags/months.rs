//! Sums per billing month. A tag reads one month, or the mean of several complete months.

use super::calendar::Calendar;
use playbook::MonthSelector;
use playbook::base::arithmetic::Arithmetic;
use playbook::base::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

/// Sums by month.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Months {
    /// The month of the first event. Earlier months are unknown.
    first: i64,
    /// (month, sum), sorted.
    sums: Vec<(i64, f64)>,
    newest: Timestamp,
}

impl Months {
    pub fn new(at: Timestamp, calendar: &Calendar) -> Self {
        Months { first: calendar.month(at), sums: Vec::new(), newest: at }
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
        Months { first: month, sums: vec![(month, amount)], newest: at }
    }

    /// Adds an amount to the month of that time.
    pub fn record(&mut self, amount: f64, at: Timestamp, calendar: &Calendar) {
        let month = calendar.month(at);
        self.first = self.first.min(month);
        self.newest = self.newest.max(at);
        self.add(month, amount);
    }

    /// Adds the other's sums by month number, even if the billing days differ.
    pub fn merge(&mut self, other: &Months) {
        self.first = self.first.min(other.first);
        self.newest = self.newest.max(other.newest);
        for (month, sum) in &other.sums {
            self.add(*month, *sum);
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
        let months_back = match selector {
            MonthSelector::Back(months) | MonthSelector::MeanOf(months) => i64::from(months),
        };
        let oldest = calendar.month(now) - months_back;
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
}
