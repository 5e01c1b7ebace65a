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
/// The lag at which a consumer is reported to other nodes.
const PUBLISH_THRESHOLD_MS: u64 = 10_000;
/// Maximum consumers in a node's row, the slowest first.
const PUBLISHED_MAX: usize = 32;

/// This node's consumers, and those of other nodes that are far behind, if the store answers in time.
pub async fn consumers(
    jobs: &Jobs,
    store: &dyn Store,
    router: &Router,
    now: Timestamp,
) -> Vec<ConsumerAnswer> {
    let mut consumers = local_consumers(jobs, router);
    for row in ROWS.read_others(store, router, now).await {
        consumers.extend(serde_json::from_slice::<Vec<ConsumerAnswer>>(&row.value).into_iter().flatten());
    }
    consumers.sort_by(|a, b| (&a.name, &a.node).cmp(&(&b.name, &b.node)));
    consumers
}

pub(crate) fn start_job(jobs: &Jobs, store: Arc<dyn Store>, router: Arc<Router>, clock: Clock) {
    let all_jobs = jobs.clone();
    jobs.on_every_node(Job::periodic("consumer_lag", SHARE_EVERY), async move |_| {
        let mut lagging = local_consumers(&all_jobs, &router);
        lagging.retain(|consumer| consumer.lag_ms >= PUBLISH_THRESHOLD_MS);
        if lagging.is_empty() {
            return Ok(());
        }
        lagging.sort_by_key(|consumer| std::cmp::Reverse(consumer.lag_ms));
        lagging.truncate(PUBLISHED_MAX);
        Ok(ROWS.share(&*store, &router, serde_json::to_vec(&lagging)?, clock()).await?)
    });
}

fn local_consumers(jobs: &Jobs, router: &Router) -> Vec<ConsumerAnswer> {
    let node = router.node().ownership().node();
    let consumer = |JobAnswer { name, key, consumer_lag_ms, .. }| {
        Some(ConsumerAnswer { node: node.to_string(), name, key, lag_ms: consumer_lag_ms? })
    };
    jobs.statuses().into_iter().filter_map(consumer).collect()
}
