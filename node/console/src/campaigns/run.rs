//! A campaign run's page and its actions.

use super::wizard::{REVIEW, SCHEDULE};
use super::{COMPARE, LIST, NEW, drafts, load, path, plan, status, texts, title, waiting_messages};
use crate::api_client::ApiError;
use crate::deliveries;
use crate::formatting::{capitalize, format_count, percent, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::results::counted::{self, Figures};
use crate::results::goal::PageResults;
use crate::results::{recent, trend};
use crate::ui::{self, Confirm, Header, Tone};
use actix_web::{HttpResponse, web};
use futures_util::future::join;
use maud::{Html, html};
use node_api::campaign::CampaignAnswer;
use node_api::code_labels::reason;
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

/// The page's refresh interval in seconds: while the run is sending, and while it is scheduled or paused.
const REFRESH_S: [u32; 2] = [3, 30];
const LEGACY: &str = "Legacy counts: this campaign began before messages recorded their origin. Its figures may include other \
                      campaigns with the same offer, and count a long SMS as one part.";

/// `GET /console/campaigns/id/{run}`
pub(super) async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let run = load(&context, &id).await?;
    let open_drafts =
        if run.state != "ended" || run.resumable { drafts::load(&context).await? } else { Vec::new() };
    let (mut totals, results) = join(
        recent::run_figures(&context, std::slice::from_ref(&run)),
        PageResults::load(&context, "campaign", &id),
    )
    .await;
    let totals = totals.remove(&run.run).unwrap_or_else(|| Figures::from_messages(&run.messages));
    let settings = plan::settings(&context, &plan::to_body(&run));
    let mut reasons = Vec::from_iter(&run.counts.reasons);
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let bar =
        |(code, count): (&String, &u64)| (capitalize(&reason(code)), *count as f64, format_count(*count));
    let reasons = html! {
        @if reasons.is_empty() { p.quiet { "Nobody has been excluded." } }
        (ui::bars(&Vec::from_iter(reasons.into_iter().map(bar))))
        @if run.counts.not_looked_at > 0 {
            p.quiet.small { (pluralize(run.counts.not_looked_at, "more customer")) " could not be matched without consent to profiling." }
        }
    };
    let (state, tone) = status(&context, &run);
    let waiting = waiting_messages(&context, &run);
    let title = title(&run);
    let refresh_s = REFRESH_S[usize::from(["Scheduled", "Recurring", "Paused"].contains(&state))];
    let messages = Box::pin(texts::cards(&context, &run)).await;
    let text_version =
        run.messages.last_decision.as_ref().filter(|_| totals.sent > 0).map_or("", |last| &last.playbook);
    let lookup = deliveries::customer_lookup(&context, &id).await;
    let trend = Box::pin(trend::campaign_section(&context, &run)).await;
    let body = html! {
        div #run data-refresh=[(run.state != "ended" || waiting > 0).then_some(refresh_s)] {
            (Header::new(&title).back("Campaigns", LIST).badge(ui::badge(state, tone)).description(progress(&context, &run))
                .actions(actions(&context, &run)))
            @for warning in &run.warnings {
                (ui::notice(if run.cannot_send() { Tone::Bad } else { Tone::Warn }, capitalize(&warning.text) + "."))
                @if warning.code == "needs_approval" && context.may(Right::Draft) {
                    p { (ui::link_button(&drafts::step_path(&run.run, REVIEW), "Review it again", "")) }
                }
            }
            @if let Some(failure) = run.trouble.as_ref().filter(|_| !run.cannot_send()) {
                (ui::notice(Tone::Bad, html! { "Failing since " (context.formatter.timestamp(failure.since)) ": " (failure.why) }))
            }
            @if run.rounded { (ui::notice(Tone::Info, node_api::campaign::ROUNDING_NOTICE)) }
            @if run.held_by.is_some() && run.state != "paused" {
                (ui::notice(Tone::Warn, html! { "Sending is paused under " a href={ (CONSOLE_PREFIX) "/operations" } { "Operations" } ", so the campaign waits." }))
            }
            @if let Some(wait) = &run.waits_for {
                (ui::notice(Tone::Warn, html! { "The campaign is waiting for " (wait.describe()) " " (context.formatter.timestamp(wait.until)) "." }))
            }
            @if let Some(draft) = open_drafts.iter().find(|draft| draft.id == run.run) {
                (ui::notice(Tone::Info, html! { "There are " a href=(drafts::path(draft)) { "changes" } " that are not in effect yet." }))
            }
            @if run.legacy { (ui::notice(Tone::Warn, LEGACY)) }
            (results.headline)
            (figures(&context, &run, &totals, waiting))
            (trend)
            div.columns {
                div {
                    @if run.counts.asked == 0 {
                        (ui::card("", ui::empty("No results yet", "The funnel and the effect appear once customers have been evaluated.", "")))
                    } @else {
                        (deliveries::unsent_card(&run.messages))
                        @if !run.legacy && totals.sent > 0 { (counted::funnel(&context, &run.channel, &run.messages)) }
                        (results.details)
                        (ui::card("Why customers were excluded or deferred", reasons))
                    }
                }
                // A refresh keeps the previews, until messages with another text have been sent.
                div { div data-keep=(text_version) { (messages) } (ui::card("Settings", ui::properties(&settings))) }
            }
        }
        (lookup)
    };
    Ok(context.page(&title, MenuItem::Campaigns, &body))
}

