//! Metrics of events and their sources.

use metrics::{Counter, counter, gauge};
use std::sync::LazyLock;

storage::declare_metrics! {
    counter EVENTS = "node_events_total", "events received: accepted, duplicate or rejected";
    counter SEGMENT_CALLS = "node_segment_calls_total",
        "Segment calls: applied, passed_over (not in the playbook) or rejected (even partly)";
    counter SOURCE_RECORDS = "node_source_records_total",
        "records: accepted, duplicate, dead_letter, refused, filtered, skipped or lost (deleted unread)";
    counter SOURCE_RESETS = "node_source_resets_total", "partitions whose offsets were rewound or lost";
    counter SOURCE_RECREATED = "node_source_recreated_total",
        "partitions whose topic was recreated, losing unread records";
    gauge SOURCE_UP = "node_source_up", "0 while the source or a partition is stalled";
    counter SOURCE_CREATED = "node_source_customers_created_total", "customers created by a source's events";
    gauge SOURCE_PARTITIONS = "node_source_partitions", "partitions that this node reads";
    gauge SOURCE_LAG = "node_source_lag_records", "unapplied records of this node's partitions";
    counter SOURCE_FILES = "node_source_files_total",
        "files: applied, duplicate or refused (at each attempt)";
    gauge SOURCE_LAST_FILE = "node_source_last_file_timestamp_seconds",
        "when a folder's reader last applied a file, or first read it";
    gauge SOURCE_ALERT_AFTER = "node_source_alert_after_seconds",
        "a folder source's alert_after; 0 once removed";
    counter RELAYED_ROWS = "node_import_relayed_rows_total",
        "rows of imports and sources received from other nodes";
}

/// Counts the outcomes of a request's events.
pub(crate) fn count_events(accepted: u64, duplicate: u64, rejected: u64) {
    static COUNTERS: LazyLock<[Counter; 3]> = LazyLock::new(|| {
        ["accepted", "duplicate", "rejected"].map(|outcome| counter!(EVENTS, "outcome" => outcome))
    });
    for (counter, count) in COUNTERS.iter().zip([accepted, duplicate, rejected]) {
        counter.increment(count);
    }
}

/// Counts the outcomes of a request's Segment calls.
pub(crate) fn count_segment_calls(applied: u64, skipped: u64, rejected: u64) {
    for (outcome, count) in [("applied", applied), ("passed_over", skipped), ("rejected", rejected)] {
        counter!(SEGMENT_CALLS, "outcome" => outcome).increment(count);
    }
}

/// Counts a source's records with one outcome.
pub(crate) fn count_source_records(source: &str, outcome: &'static str, count: u64) {
    counter!(SOURCE_RECORDS, "outcome" => outcome, "source" => source.to_owned()).increment(count);
}

pub(crate) fn count_created_customers(source: &str, count: u64) {
    counter!(SOURCE_CREATED, "source" => source.to_owned()).increment(count);
}

/// Counts a processed file of a folder source.
pub(crate) fn count_source_file(source: &str, outcome: &'static str) {
    counter!(SOURCE_FILES, "outcome" => outcome, "source" => source.to_owned()).increment(1);
}

/// Records when a folder source last applied a file.
pub(crate) fn set_last_file(source: &str, at_ms: i64) {
    gauge!(SOURCE_LAST_FILE, "source" => source.to_owned()).set(at_ms as f64 / 1e3);
}

/// Exports how long a folder source may go without a file before alerting.
pub(crate) fn set_alert_after(source: &str, after_ms: i64) {
    gauge!(SOURCE_ALERT_AFTER, "source" => source.to_owned()).set(after_ms as f64 / 1e3);
}

/// Counts import rows relayed by another node.
pub(crate) fn count_relayed_rows(count: usize) {
    counter!(RELAYED_ROWS).increment(count as u64);
}

/// Counts a partition whose offsets were rewound or lost.
#[cfg(feature = "kafka")]
pub(crate) fn count_source_reset(source: &str) {
    counter!(SOURCE_RESETS, "source" => source.to_owned()).increment(1);
}

/// Counts a partition whose topic was recreated under the same name.
#[cfg(feature = "kafka")]
pub(crate) fn count_recreated_partition(source: &str) {
    counter!(SOURCE_RECREATED, "source" => source.to_owned()).increment(1);
}

pub(crate) fn set_source_gauges(source: &str, partitions: usize, lag: u64, is_up: bool) {
    gauge!(SOURCE_UP, "source" => source.to_owned()).set(f64::from(u8::from(is_up)));
    gauge!(SOURCE_PARTITIONS, "source" => source.to_owned()).set(partitions as f64);
    gauge!(SOURCE_LAG, "source" => source.to_owned()).set(lag as f64);
}
