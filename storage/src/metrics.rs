//! Store metrics. The clock here only measures and never affects behaviour.
//!
//! Handles are cached, so install the recorder before opening a store.

use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use std::sync::LazyLock;
use std::time::Duration;

/// Declares a crate's metrics: a constant for each name, and `describe`. It lives in the lowest crate that has metrics.
#[macro_export]
macro_rules! declare_metrics {
    (@counter $($argument:expr),+) => { ::metrics::describe_counter!($($argument),+) };
    (@gauge $($argument:expr),+) => { ::metrics::describe_gauge!($($argument),+) };
    (@histogram $($argument:expr),+) => { ::metrics::describe_histogram!($($argument),+) };
    ($($kind:ident $constant:ident = $name:literal $(in $unit:ident)?, $description:literal;)+) => {
        $(const $constant: &str = $name;)+

        /// Describes these metrics to the recorder. Call once, after installing it.
        pub fn describe() {
            $($crate::declare_metrics!(@$kind $constant, $(::metrics::Unit::$unit,)? $description);)+
        }
    };
}

declare_metrics! {
    counter CQL_REQUESTS = "storage_cql_requests_total",
        "requests to the CQL servers; the kinds `lwt` and `serial_read` take a round of Paxos, `read` and \
         `write` do not";
    counter CQL_HEDGES = "storage_cql_hedged_requests_total",
        "requests also sent to a second CQL server, because the first was slow";
    counter CQL_ROWS = "storage_cql_rows_read_total", "rows read from the CQL servers";
    counter CQL_BYTES = "storage_cql_read_bytes_total" in Bytes, "the size of those rows";
    counter COMMITS = "storage_commits_total", "commits of the embedded store, each one flush to disk";
    histogram GROUP = "storage_group_writes", "writes that shared a commit";
    histogram COMMIT = "storage_commit_seconds" in Seconds, "how long a commit takes until it is on disk";
    gauge WAITING = "storage_waiting_writes", "writes queued for the next commit";
    counter BUSY = "storage_busy_total", "calls refused because a queue of the store was full";
    histogram CHECKPOINT = "storage_checkpoint_seconds" in Seconds,
        "how long a checkpoint takes, which moves the write-ahead log into the store's file";
    gauge WAL = "storage_wal_bytes" in Bytes,
        "the part of the write-ahead log in use; it grows while another program reads the store's file";
    gauge FREE = "storage_free_bytes" in Bytes, "free space on the disk of the embedded store";
    counter DISK_FULL = "storage_writes_without_room_total",
        "writes refused, with nothing applied, because of low disk space";
}

pub(crate) fn count_cql_request(table: &str, kind: &'static str) {
    counter!(CQL_REQUESTS, "kind" => kind, "table" => table.to_owned()).increment(1);
}

pub(crate) fn count_cql_hedge() {
    counter!(CQL_HEDGES).increment(1);
}

pub(crate) fn count_cql_rows(table: &str, rows: usize, bytes: usize) {
    counter!(CQL_ROWS, "table" => table.to_owned()).increment(rows as u64);
    counter!(CQL_BYTES, "table" => table.to_owned()).increment(bytes as u64);
}

pub(crate) fn record_commit(group_size: usize, duration: Duration) {
    static HANDLES: LazyLock<(Counter, Histogram, Histogram)> =
        LazyLock::new(|| (counter!(COMMITS), histogram!(GROUP), histogram!(COMMIT)));
    let (commits, groups, seconds) = &*HANDLES;
    commits.increment(1);
    groups.record(group_size as f64);
    seconds.record(duration);
}

pub(crate) fn set_waiting_writes(writes: usize) {
    static HANDLE: LazyLock<Gauge> = LazyLock::new(|| gauge!(WAITING));
    HANDLE.set(writes as f64);
}

pub(crate) fn count_busy() {
    static HANDLE: LazyLock<Counter> = LazyLock::new(|| counter!(BUSY));
    HANDLE.increment(1);
}

pub(crate) fn record_checkpoint(duration: Duration) {
    static HANDLE: LazyLock<Histogram> = LazyLock::new(|| histogram!(CHECKPOINT));
    HANDLE.record(duration);
}

pub(crate) fn set_wal_bytes(bytes: u64) {
    static HANDLE: LazyLock<Gauge> = LazyLock::new(|| gauge!(WAL));
    HANDLE.set(bytes as f64);
}

pub(crate) fn set_free_bytes(bytes: u64) {
    static HANDLE: LazyLock<Gauge> = LazyLock::new(|| gauge!(FREE));
    HANDLE.set(bytes as f64);
}

pub(crate) fn count_disk_full(writes: usize) {
    static HANDLE: LazyLock<Counter> = LazyLock::new(|| counter!(DISK_FULL));
    HANDLE.increment(writes as u64);
}

/// Measures elapsed time for metrics.
pub struct Stopwatch(std::time::Instant);

impl Stopwatch {
    #[allow(clippy::disallowed_methods, reason = "only measured: no decision depends on it")]
    pub fn start() -> Stopwatch {
        Stopwatch(std::time::Instant::now())
    }

    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}
