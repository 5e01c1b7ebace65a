//! Facts on their way out: read from the log ([`node_runtime::consumer`]) by whoever asks ([`reader`]), and sent on to the playbook's feeds.
//!
//! Each feed is sent by one node, the owner of the shard that the feed's name falls into; of a parallel feed each node sends the logs
//! that it consumes. When that changes, the next one goes on from the
//! stored position ([`feed_state`]); for a moment two may send, and then some facts come twice. A feed has a reader, a thread and a
//! connection of its own ([`feed_sender`], [`delivery`]), so that a receiver that hangs holds up neither another feed nor a decision.
//! Leaves out who writes facts, and how the store keeps them.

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
    let _writing = feed_sender::WRITING_FILES.lock().await;
    // Both kinds of file: a feed may have been of the other kind before.
    let feeds = active.playbook.feeds.iter().filter(|feed| feed.parquet_every_ms.is_none());
    let files: Vec<_> =
        feeds.flat_map(|feed| [feed.reach.clone(), jobs::own_destination(core, feed)]).collect();
    customer::erase_from_files(core, files.iter().collect(), ids).await
}

#[cfg(test)]
mod tests {
    use engine::customer::fact::FactKind;
    use playbook::feeds::FACT_KINDS;

    #[test]
    fn a_feed_may_choose_every_kind_of_fact() {
        assert_eq!(FactKind::ALL.map(FactKind::word), FACT_KINDS);
    }
}
