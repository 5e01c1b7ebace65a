//! Named audiences: their list, and the page of one with its size and where it is used.

pub mod reach;
mod editor;
mod upload;
mod members;
mod exact;
mod alike;

use crate::form::Form;
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::results::recent::{self, Listed};
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::visit::Visit;
use crate::{rules, used_by};
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::audience::{AudienceAnswer, AudiencesAnswer};
use node_api::campaign::ReachBody;
use node_api::url::encode;
use node_api::uses::UsedSection;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;

/// Registers the pages of audiences.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/audiences", web::get().to(list))
        .route("/audiences/new", web::get().to(editor::open))
        .route("/audiences/new", web::post().to(editor::save))
        .route("/audiences/count", web::get().to(exact::show))
        .route("/audiences/lookalikes", web::get().to(alike::show))
        .route("/audiences/id/{id}", web::get().to(show))
        .route("/audiences/id/{id}/{part:size|reach}", web::get().to(part))
        .route("/audiences/id/{id}/edit", web::get().to(editor::open))
        .route("/audiences/id/{id}/edit", web::post().to(editor::save))
        .route("/audiences/id/{id}/members", web::get().to(members::show))
        .route("/audiences/id/{id}/members.csv", web::get().to(members::download))
        .route("/audiences/id/{id}/upload", web::post().to(upload::submit))
        .route("/audiences/id/{id}/{verb:archive|restore|track}", web::post().to(editor::act));
}

/// The ids and titles of the audiences that are not archived, by title.
pub fn choices(visit: &Visit) -> Vec<(String, String)> {
    let labels = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.audience_labels);
    let active = labels.filter(|(_, label)| !label.archived);
    let mut choices: Vec<_> = active.map(|(id, _)| (id.to_string(), title(visit, id))).collect();
    choices.sort_by_cached_key(|(_, title)| title.to_lowercase());
    choices
}

/// An audience's title, or else its id.
pub fn title(visit: &Visit, id: &str) -> String {
    visit.formatter.playbook().map_or_else(|| id.to_owned(), |playbook| title_in(playbook, id))
}

/// The same in a given playbook.
pub fn title_in(playbook: &Playbook, id: &str) -> String {
    playbook.audience_labels.get(id).and_then(|label| label.title.as_deref()).unwrap_or(id).to_owned()
}

/// The address of an audience's page.
pub fn path(id: &str) -> String {
    format!("{CONSOLE_PREFIX}/audiences/id/{}", encode(id))
}

fn membership(id: &str) -> String {
    format!("in_audience('{id}')")
}

/// Reports count an audience through a segment of the same id.
fn is_tracked(visit: &Visit, id: &str) -> bool {
    let mut segments = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.segments);
    segments.any(|segment| *segment.id == *id && segment.matches.text() == membership(id))
}

async fn all(visit: &Visit) -> Result<Vec<AudienceAnswer>, ApiRefusal> {
    visit.require(Right::Count)?;
    if visit.formatter.playbook().is_none() {
        return Ok(Vec::new());
    }
    Ok(visit.api.get::<AudiencesAnswer>("/v1/audiences").await?.audiences)
}

async fn find(visit: &Visit, id: &str) -> Result<AudienceAnswer, ApiRefusal> {
    let found = all(visit).await?.into_iter().find(|audience| *audience.id == *id);
    let detail = format!("there is no audience {id}; choose one from the list of audiences");
    found.ok_or_else(|| Problem::not_found("unknown_audience", detail).into())
}

async fn list(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let mut audiences = all(&visit).await?;
    audiences.sort_by_cached_key(|audience| title(&visit, &audience.id).to_lowercase());
    let figures = recent::figures(&visit, Listed::Audiences, &[]).await;
    let uses = used_by::load(&visit, UsedSection::Audiences, None).await?;
    let use_count = |one: &AudienceAnswer| uses.get(&one.id).map_or(0, |uses| uses.count);
    let new = html! {
        @if visit.may(Right::Draft) { (ui::link_button(&format!("{CONSOLE_PREFIX}/audiences/new"), "New audience", "primary")) }
    };
    let mut table = Table::new("audiences", &audiences)
        .column("Audience", |one| {
            let note =
                one.rule.as_ref().map_or("Uploaded list".to_owned(), |rule| rules::sentence(&visit, rule));
            Cell::link(title(&visit, &one.id), path(&one.id)).note(note)
        })
        .status("Status", |one| status(one, use_count(one) > 0));
    // Sizes are sampled after the page has loaded, so a file can't hold them.
    if !visit.query().has("csv") {
        table = table.column("Size", |one| {
            Cell::markup("", html! { span.number data-load={ (path(&one.id)) "/size" } { "–" } })
        });
    }
    let table = table
        .column("Uses", |one| Cell::count(use_count(one)))
        .column("Impressions, 30 days", |one| {
            figures.get(&*one.id).map_or_else(Cell::none, |it| Cell::count(it.reached))
        })
        .column("Acceptance rate", |one| Cell::percent(figures.get(&*one.id).and_then(|it| it.rate)))
        .actions(|one| actions(&visit, one))
        .search("Search audiences")
        .empty(ui::empty(
            "No audiences yet",
            "Define a group of customers once, by conditions or from a file.",
            "",
        ));
    let about = "Named groups of customers, for offers, campaigns and reports.";
    let body = html! { (Header::new("Audiences").about(about).actions(new)) (table.show(&visit)) };
    Ok(visit.page("Audiences", Place::Audiences, &body))
}

