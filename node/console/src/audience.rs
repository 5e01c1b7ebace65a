//! The list of named audiences, and an audience's page with its size and uses.

pub mod reach;
pub mod discovery;
mod editor;
mod upload;
mod members;
mod exact;
mod lookalikes;

use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::results::recent::{ListKind, PeriodFigures};
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::{rules, used_by};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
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
        .route("/audiences/reach", web::get().to(reach::fragment))
        .route("/audiences/sizes", web::get().to(reach::sizes))
        .route("/audiences/discover", web::get().to(discovery::show))
        .route("/audiences/discover/summary", web::get().to(discovery::summary))
        .route("/audiences/lookalikes", web::get().to(lookalikes::show))
        .route("/audiences/id/{id}", web::get().to(show))
        .route("/audiences/id/{id}/{part:size|reach}", web::get().to(fragment))
        .route("/audiences/id/{id}/edit", web::get().to(editor::open))
        .route("/audiences/id/{id}/edit", web::post().to(editor::save))
        .route("/audiences/id/{id}/members", web::get().to(members::show))
        .route("/audiences/id/{id}/members.csv", web::get().to(members::download))
        .route("/audiences/id/{id}/upload", web::post().to(upload::submit))
        .route("/audiences/id/{id}/{verb:archive|restore|track}", web::post().to(editor::apply_action));
}

/// The ids and titles of the audiences that are not archived, by title.
pub fn choices(context: &PageContext) -> Vec<(String, String)> {
    let labels = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.audience_labels);
    let active = labels.filter(|(_, label)| !label.archived);
    let mut choices: Vec<_> = active.map(|(id, _)| (id.to_string(), title(context, id))).collect();
    choices.sort_by_cached_key(|(_, title)| title.to_lowercase());
    choices
}

/// An audience's title, or else its id.
pub fn title(context: &PageContext, id: &str) -> String {
    context.formatter.playbook().map_or_else(|| id.to_owned(), |playbook| title_in(playbook, id))
}

/// An audience's title in the given playbook, or else its id.
pub fn title_in(playbook: &Playbook, id: &str) -> String {
    playbook.audience_labels.get(id).and_then(|label| label.title.as_deref()).unwrap_or(id).to_owned()
}

/// The address of an audience's page.
pub fn path(id: &str) -> String {
    format!("{CONSOLE_PREFIX}/audiences/id/{}", encode(id))
}

fn membership_rule(id: &str) -> String {
    format!("in_audience('{id}')")
}

/// Reports count an audience through a segment of the same id.
fn is_tracked(context: &PageContext, id: &str) -> bool {
    let mut segments =
        context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.segments);
    segments.any(|segment| *segment.id == *id && segment.matches.text() == membership_rule(id))
}

async fn load_all(context: &PageContext) -> Result<Vec<AudienceAnswer>, ApiError> {
    context.require(Right::Count)?;
    if context.formatter.playbook().is_none() {
        return Ok(Vec::new());
    }
    Ok(context.api.get::<AudiencesAnswer>("/v1/audiences").await?.audiences)
}

async fn find(context: &PageContext, id: &str) -> Result<AudienceAnswer, ApiError> {
    let audience = load_all(context).await?.into_iter().find(|audience| *audience.id == *id);
    let detail = format!("there is no audience {id}; choose one from the list of audiences");
    audience.ok_or_else(|| Problem::not_found("unknown_audience", detail).into())
}

async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    let mut audiences = load_all(&context).await?;
    audiences.sort_by_cached_key(|audience| title(&context, &audience.id).to_lowercase());
    let figures = PeriodFigures::load(&context, ListKind::Audiences).await.figures;
    let uses = used_by::load(&context, UsedSection::Audiences, None).await?;
    let use_count = |audience: &AudienceAnswer| uses.get(&audience.id).map_or(0, |uses| uses.count);
    let new = html! {
        @if context.formatter.playbook().is_some() { (ui::link_button(discovery::PATH, "Discover audiences", "")) }
        @if context.may(Right::Draft) { (ui::link_button(&format!("{CONSOLE_PREFIX}/audiences/new"), "New audience", "primary")) }
    };
    let mut table = Table::new("audiences", &audiences)
        .column("Audience", |audience| {
            let note = audience
                .rule
                .as_ref()
                .map_or("Uploaded list".to_owned(), |rule| rules::sentence(&context, rule));
            Cell::link(title(&context, &audience.id), path(&audience.id)).note(note)
        })
        .status("Status", |audience| status(audience, use_count(audience) > 0));
    // Sizes are sampled after the page has loaded, so the CSV export omits them.
    if !context.query().has("csv") {
        table = table.column("Size", |audience| {
            let own_source = audience.rule.is_none().then(|| format!("{}/size", path(&audience.id)));
            Cell::markup(
                "",
                html! { span.number id=(reach::size_id(&audience.id)) data-load=[own_source] { "–" } },
            )
        });
    }
    let table = table
        .column("Uses", |audience| Cell::count(use_count(audience)))
        .column("Impressions, 30 days", |audience| {
            figures.get(&*audience.id).map_or_else(Cell::none, |stats| Cell::count(stats.reached))
        })
        .column("Acceptance rate", |audience| {
            Cell::percent(figures.get(&*audience.id).and_then(|stats| stats.rate))
        })
        .actions(|audience| actions(&context, audience))
        .search("Search audiences")
        .empty(ui::empty(
            "No audiences yet",
            "Define a group of customers once, by conditions or from a file.",
            "",
        ));
    let description = "Named groups of customers, for offers, campaigns and reports.";
    let body = html! {
        (Header::new("Audiences").description(description).actions(new))
        (table.render(&context))
        @if audiences.iter().any(|audience| audience.rule.is_some()) { div hidden data-load={ (CONSOLE_PREFIX) "/audiences/sizes" } {} }
    };
    Ok(context.page("Audiences", MenuItem::Audiences, &body))
}

