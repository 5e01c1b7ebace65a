//! The list of journeys, and a journey's page with the customers at each step.

mod steps;
pub(super) mod duration;
mod compiled;
mod diagram;
mod panel;
mod dry_run;
mod templates;
mod editor;

use super::{active_playbook, edit, journey_path};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, humanize, pluralize};
use crate::layout::{MenuItem, error_notice};
use crate::operations::pauses;
use crate::page_context::Visit;
use crate::results::recent::{self, Listed};
use crate::sample::scan;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::{deliveries, results, rules, used_by};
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

/// How long customers are scanned for the counts.
const LOOK_MAX: Duration = Duration::from_millis(800);

pub(super) fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/journeys", web::get().to(list))
        .route("/journeys/id/{id}", web::get().to(show))
        .route("/journeys/id/{id}", web::post().to(run))
        .route("/journeys/id/{id}/people", web::get().to(show_people));
    for path in ["/journeys/new", "/journeys/id/{id}/edit"] {
        pages.route(path, web::get().to(editor::show)).route(path, web::post().to(editor::save));
    }
}

fn find(visit: &Visit, id: &str) -> Result<Arc<Journey>, ApiError> {
    visit.require(Right::SeePlaybooks)?;
    let found = visit.formatter.playbook().and_then(|playbook| playbook.journeys.get(id)).cloned();
    found.ok_or_else(|| {
        Problem::not_found("unknown_journey", "the active playbook has no such journey").into()
    })
}

/// `GET /console/journeys`
async fn list(visit: Visit) -> Result<HttpResponse, ApiError> {
    visit.require(Right::SeePlaybooks)?;
    let playbook = visit.formatter.playbook();
    let rows = Vec::from_iter(playbook.iter().flat_map(|playbook| playbook.journeys.iter()));
    let figures =
        recent::figures(&visit, Listed::Journeys, &Vec::from_iter(rows.iter().map(|one| &*one.id))).await;
    let may_edit = visit.may(Right::Draft) && playbook.is_some();
    let new = html! { @if may_edit { (ui::link_button(&format!("{CONSOLE_PREFIX}/journeys/new"), "New journey", "primary")) } };
    let count = |id: &str, pick: fn(&recent::Figures) -> u64| {
        figures.get(id).map_or_else(Cell::none, |it| Cell::count(pick(it)))
    };
    let mut table = Table::new("journeys", &rows)
        .search("Search journeys")
        .column("Journey", |one| {
            Cell::link(capitalize(&humanize(&one.id)), journey_path(&one.id)).note(trigger(one))
        })
        .status("Status", |one| status(&visit, one))
        .column("Steps", |one| Cell::count(one.steps.len() as u64))
        .empty(ui::empty(
            "No journeys yet",
            "A journey sends messages and makes offers over days, as customers respond.",
            &new,
        ));
    if visit.may(Right::Report) {
        table = table
            .column("Customers", |one| count(&one.id, |it| it.reached))
            .column("Sent", |one| count(&one.id, |it| it.sent))
            .column("Accepted", |one| count(&one.id, |it| it.accepted));
    }
    if may_edit {
        table = table.actions(|one| {
            html! {
                a href={ (journey_path(&one.id)) "/edit" } { "Edit" }
                (edit::actions(&visit, "journeys", &one.id, one.is_archived))
            }
        });
    }
    let about = "Conversations over several steps. Figures cover the last 30 days.";
    let body = html! { (Header::new("Journeys").about(about).actions(&new)) (table.show(&visit)) };
    Ok(visit.page("Journeys", MenuItem::Journeys, &body))
}

/// What a step does in the active playbook.
pub(super) fn describe_step(visit: &Visit, journey: &str, step: &str) -> Option<String> {
    let playbook = visit.formatter.playbook()?;
    let item = compiled::item(playbook, playbook.journeys.get(journey)?);
    Some(steps::describe(visit, &item["steps"][steps::position(&item, step)?]))
}

fn status(visit: &Visit, journey: &Journey) -> (&'static str, Tone) {
    match (journey.is_archived, pauses::journey_hold(visit, &journey.id)) {
        (true, _) => ("Archived", Tone::Neutral),
        (_, Some(_)) => ("Paused", Tone::Warn),
        _ => ("Active", Tone::Good),
    }
}

fn trigger(journey: &Journey) -> String {
    journey
        .entry
        .on
        .as_ref()
        .map_or_else(|| "When an attribute changes".to_owned(), |event| format!("On the event {event}"))
}

/// `GET /console/journeys/id/{id}`
async fn show(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    Box::pin(page(&visit, &id, &Form::default())).await
}

/// `POST` to the same address: a dry run.
async fn run(visit: Visit, id: web::Path<String>, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = visit.read_form(payload).await?;
    Box::pin(page(&visit, &id, &form)).await
}

