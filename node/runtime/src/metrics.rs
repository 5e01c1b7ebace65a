//! Metrics of routing, the store and jobs. Each feature crate has a module like this one.
//!
//! Labels have bounded cardinality: a route pattern, status class, channel or feed, never a customer or call id. Handles of
//! per-request metrics are cached, because a look-up builds and hashes strings, which costs more than the update. The recorder
//! must be installed before the first request ([`crate::telemetry`]), and never drops a metric.

use actors::serving::region::ResidentCounts;
use metrics::{Counter, counter, gauge};
use playbook::base::version::ClusterVersion;
use std::sync::LazyLock;
use storage::PurgeProgress;

storage::declare_metrics! {
    counter REFUSED = "node_calls_refused_total", "calls rejected because of an overload";
    counter FORWARDED = "node_calls_forwarded_total", "calls forwarded to the customer's owner";
    counter RETRIED = "node_calls_tried_again_total",
        "calls retried for a moving shard or unavailable owner";
    counter PURGED_ROWS = "node_rows_forgotten_total", "expired rows purged: contact, decision, plan or fact";
    counter PURGE_ROUNDS = "node_forgetting_rounds_total", "completed purge passes over all rows";
    counter SKIPPED_RECORDS = "node_records_skipped_total", "unreadable records omitted from lists";
    gauge FACT_WRITES_FAILING = "node_fact_writes_failing", "1 while the writes of facts keep failing";
    gauge DOUBTFUL_FACTS = "node_doubtful_facts", "in-doubt turns, for which fact readers wait";
    gauge TRACES = "node_store_traces_left", "1 while the embedded store may hold bytes of erased customers";
    gauge CUSTOMERS = "node_resident_customers", "customers in memory";
    gauge BYTES = "node_resident_bytes" in Bytes, "encoded size of the customers in memory";
    gauge CALLS = "node_calls_in_hand", "calls in flight";
    gauge READY = "node_ready", "1 while the node serves customers";
    gauge PLAYBOOK_FAILING = "node_playbook_failing", "1 while the node can't compile the active playbook";
    gauge DATA_AHEAD = "node_stored_data_ahead_seconds" in Seconds,
        "how far stored data was found to be dated after the node's clock";
    gauge MEMBERS = "node_cluster_members", "members, running or not";
    gauge UNHEALTHY = "node_cluster_unhealthy_members", "running members that can't serve, evicted or not";
    gauge EVICTED = "node_evicted", "1 while the node is evicted, and so gives up its shards";
    gauge CLOCK_SKEW = "node_clock_skew_seconds" in Seconds,
        "how far a member's clock is ahead of the majority's, or without one, of the furthest member's";
    gauge CLOCK_WRONG = "node_clock_wrong", "1 while a member serves no customers because of its clock";
    gauge DATA_DIR_FREE = "node_data_dir_free_bytes" in Bytes, "free disk space for a member's Raft log";
    gauge CERTIFICATE = "node_certificate_days_left",
        "days until peer_tls_certificate expires; negative afterwards";
    counter JOB_FAILURES = "node_job_failures_total", "job failures: error or panic";
    gauge JOB_FAILING = "node_job_failing", "job instances that failed and have not recovered";
    gauge JOB_LAG = "node_job_lag_seconds" in Seconds, "time since a job last caught up";
    gauge CONSUMER_LAG = "node_consumer_lag_seconds" in Seconds,
        "age of the oldest fact that a job may not have processed";
    gauge VERSION = "cluster_version", "the cluster version that this node writes";
    gauge VERSION_SUPPORTED = "cluster_version_supported", "the newest one that it supports";
    gauge BUILD = "node_build_info", "always 1";
}

pub(crate) fn set_build_info() {
    gauge!(BUILD, "version" => env!("CARGO_PKG_VERSION")).set(1.0);
}

pub(crate) fn count_skipped_record() {
    counter!(SKIPPED_RECORDS).increment(1);
}

pub(crate) fn count_purged_rows(purged: &PurgeProgress) {
    let kinds = [
        ("contact", purged.contacts),
        ("decision", purged.decisions),
        ("plan", purged.plans),
        ("fact", purged.facts),
    ];
    for (kind, count) in kinds {
        counter!(PURGED_ROWS, "kind" => kind).increment(count);
    }
}

