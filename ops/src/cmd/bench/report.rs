//! Benchmark results, as a table and as JSON.

use super::caller::CallOutcome;
use super::mix::Operation;
use crate::error::Failure;
use crate::output::{Table, format_count};
use hdrhistogram::Histogram;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// Latencies are clamped to ten minutes.
const LATENCY_US_MAX: u64 = 600_000_000;
/// The reported percentiles.
const PERCENTILES: [f64; 5] = [50.0, 90.0, 99.0, 99.9, 100.0];

/// Counts of one connection, or of all of them.
pub struct CallCounts(BTreeMap<Operation, OperationRow>);

/// The results of one operation.
pub struct OperationRow {
    pub operation: Operation,
    /// Latency of the calls that succeeded, in microseconds, from when they were due.
    pub latency_us: Histogram<u64>,
    /// Number of failed calls by error code.
    pub failed: BTreeMap<String, u64>,
}

/// The results of a run.
pub struct LoadReport {
    /// One row for each operation that was called.
    pub rows: Vec<OperationRow>,
    /// Number of scheduled calls; `None` without a fixed rate.
    pub due_count: Option<u64>,
    /// Duration of the measured phase.
    pub elapsed: Duration,
    /// CPU seconds of the node in that time.
    pub cpu_seconds: Option<f64>,
    /// Successful runs of the chaos command.
    pub chaos_runs: u64,
    /// Target calls per second; `None` for maximum throughput.
    pub rate: Option<u32>,
    /// Maximum number of concurrent calls.
    pub connections: u16,
}

impl CallCounts {
    pub fn new() -> Self {
        CallCounts(BTreeMap::new())
    }

    /// Counts one call.
    pub fn record(&mut self, outcome: &CallOutcome, latency: Duration) {
        let counts = self.row(outcome.operation);
        match &outcome.error_code {
            Some(code) => *counts.failed.entry(code.clone()).or_default() += 1,
            None => {
                let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
                counts.latency_us.saturating_record(micros.max(1));
            }
        }
    }

    /// Adds another connection's counts.
    pub fn add(&mut self, other: &CallCounts) {
        for (operation, other_counts) in &other.0 {
            let counts = self.row(*operation);
            // Cannot fail: both histograms have the same bounds.
            let _ = counts.latency_us.add(&other_counts.latency_us);
            for (code, count) in &other_counts.failed {
                *counts.failed.entry(code.clone()).or_default() += count;
            }
        }
    }

    /// Returns the rows in the order of `Operation::ALL`.
    pub fn into_rows(self) -> Vec<OperationRow> {
        self.0.into_values().collect()
    }

    fn row(&mut self, operation: Operation) -> &mut OperationRow {
        self.0.entry(operation).or_insert_with(|| {
            let latency_us = Histogram::new_with_bounds(1, LATENCY_US_MAX, 3)
                .unwrap_or_else(|_| unreachable!("the histogram bounds are valid"));
            OperationRow { operation, latency_us, failed: BTreeMap::new() }
        })
    }
}

impl OperationRow {
    fn failed_count(&self) -> u64 {
        self.failed.values().sum()
    }
}

impl LoadReport {
    /// Fails if no call succeeded.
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

    /// Calls that were due but never sent, because all connections were blocked until well after the run ended.
    fn unsent(&self) -> u64 {
        let sent = self.succeeded() + self.rows.iter().map(OperationRow::failed_count).sum::<u64>();
        self.due_count.map_or(0, |due| due.saturating_sub(sent))
    }

    fn per_second(&self, count: u64) -> f64 {
        count as f64 / self.elapsed.as_secs_f64().max(1e-6)
    }

    fn per_cpu_second(&self) -> Option<f64> {
        self.cpu_seconds.filter(|cpu| *cpu > 0.0).map(|cpu| self.succeeded() as f64 / cpu)
    }

