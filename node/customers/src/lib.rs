//! The API of one customer: decisions and responses, consents, tags, identity, history, explanations, export and erasure. Also the scans
//! of all customers.

mod routes;
pub mod decisions;
mod receipts;
pub mod callbacks;
pub mod replies;
pub mod sms_text;
mod fallback;
pub mod dry_runs;
pub mod customers;
pub mod identity;
pub mod recycled_numbers;
mod search;
pub mod erasure_requests;
mod plans;
mod orders;
pub mod history;
mod explain;
mod deliveries;
mod export;
mod scans;
mod counts;
mod bulk_retry;
mod journey_migration;
mod message_index;
mod warehouse;
mod tag_quality;
mod metrics;

use node_web::feature::Feature;

/// The customer routes, jobs and hooks.
pub const FEATURE: Feature = Feature {
    routes: routes::ROUTES,
    init: |setup| {
        setup.states.insert(dry_runs::DraftPermits::default());
        Ok(())
    },
    start_jobs: |core| {
        message_index::start_job(core);
        erasure_requests::start_job(core);
    },
    scans: &[counts::KIND, bulk_retry::KIND, journey_migration::KIND, message_index::BACKFILL],
    describe_metrics: metrics::describe,
    erase: Some(|core, ids| Box::pin(message_index::erase(core, ids))),
    export: Some(("erasure_requests", |core, ids| Box::pin(erasure_requests::export(core, ids)))),
    transfer_rows: Some(|core, ids| Box::pin(message_index::erase(core, &ids[..1]))),
    ..Feature::NONE
};
