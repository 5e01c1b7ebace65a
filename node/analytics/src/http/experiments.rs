//! The lift of each experiment arm in the current phase, counted over all stored customers.
//!
//! Pages come from this node's store, as in every scan (`node_customers::scans`). Each customer records the arm in which it was evaluated,
//! and the outcome. Customers who were never evaluated are not counted. Reports from stored totals are in [`super::reports`].

use actix_web::web;
use engine::measurement::results::OFFERED;
use engine::state::Customer;
use engine::state::measurement::experiments::ExperimentTally;
use engine::state::measurement::results::ReportKind;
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

/// Maximum customers per page, which takes a fraction of a second.
const PAGE_ROWS: usize = 20_000;

/// `GET /v1/experiments/{id}/report`
pub async fn report(
    core: web::Data<Core>,
    query: web::Query<ReportQuery>,
    ExperimentPath(id): ExperimentPath,
) -> ApiResult<ExperimentReport> {
    let PlaybookState { playbook, phases, .. } = core.node.require_playbook()?;
    let index =
        playbook.experiments.iter().position(|experiment| *experiment.id == *id).ok_or_else(|| {
            Problem::not_found("unknown_experiment", format!("the active playbook has no experiment {id}"))
        })?;
    let experiment = &playbook.experiments[index];
    let control = control_arm_index(experiment, query.control.as_deref())?;
    let progress = match &query.cursor {
        None => ReportProgress::new(experiment.arms.len()),
        Some(cursor) => ReportProgress::from_cursor(cursor, experiment.arms.len()).ok_or_else(|| {
            Problem::bad_request("bad_cursor", "cursor must be the next_cursor of the previous page")
        })?,
    };
    let page = ScanPage::full_range(progress.position(), PAGE_ROWS);
    let playbook = Arc::clone(&playbook);
    let report_id = phases.report_id(&experiment.id);
    let visit = move |progress: &mut _, customer| {
        count(&customer, &playbook.experiments[index], &report_id, progress);
    };
    let (progress, _, next) = fold_page(&core, page, progress, visit).await?;
    Ok(reply::json(&progress.report(experiment, control, next.map(ScanCursor::from).as_ref())))
}

fn control_arm_index(experiment: &Experiment, requested: Option<&str>) -> Result<usize, Problem> {
    let Some(requested) = requested else { return Ok(0) };
    let index = experiment.arms.iter().position(|arm| *arm.id == *requested);
    index.ok_or_else(|| {
        let arms: Vec<&str> = experiment.arms.iter().map(|arm| &*arm.id).collect();
        Problem::bad_request(
            "unknown_arm",
            format!("the experiment has no arm {requested}; it has {}", arms.join(", ")),
        )
    })
}

/// Counts a customer in the arm in which it was evaluated.
fn count(customer: &Customer, experiment: &Experiment, report_id: &str, progress: &mut ReportProgress) {
    progress.scanned += 1;
    for (arm, counts) in experiment.arms.iter().zip(&mut progress.arms) {
        if let Some(stages) = funnel_stages(customer, experiment, report_id, &arm.id) {
            counts.record(stages);
            return;
        }
    }
}

/// The funnel stages that a customer reached in an arm; `None` if it was never evaluated there. Customers that predate result counting have
/// only a trial, and with learning disabled there is no trial.
fn funnel_stages(
    customer: &Customer,
    experiment: &Experiment,
    report_id: &str,
    arm: &str,
) -> Option<FunnelProgress> {
    let trial = customer.experiments.get(report_id, arm).map(ExperimentTally::reached);
    let results = &customer.experiments.results;
    if results.group(ReportKind::Experiment, report_id).is_none_or(|group| **group != *arm) {
        return trial.filter(|_| !experiment.is_content_test());
    }
    let has = |metric: &str| results.count(ReportKind::Experiment, report_id, metric) > 0;
    let from_trial = trial.unwrap_or_default();
    Some(FunnelProgress {
        shown: from_trial.shown || has(OFFERED),
        clicked: from_trial.clicked || has("clicked"),
        accepted: from_trial.accepted || has("accepted"),
    })
}
