//! Analytics over the fact log: reports, experiments and backtests ([`results`]), and the models that decisions use ([`learner`]).

pub mod counting;
pub mod results;
pub mod learner;
mod reconcile;
mod http;
pub mod metrics;

use node_web::feature::Feature;

/// Reports and learning.
pub const FEATURE: Feature = Feature {
    routes: http::ROUTES,
    init: |setup| {
        setup.states.insert(http::learning::discoveries::DiscoveryPermit::default());
        Ok(())
    },
    start_jobs: |core| {
        counting::start_jobs(core);
        results::watch::start_jobs(core);
        results::enrolment::start_job(core);
        learner::start_jobs(core);
        learner::history_runs::start_job(core);
        learner::model_retention::start_job(core);
    },
    scans: &[results::enrolment::SCAN],
    describe_metrics: metrics::describe,
    reconcile: Some(|store, _| Box::pin(reconcile::reconcile(&**store))),
    ..Feature::NONE
};
