//! Queued messages, and the campaigns that are sending.

use crate::formatting::{channel, many, plain, sentence};
use crate::own_api::ApiRefusal;
use crate::sample::scan;
use crate::table::{Cell, Table};
use crate::ui;
use crate::visit::Visit;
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

pub async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let mut all: Vec<WaitingDispatch> = Vec::new();
    let (looked, rest) = scan(SCAN_TIME_MAX, None, async |cursor| {
        let query = WaitingQuery { channel: None, limit: Some(SCAN_PAGE_ROWS), cursor };
        let page: WaitingPage = visit.api.query("/v1/messages/waiting", &query).await?;
        all.extend(page.waiting);
        Ok((page.walked, page.next_cursor))
    })
    .await?;
    let mut counts = BTreeMap::new();
    for one in &all {
        *counts.entry((&*one.reason, &*one.channel)).or_insert(0) += 1;
    }
    let counts: Vec<((&str, &str), u64)> = counts.into_iter().collect();
    let reasons = Table::new("reasons", &counts)
        .title("Why messages are queued")
        .column("Reason", |((reason, _), _)| Cell::text(sentence(&waiting(reason))))
        .column("Channel", |((_, by), _)| Cell::text(sentence(&channel(by))))
        .column("Messages", |(_, count)| Cell::count(*count))
        .empty(ui::empty("No queued messages", "Deferred and retried messages are listed here.", ""));
    let messages = Table::new("messages", &all)
        .title("Messages")
        .column("Customer", |one| match visit.may(Right::SeeCustomer) {
            true => {
                Cell::link(&one.customer, format!("{CONSOLE_PREFIX}/customers/{}", encode(&one.customer)))
            }
            false => Cell::text(&one.customer),
        })
        .column("Channel", |one| Cell::text(sentence(&channel(&one.channel))))
        .column("Reason", |one| Cell::text(sentence(&waiting(&one.reason))))
        .column("Next attempt", |one| Cell::time(&visit.formatter, one.next_at));
    let body = html! {
        (reasons.show(&visit))
        @if !all.is_empty() { (messages.show(&visit)) }
        @if rest.is_some() {
            p.quiet { "From a sample of " (many(looked.walked, "customer")) ". " code { "rapport message waiting" } " lists all." }
        }
    };
    Ok(super::page(&visit, "Queued messages", &body))
}

pub fn campaigns(visit: &Visit, campaigns: &CampaignsAnswer) -> Markup {
    let active: Vec<_> = campaigns.campaigns.iter().filter(|one| one.state != "ended").collect();
    Table::new("campaigns", &active)
        .title("Active campaigns")
        .column("Campaign", |one| {
            let failure = one.trouble.as_ref().map(|trouble| sentence(&trouble.why));
            Cell::link(crate::campaigns::title(one), crate::campaigns::path(&one.run))
                .note(failure.unwrap_or_default())
        })
        .column("State", |one| Cell::text(sentence(&plain(&one.state))))
        .column("Channel", |one| Cell::text(sentence(&channel(&one.channel))))
        .column("Progress", |one| Cell::percent(one.progress))
        .column("Evaluated", |one| Cell::count(one.counts.asked))
        .column("Sent", |one| Cell::count(one.counts.delivered))
        .empty(ui::empty("No active campaigns", "Running and scheduled campaigns are listed here.", ""))
        .show(visit)
}
