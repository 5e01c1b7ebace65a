//! Publishes the fact log ([`node_runtime::consumer`]) to API clients ([`reader`]) and to the playbook's feeds.
//!
//! A feed is sent by the owner of the shard that its name hashes to; for a parallel feed, each node sends the logs that it
//! consumes. A new owner resumes from the stored position ([`feed_state`]). Two nodes may overlap briefly, which duplicates
//! facts. Each feed has its own reader, thread and connection ([`feed_sender`], [`delivery`]), so a hung receiver blocks neither
//! other feeds nor decisions.
//!
//! Feeds export facts, from one node or from all: `jobs.rs`.

pub mod reader;
mod feed_state;
pub mod hubs;
mod delivery;
mod feed_sender;
pub mod notices;
pub mod http;
mod jobs;
mod metrics;

use node_web::feature::Feature;

/// The fact log's routes, feeds and hubs.
pub const FEATURE: Feature = Feature {
    routes: http::ROUTES,
    init: |setup| {
        setup.states.insert(jobs::Senders::default());
        Ok(())
    },
    start_jobs: jobs::start,
    describe_metrics: metrics::describe,
    ..Feature::NONE
};

#[cfg(test)]
mod tests {
    use engine::state::fact::FactKind;
    use playbook::feeds::FACT_KINDS;

    #[test]
    fn a_feed_may_choose_every_kind_of_fact() {
        assert_eq!(FactKind::ALL.map(FactKind::as_str), FACT_KINDS);
    }
}
