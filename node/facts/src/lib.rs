//! Publishes the fact log ([`node_runtime::consumer`]) to API clients ([`reader`]) and to the playbook's feeds.
//!
//! A feed is sent by the owner of the shard that its name hashes to; for a parallel feed, each node sends the logs that it
//! consumes. A new owner resumes from the stored position ([`feed_state`]). Two nodes may overlap briefly, which duplicates
//! facts. Each feed has its own reader, thread and connection ([`feed_sender`], [`delivery`]), so a hung receiver blocks neither
//! other feeds nor decisions.

pub mod reader;
mod feed_state;
pub mod hubs;
mod delivery;
mod feed_sender;
pub mod notices;
pub mod http;
mod jobs;
mod metrics;

use node_web::error::Problem;
use node_web::feature::Feature;
use node_web::{Core, customer};
use playbook::base::customer_id::CustomerId;

/// The fact log's routes, feeds and hubs.
pub const FEATURE: Feature = Feature {
    routes: http::ROUTES,
    init: |setup| {
        setup.states.insert(jobs::Senders::default());
        Ok(())
    },
    start_jobs: jobs::start,
    describe_metrics: metrics::describe,
    erase: Some(|core, ids| Box::pin(erase(core, ids))),
    ..Feature::NONE
};

/// Erases a customer from the files into which feeds write on this node. Parquet files never change: they get the erasure's fact.
async fn erase(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    let Some(active) = core.node.playbook() else { return Ok(()) };
    let _guard = feed_sender::FILE_WRITE_LOCK.lock().await;
    // Cover both the shared and the per-node file, because `parallel` may have been changed.
    let feeds = active.playbook.feeds.iter().filter(|feed| feed.parquet_every_ms.is_none());
    let files: Vec<_> =
        feeds.flat_map(|feed| [feed.destination.clone(), jobs::node_destination(core, feed)]).collect();
    customer::erase_from_files(core, files.iter().collect(), ids).await
}

#[cfg(test)]
mod tests {
    use engine::customer::fact::FactKind;
    use playbook::feeds::FACT_KINDS;

    #[test]
    fn a_feed_may_choose_every_kind_of_fact() {
        assert_eq!(FactKind::ALL.map(FactKind::as_str), FACT_KINDS);
    }
}
