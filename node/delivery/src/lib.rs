//! Delivers messages to the gateways of their channels: queues and rate limits, holds (sending pauses), blocklists, links in messages, and
//! vouchers.
//!
//! The customer's actor decides what is sent, and when it is retried.
//!
//! * All channel kinds share one delivery path; a `ChannelKind` makes a single attempt:
//!   `gateway/channel_queue.rs`, `kinds.rs`, `actors/engine/src/sending/at_most_once.rs`.
//! * Each voucher code is issued to one order: `vouchers.rs`.
//! * Click tracking and unsubscribe links: `gateway/links.rs`, `http/links.rs`.

pub mod gateway;
pub mod kinds;
pub mod content;
pub mod gateway_ids;
pub mod provider_opt_out;
pub mod addresses;
pub mod vouchers;
mod http;
mod metrics;

pub use http::holds::check_subject as check_hold_subject;

use gateway::Gateway;
use gateway::holds::HoldRegistry;
use node_web::feature::Feature;
use std::sync::Arc;

/// Gateways, holds, blocklists, links and vouchers.
pub const FEATURE: Feature = Feature {
    routes: http::ROUTES,
    pages: http::links::configure,
    public_prefix: Some(engine::rendering::links::PATH),
    init: |setup| {
        setup.states.insert(Gateway::new(setup));
        setup.states.insert(gateway::bounce_surge::BounceCounts::new((setup.clock)()));
        setup.states.insert(http::links::scanners::OpenedLinks::default());
        setup.states.insert(kinds::ChannelKindRegistry::built_in());
        let store = Arc::clone(setup.store);
        let clock = Arc::clone(setup.clock);
        setup.states.insert(vouchers::VoucherPools::new(store, &setup.options.node_id, clock));
        setup.states.insert(HoldRegistry::new(Arc::clone(setup.store)));
        setup.states.insert(Arc::new(addresses::Addresses::new(setup.store, setup.clock)));
        Ok(())
    },
    start_jobs: |core| {
        core.start_busy_jobs("delivery", gateway::start_jobs);
        gateway::holds::start_job(core);
        addresses::lists::start_job(core);
        vouchers::jobs::start(core);
    },
    dependents: Some(|core| Box::pin(addresses::lists::imported_lists(core))),
    describe_metrics: metrics::describe,
    erase: Some(|core, ids| Box::pin(addresses::erase(core, ids))),
    export: Some(("addresses", |core, ids| Box::pin(addresses::export(core, ids)))),
    ..Feature::NONE
};

/// The personal targets of links, in a customer's export. They are erased with the customer's partition.
pub const LINKS: Feature = Feature {
    export: Some(("links", |core, ids| Box::pin(gateway::links::targets::export(core, ids)))),
    ..Feature::NONE
};

/// The test recipients that name a customer or have one of their addresses.
pub const TEST_RECIPIENTS: Feature = Feature {
    erase: Some(|core, ids| Box::pin(http::test_recipients::erase(core, ids))),
    export: Some(("test_recipients", |core, ids| Box::pin(http::test_recipients::export(core, ids)))),
    ..Feature::NONE
};