fn status(audience: &AudienceAnswer, is_used: bool) -> (&'static str, Tone) {
    match (audience.archived, is_used) {
        (true, _) => ("Archived", Tone::Neutral),
        (_, true) => ("In use", Tone::Good),
        _ => ("Unused", Tone::Info),
    }
}

fn actions(visit: &Visit, audience: &AudienceAnswer) -> Markup {
    let (id, path) = (&audience.id, path(&audience.id));
    let (verb, label) = if audience.archived { ("restore", "Restore") } else { ("archive", "Archive") };
    let rule = audience
        .rule
        .as_deref()
        .filter(|rule| rules::is_rule(rule))
        .map_or_else(|| membership(id), str::to_owned);
    html! {
        a href=(alike::path(&rule)) { "Find lookalikes" }
        @if visit.may(Right::Draft) {
            a href={ (path) "/edit" } { "Edit" }
            a href={ (CONSOLE_PREFIX) "/audiences/new?from=" (encode(id)) } { "Duplicate" }
            (visit.button(&format!("{path}/{verb}"), label, "quiet", &[]))
        }
    }
}

async fn show(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiRefusal> {
    page(&visit, &id, &Form::default(), &html! {}).await
}

/// The page of an audience. `form` is that of an upload, and `outcome` what came of it.
async fn page(visit: &Visit, id: &str, form: &Form, outcome: &Markup) -> Result<HttpResponse, ApiRefusal> {
    let audience = find(visit, id).await?;
    let (title, path) = (title(visit, id), path(id));
    let uses = used_by::load(visit, UsedSection::Audiences, Some(id)).await?;
    let (status, tone) = status(&audience, uses.get(id).is_some());
    let with_audience = |page: &str| format!("{CONSOLE_PREFIX}/{page}/new?audience={}", encode(id));
    let buttons = html! {
        (ui::menu("More", actions(visit, &audience)))
        @if audience.list && visit.may(Right::List) { (ui::link_button(&format!("{path}/members"), "View members", "")) }
        @if !audience.archived {
            @if visit.may(Right::Draft) { (ui::link_button(&with_audience("offers"), "Create offer", "")) }
            @if visit.may(Right::Draft) { (ui::link_button(&with_audience("campaigns"), "Create campaign", "primary")) }
        }
    };
    let size = html! {
        @if visit.query().has("reach") { (reach_of(visit, id).await) } @else {
            div data-load={ (path) "/reach" } aria-live="polite" {
                p.quiet.js-only { "Counting…" }
                a.no-js href={ (path) "?reach=yes" } { "Show size and reach" }
            }
        }
    };
    let used = used_by::list(uses.get(id));
    let report = html! {
        @if is_tracked(visit, id) {
            p.quiet { "Reports break their figures down by this audience." }
            div.actions { (ui::link_button(&format!("{CONSOLE_PREFIX}/reports?segment={}", encode(id)), "View report", "")) }
        } @else if editor::can_track(visit, id) {
            p.quiet { "Reports count an audience from the moment that it is tracked." }
            @if visit.may(Right::Draft) { div.actions { (visit.button(&format!("{path}/track"), "Track in reports", "", &[])) } }
        } @else {
            p.quiet { "Not tracked: reports already have as many segments as they can count, or one with this id." }
        }
    };
    let header =
        Header::new(html! { bdi { (title) } }).back("Audiences", &format!("{CONSOLE_PREFIX}/audiences"));
    let body = html! {
        (header.badge(ui::badge(status, tone)).actions(buttons))
        (outcome)
        div.columns {
            div {
                @if let Some(rule) = &audience.rule { (ui::card("Definition", rules::describe(visit, rule))) }
                (ui::card("Size and reach", size))
                @if audience.list { (upload::card(visit, id, form)) }
            }
            div { (ui::card("Used by", used)) (ui::card("Report", report)) }
        }
    };
    Ok(visit.form_page(&title, Place::Audiences, &body, form))
}

async fn reach_of(visit: &Visit, id: &str) -> Markup {
    reach::section(visit, &ReachBody { audience: Some(id.into()), ..reach::question(visit) }).await
}

#[derive(serde::Deserialize)]
pub(super) struct PartPath {
    id: String,
    part: String,
}

async fn part(visit: Visit, path: web::Path<PartPath>) -> Result<HttpResponse, ApiRefusal> {
    let PartPath { id, part } = path.into_inner();
    let markup = match part.as_str() {
        "size" => html! { (reach::size(&visit, &id).await?) },
        _ => reach_of(&visit, &id).await,
    };
    Ok(visit.answer(&markup))
}
