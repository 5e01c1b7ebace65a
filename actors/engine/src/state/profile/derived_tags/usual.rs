//! The latest values of a tag's events, for their median, the most frequent one and the usual gap.
//!
//! Values are sorted by time and value, and the oldest go first, so the order of arrival does not matter and a merge is exact.

use super::{DerivedValue, LocalNow};
use playbook::contact_rules::CalendarUnit;
use playbook::{Name, Statistic, Timestamp};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;

/// More than one a day for a quarter.
const VALUES_MAX: usize = 128;

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LatestValues {
    values: Vec<(Timestamp, LatestValue)>,
    newest: Timestamp,
}

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum LatestValue {
    #[serde(rename = "n")]
    Number(f64),
    #[serde(rename = "t")]
    Text(Name),
}

impl LatestValues {
    pub fn new(at: Timestamp) -> Self {
        LatestValues { values: Vec::new(), newest: at }
    }

    /// For gaps, only the last event of each day is kept.
    pub fn record(&mut self, value: LatestValue, at: Timestamp, statistic: Statistic, local_now: &LocalNow) {
        self.newest = self.newest.max(at);
        let entry = (at, value);
        let ix = self.values.partition_point(|other| compare(other, &entry).is_lt());
        self.values.insert(ix, entry);

        if statistic == Statistic::Gap {
            let day = |ix: usize| {
                self.values.get(ix).map(|(at, _)| local_now.calendar.period(CalendarUnit::Day, *at))
            };
            let earlier =
                [Some(ix), ix.checked_sub(1)].into_iter().flatten().find(|ix| day(*ix) == day(ix + 1));
            if let Some(earlier) = earlier {
                self.values.remove(earlier);
            }
        }
        if self.values.len() > VALUES_MAX {
            self.values.remove(0);
        }
    }

    pub fn merge(&mut self, other: &LatestValues, statistic: Statistic, local_now: &LocalNow) {
        self.newest = self.newest.max(other.newest);
        for (at, value) in &other.values {
            self.record(value.clone(), *at, statistic, local_now);
        }
    }

    /// `None` without an event in the window, or for gaps without two days.
    pub fn value(&self, window_ms: i64, statistic: Statistic, local_now: &LocalNow) -> Option<DerivedValue> {
        let inside =
            &self.values[self.values.partition_point(|(at, _)| local_now.now.since_ms(*at) >= window_ms)..];
        let mut numbers: Vec<f64> = match statistic {
            Statistic::Most => return most_frequent(inside),
            Statistic::Median => inside.iter().filter_map(|(_, value)| value.as_number()).collect(),
            Statistic::Gap => {
                let days = Vec::from_iter(
                    inside.iter().map(|(at, _)| local_now.calendar.period(CalendarUnit::Day, *at)),
                );
                days.array_windows()
                    .filter(|[day, next]| day < next)
                    .map(|[day, next]| (next - day) as f64)
                    .collect()
            }
        };

        numbers.sort_unstable_by(f64::total_cmp);
        let upper = *numbers.get(numbers.len() / 2)?;
        let lower = numbers[(numbers.len() - 1) / 2];
        Some(DerivedValue::Number(local_now.arithmetic.quotient(local_now.arithmetic.sum(lower, upper), 2.0)))
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.newest
    }

    pub fn discard_before(&mut self, first: Timestamp) {
        self.values.retain(|(at, _)| *at >= first);
    }
}

impl LatestValue {
    fn as_number(&self) -> Option<f64> {
        match self {
            LatestValue::Number(number) => Some(*number),
            LatestValue::Text(_) => None,
        }
    }

    fn order(&self, other: &LatestValue) -> Ordering {
        match (self, other) {
            (LatestValue::Number(left), LatestValue::Number(right)) => left.total_cmp(right),
            (LatestValue::Text(left), LatestValue::Text(right)) => left.cmp(right),
            (LatestValue::Number(_), LatestValue::Text(_)) => Ordering::Less,
            (LatestValue::Text(_), LatestValue::Number(_)) => Ordering::Greater,
        }
    }
}

fn compare(left: &(Timestamp, LatestValue), right: &(Timestamp, LatestValue)) -> Ordering {
    left.0.cmp(&right.0).then_with(|| left.1.order(&right.1))
}

/// Of equally frequent values, the latest.
fn most_frequent(values: &[(Timestamp, LatestValue)]) -> Option<DerivedValue> {
    let mut by_value = Vec::from_iter(values);
    by_value.sort_by(|left, right| left.1.order(&right.1));
    let groups = by_value.chunk_by(|left, right| left.1 == right.1);
    let group = groups.max_by_key(|group| (group.len(), group.last().map(|(at, _)| *at)))?;
    Some(match &group.first()?.1 {
        LatestValue::Number(number) => DerivedValue::Number(*number),
        LatestValue::Text(text) => DerivedValue::Text(Name::clone(text)),
    })
}
