//! Metrics of routing, the store and jobs. Each feature crate has a module like this one.
//!
//! Labels have bounded cardinality: a route pattern, status class, channel or feed, never a customer or call id. Handles of
//! per-request metrics are cached, because a look-up builds and hashes strings, which costs more than the update. The recorder
//! must be installed before the first request ([`crate::telemetry`]), and never drops a metric.

use actors::serving::region::Residency;
use metrics::{Counter, Unit, counter, describe_counter, describe_gauge, gauge};
use std::sync::LazyLock;
use storage::Forgotten;

const REFUSED: &str = "node_calls_refused_total";
const FORWARDED: &str = "node_calls_forwarded_total";
const TRIED_AGAIN: &str = "node_calls_tried_again_total";
const PURGED_ROWS: &str = "node_rows_forgotten_total";
const PURGE_ROUNDS: &str = "node_forgetting_rounds_total";
const TRACES: &str = "node_store_traces_left";
const DOUBTFUL_FACTS: &str = "node_doubtful_facts";
const CUSTOMERS: &str = "node_resident_customers";
const BYTES: &str = "node_resident_bytes";
const CALLS: &str = "node_calls_in_hand";
const READY: &str = "node_ready";
const MEMBERS: &str = "node_cluster_members";
const DATA_DIR_FREE: &str = "node_data_dir_free_bytes";
const CERTIFICATE: &str = "node_certificate_days_left";
const JOB_FAILURES: &str = "node_job_failures_total";
const JOB_FAILING: &str = "node_job_failing";
const JOB_LAG: &str = "node_job_lag_seconds";
const CONSUMER_LAG: &str = "node_consumer_lag_seconds";
const BUILD: &str = "node_build_info";

/// Says to the installed recorder what each metric means. Call once, after installing it.
pub fn describe() {
    describe_counter!(REFUSED, "calls refused because the node had too many in flight (in_flight_max)");
    describe_counter!(FORWARDED, "calls forwarded to the node that owns the customer");
    describe_counter!(
        TRIED_AGAIN,
        "calls that the node retried because a shard was moving or its owner was unavailable"
    );
    describe_counter!(PURGED_ROWS, "expired rows purged, by kind: contact, decision or plan");
    describe_counter!(PURGE_ROUNDS, "completed purge passes over all rows");
    describe_gauge!(
        DOUBTFUL_FACTS,
        "turns whose outcome must be resolved from the customer's state; fact readers wait for them"
    );
    describe_gauge!(TRACES, "1 while unused space of the embedded store may hold bytes of erased customers");
    describe_gauge!(CUSTOMERS, "customers in memory");
    describe_gauge!(BYTES, Unit::Bytes, "size of the customers in memory, as they are stored");
    describe_gauge!(CALLS, "calls admitted and not yet answered");
    describe_gauge!(READY, "1 while the node serves customers, else 0");
    describe_gauge!(MEMBERS, "nodes that belong to the cluster, running or not");
    describe_gauge!(
        DATA_DIR_FREE,
        Unit::Bytes,
        "free space on the disk of a cluster node's data directory, which holds its Raft log"
    );
    describe_gauge!(
        CERTIFICATE,
        "days until this node's certificate for other nodes expires (peer_tls_certificate); below 0 once it \
         has expired"
    );
    describe_counter!(JOB_FAILURES, "failures of a background job, by kind: error or panic");
    describe_gauge!(JOB_FAILING, "instances of a background job that have failed and not yet recovered");
    describe_gauge!(JOB_LAG, Unit::Seconds, "how long a background job has worked without catching up");
    describe_gauge!(
        CONSUMER_LAG,
        Unit::Seconds,
        "age of the oldest fact that a job on this node may not have processed; 0 for a job that consumes none here"
    );
    describe_gauge!(BUILD, "always 1; the label gives the running version");
    gauge!(BUILD, "version" => env!("CARGO_PKG_VERSION")).set(1.0);
}

/// Expired rows were purged.
pub(crate) fn count_purged_rows(step: &Forgotten) {
    let kinds = [
        ("contact", step.contacts),
        ("decision", step.decisions),
        ("plan", step.plans),
        ("fact", step.facts),
    ];
    for (kind, count) in kinds {
        counter!(PURGED_ROWS, "kind" => kind).increment(count);
    }
}

/// Turns of which only their customers know whether they happened.
pub(crate) fn set_doubtful_facts(count: usize) {
    gauge!(DOUBTFUL_FACTS).set(count as f64);
}

/// Whether unused space of the store may hold something of erased customers.
pub(crate) fn set_traces_left(are_left: bool) {
    gauge!(TRACES).set(if are_left { 1.0 } else { 0.0 });
}

/// All rows were looked through for expired ones.
pub(crate) fn count_purge_round() {
    counter!(PURGE_ROUNDS).increment(1);
}

/// One call was refused.
pub(crate) fn count_refused_call() {
    static KEPT: LazyLock<Counter> = LazyLock::new(|| counter!(REFUSED));
    KEPT.increment(1);
}

/// Calls were sent to another node.
pub(crate) fn count_forwarded_calls(count: usize) {
    static KEPT: LazyLock<Counter> = LazyLock::new(|| counter!(FORWARDED));
    KEPT.increment(count as u64);
}

/// One call went out again.
pub(crate) fn count_retried_call() {
    counter!(TRIED_AGAIN).increment(1);
}

/// How long the certificate for other nodes is good.
pub(crate) fn set_certificate_days_left(days: f64) {
    gauge!(CERTIFICATE).set(days);
}

/// The state of the node at this moment.
pub fn set_node_gauges(residency: Residency, in_flight: usize, ready: bool) {
    gauge!(CUSTOMERS).set(residency.customers as f64);
    gauge!(BYTES).set(residency.bytes as f64);
    gauge!(CALLS).set(in_flight as f64);
    gauge!(READY).set(f64::from(u8::from(ready)));
}

/// The state of a cluster's member at this moment.
pub fn set_member_gauges(ownership: &cluster::Handle, data_dir: &std::path::Path) {
    let view = ownership.view();
    let members =
        view.state.members.iter().filter(|(_, member)| member.phase != cluster::membership::Phase::Left);
    gauge!(MEMBERS).set(members.count() as f64);
    if let Ok(disk) = rustix::fs::statvfs(data_dir) {
        gauge!(DATA_DIR_FREE).set(disk.f_bavail.saturating_mul(disk.f_frsize) as f64);
    }
}

/// A job returned an error, or panicked.
pub(crate) fn count_job_failure(job: &'static str, kind: &'static str) {
    counter!(JOB_FAILURES, "name" => job, "kind" => kind).increment(1);
}

/// The largest lag among a job's consumers of facts.
pub(crate) fn set_consumer_lag(job: &str, lag_ms: u64) {
    gauge!(CONSUMER_LAG, "name" => job.to_owned()).set(lag_ms as f64 / 1_000.0);
}

/// The state of a job's instances at this moment.
pub(crate) fn set_job_gauges(job: &str, failing_count: usize, lag_ms: u64) {
    gauge!(JOB_FAILING, "name" => job.to_owned()).set(failing_count as f64);
    gauge!(JOB_LAG, "name" => job.to_owned()).set(lag_ms as f64 / 1_000.0);
}
