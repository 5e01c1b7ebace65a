//! Campaign runs: who is evaluated, how fast and when.
//!
//! A run is a record in the shared store ([`run`], [`registry`]). One node starts its rounds on time ([`schedule`], [`rounds`]). A round is
//! a partitioned scan on all nodes ([`pass`]), or two if the customers are ranked first ([`ranking`]). An interrupted page is evaluated
//! again under the same request ids ([`evaluation`]), so each customer gets one decision and is counted once.
//!
//! Offer selection and costs are in `engine::sending::campaign`, and sending is in `node_delivery`.
//!
//! Campaign runs evaluate customers on all nodes; the turn charges the budget (ADR 27): `pass.rs`,
//! `actors/engine/src/sending/campaign.rs`.

mod run;
mod budget;
mod registry;
mod listing;
mod rejects;
mod evaluation;
mod audience;
mod notice;
mod dependencies;
mod schedule;
mod ranking;
mod rounds;
mod waits;
mod refusals;
pub mod daily;
mod rounding;
mod pass;
mod pause;
mod http;
mod dry_run;
mod reach;
mod messages;
mod check;
mod drafts;
mod approval;
mod explain;
pub mod simulation;
mod routes;
pub mod metrics;

use node_web::feature::Feature;
use node_web::personal_rows::RowMigration;

/// Campaign runs.
pub const FEATURE: Feature = Feature {
    routes: routes::ROUTES,
    init: |setup| {
        setup.states.insert(rejects::RejectsUpgrade(RowMigration::new("upgraded/campaign-rejects")));
        setup.states.insert(listing::HistoryUpgrade(RowMigration::new("upgraded/campaign-history")));
        setup.states.insert(metrics::RunGauges::default());
        Ok(())
    },
    start_jobs: |core| {
        rounds::start_job(core);
        refusals::start_job(core);
        daily::start_job(core);
    },
    scans: &[pass::KIND, reach::KIND, daily::KIND],
    dependents: Some(|core| Box::pin(dependencies::open_runs(core))),
    recent_runs: Some(|core| Box::pin(dependencies::recent_runs(core))),
    describe_metrics: metrics::describe,
    erase: Some(|core, _| Box::pin(rejects::ensure_upgraded(core))),
    export: Some(("campaign_rejects", |core, ids| Box::pin(rejects::export(core, ids)))),
    ..Feature::NONE
};
