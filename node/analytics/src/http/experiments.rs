//! What the arms of an experiment gained in its current phase, counted over all stored customers.
//!
//! Pages come from this node's store, as in every scan (`node_customers::scans`). A customer remembers in which arm it came to a decision, and
//! what came of it; who was never asked counts nowhere. Reports from kept counts are in [`super::reports`].

use actix_web::web;
use engine::command::results::OFFERED;
use engine::customer::Customer;
use engine::customer::experiments::ExperimentTally;
use engine::customer::results::ReportKind;
use learning::active::PlaybookState;
use learning::lift::FunnelProgress;
use node_api::experiment::{ExperimentReport, ReportProgress, ReportQuery};
use node_api::scan::ScanPage;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::scan::fold_page;
use node_web::{Core, path_parameter};
use playbook::experiments::Experiment;
use std::sync::Arc;
use storage::ScanCursor;

path_parameter!(ExperimentPath, "id", "the experiment's id");

/// Customers in one part of the report at most: a fraction of a second.
const PAGE_ROWS: usize = 20_000;

/// `GET /v1/experiments/{id}/report`
pub async fn report(
    core: web::Data<Core>,
    query: web::Query<ReportQuery>,
    ExperimentPath(id): ExperimentPath,
) -> ApiResult<ExperimentReport> {
    let PlaybookState { playbook, phases, .. } = core.node.require_playbook()?;
    let place = playbook.experiments.iter().position(|one| *one.id == *id).ok_or_else(|| {
        Problem::not_found("unknown_experiment", format!("the active playbook has no experiment {id}"))
    })?;
    let experiment = &playbook.experiments[place];
    let control = control(experiment, query.control.as_deref())?;
    let progress = match &query.cursor {
        None => ReportProgress::new(experiment.arms.len()),
        Some(cursor) => ReportProgress::from_cursor(cursor, experiment.arms.len()).ok_or_else(|| {
            Problem::bad_request("bad_cursor", "cursor must be the next_cursor of the previous page")
        })?,
    };
    let (page, playbook) = (ScanPage::full_range(progress.position(), PAGE_ROWS), Arc::clone(&playbook));
    let report_id = phases.report_id(&experiment.id);
    let visit = move |progress: &mut _, customer| {
        count(&customer, &playbook.experiments[place], &report_id, progress);
    };
    let (progress, _, next) = fold_page(&core, page, progress, visit).await?;
    Ok(reply::json(&progress.report(experiment, control, next.map(ScanCursor::from).as_ref())))
}

fn control(experiment: &Experiment, wanted: Option<&str>) -> Result<usize, Problem> {
    let Some(wanted) = wanted else { return Ok(0) };
    let place = experiment.arms.iter().position(|arm| *arm.id == *wanted);
    place.ok_or_else(|| {
        let arms: Vec<&str> = experiment.arms.iter().map(|arm| &*arm.id).collect();
        Problem::bad_request(
            "unknown_arm",
            format!("the experiment has no arm {wanted}; it has {}", arms.join(", ")),
        )
    })
}

/// Counts a customer in the arm in which it came to a decision.
fn count(customer: &Customer, experiment: &Experiment, report_id: &str, progress: &mut ReportProgress) {
    progress.scanned += 1;
    for (arm, counts) in experiment.arms.iter().zip(&mut progress.arms) {
        if let Some(reached) = reached(customer, experiment, report_id, &arm.id) {
            counts.record(reached);
            return;
        }
    }
}

/// How far an arm reached a customer; `None`: it never came to a decision there. Customers from before results were counted have a trial
/// alone, and without learning there is none.
fn reached(customer: &Customer, of: &Experiment, report_id: &str, arm: &str) -> Option<FunnelProgress> {
    let trial = customer.experiments.get(report_id, arm).map(ExperimentTally::reached);
    let results = &customer.experiments.results;
    if results.group(ReportKind::Experiment, report_id).is_none_or(|group| **group != *arm) {
        return trial.filter(|_| !of.is_content_test());
    }
    let has = |what: &str| results.count(ReportKind::Experiment, report_id, what) > 0;
    let known = trial.unwrap_or_default();
    Some(FunnelProgress {
        shown: known.shown || has(OFFERED),
        clicked: known.clicked || has("clicked"),
        accepted: known.accepted || has("accepted"),
    })
}
