//! Metrics of decisions.

use metrics::{counter, describe_counter};

const FALLBACKS: &str = "node_fallbacks_total";

/// Describes these metrics to the recorder.
pub(crate) fn describe() {
    describe_counter!(
        FALLBACKS,
        "questions with `fallback: true` that could not be decided in time and were answered without the customer's turn"
    );
}

/// A question was answered without the customer's turn.
pub(crate) fn count_fallback() {
    counter!(FALLBACKS).increment(1);
}
