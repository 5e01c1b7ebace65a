//! Routes that show the models that predict an outcome, and start their training.

use crate::predictions::runs::{PeriodResult, PredictionRuns};
use crate::predictions::update;
use actix_web::{HttpRequest, web};
use node_api::prediction::{PredictionAnswer, PredictionRunRequest, PredictionsAnswer, ScoresAnswer};
use node_api::time::Time;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use playbook::predictions::Prediction;

/// `GET /v1/learning/predictions`
pub async fn list(request: HttpRequest, core: web::Data<Core>) -> ApiResult<PredictionsAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let all = if playbook.predictions.is_empty() {
        PredictionRuns::default()
    } else {
        PredictionRuns::document(&*core.store).get_or_default().await?
    };

    let now = (core.clock)();
    let answer = |prediction: &Prediction| {
        let runs = all.of(prediction, now);
        let is_current = |period: &&PeriodResult| *period.measure == *prediction.target.measure.as_str();
        let periods = runs.periods.iter().filter(is_current);
        PredictionAnswer {
            is_training: runs.is_requested,
            next_training_at: Some(Time(runs.next_training_at())),
            periods: periods.map(|period| ScoresAnswer::new(period.cut_off, &period.scores)).collect(),
            training: runs.last.map(|last| last.findings.into_answer(last.at)),
            ..PredictionAnswer::new(prediction, &playbook)
        }
    };
    let mask = TagMask::from_request(&request, &core);
    let visible =
        playbook.predictions.iter().filter(|prediction| !mask.hides(&playbook.tags[&prediction.tag]));
    Ok(reply::json(&PredictionsAnswer { predictions: visible.map(answer).collect() }))
}

/// `POST /v1/learning/predictions`: requests a training and returns immediately.
///
/// # Errors
/// 404 `unknown_model`, and request and store errors.
pub async fn train(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<PredictionRunRequest>,
) -> ApiResult<PredictionsAnswer> {
    let PredictionRunRequest { model } = body.read(&core).await?;
    let playbook = core.node.require_playbook()?.playbook;
    let is_chosen = |prediction: &&Prediction| model.as_ref().is_none_or(|id| **id == *prediction.id);
    let chosen = Vec::from_iter(playbook.predictions.iter().filter(is_chosen));
    if chosen.is_empty() {
        let detail = "the active playbook has no such model with predicts; add one under `models`";
        return Err(Problem::not_found("unknown_model", detail));
    }

    for prediction in chosen {
        update(&core, prediction, |runs| runs.is_requested = true).await?;
    }
    list(request, core).await
}
