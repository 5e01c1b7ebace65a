//! The entry points of events and bulk data: the event routes, CloudEvents, Segment, imports, audiences, and Kafka and folder [`sources`].
//!
//! Folder sources apply each file once: `sources/folder.rs`.

mod routes;
pub mod events;
mod content_modes;
mod event_sink;
mod calls;
mod segment;
mod retirements;
mod recent_events;
mod last_events;
pub mod lines;
mod batches;
mod imports;
mod import_body;
mod import_rows;
mod import_hold;
mod import_history;
mod import_relay;
mod audiences;
mod list_sizes;
mod list_backfill;
pub mod sources;
mod metrics;

use node_web::feature::Feature;
use std::sync::Arc;

/// Events, imports and sources.
pub const FEATURE: Feature = Feature {
    routes: routes::ROUTES,
    init: |setup| {
        setup.states.insert(recent_events::RecentEvents::new(&setup.options.node_id));
        setup.states.insert(Arc::<sources::health::SourceHealth>::default());
        setup.states.insert(import_history::UnsavedImports::default());
        setup.states.insert(import_body::BodyPermits::default());
        Ok(())
    },
    start_jobs: |core| {
        recent_events::start_job(core);
        sources::start_job(core);
        core.start_busy_jobs("folders", sources::folder::start_job);
        core.start_busy_jobs("imports", import_relay::start_job);
        import_history::start_job(core);
        list_backfill::start_job(core);
    },
    scans: &[audiences::SWEEP, list_sizes::SCAN, list_backfill::SCAN],
    describe_metrics: metrics::describe,
    erase: Some(|core, ids| Box::pin(recent_events::erase(core, ids))),
    // The index may be older than the customers.
    reconcile: Some(|store, _| Box::pin(node_web::scan::lists::state(&**store).delete())),
    ..Feature::NONE
};