async fn page(visit: &Visit, id: &str, form: &Form) -> Result<HttpResponse, ApiError> {
    let (journey, playbook) = (find(visit, id)?, active_playbook(visit)?);
    let (title, path, state) = (capitalize(&humanize(id)), journey_path(id), status(visit, &journey));
    let item = compiled::item(playbook, &journey);
    let mut dry_run = DryRun::new(visit, playbook, &item, form);
    if form.text("do") == "run" {
        dry_run.run(form, id, &[]).await;
    }
    let counted = deliveries::load_journey_messages(visit, id).await;
    let messages = html! { @if let Some(counted) = &counted { (deliveries::steps_table(visit, counted)) } };
    let reached = counted.and_then(Result::ok).map(|counted| counted.reached);
    let diagram =
        Diagram { reached, dry_run: dry_run.answer.as_ref(), ..Diagram::new(visit, &item) }.draw().await;
    let people = (visit.may(Right::Count) && dry_run.answer.is_none()).then(|| format!("{path}/people"));
    let actions = html! {
        (pauses::journey_button(visit, id))
        @if visit.may(Right::Draft) {
            (ui::menu("More", edit::actions(visit, "journeys", id, journey.is_archived)))
            (ui::link_button(&format!("{path}/edit"), "Edit", "primary"))
        }
    };
    let used = Box::pin(used_by::card(visit, UsedSection::Journeys, id)).await;
    let lift = Box::pin(results::lift_card(visit, "journey", id)).await;
    let body = html! {
        (Header::new(&title).back("Journeys", &format!("{CONSOLE_PREFIX}/journeys")).badge(ui::badge(state.0, state.1))
            .actions(actions))
        @if let Some(hold) = pauses::journey_hold(visit, id).filter(|_| visit.may(Right::Hold)) {
            (ui::notice(Tone::Warn, html! {
                "Paused by " bdi { (hold.by) } ": " bdi { (hold.reason) } ". It sends nothing until a publisher resumes it."
            }))
        }
        div.journey.wide[!form.has("do")] {
            div.card.canvas role="group" aria-label="Steps" tabindex="0" data-load=[&people] {
                @if let Some(people) = &people { p.note { a href=(people) { "Count the customers at each step" } } }
                (diagram)
            }
            div {
                details.card open[journey.is_archived] {
                    summary { "Who enters" }
                    p { (trigger(&journey)) @if journey.entry.when.is_some() { ", if:" } }
                    @if let Some(rule) = &journey.entry.when { (rules::describe(visit, rule.public_text())) }
                    @if journey.is_archived {
                        p.quiet { "Nobody enters it any more. Customers who are in it go on to its end." }
                    }
                }
                details.card.panel open[form.has("do")] {
                    summary autofocus[form.has("do")] { "Dry run" }
                    form method="post" action=(path) {
                        // The Enter key presses a form's first button.
                        button hidden name="do" value="run" {}
                        (visit.form_fields()) (form.errors()) (dry_run.show(form))
                    }
                }
                details.card {
                    summary { "Steps as a list" }
                    ol.plain { @for step in steps::all(&item) { li {
                        strong { bdi { (steps::name(&step["id"])) } } p { bdi { (steps::describe(visit, step)) } }
                        @for way in steps::ways(visit, step) {
                            div.note { bdi { (way.label) } " → " bdi { (steps::name(&way.to.into())) } }
                        }
                    } } }
                }
            }
        }
        (messages)
        (lift)
        (used)
    };
    Ok(visit.form_page(&title, MenuItem::Journeys, &body, form))
}

/// `GET /console/journeys/id/{id}/people`: the diagram with the customers at each step.
async fn show_people(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let journey = find(&visit, &id)?;
    let mut seen: BTreeMap<String, u64> = BTreeMap::new();
    let looked = scan(LOOK_MAX, None, async |cursor| {
        let query = JourneyPositionsQuery { journey: id.to_string(), limit: Some(500), cursor };
        let page: JourneyPositionsPage = visit.api.query("/v1/journeys", &query).await?;
        for one in &page.standing {
            *seen.entry(one.step.to_string()).or_default() += 1;
        }
        Ok((page.walked, page.next_cursor))
    });
    let looked = looked.await;
    let item = compiled::item(active_playbook(&visit)?, &journey);
    let reached = deliveries::load_journey_messages(&visit, &id)
        .await
        .and_then(Result::ok)
        .map(|counted| counted.reached);
    let mut diagram = Diagram { reached, ..Diagram::new(&visit, &item) };
    let note = match looked {
        Err(why) => error_notice("The number of customers at each step", &why),
        Ok((looked, _)) => {
            // Customers stay only at steps that wait.
            let waits = steps::all(&item)
                .iter()
                .filter(|step| ["wait", "offer", "order"].iter().any(|key| step.get(key).is_some()));
            let counts = waits.map(|step| (steps::text(&step["id"]), 0)).chain(seen);
            let short = |count| {
                looked.people(count).replace("about ", "≈").replace(" people", "").replace(" person", "")
            };
            diagram.counts = counts.map(|(step, count)| (step, short(count))).collect();
            html! {
                p.note {
                    "The number beside a step's name is the customers who are there now. "
                    @if looked.is_all() {
                        "All " (pluralize(looked.walked, "customer")) " were counted."
                    } @else { "They are estimated from " (pluralize(looked.walked, "customer")) "." }
                }
            }
        }
    };
    let diagram = diagram.draw().await;
    Ok(visit.answer(&html! { (note) (diagram) }))
}
