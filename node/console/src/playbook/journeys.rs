//! The list of journeys, and a journey's page with the customers at each step.

mod steps;
pub(super) mod duration;
mod answers;
mod compiled;
mod diagram;
mod panel;
mod dry_run;
mod gallery;
mod editor;

use super::{active_playbook, edit, journey_path};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{format_count, id_label, pluralize};
use crate::layout::{MenuItem, error_notice};
use crate::operations::pauses;
use crate::page_context::PageContext;
use crate::results::goal::{ListResults, PERIOD_NOTE, PageResults};
use crate::results::recent::{ListKind, PeriodFigures};
use crate::sample::scan;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::{deliveries, rules, used_by};
use actix_web::{HttpResponse, web};
use diagram::Diagram;
use dry_run::DryRun;
use maud::html;
use node_api::journey::{JourneyPositionsPage, JourneyPositionsQuery};
use node_api::uses::UsedSection;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Journey;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Time budget of the scan that counts the customers at each step.
const SCAN_BUDGET: Duration = Duration::from_millis(800);

pub(super) fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/journeys", web::get().to(list))
        .route("/journeys/new/{recipe}", web::get().to(gallery::show))
        .route("/journeys/new/{recipe}", web::post().to(gallery::save))
        .route("/journeys/id/{id}", web::get().to(show))
        .route("/journeys/id/{id}", web::post().to(run))
        .route("/journeys/id/{id}/people", web::get().to(show_step_counts));
    for path in ["/journeys/new", "/journeys/id/{id}/edit"] {
        pages.route(path, web::get().to(editor::show)).route(path, web::post().to(editor::save));
    }
}

fn find(context: &PageContext, id: &str) -> Result<Arc<Journey>, ApiError> {
    context.require(Right::SeePlaybooks)?;
    let journey = context.formatter.playbook().and_then(|playbook| playbook.journeys.get(id)).cloned();
    journey.ok_or_else(|| {
        Problem::not_found("unknown_journey", "the active playbook has no such journey").into()
    })
}

/// `GET /console/journeys`
async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::SeePlaybooks)?;
    let playbook = context.formatter.playbook();
    let rows = Vec::from_iter(playbook.iter().flat_map(|playbook| playbook.journeys.iter()));
    let period = PeriodFigures::load(&context, ListKind::Journeys).await;
    let goals = rows
        .iter()
        .map(|journey| (&*journey.id, playbook.and_then(|playbook| playbook.journey_goal(journey))));
    let results = ListResults::load(&context, "journey", goals.collect()).await;
    let may_edit = context.may(Right::Draft) && playbook.is_some();
    let new_button = html! { @if may_edit { (ui::link_button(&format!("{CONSOLE_PREFIX}/journeys/new"), "New journey", "primary")) } };
    let mut table = Table::new("journeys", &rows)
        .search("Search journeys")
        .column("Journey", |journey| {
            Cell::link(id_label(&journey.id), journey_path(&journey.id) + &period.query)
                .note(trigger(journey))
        })
        .status("Status", |journey| status(&context, journey))
        .column("Steps", |journey| Cell::count(journey.steps.len() as u64))
        .empty(ui::empty(
            "No journeys yet",
            "A journey sends messages and makes offers over days, as customers respond.",
            &new_button,
        ));
    if context.may(Right::Report) {
        table = results.columns(table, &context, |journey| &journey.id, |journey| period.get(&journey.id));
    }
    if may_edit {
        table = table.actions(|journey| {
            html! {
                a href={ (journey_path(&journey.id)) "/edit" } { "Edit" }
                (edit::actions(&context, "journeys", &journey.id, journey.is_archived))
            }
        });
    }
    let header =
        Header::new("Journeys").description("Conversations over several steps.").actions(&new_button);
    let body = html! {
        (header)
        @if !rows.is_empty() { (period.picker) }
        (table.render(&context))
        @if !rows.is_empty() && period.is_loaded { p.quiet.small { (PERIOD_NOTE) } }
    };
    Ok(context.page("Journeys", MenuItem::Journeys, &body))
}

/// Describes a step of a journey in the active playbook.
pub(super) fn describe_step(context: &PageContext, journey: &str, step: &str) -> Option<String> {
    let playbook = context.formatter.playbook()?;
    let item = compiled::to_item(playbook, playbook.journeys.get(journey)?);
    Some(steps::describe(context, &item["steps"][steps::position(&item, step)?]))
}

fn status(context: &PageContext, journey: &Journey) -> (&'static str, Tone) {
    match (journey.is_archived, pauses::journey_hold(context, &journey.id)) {
        (true, _) => ("Archived", Tone::Neutral),
        (_, Some(_)) => ("Paused", Tone::Warn),
        _ => ("Active", Tone::Good),
    }
}

fn trigger(journey: &Journey) -> String {
    match (&journey.entry.on, journey.entry.daily_minute) {
        (Some(event), _) => format!("On the event {event}"),
        (None, Some(minute)) => format!("Checked daily at {:02}:{:02}", minute / 60, minute % 60),
        (None, None) => "When an attribute changes".to_owned(),
    }
}

/// `GET /console/journeys/id/{id}`
async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    Box::pin(page(&context, &id, &Form::default())).await
}

/// `POST` to the same address: a dry run.
async fn run(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    Box::pin(page(&context, &id, &form)).await
}

