//! What was measured, as a table and as JSON.

use super::caller::CallOutcome;
use super::mix::Operation;
use crate::error::Failure;
use crate::output::{Table, format_count};
use hdrhistogram::Histogram;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// No call takes ten minutes; longer ones count as that.
const LATENCY_US_MAX: u64 = 600_000_000;
/// The reported percentiles.
const PERCENTILES: [f64; 5] = [50.0, 90.0, 99.0, 99.9, 100.0];

/// Counts of one connection, or of all of them.
pub struct CallCounts(BTreeMap<Operation, OperationCounts>);

struct OperationCounts {
    latency_us: Histogram<u64>,
    failed: BTreeMap<String, u64>,
}

/// What became of one operation.
pub struct OperationRow {
    /// Which.
    pub operation: Operation,
    /// Latency of the calls that succeeded, in microseconds, from when they were due.
    pub latency_us: Histogram<u64>,
    /// Calls that did not, by code.
    pub failed: BTreeMap<String, u64>,
}

/// The whole run.
pub struct LoadReport {
    /// One row for each operation that was called.
    pub rows: Vec<OperationRow>,
    /// Calls that were due; none without a rate.
    pub due_count: Option<u64>,
    /// How long the measured part took.
    pub took: Duration,
    /// CPU seconds of the node in that time.
    pub cpu_seconds: Option<f64>,
    /// How often the chaos command worked.
    pub failures: u64,
    /// Calls a second that were asked for; none for as fast as it goes.
    pub rate: Option<u32>,
    /// Calls at once at most.
    pub connections: u16,
}

impl CallCounts {
    /// Nothing yet.
    pub fn new() -> Self {
        CallCounts(BTreeMap::new())
    }

    /// Counts one call.
    pub fn note(&mut self, made: &CallOutcome, latency: Duration) {
        let counts = self.0.entry(made.operation).or_insert_with(OperationCounts::new);
        match &made.failed {
            Some(code) => *counts.failed.entry(code.clone()).or_default() += 1,
            None => {
                let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
                counts.latency_us.saturating_record(micros.max(1));
            }
        }
    }

    /// Adds another connection's counts.
    pub fn add(&mut self, other: &CallCounts) {
        for (operation, theirs) in &other.0 {
            let ours = self.0.entry(*operation).or_insert_with(OperationCounts::new);
            // The same bounds on both sides: there is nothing that can't be added.
            let _ = ours.latency_us.add(&theirs.latency_us);
            for (code, count) in &theirs.failed {
                *ours.failed.entry(code.clone()).or_default() += count;
            }
        }
    }

    /// In the order of the operations.
    pub fn rows(mut self) -> Vec<OperationRow> {
        let row = |operation| {
            let OperationCounts { latency_us, failed } = self.0.remove(&operation)?;
            Some(OperationRow { operation, latency_us, failed })
        };
        Operation::ALL.into_iter().filter_map(row).collect()
    }
}

impl OperationCounts {
    fn new() -> Self {
        let latency_us = Histogram::new_with_bounds(1, LATENCY_US_MAX, 3).unwrap_or_else(|_| {
            unreachable!("1 to ten minutes with three digits are bounds a histogram takes")
        });
        OperationCounts { latency_us, failed: BTreeMap::new() }
    }
}

impl OperationRow {
    fn failed_count(&self) -> u64 {
        self.failed.values().sum()
    }
}

impl LoadReport {
    /// An error when nothing succeeded.
    pub fn check_success(&self) -> Result<(), Failure> {
        if self.rows.iter().any(|row| !row.latency_us.is_empty()) {
            return Ok(());
        }
        let codes: Vec<&str> =
            self.rows.iter().flat_map(|row| row.failed.keys().map(String::as_str)).collect();
        Err(Failure::Failed(format!("no call succeeded: {}", codes.join(", "))))
    }

    fn succeeded(&self) -> u64 {
        self.rows.iter().map(|row| row.latency_us.len()).sum()
    }

    /// Calls that were due and never sent, because all connections waited for answers until the run was long over.
    fn unsent(&self) -> u64 {
        let sent = self.succeeded() + self.rows.iter().map(OperationRow::failed_count).sum::<u64>();
        self.due_count.map_or(0, |due| due.saturating_sub(sent))
    }

    fn a_second(&self, count: u64) -> f64 {
        count as f64 / self.took.as_secs_f64().max(1e-6)
    }

    fn a_cpu_second(&self) -> Option<f64> {
        self.cpu_seconds.filter(|cpu| *cpu > 0.0).map(|cpu| self.succeeded() as f64 / cpu)
    }

