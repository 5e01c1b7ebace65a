//! Campaigns that run by themselves: who is asked, how fast and when, on whatever node is there.
//!
//! A run is a note in the shared store ([`run`], [`registry`]). One node at a time carries it out, the owner of the shard that the run's name
//! falls into ([`runner`]); when that node is gone, the next one goes on where the note says. Customers are taken in batches: of one
//! that was cut off everybody is asked again under the same request ids ([`asking`]), so each customer is decided for once and counted
//! once, whatever dies when.
//!
//! Leaves out what a customer gets (a decision's), and how messages leave (`node_delivery`).

mod run;
mod registry;
mod rejects;
mod asking;
mod batch;
mod runner;
mod http;
mod routes;

use node_web::feature::Feature;
use node_web::personal_rows::Upgrade;

/// Campaign runs.
pub const FEATURE: Feature = Feature {
    routes: routes::ROUTES,
    init: |setup| {
        setup.states.insert(rejects::RejectsUpgrade(Upgrade::new("upgraded/campaign-rejects")));
        Ok(())
    },
    start_jobs: runner::start_job,
    erase: Some(|core, _| Box::pin(rejects::ensure_upgraded(core))),
    export: Some(("campaign_rejects", |core, ids| Box::pin(rejects::export(core, ids)))),
    ..Feature::NONE
};
