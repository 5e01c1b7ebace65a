//! Analytics over the fact log: reports, experiments and backtests ([`results`]), and the models that decisions use ([`learner`]).
//!
//! * Outcome counts update the priors (ADR 6): `counting/outcome_table.rs`, `actors/learning/`.
//! * One node trains the models, and all nodes use them (ADR 28): `learner.rs`,
//!   `actors/training/src/round.rs`.
//! * Models accumulate (ADR 42): `learner/accumulation.rs`.
//! * The learner waits until all nodes' timers have fired (ADR 42): `learner/watermark.rs`,
//!   `node/runtime/src/timer_progress.rs`.
//! * A job learns from stored purchases and responses: `learner/history_runs.rs`,
//!   `actors/training/src/history.rs`.
//! * A job freezes the inputs of predictions, and trains them: `predictions.rs`, `actors/training/src/prediction.rs`.
//! * Facts are aggregated into reports on all nodes, then merged (ADR 35): `counting.rs`.
//! * A job finds falls and losses in the daily counts, and a task explains them: `attention.rs`, `diagnosis.rs`.

pub mod counting;
pub mod results;
pub mod learner;
pub mod predictions;
mod attention;
mod diagnosis;
mod reconcile;
mod http;
pub mod metrics;

use node_web::Core;
use node_web::feature::Feature;
use std::sync::Arc;

/// Reports and learning.
pub const FEATURE: Feature = Feature {
    routes: http::ROUTES,
    init: |setup| {
        setup.states.insert(http::learning::discoveries::Discoveries::default());
        Ok(())
    },
    start_jobs: |core| core.start_busy_jobs("analytics", start_jobs),
    scans: &[results::enrolment::SCAN],
    describe_metrics: metrics::describe,
    reconcile: Some(|store, _| Box::pin(reconcile::reconcile(&**store))),
    ..Feature::NONE
};

fn start_jobs(core: &Arc<Core>) {
    counting::start_jobs(core);
    results::watch::start_jobs(core);
    results::enrolment::start_job(core);
    attention::start_job(core);
    learner::start_jobs(core);
    learner::history_runs::start_job(core);
    learner::model_retention::start_job(core);
    predictions::start_job(core);
}
