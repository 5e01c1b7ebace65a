//! Routes that start a diagnosis and return its result.

use super::reports::today;
use crate::diagnosis::{Days, diagnose};
use actix_web::web;
use node_api::backtest::BacktestState;
use node_api::diagnosis::{DiagnosisAnswer, DiagnosisBody, DiagnosisReport};
use node_api::report::parse_day;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::tasks::{Concurrency, Task, TaskKind, TaskState};
use node_web::{Core, path_parameter};
use parking_lot::Mutex;
use playbook::Name;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// A quarter.
const DAYS_MAX: i32 = 92;
const LAG_DAYS_MAX: i32 = 366;
const RETAINED_MAX: usize = 32;
const TIME_MAX: Duration = Duration::from_secs(600);

/// Since `ClusterVersion::V6`.
static DIAGNOSES: TaskKind<Output> = TaskKind::new("diagnosis", Concurrency::Newest(2), RETAINED_MAX);

/// Since `ClusterVersion::V6`.
#[derive(Clone, Serialize, Deserialize)]
struct Output {
    offer: Name,
    report: Option<DiagnosisReport>,
}

path_parameter!(DiagnosisPath, "id", "the diagnosis's id");

/// `POST /v1/diagnoses`
///
/// # Errors
/// 400 `bad_date`, 404 `unknown_offer`, and request and store errors.
pub async fn start(core: web::Data<Core>, body: Body<DiagnosisBody>) -> ApiResult<DiagnosisAnswer> {
    let body = body.read(&core).await?;
    let days = parse_days(&core, &body)?;
    let playbook = core.node.require_playbook()?.playbook;
    let index = playbook.offer_ix(&body.offer).ok_or_else(|| {
        Problem::not_found("unknown_offer", format!("the active playbook has no offer {}", body.offer))
    })?;

    let work = async move |core: &Core, output: &Mutex<Output>| {
        let report = timeout(TIME_MAX, diagnose(core, &playbook, &playbook.offers[index], days)).await;
        let too_slow = |_| Problem::internal("internal", "it took over ten minutes; choose fewer days");
        output.lock().report = Some(report.map_err(too_slow)??);
        Ok(())
    };
    let task =
        DIAGNOSES.start(Arc::clone(&core), Output { offer: body.offer.into(), report: None }, work).await?;
    Ok(reply::json(&to_response(task)))
}

/// `GET /v1/diagnoses/{id}`
pub async fn show(DiagnosisPath(id): DiagnosisPath, core: web::Data<Core>) -> ApiResult<DiagnosisAnswer> {
    let task = DIAGNOSES.get(&core, &id).await?.ok_or_else(|| {
        Problem::not_found(
            "unknown_diagnosis",
            format!("there is no diagnosis {id}; only the latest {RETAINED_MAX} are kept"),
        )
    })?;
    Ok(reply::json(&to_response(task)))
}

fn parse_days(core: &Core, body: &DiagnosisBody) -> Result<Days, Problem> {
    let yesterday = today(core).plus(-1);
    let to = parse_day("to", body.to.as_deref())?.map_or(yesterday, |to| to.min(yesterday));
    let from = parse_day("from", body.from.as_deref())?.unwrap_or(to.plus(-6));
    let count = to.since(from) + 1;
    let lag =
        parse_day("earlier_from", body.earlier_from.as_deref())?.map_or(count, |earlier| from.since(earlier));

    let detail = if !(1..=DAYS_MAX).contains(&count) {
        format!("from {from} to {to} are not 1 to {DAYS_MAX} complete days; choose other days")
    } else if !(count..=LAG_DAYS_MAX).contains(&lag) {
        format!("earlier_from must be {count} to {LAG_DAYS_MAX} days before {from}")
    } else {
        return Ok(Days { from, to, lag });
    };
    Err(Problem::bad_request("bad_date", detail))
}

fn to_response(task: Task<Output>) -> DiagnosisAnswer {
    let (state, detail) = match task.state {
        TaskState::Running => (BacktestState::Running, None),
        TaskState::Done => (BacktestState::Done, None),
        TaskState::Stopped => {
            (BacktestState::Failed, Some("newer diagnoses took its place; start it again".to_owned()))
        }
        TaskState::Failed(detail) => (BacktestState::Failed, Some(detail)),
    };
    DiagnosisAnswer {
        diagnosis: task.id,
        offer: task.output.offer,
        state,
        detail,
        report: task.output.report,
    }
}
