//! Metrics of messages, gateways and voucher pools.

use metrics::{counter, gauge};
use playbook::Timestamp;
use playbook::base::hold::Holds;

storage::declare_metrics! {
    counter MESSAGES = "node_messages_total", "delivery attempts";
    gauge GATEWAY_UP = "node_gateway_up", "0 while a channel's gateway, or billing, is down";
    gauge GATEWAY_WAITING = "node_gateway_waiting_messages", "queued messages; a lower bound beyond 100,000";
    gauge GATEWAY_WAIT = "node_gateway_longest_wait_seconds" in Seconds,
        "age of the oldest queued message, at most the node's uptime";
    gauge BOUNCE_PAUSE = "node_gateway_paused_by_bounces", "1 while paused after a bounce surge";
    gauge HOLD_AGE = "node_hold_age_seconds" in Seconds, "age of the oldest sending pause, or 0";
    gauge BLOCKLIST_STALE = "node_blocklist_stale",
        "1 while a blocklist exceeds its max_age, stopping marketing";
    counter FAILED_LOOKUPS = "node_address_lookups_failed_total",
        "failed address lookups, which defer marketing";
    gauge VOUCHERS_LEFT = "node_vouchers_left", "voucher codes left";
}

/// Counts the outcome of a send attempt.
pub(crate) fn count_message(outcome: &'static str) {
    counter!(MESSAGES, "outcome" => outcome).increment(1);
}

pub(crate) fn set_gateway_gauges(channel: &str, is_up: bool, waiting: usize, longest_wait_ms: i64) {
    gauge!(GATEWAY_UP, "channel" => channel.to_owned()).set(f64::from(u8::from(is_up)));
    gauge!(GATEWAY_WAITING, "channel" => channel.to_owned()).set(waiting as f64);
    gauge!(GATEWAY_WAIT, "channel" => channel.to_owned()).set(longest_wait_ms as f64 / 1_000.0);
}

pub(crate) fn set_bounce_pause(channel: &str, is_paused: bool) {
    gauge!(BOUNCE_PAUSE, "channel" => channel.to_owned()).set(f64::from(u8::from(is_paused)));
}

/// Leaves out the holds of stopped experiments, which pause no sending.
pub(crate) fn set_hold_ages(holds: &Holds, now: Timestamp) {
    for scope in ["all", "marketing", "channel", "campaign", "offer", "journey", "run"] {
        let ages_ms =
            holds.iter().filter(|hold| hold.scope_name() == scope).map(|hold| now.since_ms(hold.at));
        gauge!(HOLD_AGE, "scope" => scope).set(ages_ms.fold(0, i64::max) as f64 / 1_000.0);
    }
}

pub(crate) fn set_vouchers_left(pool: &str, left: u64) {
    gauge!(VOUCHERS_LEFT, "pool" => pool.to_owned()).set(left as f64);
}

/// Whether a blocklist is older than its `max_age`.
pub(crate) fn set_blocklist_stale(list: &str, is_stale: bool) {
    gauge!(BLOCKLIST_STALE, "list" => list.to_owned()).set(f64::from(u8::from(is_stale)));
}

/// Counts a failed address lookup.
pub(crate) fn count_failed_lookup() {
    counter!(FAILED_LOOKUPS).increment(1);
}