    /// One document; times in microseconds.
    pub fn json(&self) -> Value {
        let row = |row: &OperationRow| {
            let at = |percentile| row.latency_us.value_at_percentile(percentile);
            json!({
                "operation": row.operation.as_str(), "count": row.latency_us.len(),
                "a_second": self.a_second(row.latency_us.len()), "failed": row.failed,
                "latency_us": {
                    "p50": at(50.0), "p90": at(90.0), "p99": at(99.0), "p999": at(99.9), "max": row.latency_us.max(),
                },
            })
        };
        json!({
            "seconds": self.took.as_secs_f64(), "rate": self.rate, "connections": self.connections,
            "count": self.succeeded(), "a_second": self.a_second(self.succeeded()),
            "cpu_seconds": self.cpu_seconds, "a_cpu_second": self.a_cpu_second(), "troubles": self.failures,
            "unsent": self.unsent(),
            "operations": self.rows.iter().map(row).collect::<Vec<_>>(),
        })
    }
}

impl fmt::Display for LoadReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut table = Table::new(&[
            "operation",
            "count>",
            "per second>",
            "failed>",
            "p50>",
            "p90>",
            "p99>",
            "p99.9>",
            "max>",
        ]);
        for row in &self.rows {
            let count = row.latency_us.len();
            let mut cells = vec![
                row.operation.as_str().to_owned(),
                format_count(count),
                format_count(self.a_second(count) as u64),
                format_count(row.failed_count()),
            ];
            cells
                .extend(PERCENTILES.map(|percentile| millis(row.latency_us.value_at_percentile(percentile))));
            table.row(cells);
        }
        let schedule = match self.rate {
            Some(rate) => {
                format!("{} calls per second, each timed from when it was due", format_count(rate.into()))
            }
            None => format!("maximum throughput over {} connections", self.connections),
        };
        write!(f, "{schedule}; {:.1} s measured\n\n{table}", self.took.as_secs_f64())?;
        write!(
            f,
            "\n\n{} calls, {} per second",
            format_count(self.succeeded()),
            format_count(self.a_second(self.succeeded()) as u64)
        )?;
        if let (Some(cpu), Some(rate)) = (self.cpu_seconds, self.a_cpu_second()) {
            write!(
                f,
                "; the node used {cpu:.1} CPU seconds: {} calls per CPU second",
                format_count(rate as u64)
            )?;
        }
        if self.failures > 0 {
            write!(f, "; the chaos command ran {} times", self.failures)?;
        }
        if self.unsent() > 0 {
            write!(
                f,
                "\n{} more were due and never sent: the node did not respond in time",
                format_count(self.unsent())
            )?;
        }
        for row in self.rows.iter().filter(|row| !row.failed.is_empty()) {
            let codes: Vec<String> =
                row.failed.iter().map(|(code, count)| format!("{count} {code}")).collect();
            write!(f, "\n{} that failed: {}", row.operation.as_str(), codes.join(", "))?;
        }
        Ok(())
    }
}

/// Microseconds as milliseconds, with as many digits as one can use.
fn millis(micros: u64) -> String {
    let ms = micros as f64 / 1e3;
    if ms >= 100.0 { format!("{ms:.0} ms") } else { format!("{ms:.2} ms") }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Two calls that took a millisecond and one that took four, over two seconds.
    pub fn sample() -> LoadReport {
        let mut taken = CallCounts::new();
        let made = |failed: Option<&str>| CallOutcome {
            operation: Operation::Event,
            failed: failed.map(str::to_owned),
        };
        for (ms, failed) in [(1, None), (1, None), (4, None), (9, Some("overloaded"))] {
            let mut other = CallCounts::new();
            other.note(&made(failed), Duration::from_millis(ms));
            taken.add(&other);
        }
        let (took, cpu_seconds) = (Duration::from_secs(2), Some(0.5));
        let (rows, due_count) = (taken.rows(), Some(4));
        LoadReport { rows, due_count, took, cpu_seconds, failures: 0, rate: Some(2), connections: 4 }
    }

    #[test]
    fn the_table_says_what_was_sent_how_it_went_and_what_failed() {
        let expected = "\
2 calls per second, each timed from when it was due; 2.0 s measured

operation  count  per second  failed      p50      p90      p99    p99.9      max
event          3           1       1  1.00 ms  4.00 ms  4.00 ms  4.00 ms  4.00 ms

3 calls, 1 per second; the node used 0.5 CPU seconds: 6 calls per CPU second
event that failed: 1 overloaded";
        assert_eq!(sample().to_string(), expected);
    }

    #[test]
    fn failed_calls_are_counted_and_not_timed() {
        let json = sample().json();
        assert_eq!(json["operations"][0]["failed"]["overloaded"], 1);
        assert_eq!(json["operations"][0]["count"], 3);
        assert_eq!(json["unsent"], 0);
        assert_eq!(LoadReport { due_count: Some(9), ..sample() }.json()["unsent"], 5);
        assert!(sample().check_success().is_ok());
        let nothing = LoadReport { rows: Vec::new(), ..sample() };
        assert!(nothing.check_success().is_err());
    }
}
