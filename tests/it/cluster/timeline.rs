//! How long a failover took and where the time went, by the nodes' own logs: what an operator reads after one.

use super::fleet::Fleet;
use crate::harness::wait::until;
use serde_json::Value as Json;
use std::time::{SystemTime, UNIX_EPOCH};

/// A moment, milliseconds since 1970: processes of one machine share the clock.
#[allow(
    clippy::disallowed_methods,
    reason = "only told to whoever reads the output; nothing is judged by it"
)]
pub fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis() as i64
}

/// One customer for each shard, found by asking.
pub fn one_of_each_shard(fleet: &Fleet, includes_shard: impl Fn(u64) -> bool) -> Vec<String> {
    let client = fleet.running().next().expect("one runs").client();
    let mut found: std::collections::BTreeMap<u64, String> = Default::default();
    for n in 0..(super::fleet::SHARDS * 12) {
        let customer = format!("spread{n}");
        let reply = client.get(&format!("/v1/customers/{customer}"));
        let shard = reply.header("x-rapport-shard").parse().unwrap_or(u64::MAX);
        if includes_shard(shard) {
            found.entry(shard).or_insert(customer);
        }
    }
    found.into_values().collect()
}

/// Waits until all of them are served, asked side by side at a node that runs, and prints where the time went since `died_ms`.
pub fn report_failover(fleet: &Fleet, description: &str, died_ms: i64, customers: &[String]) {
    let server = fleet.running().next().expect("one runs").client();
    let asked = customers.len();
    std::thread::scope(|scope| {
        for some in customers.chunks(asked.div_ceil(4).max(1)) {
            let client = server.clone();
            scope.spawn(move || {
                for customer in some {
                    until("a customer to be served", || {
                        let view = client.try_get(&format!("/v1/customers/{customer}"));
                        view.ok().filter(|reply| reply.status == 200)
                    });
                }
            });
        }
    });
    let served_ms = now_ms();
    let stages = ["elected leader", "a member's lease has expired", "reassigning shards", "acquired shards"];
    let timings: Vec<String> = stages
        .iter()
        .filter_map(|stage| {
            last(fleet, stage, died_ms).map(|at_ms| format!("{stage} +{} ms", at_ms - died_ms))
        })
        .collect();
    println!("{description}: {}, all {asked} shards served +{} ms", timings.join(", "), served_ms - died_ms);
}

/// When a line was last logged by a node that runs, after a moment.
fn last(fleet: &Fleet, message: &str, after_ms: i64) -> Option<i64> {
    let logs: Vec<String> = fleet.running().map(crate::harness::Node::log).collect();
    let lines = logs.iter().flat_map(|log| log.lines());
    let at = |line: &str| {
        let line: Json = serde_json::from_str(line).ok()?;
        (line["message"] == message).then(|| at_ms(line["timestamp"].as_str()?))?
    };
    lines.filter_map(at).filter(|at_ms| *at_ms >= after_ms).max()
}

/// Of RFC 3339 in UTC; of the day only the time counts, for both ends of a failover are near.
fn at_ms(text: &str) -> Option<i64> {
    playbook::Timestamp::parse(text).map(|at| at.ms())
}