async fn page(context: &PageContext, id: &str, form: &Form) -> Result<HttpResponse, ApiError> {
    let journey = find(context, id)?;
    let playbook = active_playbook(context)?;
    let title = id_label(id);
    let path = journey_path(id);
    let state = status(context, &journey);

    let item = compiled::to_item(playbook, &journey);
    let mut dry_run = DryRun::new(context, playbook, &item, form);
    if form.text("do") == "run" {
        dry_run.run(form, id, &[]).await;
    }

    let delivery_counts = deliveries::load_journey_messages(context, id).await;
    let messages = html! { @if let Some(delivery_counts) = &delivery_counts { (deliveries::steps_table(context, delivery_counts)) } };
    let steps = delivery_counts.iter().flatten().flat_map(|counts| &counts.steps);
    let withheld: u64 = steps.flat_map(|step| step.messages.withheld.values()).sum();
    let reached = delivery_counts.and_then(Result::ok).map(|delivery_counts| delivery_counts.reached);

    let diagram =
        Diagram { reached, dry_run: dry_run.response.as_ref(), ..Diagram::new(context, &item) }.draw().await;
    let counts_url =
        (context.may(Right::Count) && dry_run.response.is_none()).then(|| format!("{path}/people"));

    let actions = html! {
        (pauses::journey_button(context, id))
        @if context.may(Right::Draft) {
            (ui::menu("More", edit::actions(context, "journeys", id, journey.is_archived)))
            (ui::link_button(&format!("{path}/edit"), "Edit", "primary"))
        }
    };
    let used_by_card = Box::pin(used_by::card(context, UsedSection::Journeys, id)).await;
    let results = Box::pin(PageResults::load(context, "journey", id)).await;
    let period = PeriodFigures::load(context, ListKind::Journeys).await;
    let trend = Box::pin(crate::results::trend::section(context, "journey", id)).await;
    let hold = if context.may(Right::Hold) { pauses::journey_hold(context, id) } else { None };

    let body = html! {
        (Header::new(&title).back_to(MenuItem::Journeys).badge(ui::badge(state.0, state.1))
            .actions(actions))
        @if let Some(hold) = hold {
            (ui::notice(Tone::Warn, html! {
                "Paused by " bdi { (hold.by) } ": " bdi { (hold.reason) } ". It sends nothing until a publisher resumes it."
            }))
        }
        (results.headline)
        (period.picker)
        @if let Some(figures) = period.get(id) {
            @let note = html! { @if withheld > 0 { a href="#t-messages" { (format_count(withheld)) " withheld since it began" } } };
            (figures.tiles(context, playbook.journey_goal(&journey).as_ref(), note, None))
        }
        (trend)
        div.journey.wide[!form.has("do")] {
            div.card.canvas role="group" aria-label="Steps" tabindex="0" data-load=[&counts_url] {
                @if let Some(url) = &counts_url { p.note { a href=(url) { "Count the customers at each step" } } }
                (diagram)
            }
            div {
                details.card open[journey.is_archived] {
                    summary { "Who enters" }
                    p { (trigger(&journey)) @if journey.entry.when.is_some() { ", if:" } }
                    @if let Some(rule) = &journey.entry.when { (rules::describe(context, rule.public_text())) }
                    @if journey.is_archived {
                        p.quiet { "Nobody enters it any more. Customers who are in it go on to its end." }
                    }
                }
                details.card.panel open[form.has("do")] {
                    summary autofocus[form.has("do")] { "Dry run" }
                    form method="post" action=(path) {
                        // The Enter key presses a form's first button.
                        button hidden name="do" value="run" {}
                        (context.form_fields()) (form.errors()) (dry_run.render(form))
                    }
                }
                details.card {
                    summary { "Steps as a list" }
                    ol.plain { @for step in steps::all(&item) { li {
                        strong { bdi { (steps::name(&step["id"])) } } p { bdi { (steps::describe(context, step)) } }
                        @for transition in steps::transitions(context, step) {
                            div.note { bdi { (transition.label) } " → " bdi { (steps::name(&transition.to.into())) } }
                        }
                    } } }
                }
            }
        }
        (messages)
        (results.details)
        (used_by_card)
    };
    Ok(context.form_page(&title, MenuItem::Journeys, &body, form))
}

/// `GET /console/journeys/id/{id}/people`: the diagram with the customers at each step.
async fn show_step_counts(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let journey = find(&context, &id)?;
    let mut step_counts: BTreeMap<String, u64> = BTreeMap::new();
    let scan_result = scan(SCAN_BUDGET, async |cursor| {
        let query = JourneyPositionsQuery { journey: id.to_string(), limit: Some(500), cursor };
        let page: JourneyPositionsPage = context.api.query("/v1/journeys", &query).await?;
        for position in &page.standing {
            *step_counts.entry(position.step.to_string()).or_default() += 1;
        }
        Ok((page.walked, page.next_cursor))
    });
    let scan_result = scan_result.await;
    let item = compiled::to_item(active_playbook(&context)?, &journey);
    let reached = deliveries::load_journey_messages(&context, &id)
        .await
        .and_then(Result::ok)
        .map(|delivery_counts| delivery_counts.reached);
    let mut diagram = Diagram { reached, ..Diagram::new(&context, &item) };
    let note = match scan_result {
        Err(error) => error_notice("The number of customers at each step", &error),
        Ok((coverage, _)) => {
            // Customers stay only at steps that wait.
            let waits = steps::all(&item)
                .iter()
                .filter(|step| ["wait", "offer", "order"].iter().any(|key| step.get(key).is_some()));
            let counts = waits.map(|step| (steps::text(&step["id"]), 0)).chain(step_counts);
            diagram.counts =
                counts.map(|(step, count)| (step, coverage.format_short_estimate(count))).collect();
            html! {
                p.note {
                    "The number beside a step's name is the customers who are there now. "
                    @if coverage.is_complete() {
                        "All " (pluralize(coverage.scanned, "customer")) " were counted."
                    } @else { "They are estimated from " (pluralize(coverage.scanned, "customer")) "." }
                }
            }
        }
    };
    let diagram = diagram.draw().await;
    Ok(context.respond(&html! { (note) (diagram) }))
}
