//! Metrics of messages, gateways and voucher pools.

use metrics::{counter, gauge};

storage::declare_metrics! {
    counter MESSAGES = "node_messages_total",
        "attempts to send a message, by outcome: sent, refused, not_sent, doubtful, held, held_back, \
         too_late, opted_out, relayed, superseded, no_message_id, dropped or unheard";
    gauge GATEWAY_UP = "node_gateway_up",
        "1 while the gateway of a channel accepts messages, 0 while it is down; by the playbook's channels, \
         and billing";
    gauge GATEWAY_WAITING = "node_gateway_waiting_messages",
        "messages queued on this node for the gateway, up to 100,000";
    gauge GATEWAY_WAIT = "node_gateway_longest_wait_seconds" in Seconds,
        "age of the oldest queued message, at most the node's uptime";
    gauge BOUNCE_PAUSE = "node_gateway_paused_by_bounces",
        "1 while a channel is paused after a surge of hard bounces";
    gauge BLOCKLIST_STALE = "node_blocklist_stale",
        "1 while a blocklist is older than its max_age and stops marketing; by the playbook's lists";
    counter FAILED_LOOKUPS = "node_address_lookups_failed_total",
        "lookups of addresses that the store answered with an error; their marketing is deferred";
    gauge VOUCHERS_LEFT = "node_vouchers_left", "codes left in a voucher pool; by the playbook's pools";
}

/// An attempt to send a message has ended.
pub(crate) fn count_message(outcome: &'static str) {
    counter!(MESSAGES, "outcome" => outcome).increment(1);
}

/// The state of one channel's gateway at this moment.
pub(crate) fn set_gateway_gauges(channel: &str, is_up: bool, waiting: usize, longest_wait_ms: i64) {
    gauge!(GATEWAY_UP, "channel" => channel.to_owned()).set(f64::from(u8::from(is_up)));
    gauge!(GATEWAY_WAITING, "channel" => channel.to_owned()).set(waiting as f64);
    gauge!(GATEWAY_WAIT, "channel" => channel.to_owned()).set(longest_wait_ms as f64 / 1_000.0);
}

pub(crate) fn set_bounce_pause(channel: &str, is_paused: bool) {
    gauge!(BOUNCE_PAUSE, "channel" => channel.to_owned()).set(f64::from(u8::from(is_paused)));
}

/// What a pool of vouchers has left.
pub(crate) fn set_vouchers_left(pool: &str, left: u64) {
    gauge!(VOUCHERS_LEFT, "pool" => pool.to_owned()).set(left as f64);
}

/// Whether a blocklist is older than its `max_age`.
pub(crate) fn set_blocklist_stale(list: &str, is_stale: bool) {
    gauge!(BLOCKLIST_STALE, "list" => list.to_owned()).set(f64::from(u8::from(is_stale)));
}

/// An address could not be looked up.
pub(crate) fn count_failed_lookup() {
    counter!(FAILED_LOOKUPS).increment(1);
}
