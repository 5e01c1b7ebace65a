//! Campaign runs: the list, the wizard that edits and launches a draft, a page for each run, the comparison and the calendar.

pub mod plan;
pub mod drafts;
mod wizard;
mod steps;
mod budget;
mod composer;
mod review;
mod launch;
mod power;
mod run;
mod texts;
mod compare;
mod calendar;

use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::results::goal::ListResults;
use crate::results::recent;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::campaign::{CampaignAnswer, CampaignsAnswer, CampaignsQuery};
use node_api::url::encode;
use node_web::access::rights::Right;
use playbook::base::timestamp::HOUR_MS;

const LIST: &str = "/console/campaigns";
const NEW: &str = "/console/campaigns/new";
const COMPARE: &str = "/console/campaigns/compare";
const CALENDAR: &str = "/console/campaigns/calendar";

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/campaigns", web::get().to(list))
        .route("/campaigns", web::post().to(drafts::discard))
        .route("/campaigns/compare", web::get().to(compare::show))
        .route("/campaigns/id/{run}/budget", web::get().to(budget::show))
        .route("/campaigns/id/{run}/budget", web::post().to(budget::change))
        .route("/campaigns/new", web::get().to(wizard::open))
        .route("/campaigns/new", web::post().to(wizard::submit))
        .route("/campaigns/calendar", web::get().to(calendar::show))
        .route("/campaigns/id/{run}", web::get().to(run::show))
        .route("/campaigns/id/{run}", web::post().to(run::change));
}

/// The address of a run's page.
pub fn path(run: &str) -> String {
    format!("{LIST}/id/{}", encode(run))
}

/// A run's title, or else its name.
pub fn title(run: &CampaignAnswer) -> String {
    run.title.clone().unwrap_or_else(|| run.run.clone())
}

async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    let CampaignsAnswer { campaigns: runs, next_cursor } =
        load_page(&context, context.query().raw("cursor")).await?;
    let figures = recent::run_figures(&context, &runs).await;
    let results = load_results(&context, runs.iter().filter(|run| run.counts.asked > 0)).await;
    let figures = |run: &CampaignAnswer| figures.get(&run.run).copied();
    let name = |run: &CampaignAnswer| {
        let content = plan::describe_content(&context, &plan::to_body(run));
        let channel_suffix =
            run.journey.is_none().then(|| format!(" · {}", capitalize(&channel(&run.channel))));
        Cell::link(title(run), path(&run.run)).note(
            content + &channel_suffix.unwrap_or_default() + if run.legacy { " · Legacy counts" } else { "" },
        )
    };
    let empty =
        ui::empty("No campaigns yet", "A campaign sends an offer to an audience, once or on a schedule.", "");
    let table = Table::new("campaigns", &runs)
        .column("Campaign", name)
        .status("Status", |run| status(&context, run))
        .column("Start", |run| Cell::time(&context.formatter, run.next_start.unwrap_or(run.round_at)))
        .export_column("Evaluated", |run| {
            figures(run).map_or_else(Cell::none, |_| Cell::count(run.counts.asked))
        });
    let table = results
        .columns(table, &context, |run| &run.run, figures)
        .actions(|run| html! { a href=(path(&run.run)) { "Open" } (run::list_actions(&context, run)) })
        .search("Search campaigns")
        .empty(empty)
        .render(&context);
    let unlaunched = drafts::load(&context).await?;
    let body = html! {
        (header(&context, "List", "Figures are since each campaign's start."))
        @if !unlaunched.is_empty() { (drafts::table(&context, &unlaunched)) }
        (table)
        @if let Some(cursor) = next_cursor {
            div.actions { (ui::link_button(&format!("{LIST}?cursor={}", encode(&cursor)), "Older campaigns", "")) }
        }
    };
    Ok(context.page("Campaigns", MenuItem::Campaigns, &body))
}

async fn load_results<'a>(
    context: &PageContext,
    runs: impl Iterator<Item = &'a CampaignAnswer>,
) -> ListResults {
    let goals = runs.map(|run| (&*run.run, plan::goal(context, &plan::to_body(run)))).collect();
    ListResults::load(context, "campaign", goals).await
}

async fn load(context: &PageContext, run: &str) -> Result<CampaignAnswer, ApiError> {
    context.api.get(&format!("/v1/campaigns/{}", encode(run))).await
}

/// The latest runs and all open ones, the newest first.
pub async fn all_runs(context: &PageContext) -> Result<Vec<CampaignAnswer>, ApiError> {
    Ok(load_page(context, None).await?.campaigns)
}

/// A node without a playbook has no runs.
async fn load_page(context: &PageContext, cursor: Option<String>) -> Result<CampaignsAnswer, ApiError> {
    context.require(Right::Report)?;
    if context.formatter.playbook().is_none() {
        return Ok(CampaignsAnswer { campaigns: Vec::new(), next_cursor: None });
    }
    context.api.query("/v1/campaigns", &CampaignsQuery { limit: None, cursor }).await
}

fn header(context: &PageContext, tab: &str, description: &str) -> Html {
    let new = html! { @if context.may(Right::Draft) { (ui::link_button(NEW, "New campaign", "primary")) } };
    html! {
        (Header::new("Campaigns").description(description).actions(new))
        (ui::tabs(&[("List", LIST), ("Calendar", CALENDAR), ("Compare", COMPARE)], tab))
    }
}

pub fn status(context: &PageContext, run: &CampaignAnswer) -> (&'static str, Tone) {
    match (&*run.state, run.ended_by.as_deref()) {
        _ if run.archived => ("Archived", Tone::Neutral),
        _ if run.cancelled => ("Cancelled", Tone::Neutral),
        ("ended", _) if waiting_messages(context, run) > 0 => ("Messages waiting", Tone::Info),
        (_, Some("done")) => ("Completed", Tone::Neutral),
        (_, Some("budget")) => ("Budget spent", Tone::Neutral),
        ("ended", _) => ("Ended", Tone::Neutral),
        ("paused", _) => ("Paused", Tone::Warn),
        _ if run.cannot_send() => ("Can't send", Tone::Bad),
        _ if run.trouble.is_some() => ("Failing", Tone::Bad),
        _ if run.held_by.is_some() => ("On hold", Tone::Warn),
        _ if run.waits_for.is_some() => ("Waiting", Tone::Info),
        ("waiting", _) if run.job.is_none() && run.round > 1 => ("Recurring", Tone::Good),
        ("waiting", _) if run.job.is_none() => ("Scheduled", Tone::Info),
        ("waiting", _) => ("Waiting", Tone::Info),
        _ => ("Running", Tone::Good),
    }
}

/// The messages that are queued or deferred. The totals lag by some seconds, so those that a recent round has queued and that they lack
/// count too.
pub fn waiting_messages(context: &PageContext, run: &CampaignAnswer) -> u64 {
    let CampaignAnswer { counts, messages, .. } = run;
    let is_recent = (context.core.clock)().since_ms(run.round_at.0) < HOUR_MS;
    if !is_recent || run.legacy || run.rounded {
        return messages.waiting;
    }
    let finished = messages.sent + messages.not_sent.values().sum::<u64>();
    messages.waiting.max((counts.delivered + counts.deferred).saturating_sub(finished))
}
