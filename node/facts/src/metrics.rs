//! Metrics of feeds.

use metrics::{counter, gauge};

storage::declare_metrics! {
    counter FEED_FACTS = "node_feed_facts_total", "facts acknowledged by the receiver";
    gauge FEED_BEHIND = "node_feed_behind_seconds" in Seconds,
        "age of the oldest unacknowledged fact, on sending nodes";
}

/// Counts facts that a feed's receiver has acknowledged.
pub(crate) fn count_feed_facts(feed: &str, count: usize) {
    counter!(FEED_FACTS, "feed" => feed.to_owned()).increment(count as u64);
}

/// Sets the age of a feed's oldest unacknowledged fact.
pub(crate) fn set_feed_lag(feed: &str, lag_ms: i64) {
    gauge!(FEED_BEHIND, "feed" => feed.to_owned()).set(lag_ms.max(0) as f64 / 1_000.0);
}
