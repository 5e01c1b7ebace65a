//! Store metrics. The clock here only measures and never affects behaviour.
//!
//! Handles are cached, so install the recorder before opening a store.

use metrics::{
    Counter, Gauge, Histogram, Unit, counter, describe_counter, describe_gauge, describe_histogram, gauge,
    histogram,
};
use std::sync::LazyLock;
use std::time::Duration;

const COMMITS: &str = "storage_commits_total";
const GROUP: &str = "storage_group_writes";
const COMMIT: &str = "storage_commit_seconds";
const WAITING: &str = "storage_waiting_writes";
const BUSY: &str = "storage_busy_total";
const CHECKPOINT: &str = "storage_checkpoint_seconds";
const WAL: &str = "storage_wal_bytes";
const FREE: &str = "storage_free_bytes";
const DISK_FULL: &str = "storage_writes_without_room_total";
const CQL_REQUESTS: &str = "storage_cql_requests_total";
const CQL_ROWS: &str = "storage_cql_rows_read_total";
const CQL_BYTES: &str = "storage_cql_read_bytes_total";

/// Registers the metric descriptions. Call once, after installing the recorder.
pub fn describe() {
    describe_counter!(
        CQL_REQUESTS,
        "requests to the CQL servers; the kinds `lwt` and `serial_read` take a round of Paxos, `read` and `write` do not"
    );
    describe_counter!(CQL_ROWS, "rows read from the CQL servers");
    describe_counter!(CQL_BYTES, Unit::Bytes, "the size of those rows");
    describe_counter!(COMMITS, "commits of the embedded store, each one flush to disk");
    describe_histogram!(GROUP, "writes that shared a commit");
    describe_histogram!(COMMIT, Unit::Seconds, "how long a commit takes until it is on disk");
    describe_gauge!(WAITING, "writes queued for the next commit");
    describe_counter!(BUSY, "calls refused because a queue of the store was full");
    describe_histogram!(
        CHECKPOINT,
        Unit::Seconds,
        "how long a checkpoint takes, which moves the write-ahead log into the store's file"
    );
    describe_gauge!(
        WAL,
        Unit::Bytes,
        "the part of the write-ahead log in use; it grows while another program reads the store's file"
    );
    describe_gauge!(FREE, Unit::Bytes, "free space on the disk of the embedded store");
    describe_counter!(DISK_FULL, "writes refused, with nothing applied, because of low disk space");
}

pub(crate) fn count_cql_request(table: &str, kind: &'static str) {
    counter!(CQL_REQUESTS, "kind" => kind, "table" => table.to_owned()).increment(1);
}

pub(crate) fn count_cql_rows(table: &str, rows: usize, bytes: usize) {
    counter!(CQL_ROWS, "table" => table.to_owned()).increment(rows as u64);
    counter!(CQL_BYTES, "table" => table.to_owned()).increment(bytes as u64);
}

pub(crate) fn record_commit(group: usize, took: Duration) {
    static KEPT: LazyLock<(Counter, Histogram, Histogram)> =
        LazyLock::new(|| (counter!(COMMITS), histogram!(GROUP), histogram!(COMMIT)));
    let (commits, groups, seconds) = &*KEPT;
    commits.increment(1);
    groups.record(group as f64);
    seconds.record(took);
}

pub(crate) fn set_waiting(writes: usize) {
    static KEPT: LazyLock<Gauge> = LazyLock::new(|| gauge!(WAITING));
    KEPT.set(writes as f64);
}

pub(crate) fn count_refusal() {
    static KEPT: LazyLock<Counter> = LazyLock::new(|| counter!(BUSY));
    KEPT.increment(1);
}

pub(crate) fn record_checkpoint(took: Duration) {
    static KEPT: LazyLock<Histogram> = LazyLock::new(|| histogram!(CHECKPOINT));
    KEPT.record(took);
}

pub(crate) fn set_wal(bytes: u64) {
    static KEPT: LazyLock<Gauge> = LazyLock::new(|| gauge!(WAL));
    KEPT.set(bytes as f64);
}

pub(crate) fn set_free(bytes: u64) {
    static KEPT: LazyLock<Gauge> = LazyLock::new(|| gauge!(FREE));
    KEPT.set(bytes as f64);
}

pub(crate) fn count_disk_full(writes: usize) {
    static KEPT: LazyLock<Counter> = LazyLock::new(|| counter!(DISK_FULL));
    KEPT.increment(writes as u64);
}

/// Measures how long something took.
pub(crate) struct Stopwatch(std::time::Instant);

impl Stopwatch {
    #[allow(clippy::disallowed_methods, reason = "only measured: no decision of the store depends on it")]
    pub(crate) fn start() -> Stopwatch {
        Stopwatch(std::time::Instant::now())
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}
