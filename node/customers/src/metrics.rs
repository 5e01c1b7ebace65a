//! Metrics of decisions, replies and erasure requests.

use metrics::{counter, describe_counter, describe_gauge, gauge};

const FALLBACKS: &str = "node_fallbacks_total";
const OVERDUE: &str = "node_erasure_requests_overdue";
const UNDECODABLE: &str = "node_replies_undecodable_total";

/// Describes these metrics to the recorder.
pub(crate) fn describe() {
    describe_counter!(
        FALLBACKS,
        "decision requests with `fallback: true` that timed out and received a fallback response"
    );
    describe_counter!(
        UNDECODABLE,
        "customers' replies that could not be decoded, and may have been opt-outs"
    );
    describe_gauge!(
        OVERDUE,
        "erasure requests that have been open for longer than erasure_due_days; one node counts them"
    );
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