pub(crate) fn set_fact_writes_failing(is_failing: bool) {
    gauge!(FACT_WRITES_FAILING).set(f64::from(is_failing));
}

/// Sets the number of in-doubt turns, whose outcome only the customer's stored state can confirm.
pub(crate) fn set_in_doubt_turns(count: usize) {
    gauge!(DOUBTFUL_FACTS).set(count as f64);
}

/// Records whether the store's free space may still hold data of erased customers.
pub(crate) fn set_erased_data_remains(remains: bool) {
    gauge!(TRACES).set(if remains { 1.0 } else { 0.0 });
}

/// Counts a completed purge pass over all rows.
pub(crate) fn count_purge_round() {
    counter!(PURGE_ROUNDS).increment(1);
}

pub(crate) fn count_refused_call() {
    static COUNTER: LazyLock<Counter> = LazyLock::new(|| counter!(REFUSED));
    COUNTER.increment(1);
}

pub(crate) fn count_forwarded_calls(count: usize) {
    static COUNTER: LazyLock<Counter> = LazyLock::new(|| counter!(FORWARDED));
    COUNTER.increment(count as u64);
}

pub(crate) fn count_retried_call() {
    counter!(RETRIED).increment(1);
}

/// Sets the days until the peer certificate expires.
pub(crate) fn set_certificate_days_left(days: f64) {
    gauge!(CERTIFICATE).set(days);
}

pub fn set_node_gauges(residency: ResidentCounts, in_flight: usize, ready: bool) {
    gauge!(CUSTOMERS).set(residency.customers as f64);
    gauge!(BYTES).set(residency.bytes as f64);
    gauge!(VERSION).set(f64::from(ClusterVersion::active().0));
    gauge!(VERSION_SUPPORTED).set(f64::from(ClusterVersion::supported().0));
    gauge!(CALLS).set(in_flight as f64);
    gauge!(READY).set(f64::from(u8::from(ready)));
}

pub fn set_stored_data_ahead(ahead_ms: i64) {
    gauge!(DATA_AHEAD).set(ahead_ms as f64 / 1_000.0);
}

pub fn set_playbook_failing(is_failing: bool) {
    gauge!(PLAYBOOK_FAILING).set(f64::from(u8::from(is_failing)));
}

/// Sets the member count and this member's free disk space.
pub fn set_member_gauges(ownership: &cluster::Handle, data_dir: &std::path::Path) {
    let view = ownership.view();
    let members =
        view.state.members.iter().filter(|(_, member)| member.phase != cluster::membership::Phase::Left);
    gauge!(MEMBERS).set(members.count() as f64);
    gauge!(UNHEALTHY).set(view.reachability.sick.len() as f64);
    gauge!(EVICTED).set(f64::from(u8::from(view.state.members.is_evicted(&view.node))));
    let clock = ownership.lease().clock_status();
    gauge!(CLOCK_SKEW).set(clock.skew_ms as f64 / 1_000.0);
    gauge!(CLOCK_WRONG).set(f64::from(u8::from(clock.verdict == cluster::clock::ClockVerdict::Failed)));
    if let Ok(disk) = rustix::fs::statvfs(data_dir) {
        gauge!(DATA_DIR_FREE).set(disk.f_bavail.saturating_mul(disk.f_frsize) as f64);
    }
}

/// Counts a job's error or panic.
pub(crate) fn count_job_failure(job: &'static str, kind: &'static str) {
    counter!(JOB_FAILURES, "name" => job, "kind" => kind).increment(1);
}

/// The largest lag among a job's consumers of facts.
pub(crate) fn set_consumer_lag(job: &str, lag_ms: u64) {
    gauge!(CONSUMER_LAG, "name" => job.to_owned()).set(lag_ms as f64 / 1_000.0);
}

/// Sets the gauges that summarise a job's instances.
pub(crate) fn set_job_gauges(job: &str, failing_count: usize, lag_ms: u64) {
    gauge!(JOB_FAILING, "name" => job.to_owned()).set(failing_count as f64);
    gauge!(JOB_LAG, "name" => job.to_owned()).set(lag_ms as f64 / 1_000.0);
}
