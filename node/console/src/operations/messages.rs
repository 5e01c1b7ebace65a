//! Queued messages, and the campaigns that are sending.

use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel, pluralize};
use crate::page_context::PageContext;
use crate::sample::scan;
use crate::table::{Cell, Table};
use crate::ui;
use actix_web::HttpResponse;
use maud::{Markup, html};
use node_api::campaign::CampaignsAnswer;
use node_api::code_labels::waiting;
use node_api::url::encode;
use node_api::waiting::{WaitingDispatch, WaitingPage, WaitingQuery};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long customers are scanned for one page.
const SCAN_TIME_MAX: Duration = Duration::from_millis(1_500);
const SCAN_PAGE_ROWS: i64 = 1_000;

pub async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let mut queued: Vec<WaitingDispatch> = Vec::new();
    let (coverage, next_cursor) = scan(SCAN_TIME_MAX, None, async |cursor| {
        let query = WaitingQuery { channel: None, limit: Some(SCAN_PAGE_ROWS), cursor };
        let page: WaitingPage = context.api.query("/v1/messages/waiting", &query).await?;
        queued.extend(page.waiting);
        Ok((page.walked, page.next_cursor))
    })
    .await?;
    let mut counts = BTreeMap::new();
    for message in &queued {
        *counts.entry((&*message.reason, &*message.channel)).or_insert(0) += 1;
    }
    let counts: Vec<((&str, &str), u64)> = counts.into_iter().collect();
    let is_complete = next_cursor.is_none();
    let empty = if is_complete {
        ui::empty("No queued messages", "Deferred and retried messages are listed here.", "")
    } else {
        ui::empty(
            "The count is incomplete",
            "Messages may be queued for customers who were not read in time.",
            "",
        )
    };
    let reasons = Table::new("reasons", &counts)
        .title("Why messages are queued")
        .without_download()
        .column("Reason", |((reason, _), _)| Cell::text(capitalize(&waiting(reason))))
        .column("Channel", |((_, channel_id), _)| Cell::text(capitalize(&channel(channel_id))))
        .column(if is_complete { "Messages" } else { "Messages, at least" }, |(_, count)| Cell::count(*count))
        .empty(empty);
    let messages = Table::new("messages", &queued)
        .title("Messages")
        .column("Customer", |message| {
            if context.may(Right::SeeCustomer) {
                Cell::link(
                    &message.customer,
                    format!("{CONSOLE_PREFIX}/customers/{}", encode(&message.customer)),
                )
            } else {
                Cell::text(&message.customer)
            }
        })
        .column("Channel", |message| Cell::text(capitalize(&channel(&message.channel))))
        .column("Reason", |message| Cell::text(capitalize(&waiting(&message.reason))))
        .column("Next attempt", |message| Cell::time(&context.formatter, message.next_at));
    let body = html! {
        @if !is_complete {
            (ui::notice(ui::Tone::Warn, html! {
                "These counts are lower bounds, from the first " (pluralize(coverage.scanned, "customer")) " with scheduled work. "
                code { "rapport message waiting" } " counts all."
            }))
        }
        (reasons.render(&context))
        @if !queued.is_empty() { (messages.render(&context)) }
    };
    Ok(super::page(&context, "Queued messages", &body))
}

pub fn campaigns(context: &PageContext, campaigns: &CampaignsAnswer) -> Markup {
    let active: Vec<_> = campaigns.campaigns.iter().filter(|run| run.state != "ended").collect();
    Table::new("campaigns", &active)
        .without_download()
        .title("Active campaigns")
        .column("Campaign", |run| {
            let failure = run.trouble.as_ref().map(|failure| capitalize(&failure.why));
            Cell::link(crate::campaigns::title(run), crate::campaigns::path(&run.run))
                .note(failure.unwrap_or_default())
        })
        .column("State", |run| Cell::text(crate::campaigns::status(context, run).0))
        .column("Channel", |run| Cell::text(capitalize(&channel(&run.channel))))
        .column("Progress", |run| {
            Cell::percent(run.progress.filter(|_| run.job.is_some() || run.state != "waiting"))
        })
        .column("Evaluated", |run| Cell::count(run.counts.asked))
        .column("Queued", |run| Cell::count(crate::campaigns::waiting_messages(context, run)))
        .empty(ui::empty("No active campaigns", "Running and scheduled campaigns are listed here.", ""))
        .render(context)
}