fn status(audience: &AudienceAnswer, is_used: bool) -> (&'static str, Tone) {
    match (audience.archived, is_used) {
        (true, _) => ("Archived", Tone::Neutral),
        (_, true) => ("In use", Tone::Good),
        _ => ("Not in use", Tone::Info),
    }
}

fn actions(context: &PageContext, audience: &AudienceAnswer) -> Html {
    let id = &audience.id;
    let path = path(&audience.id);
    let (verb, label) = if audience.archived { ("restore", "Restore") } else { ("archive", "Archive") };
    let rule = audience
        .rule
        .as_deref()
        .filter(|rule| rules::is_rule(rule))
        .map_or_else(|| membership_rule(id), str::to_owned);
    html! {
        a href=(lookalikes::path(&rule)) { "Find lookalikes" }
        @if context.may(Right::Draft) {
            a href={ (path) "/edit" } { "Edit" }
            a href={ (CONSOLE_PREFIX) "/audiences/new?from=" (encode(id)) } { "Duplicate" }
            (context.button(&format!("{path}/{verb}"), label, "quiet", &[]))
        }
    }
}

async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    page(&context, &id, &Form::default(), &html! {}).await
}

/// Renders an audience's page. `form` and `outcome` are the upload form and its result.
async fn page(
    context: &PageContext,
    id: &str,
    form: &Form,
    outcome: &Html,
) -> Result<HttpResponse, ApiError> {
    let audience = find(context, id).await?;
    let title = title(context, id);
    let path = path(id);
    let uses = used_by::load(context, UsedSection::Audiences, Some(id)).await?;
    let (status, tone) = status(&audience, uses.get(id).is_some());
    let with_audience = |page: &str| format!("{CONSOLE_PREFIX}/{page}/new?audience={}", encode(id));
    let buttons = html! {
        (ui::menu("More", actions(context, &audience)))
        @if audience.list && context.may(Right::List) { (ui::link_button(&format!("{path}/members"), "View members", "")) }
        @if !audience.archived {
            @if context.may(Right::Draft) { (ui::link_button(&with_audience("offers"), "Create offer", "")) }
            @if context.may(Right::Draft) { (ui::link_button(&with_audience("campaigns"), "Create campaign", "primary")) }
        }
    };
    let size = html! {
        @if context.query().has("reach") { (reach_section(context, id).await) } @else {
            div data-load={ (path) "/reach" } aria-live="polite" {
                p.quiet.js-only { "Counting…" }
                a.no-js href={ (path) "?reach=yes" } { "Show size and reach" }
            }
        }
    };
    let report = html! {
        @if is_tracked(context, id) {
            p.quiet { "Reports break their figures down by this audience." }
            div.actions { (ui::link_button(&format!("{CONSOLE_PREFIX}/reports?segment={}", encode(id)), "View report", "")) }
        } @else if editor::can_track(context, id) {
            p.quiet { "Reports count an audience from the moment that it is tracked." }
            @if context.may(Right::Draft) { div.actions { (context.button(&format!("{path}/track"), "Track in reports", "", &[])) } }
        } @else {
            p.quiet { "Not tracked: reports already have as many segments as they can count, or one with this id." }
        }
    };
    let header = Header::new(html! { bdi { (title) } }).back_to(MenuItem::Audiences);
    let body = html! {
        (header.badge(ui::badge(status, tone)).actions(buttons))
        (outcome)
        div.columns {
            div {
                @if let Some(rule) = &audience.rule { (ui::card("Definition", rules::describe(context, rule))) }
                (ui::card("Size and reach", size))
                @if audience.list { (upload::card(context, id, form)) }
            }
            div { @if let Some(uses) = uses.get(id) { (ui::card("Used by", used_by::list(uses))) } (ui::card("Report", report)) }
        }
    };
    Ok(context.form_page(&title, MenuItem::Audiences, &body, form))
}

async fn reach_section(context: &PageContext, id: &str) -> Html {
    reach::section(context, &ReachBody { audience: Some(id.into()), ..reach::default_request(context) }).await
}

#[derive(serde::Deserialize)]
pub(super) struct FragmentPath {
    id: String,
    part: String,
}

async fn fragment(context: PageContext, path: web::Path<FragmentPath>) -> Result<HttpResponse, ApiError> {
    let FragmentPath { id, part } = path.into_inner();
    let markup = match part.as_str() {
        "size" => html! { (reach::size(&context, &id).await?) },
        _ => reach_section(&context, &id).await,
    };
    Ok(context.respond(&markup))
}
