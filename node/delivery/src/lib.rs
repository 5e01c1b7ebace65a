//! Delivers messages to the gateways of their channels: queues and rate limits, holds (sending pauses), links in messages, and vouchers.
//!
//! What is sent, and when it is retried, is the customer's decision.

pub mod gateway;
mod vouchers;
mod http;
mod metrics;

use gateway::Gateway;
use gateway::holds::HoldRegistry;
use node_web::feature::Feature;
use std::sync::Arc;

/// Gateways, holds, links and vouchers.
pub const FEATURE: Feature = Feature {
    routes: http::ROUTES,
    pages: http::links::configure,
    public_prefix: Some(gateway::links::PATH),
    init: |setup| {
        setup.states.insert(Gateway::new(setup));
        setup.states.insert(HoldRegistry::new(Arc::clone(setup.store)));
        Ok(())
    },
    start_jobs: |core| {
        gateway::start_jobs(core);
        gateway::holds::start_job(core);
        vouchers::watch::start_job(core);
    },
    describe_metrics: metrics::describe,
    erase: Some(|core, ids| Box::pin(gateway::erase_from_files(core, ids))),
    ..Feature::NONE
};
