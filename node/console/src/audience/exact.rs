//! An exact count: starts the job, and follows it a second or so at a time. Each response names the next.

use crate::formatting::{grouped, many, percent};
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use maud::html;
use node_api::count::{CountAnswer, CountBody};
use node_api::job::ScanState;
use node_api::url::encode;
use node_web::page_session::CONSOLE_PREFIX;
use serde::Deserialize;
use std::time::Duration;
use tokio::time::sleep;

/// The pauses before a running count is read again, in one response. A small store is counted within the first.
const PAUSES_MS: [u64; 4] = [50, 150, 400, 900];

/// The rule, and its count once that is started.
#[derive(Debug, Deserialize)]
pub(super) struct ExactQuery {
    rule: String,
    count: Option<String>,
}

/// `GET /console/audiences/count`
pub(super) async fn show(visit: Visit, query: web::Query<ExactQuery>) -> Result<HttpResponse, ApiRefusal> {
    let ExactQuery { rule, count } = query.into_inner();
    let path = |id: &str| format!("/v1/counts/{}", encode(id));
    let body = CountBody { segment: Some(rule.clone()), channel: None };
    let mut answer: CountAnswer = match count {
        Some(id) => visit.api.get(&path(&id)).await?,
        None => visit.api.post("/v1/counts", &body).await?,
    };
    for pause_ms in PAUSES_MS {
        if answer.job.state == ScanState::Running {
            sleep(Duration::from_millis(pause_ms)).await;
            answer = visit.api.get(&path(&answer.job.id)).await?;
        }
    }
    let CountAnswer { job, count, rounded, .. } = answer;
    let next = format!("{CONSOLE_PREFIX}/audiences/count?rule={}&count={}", encode(&rule), encode(&job.id));
    let text = html! {
        p data-next=[(job.state == ScanState::Running).then_some(&next)] role="status" {
            @match (job.state, count) {
                (ScanState::Complete, Some(count)) => {
                    strong { (grouped(count)) } " customers"
                    @if rounded { " of " (many(job.walked, "customer")) ", rounded because the rule reads a private attribute." }
                    @else { " exactly, of " (many(job.walked, "customer")) "." }
                }
                (ScanState::Running, _) => {
                    @if let Some(count) = count { strong { (grouped(count)) } " customers so far. " }
                    (percent(job.progress)) " are counted. " a href=(next) { "Refresh" }
                }
                _ => { "The count was cancelled." }
            }
        }
    };
    Ok(visit.answer(&text))
}
