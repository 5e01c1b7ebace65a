//! The thresholds that a sum has crossed in the current day, week, month or quarter. Each is crossed once per period.
//!
//! Negative amounts are ignored, so the sum is monotonic and event order is irrelevant.

use playbook::Timestamp;
use playbook::base::arithmetic::Arithmetic;
use serde::{Deserialize, Serialize};

/// Amounts by period, and the thresholds they crossed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ThresholdSums {
    periods: Vec<Period>,
    newest: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Period {
    number: i64,
    sum: f64,
    crossed: Vec<f64>,
}

/// The unit of the thresholds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ThresholdUnit {
    /// The amount itself.
    Amount,
    /// A percentage of this base. While it is unknown nothing is crossed; the next event checks again.
    PercentOf(Option<f64>),
}

impl ThresholdSums {
    pub fn new(at: Timestamp) -> Self {
        ThresholdSums { periods: Vec::new(), newest: at }
    }

    /// Adds an amount to its period and records the thresholds crossed.
    pub fn record(
        &mut self,
        amount: f64,
        unit: ThresholdUnit,
        at: Timestamp,
        period: i64,
        thresholds: &[f64],
    ) {
        self.newest = self.newest.max(at);
        let period = self.period(period);
        period.sum = Arithmetic::Decimal.sum(period.sum, amount.max(0.0));
        let reached = match unit {
            ThresholdUnit::Amount => Some(period.sum),
            ThresholdUnit::PercentOf(base) => base
                .filter(|base| *base > 0.0)
                .map(|base| Arithmetic::Decimal.quotient(period.sum * 100.0, base)),
        };
        for threshold in thresholds {
            if reached.is_some_and(|reached| reached >= *threshold) && !period.crossed.contains(threshold) {
                period.crossed.push(*threshold);
            }
        }
    }

    /// Adds the other's sums and crossed thresholds. A threshold that only the combined sum reaches is crossed by the next
    /// amount.
    pub fn merge(&mut self, other: &ThresholdSums) {
        self.newest = self.newest.max(other.newest);
        for theirs in &other.periods {
            let ours = self.period(theirs.number);
            ours.sum = Arithmetic::Decimal.sum(ours.sum, theirs.sum);
            let newly_crossed =
                theirs.crossed.iter().filter(|threshold| !ours.crossed.contains(threshold)).copied();
            let newly_crossed: Vec<f64> = newly_crossed.collect();
            ours.crossed.extend(newly_crossed);
        }
    }

    fn period(&mut self, number: i64) -> &mut Period {
        let ix = self.periods.partition_point(|other| other.number < number);
        if self.periods.get(ix).is_none_or(|other| other.number != number) {
            self.periods.insert(ix, Period { number, sum: 0.0, crossed: Vec::new() });
        }
        &mut self.periods[ix]
    }

    /// The highest threshold crossed in this period; 0 when none is.
    pub fn value(&self, period: i64) -> f64 {
        let found = self.periods.iter().find(|other| other.number == period);
        found.map_or(0.0, |period| period.crossed.iter().copied().fold(0.0, f64::max))
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.newest
    }

    /// Drops the periods before this one.
    pub fn keep_from(&mut self, period: i64) {
        self.periods.retain(|other| other.number >= period);
    }
}
