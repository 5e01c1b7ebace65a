//! Divides a channel's `rate` and `connections` among the nodes, without coordination between them.
//!
//! Normally each node sends its own customers' messages. If a limit is too small to divide among all nodes, only the nodes that own one of
//! a few sender keys send, and the others relay to them. Session-based channel kinds supply their own sender keys.

use playbook::base::customer_id::CustomerId;
use playbook::{Adapter, Destination};

/// One sending node is used per this many messages a second. Senders may start at the same moment, so this bounds a burst to 50 ms of the
/// rate.
const RATE_PER_SENDER: u32 = 20;

/// One node's share of a channel's limits.
#[derive(Debug)]
pub(super) struct NodeShare {
    /// The maximum number of concurrent attempts.
    pub slots: usize,
    /// Units per second.
    pub rate: Option<f64>,
    /// The keys of the senders, if this node is not one of them.
    pub relay_to: Vec<String>,
}

impl NodeShare {
    /// The share of a node that sends for its own shards, over which customers are evenly distributed. It counts at least one shard,
    /// because a node that has just handed over its last one still has messages to send.
    pub fn by_shards(adapter: &Adapter, slots: usize, owned: usize, shards: usize) -> NodeShare {
        let exact = adapter.rate.map(|rate| f64::from(rate) * owned.max(1) as f64 / shards.max(1) as f64);
        // Round down, because the fractions of many nodes would exceed the rate in some seconds.
        let rate = exact.map(|rate| if rate < 1.0 { rate } else { rate.floor() });
        NodeShare { slots, rate, relay_to: Vec::new() }
    }

    /// The share on a channel where only the owners of `keys` send, each key with up to `slots` concurrent attempts.
    pub fn by_keys(
        adapter: &Adapter,
        slots: usize,
        keys: Vec<String>,
        is_owner: &dyn Fn(&str) -> bool,
    ) -> NodeShare {
        let owned: Vec<usize> = (0..keys.len()).filter(|number| is_owner(&keys[*number])).collect();
        if owned.is_empty() {
            return NodeShare { slots, rate: None, relay_to: keys };
        }
        let share_of = |total: u32| {
            owned.iter().map(|number| (total as usize + number) / keys.len()).sum::<usize>().max(1)
        };
        let slots = if has_connections(adapter) {
            adapter.connections_max.map_or(slots, share_of).min(slots)
        } else {
            slots * owned.len()
        };
        NodeShare { slots, rate: adapter.rate.map(|rate| share_of(rate) as f64), relay_to: Vec::new() }
    }
}

/// The sender keys of an HTTP or SMTP channel: only their owners send. Empty if every node sends.
pub(super) fn sender_keys(channel: &str, adapter: &Adapter, node_count: usize) -> Vec<String> {
    let for_rate = adapter
        .rate
        .map(|rate| rate.div_ceil(RATE_PER_SENDER) as usize)
        .filter(|senders| *senders < node_count);
    let connections = adapter
        .connections_max
        .map(|max| max as usize)
        .filter(|max| *max < node_count * adapter.in_flight_max);
    let for_connections = connections.map(|max| max.div_ceil(adapter.in_flight_max));
    let senders = for_rate.into_iter().chain(for_connections).min().filter(|_| has_connections(adapter));
    (0..senders.unwrap_or(0))
        .map(|number| format!("sender/{:016x}/{number}", CustomerId::hash_of(channel)))
        .collect()
}

fn has_connections(adapter: &Adapter) -> bool {
    matches!(adapter.destination, Some(Destination::Http(_) | Destination::Smtp(_)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn the_shares_of_all_nodes_stay_within_the_limits() {
        // Channel limits and node count, then the expected number of senders, total slots and total rate.
        let cases = [
            ("rate: 10", 200, (1, 8, 10)),
            ("rate: 101", 200, (6, 48, 101)),
            ("rate: 5100", 200, (200, 1_600, 5_000)),
            ("connections: 20", 200, (3, 20, 0)),
            ("connections: 2, rate: 5000", 200, (1, 2, 5_000)),
            ("connections: 2", 1, (1, 2, 0)),
            ("connections: 100, rate: 7", 1, (1, 8, 7)),
        ];
        for (limits, nodes, expected) in cases {
            let text = format!(
                "tags: [{{id: age, type: int}}]\n\
                 offers: [{{id: a, value: {{clv: 1}}}}]\nchannels: {{sms: {{kind: webhook, url: 'http://a.example/', {limits}}}}}"
            );
            let playbook =
                compile(&[("all.yaml".to_owned(), text)], &Dictionary::default()).unwrap().playbook;
            let adapter = playbook.adapter("sms").unwrap();
            let share = |node: usize| match sender_keys("sms", adapter, nodes) {
                keys if keys.is_empty() => NodeShare::by_shards(adapter, 8, 1, nodes),
                keys => NodeShare::by_keys(adapter, 8, keys, &|key| key.ends_with(&format!("/{node}"))),
            };
            let senders: Vec<_> = (0..nodes).map(share).filter(|share| share.relay_to.is_empty()).collect();
            let slots: usize = senders.iter().map(|share| share.slots).sum();
            let rate: f64 = senders.iter().filter_map(|share| share.rate).sum();
            assert_eq!((senders.len(), slots, rate as u32), expected, "{limits}");
        }
    }
}
