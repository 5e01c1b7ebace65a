//! Metrics of decisions, replies and erasure requests.

use metrics::{counter, gauge};

storage::declare_metrics! {
    counter FALLBACKS = "node_fallbacks_total",
        "decision requests with `fallback: true` that timed out and received a fallback response";
    counter UNDECODABLE = "node_replies_undecodable_total",
        "customers' replies that could not be decoded, and may have been opt-outs";
    gauge OVERDUE = "node_erasure_requests_overdue",
        "erasure requests that have been open for longer than erasure_due_days; one node counts them";
}

/// A question was answered without the customer's turn.
pub(crate) fn count_fallback() {
    counter!(FALLBACKS).increment(1);
}

pub(crate) fn count_undecodable_reply() {
    counter!(UNDECODABLE).increment(1);
}

pub(crate) fn set_overdue_erasures(count: usize) {
    gauge!(OVERDUE).set(count as f64);
}
