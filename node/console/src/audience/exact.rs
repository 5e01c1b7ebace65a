//! Counting exactly: a walk through all customers, some seconds at a time. Each part names the next, with what was counted so far.

use crate::formatting::{grouped, many, percent};
use crate::layout;
use crate::own_api::ApiRefusal;
use crate::sample::scan;
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use maud::html;
use node_api::scan::{SegmentPage, SegmentQuery};
use node_api::url::encode;
use node_web::page_session::PAGES;
use serde::Deserialize;
use std::time::Duration;

/// How long one part takes.
const PART: Duration = Duration::from_millis(1_500);

/// Where the walk is.
#[derive(Debug, Deserialize)]
pub(super) struct ExactQuery {
    rule: String,
    cursor: Option<String>,
    #[serde(default)]
    found: u64,
    #[serde(default)]
    walked: u64,
}

/// `GET /console/audience/exact`
pub(super) async fn show(visit: Visit, query: web::Query<ExactQuery>) -> Result<HttpResponse, ApiRefusal> {
    let ExactQuery { rule, cursor, mut found, walked } = query.into_inner();
    let mut is_rounded = false;
    let (looked, cursor) = scan(PART, cursor, async |cursor| {
        let query = SegmentQuery { segment: Some(rule.clone()), channel: None, limit: Some(1_000), cursor };
        let page: SegmentPage = visit.api.query("/v1/customers", &query).await?;
        found += page.count as u64;
        is_rounded |= page.rounded;
        Ok((page.walked, page.next_cursor))
    })
    .await?;
    let (walked, share) = (walked + looked.walked, looked.share);
    let next = cursor.as_deref().map(|cursor| {
        format!(
            "{PAGES}/audience/exact?rule={}&cursor={}&found={found}&walked={walked}",
            encode(&rule),
            encode(cursor)
        )
    });

    let text = html! {
        p data-next=[next.as_deref()] role="status" {
            strong { (grouped(found)) } " customers"
            @match &next {
                None if is_rounded => { " of " (many(walked, "customer")) ", rounded because the rule reads a private tag." }
                None => { " exactly, of " (many(walked, "customer")) "." }
                Some(next) => { " so far" @if let Some(share) = share { ", " (percent(share)) " are looked at" } ". " a href=(next) { "Go on" } }
            }
        }
    };
    Ok(layout::response(&text))
}
