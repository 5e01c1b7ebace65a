//! Metrics of decisions, replies and erasure requests.

use metrics::{counter, gauge};

storage::declare_metrics! {
    counter FALLBACKS = "node_fallbacks_total", "decision requests that received a fallback";
    counter UNDECODABLE = "node_replies_undecodable_total",
        "undecodable replies, which may have been opt-outs";
    gauge OVERDUE = "node_erasure_requests_overdue",
        "requests open beyond erasure_due_days; reported by one node";
}

/// Counts a decision request that received a fallback.
pub(crate) fn count_fallback() {
    counter!(FALLBACKS).increment(1);
}

pub(crate) fn count_undecodable_reply() {
    counter!(UNDECODABLE).increment(1);
}

pub(crate) fn set_overdue_erasures(count: usize) {
    gauge!(OVERDUE).set(count as f64);
}