    /// Latencies are in microseconds.
    pub fn to_json(&self) -> Value {
        let row = |row: &OperationRow| {
            let latency_at = |percentile| row.latency_us.value_at_percentile(percentile);
            json!({
                "operation": row.operation.as_str(), "count": row.latency_us.len(),
                "a_second": self.per_second(row.latency_us.len()), "failed": row.failed,
                "latency_us": {
                    "p50": latency_at(50.0), "p90": latency_at(90.0), "p99": latency_at(99.0), "p999": latency_at(99.9), "max": row.latency_us.max(),
                },
            })
        };
        json!({
            "seconds": self.elapsed.as_secs_f64(), "rate": self.rate, "connections": self.connections,
            "count": self.succeeded(), "a_second": self.per_second(self.succeeded()),
            "cpu_seconds": self.cpu_seconds, "a_cpu_second": self.per_cpu_second(), "troubles": self.chaos_runs,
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
                format_count(self.per_second(count) as u64),
                format_count(row.failed_count()),
            ];
            cells.extend(
                PERCENTILES.map(|percentile| format_millis(row.latency_us.value_at_percentile(percentile))),
            );
            table.row(cells);
        }
        let schedule = match self.rate {
            Some(rate) => {
                format!("{} calls per second, each timed from when it was due", format_count(rate.into()))
            }
            None => format!("maximum throughput over {} connections", self.connections),
        };
        write!(f, "{schedule}; {:.1} s measured\n\n{table}", self.elapsed.as_secs_f64())?;
        write!(
            f,
            "\n\n{} calls, {} per second",
            format_count(self.succeeded()),
            format_count(self.per_second(self.succeeded()) as u64)
        )?;
        if let (Some(cpu), Some(rate)) = (self.cpu_seconds, self.per_cpu_second()) {
            write!(
                f,
                "; the node used {cpu:.1} CPU seconds: {} calls per CPU second",
                format_count(rate as u64)
            )?;
        }
        if self.chaos_runs > 0 {
            write!(f, "; the chaos command ran {} times", self.chaos_runs)?;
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

/// Formats microseconds as milliseconds, with two decimals below 100 ms.
fn format_millis(micros: u64) -> String {
    let ms = micros as f64 / 1e3;
    if ms >= 100.0 { format!("{ms:.0} ms") } else { format!("{ms:.2} ms") }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Two calls that took a millisecond and one that took four, over two seconds.
    pub fn sample_report() -> LoadReport {
        let mut total = CallCounts::new();
        let outcome = |error_code: Option<&str>| CallOutcome {
            operation: Operation::Event,
            error_code: error_code.map(str::to_owned),
        };
        for (ms, error_code) in [(1, None), (1, None), (4, None), (9, Some("overloaded"))] {
            let mut other = CallCounts::new();
            other.record(&outcome(error_code), Duration::from_millis(ms));
            total.add(&other);
        }
        let elapsed = Duration::from_secs(2);
        let cpu_seconds = Some(0.5);
        let rows = total.into_rows();
        let due_count = Some(4);
        LoadReport { rows, due_count, elapsed, cpu_seconds, chaos_runs: 0, rate: Some(2), connections: 4 }
    }

    #[test]
    fn table_shows_counts_latencies_and_failures() {
        let expected = "\
2 calls per second, each timed from when it was due; 2.0 s measured

operation  count  per second  failed      p50      p90      p99    p99.9      max
event          3           1       1  1.00 ms  4.00 ms  4.00 ms  4.00 ms  4.00 ms

3 calls, 1 per second; the node used 0.5 CPU seconds: 6 calls per CPU second
event that failed: 1 overloaded";
        assert_eq!(sample_report().to_string(), expected);
    }

    #[test]
    fn failed_calls_are_counted_and_not_timed() {
        let json = sample_report().to_json();
        assert_eq!(json["operations"][0]["failed"]["overloaded"], 1);
        assert_eq!(json["operations"][0]["count"], 3);
        assert_eq!(json["unsent"], 0);
        assert_eq!(LoadReport { due_count: Some(9), ..sample_report() }.to_json()["unsent"], 5);
        assert!(sample_report().check_success().is_ok());
        let empty = LoadReport { rows: Vec::new(), ..sample_report() };
        assert!(empty.check_success().is_err());
    }
}