/// How far the current round has come, or when the next one starts.
fn progress(context: &PageContext, run: &CampaignAnswer) -> Html {
    let is_open = run.state != "ended";
    let done = run.progress.unwrap_or(0.0);
    html! {
        @if is_open && run.job.is_some() {
            div.round {
                (ui::progress("Progress", done, 1.0))
                @if run.ranking { "Ranking customers" } @else { (percent(done)) " of customers checked" }
            }
        } @else if let Some(at) = run.next_start.filter(|_| run.state != "paused" && run.held_by.is_none()) {
            @if run.round > 1 { (pluralize(u64::from(run.round - 1), "round")) " so far. The next starts " } @else { "Starts " }
            (context.formatter.relative_time(at)) "."
        } @else if !is_open && done > 0.0 && done < 1.0 {
            "It ended after checking " (percent(done)) " of customers."
        }
    }
}

fn figures(context: &PageContext, run: &CampaignAnswer, totals: &Figures, waiting: u64) -> Html {
    let counts = &run.counts;
    let budget = run.budget.map(|budget| {
        html! {
            (ui::progress("Budget used", counts.parts as f64, budget as f64))
            (format_count(counts.parts)) " of " (pluralize(budget, super::budget::unit(context.formatter.playbook(), Some(&run.channel))))
            @if let Some(amount) = run.budget_amount { ", for " (context.formatter.money(amount)) }
        }
    });
    let sent_note = html! {
        @if waiting > 0 { div { (format_count(waiting)) " waiting" } }
        @if run.journey.is_some() { div { (format_count(counts.entered)) " entered the journey" } }
        div { (format_count(counts.asked)) " evaluated, " (format_count(counts.nothing + counts.refused + counts.failed)) " excluded" }
        @if run.every.is_some() { div { "This page counts a customer once in each round." } }
    };
    totals.tiles(context, plan::goal(context, &plan::to_body(run)).as_ref(), sent_note, budget)
}

fn button(context: &PageContext, run: &CampaignAnswer, verb: &str, label: &str, class: &str) -> Html {
    html! { @if context.may(Right::Publish) { (context.button(&path(&run.run), label, class, &[("do", verb)])) } }
}

fn actions(context: &PageContext, run: &CampaignAnswer) -> Html {
    let is_open = run.state != "ended";
    let may_have_unsent = run.counts.deferred > 0 || run.waiting > 0;
    html! {
        @if !plan::has_started(run) && context.may(Right::Draft) {
            (ui::link_button(&drafts::step_path(&run.run, 0), "Edit", ""))
            (ui::link_button(&drafts::step_path(&run.run, SCHEDULE), "Reschedule", ""))
        } @else if context.may(Right::Publish) && run.journey.is_none() && (is_open || run.resumable) {
            @let (label, class) = if run.resumable { ("Raise budget", "primary") } else { ("Change budget", "") };
            (ui::link_button(&format!("{}/budget", path(&run.run)), label, class))
        }
        @if run.state == "paused" { (button(context, run, "resume", "Resume", "primary")) }
        @else if is_open || (!run.cancelled && !run.archived && (may_have_unsent || run.counts.entered > 0)) { (button(context, run, "pause", "Pause", "")) }
        @if !run.cancelled && (is_open || may_have_unsent) {
            (button(context, run, "cancel", if is_open { "Cancel" } else { "Cancel unsent messages" }, "danger"))
        }
        (list_actions(context, run))
    }
}

pub(super) fn list_actions(context: &PageContext, run: &CampaignAnswer) -> Html {
    html! {
        @if context.may(Right::Draft) { (ui::link_button(&format!("{NEW}?from={}", encode(&run.run)), "Duplicate", "")) }
        @if run.counts.asked > 0 { (ui::link_button(&format!("{COMPARE}?first={}", encode(&run.run)), "Compare", "")) }
        @if run.archived { (button(context, run, "unarchive", "Restore", "")) }
        @else if run.state == "ended" { (button(context, run, "archive", "Archive", "")) }
    }
}

/// `POST /console/campaigns/id/{run}`
pub(super) async fn change(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let page = path(&id);
    let verb = form.text("do");
    let (next, message) = match verb {
        "pause" => (&*page, "The campaign is paused, with all its waiting messages."),
        "resume" => (&*page, "The campaign has resumed."),
        "cancel" if form.is_confirmed() => (&*page, "The campaign is cancelled."),
        "cancel" => {
            let body = html! { p { "Nobody else is contacted, and unsent messages are dropped. It can't be resumed." } };
            let title = "Cancel this campaign?";
            let button = "Cancel campaign";
            return Ok(context.confirm(
                &form,
                MenuItem::Campaigns,
                &Confirm::danger(title, body, button, &page),
            ));
        }
        "archive" => (LIST, "The campaign is archived."),
        "unarchive" => (&*page, "The campaign is back in the list."),
        _ => return Err(ApiError::bad_request("the form names no action; reload the page")),
    };
    context.api.post::<CampaignAnswer>(&format!("/v1/campaigns/{}/{verb}", encode(&id)), &()).await?;
    Ok(context.redirect_with_notice(next, message))
}
