//! Metrics of feeds.

use metrics::{counter, gauge};

storage::declare_metrics! {
    counter FEED_FACTS = "node_feed_facts_total", "facts acknowledged by the receiver";
    gauge FEED_BEHIND = "node_feed_behind_seconds" in Seconds,
        "age of the oldest unacknowledged fact, on sending nodes";
}

/// The receiver of a feed has taken facts.
pub(crate) fn count_feed_facts(feed: &str, count: usize) {
    counter!(FEED_FACTS, "feed" => feed.to_owned()).increment(count as u64);
}

/// How long the first fact has waited that a feed still has to send.
pub(crate) fn set_feed_behind(feed: &str, behind_ms: i64) {
    gauge!(FEED_BEHIND, "feed" => feed.to_owned()).set(behind_ms.max(0) as f64 / 1_000.0);
}
