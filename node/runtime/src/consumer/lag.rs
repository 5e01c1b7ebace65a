//! The lag of the consumers of facts, across the cluster.
//!
//! A node knows the lag of its own consumers. It stores those that are far behind in a row that expires, so that every node can
//! report them, and a healthy cluster writes nothing.

use crate::jobs::{Job, Jobs};
use crate::routing::Router;
use actors::serving::options::Clock;
use node_api::job::{ConsumerAnswer, JobAnswer};
use playbook::Timestamp;
use std::sync::Arc;
use std::time::Duration;
use storage::{Row, RowRange, Store};
use tokio::time::timeout;

const PARTITION: &str = "facts/lag";
/// The lag from which other nodes learn of a consumer.
const SHARED_FROM_MS: u64 = 10_000;
const SHARE_EVERY: Duration = Duration::from_secs(5);
/// A row outlives two writes that fail.
const ROW_TTL_MS: i64 = 15_000;
/// Consumers in a node's row at most, the slowest first.
const SHARED_MAX: usize = 32;
/// The status of a node is needed most when its store does not answer.
const READ_WAIT_MAX: Duration = Duration::from_millis(500);

/// This node's consumers, and those of other nodes that are far behind, if the store answers in time.
pub async fn consumers(
    jobs: &Jobs,
    store: &dyn Store,
    router: &Router,
    now: Timestamp,
) -> Vec<ConsumerAnswer> {
    let mut consumers = own_consumers(jobs, router);
    if router.peers().is_some()
        && let Ok(Ok(rows)) = timeout(READ_WAIT_MAX, store.rows(RowRange::all(PARTITION), now.ms())).await
    {
        let others = rows.iter().filter(|row| row.key != router.node().ownership().node().as_str());
        consumers.extend(
            others.filter_map(|row| serde_json::from_slice::<Vec<ConsumerAnswer>>(&row.value).ok()).flatten(),
        );
    }
    consumers.sort_by(|one, other| (&one.name, &one.node).cmp(&(&other.name, &other.node)));
    consumers
}

pub(crate) fn start_job(jobs: &Jobs, store: Arc<dyn Store>, router: Arc<Router>, clock: Clock) {
    let all = jobs.clone();
    jobs.on_every_node(Job::periodic("consumer_lag", SHARE_EVERY), async move |_| {
        let mut behind = own_consumers(&all, &router);
        behind.retain(|consumer| consumer.lag_ms >= SHARED_FROM_MS);
        if behind.is_empty() || router.peers().is_none() {
            return Ok(());
        }
        behind.sort_by_key(|consumer| std::cmp::Reverse(consumer.lag_ms));
        behind.truncate(SHARED_MAX);
        let now_ms = clock().ms();
        let row = Row {
            partition: PARTITION.to_owned(),
            key: behind[0].node.clone(),
            version: now_ms * 1_000,
            value: serde_json::to_vec(&behind)?,
            expires_at_ms: Some(now_ms + ROW_TTL_MS),
        };
        Ok(store.write_rows(vec![row], now_ms).await?)
    });
}

fn own_consumers(jobs: &Jobs, router: &Router) -> Vec<ConsumerAnswer> {
    let node = router.node().ownership().node();
    let consumer = |JobAnswer { name, key, consumer_lag_ms, .. }| {
        Some(ConsumerAnswer { node: node.to_string(), name, key, lag_ms: consumer_lag_ms? })
    };
    jobs.statuses().into_iter().filter_map(consumer).collect()
}
