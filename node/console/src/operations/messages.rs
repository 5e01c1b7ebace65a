//! Queued messages, and the campaigns that are sending.

use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel, pluralize};
use crate::page_context::PageContext;
use crate::sample::{requested_search, scan};
use crate::table::{Cell, Table};
use crate::{customer, ui};
use actix_web::HttpResponse;
use maud::{Html, html};
use node_api::campaign::CampaignsAnswer;
use node_api::code_labels::waiting;
use node_api::sample::SEARCH_SECONDS;
use node_api::waiting::{WaitingDispatch, WaitingPage, WaitingQuery};
use node_web::access::rights::Right;
use node_web::error::Problem;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long customers are scanned at first. A script then repeats the count with the longer times of a search.
const FIRST_SCAN_TIME: Duration = Duration::from_millis(1_500);
const SCAN_PAGE_ROWS: i64 = 1_000;
/// Further messages are only counted, which bounds the memory of a long scan.
const LISTED_MAX: usize = 10_000;

pub async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let scan_time = requested_search(&context).search_time().map_err(Problem::from)?.max(FIRST_SCAN_TIME);
    let mut queued: Vec<WaitingDispatch> = Vec::new();
    let mut counts = BTreeMap::new();
    let (coverage, next_cursor) = scan(scan_time, async |cursor| {
        let query = WaitingQuery { channel: None, limit: Some(SCAN_PAGE_ROWS), cursor };
        let page: WaitingPage = context.api.query("/v1/messages/waiting", &query).await?;
        for message in &page.waiting {
            *counts.entry((message.reason.clone(), message.channel.clone())).or_insert(0_u64) += 1;
        }
        queued.extend(page.waiting.into_iter().take(LISTED_MAX - queued.len()));
        Ok((page.walked, page.next_cursor))
    })
    .await?;

    let counts = Vec::from_iter(counts);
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
        .title(if queued.len() < LISTED_MAX { "Messages" } else { "The first 10,000 messages" })
        .column("Customer", |message| {
            if context.may(Right::SeeCustomer) {
                Cell::link(&message.customer, customer::path(&message.customer))
            } else {
                Cell::text(&message.customer)
            }
        })
        .column("Channel", |message| Cell::text(capitalize(&channel(&message.channel))))
        .column("Reason", |message| Cell::text(capitalize(&waiting(&message.reason))))
        .column("Next attempt", |message| match message.next_attempt() {
            Some(at) => Cell::time(&context.formatter, at),
            None => Cell::text("As soon as the gateway takes it"),
        });
    let body = html! {
        div data-sample="queued" {
            @if !is_complete { (progress(&context, coverage.scanned, scan_time)) }
            (reasons.render(&context))
            @if !queued.is_empty() { (messages.render(&context)) }
        }
    };
    Ok(super::page(&context, "Queued messages", &body))
}

/// Says how far an incomplete count has got, and links to a longer one if there is any.
fn progress(context: &PageContext, scanned: u64, scan_time: Duration) -> Html {
    let next_seconds =
        SEARCH_SECONDS.into_iter().find(|seconds| seconds.unsigned_abs() > 2 * scan_time.as_secs());
    let text = html! {
        "These counts are lower bounds, from the first " (pluralize(scanned, "customer")) " with scheduled work. "
        @match next_seconds {
            Some(seconds) => { a data-search href={ (context.request.path()) "?search_seconds=" (seconds) } { "Search further" } },
            None => { code { "rapport message waiting" } " counts all." },
        }
    };
    ui::notice(ui::Tone::Warn, text)
}

pub fn campaigns(context: &PageContext, campaigns: &CampaignsAnswer) -> Html {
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
