//! An exact count: starts the job, and polls it for about a second per request. Each response links to the next poll.

use crate::api_client::ApiError;
use crate::formatting::{format_count, percent, pluralize};
use crate::page_context::PageContext;
use actix_web::{HttpResponse, web};
use maud::html;
use node_api::count::{CountAnswer, CountBody};
use node_api::job::ScanState;
use node_api::url::encode;
use node_web::page_session::CONSOLE_PREFIX;
use serde::Deserialize;
use std::time::Duration;
use tokio::time::sleep;

/// The polling intervals within one request. A small store is counted within the first.
const PAUSES_MS: [u64; 4] = [50, 150, 400, 900];

/// The rule, and the id of its count once that has started.
#[derive(Debug, Deserialize)]
pub(super) struct ExactQuery {
    rule: String,
    count: Option<String>,
}

/// `GET /console/audiences/count`
pub(super) async fn show(
    context: PageContext,
    query: web::Query<ExactQuery>,
) -> Result<HttpResponse, ApiError> {
    let ExactQuery { rule, count } = query.into_inner();
    let path = |id: &str| format!("/v1/counts/{}", encode(id));
    let body = CountBody { segment: Some(rule.clone()), channel: None };
    let mut response: CountAnswer = match count {
        Some(id) => context.api.get(&path(&id)).await?,
        None => context.api.post("/v1/counts", &body).await?,
    };
    for pause_ms in PAUSES_MS {
        if response.job.state == ScanState::Running {
            sleep(Duration::from_millis(pause_ms)).await;
            response = context.api.get(&path(&response.job.id)).await?;
        }
    }
    let CountAnswer { job, count, rounded, .. } = response;
    let next = format!("{CONSOLE_PREFIX}/audiences/count?rule={}&count={}", encode(&rule), encode(&job.id));
    let text = html! {
        p data-next=[(job.state == ScanState::Running).then_some(&next)] role="status" {
            @match (job.state, count) {
                (ScanState::Complete, Some(count)) => {
                    strong { (format_count(count)) } " customers"
                    @if rounded { " of " (pluralize(job.walked, "customer")) ", rounded because the rule reads a private attribute." }
                    @else { " exactly, of " (pluralize(job.walked, "customer")) "." }
                }
                (ScanState::Running, _) => {
                    @if let Some(count) = count { strong { (format_count(count)) } " customers so far. " }
                    (percent(job.progress)) " are counted. " a href=(next) { "Refresh" }
                }
                _ => { "The count was cancelled." }
            }
        }
    };
    Ok(context.respond(&text))
}
