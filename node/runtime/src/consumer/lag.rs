//! The lag of the consumers of facts, across the cluster.
//!
//! A node knows the lag of its own consumers. It shares those that are far behind, so that every node can report them.

use crate::jobs::{Job, Jobs};
use crate::routing::Router;
use crate::store::status_rows::{SHARE_EVERY, StatusRows};
use actors::serving::options::Clock;
use node_api::job::{ConsumerAnswer, JobAnswer};
use playbook::Timestamp;
use std::sync::Arc;
use storage::Store;

const ROWS: StatusRows = StatusRows { partition: "facts/lag" };
/// The lag from which other nodes learn of a consumer.
const SHARED_FROM_MS: u64 = 10_000;
/// Consumers in a node's row at most, the slowest first.
const SHARED_MAX: usize = 32;

/// This node's consumers, and those of other nodes that are far behind, if the store answers in time.
pub async fn consumers(
    jobs: &Jobs,
    store: &dyn Store,
    router: &Router,
    now: Timestamp,
) -> Vec<ConsumerAnswer> {
    let mut consumers = own_consumers(jobs, router);
    for row in ROWS.read_others(store, router, now).await {
        consumers.extend(serde_json::from_slice::<Vec<ConsumerAnswer>>(&row.value).into_iter().flatten());
    }
    consumers.sort_by(|one, other| (&one.name, &one.node).cmp(&(&other.name, &other.node)));
    consumers
}

pub(crate) fn start_job(jobs: &Jobs, store: Arc<dyn Store>, router: Arc<Router>, clock: Clock) {
    let all = jobs.clone();
    jobs.on_every_node(Job::periodic("consumer_lag", SHARE_EVERY), async move |_| {
        let mut behind = own_consumers(&all, &router);
        behind.retain(|consumer| consumer.lag_ms >= SHARED_FROM_MS);
        if behind.is_empty() {
            return Ok(());
        }
        behind.sort_by_key(|consumer| std::cmp::Reverse(consumer.lag_ms));
        behind.truncate(SHARED_MAX);
        Ok(ROWS.share(&*store, &router, serde_json::to_vec(&behind)?, clock()).await?)
    });
}

fn own_consumers(jobs: &Jobs, router: &Router) -> Vec<ConsumerAnswer> {
    let node = router.node().ownership().node();
    let consumer = |JobAnswer { name, key, consumer_lag_ms, .. }| {
        Some(ConsumerAnswer { node: node.to_string(), name, key, lag_ms: consumer_lag_ms? })
    };
    jobs.statuses().into_iter().filter_map(consumer).collect()
}
