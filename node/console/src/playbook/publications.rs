//! Settings → Versions: the history of publications, and the page on which one is undone or rolled back to.

use super::comparison::Comparison;
use super::versions::{self, short_id};
use super::{findings, impact, review, undo};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::used_by;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::playbook::{ActivateQuery, ActivationEntry, PlaybooksAnswer};
use node_api::url::{encode, with_query};
use node_api::uses::BreaksAnswer;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;

pub(super) struct Publication {
    pub(super) entry: ActivationEntry,
    pub(super) title: String,
    is_latest: bool,
}

impl Publication {
    /// The latest first.
    fn all(history: &[ActivationEntry]) -> Vec<Publication> {
        let publication = |(ix, entry): (usize, &ActivationEntry)| {
            let title = if entry.is_rollback {
                let restored = history[..ix].iter().rfind(|other| other.id == entry.id && !other.is_rollback);
                format!(
                    "Rollback to “{}”",
                    versions::title(restored.and_then(|other| other.summary.as_deref()), &entry.id)
                )
            } else {
                versions::title(entry.summary.as_deref(), &entry.id)
            };
            Publication { entry: entry.clone(), title, is_latest: ix + 1 == history.len() }
        };
        history.iter().enumerate().rev().map(publication).collect()
    }

    fn badge(&self) -> (&'static str, Tone) {
        if self.is_latest { ("Active", Tone::Good) } else { ("Earlier", Tone::Neutral) }
    }

    fn approvers(&self) -> String {
        Vec::from_iter(self.entry.approved_by.iter().map(|approval| &*approval.who)).join(", ")
    }
}

pub(super) fn list_path() -> String {
    format!("{CONSOLE_PREFIX}/settings/versions")
}

/// Oldest first. Empty for a caller who may not see playbooks.
pub(crate) async fn history(context: &PageContext) -> Vec<ActivationEntry> {
    context
        .api
        .get::<PlaybooksAnswer>("/v1/playbooks")
        .await
        .map(|stored| stored.activations)
        .unwrap_or_default()
}

pub(crate) fn path(entry: &ActivationEntry) -> String {
    format!("{}/{}", list_path(), entry.number)
}

/// `GET /console/settings/versions`
pub(super) async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    let (waiting, stored) = versions::load(&context).await?;
    let publications = Publication::all(&stored.activations);
    let findings =
        findings::section(&context, context.formatter.playbook().map_or("", |playbook| &playbook.id)).await;

    let table = Table::new("versions", &publications)
        .column("Change", |publication| Cell::link(&publication.title, path(&publication.entry)))
        .status("Status", |publication| publication.badge())
        .column("Author", |publication| Cell::text(publication.entry.authors.join(", ")))
        .column("Approved by", |publication| Cell::text(publication.approvers()))
        .column("Published by", |publication| {
            Cell::text(publication.entry.published_by.as_deref().unwrap_or_default())
        })
        .column("Published", |publication| Cell::time(&context.formatter, publication.entry.at))
        .column("Version", |publication| Cell::text(short_id(&publication.entry.id)))
        .search("Search versions")
        .empty(ui::empty("No playbook yet", "Publish the first one with “rapport playbook apply DIR”.", ""));
    let header = Header::new("Versions").back_to(MenuItem::Settings);
    let body = html! {
        (header.description("Every publication and rollback. Open one to undo its change, or to roll back to it."))
        @for version in &waiting { (version.schedule_notice(&context)) }
        (table.render(&context))
        (findings)
    };
    Ok(context.page("Versions", MenuItem::Settings, &body))
}

/// `GET /console/settings/versions/{number}`
pub(super) async fn show(context: PageContext, number: web::Path<String>) -> Result<HttpResponse, ApiError> {
    Box::pin(page(&context, &number, &Form::default())).await
}

/// `POST /console/settings/versions/{number}`
pub(super) async fn act(
    context: PageContext,
    number: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let (publication, _) = find(&context, &number).await?;
    let result = match form.text("do") {
        "undo" => Box::pin(undo::save_draft(&context, &publication, &form)).await,
        _ => roll_back(&context, &publication, form.text("replaces")).await,
    };

    match result {
        Err(error) if error.status.is_client_error() && !error.is_forbidden() => {
            form.add_api_error(&error, &[]);
            Box::pin(page(&context, &number, &form)).await
        }
        result => result,
    }
}

async fn roll_back(
    context: &PageContext,
    to: &Publication,
    replaces: &str,
) -> Result<HttpResponse, ApiError> {
    let query = ActivateQuery { replaces: Some(replaces.to_owned()), ..ActivateQuery::default() };
    let call = with_query(&format!("/v1/playbooks/{}/activate", encode(&to.entry.id)), &query);
    context.api.send(Method::POST, &call, &()).await?;
    Ok(context.redirect_with_notice(&list_path(), "Rolled back."))
}

/// Also returns the active version's id.
async fn find(context: &PageContext, number: &str) -> Result<(Publication, String), ApiError> {
    let PlaybooksAnswer { active, activations, .. } = context.api.get("/v1/playbooks").await?;
    let mut all = Publication::all(&activations).into_iter();
    let found = all.find(|publication| number.parse() == Ok(publication.entry.number));
    let publication =
        found.ok_or_else(|| Problem::not_found("unknown_playbook", "there is no such version"))?;
    // A node that can't compile the committed playbook has no active one.
    let committed = activations.last().map(|last| last.id.clone());
    Ok((publication, active.or(committed).unwrap_or_default()))
}

async fn page(context: &PageContext, number: &str, form: &Form) -> Result<HttpResponse, ApiError> {
    let (publication, active) = find(context, number).await?;
    let entry = &publication.entry;
    let own_change = match &entry.replaced {
        Some(replaced) => Some(Comparison::load(context, Some(replaced.clone()), &entry.id).await),
        None => None,
    };
    let rollback = if entry.id == active {
        html! {}
    } else {
        rollback_section(context, entry, &active).await
    };

    let approvers = publication.approvers();
    let description = html! {
        "Version " (short_id(&entry.id)) ", " (if entry.is_rollback { "restored " } else { "published " })
        (context.formatter.timestamp(entry.at))
        @if let Some(publisher) = &entry.published_by { " by " bdi { (publisher) } }
        @if !entry.authors.is_empty() { ", written by " bdi { (entry.authors.join(", ")) } }
        @if !approvers.is_empty() { ", approved by " bdi { (approvers) } }
    };
    let actions = html! {
        @if let Some(change) = &own_change {
            @if context.may(Right::Draft) { (context.button(&path(entry), "Undo this change", "", &[("do", "undo")])) }
            (change.patch_menu())
        }
    };

    let (status, tone) = publication.badge();
    let header =
        Header::new(&publication.title).back("Versions", &list_path()).badge(ui::badge(status, tone));
    let body = html! {
        (header.description(description).actions(actions))
        (form.errors())
        @if let Some(change) = &own_change { (change.render(context, "What it changed", &html! {})) }
        (rollback)
    };
    Ok(context.form_page(&publication.title, MenuItem::Settings, &body, form))
}

async fn rollback_section(context: &PageContext, entry: &ActivationEntry, active: &str) -> Html {
    let comparison = Comparison::load(context, Some(active.to_owned()), &entry.id).await;
    let impact = if context.may(Right::Draft) {
        impact::of_version(context, &entry.id).await
    } else {
        html! {}
    };
    let breaks = if context.may(Right::Report) {
        Some(context.api.get::<BreaksAnswer>(&format!("/v1/playbooks/{}/breaks", encode(&entry.id))).await)
    } else {
        None
    };

    html! {
        (comparison.render(context, "What rolling back to it would change", &impact))
        @if let Some(Ok(response)) = &breaks { (used_by::breakage_warnings(&response.breaks)) }
        @if let Some(Err(error)) = &breaks { (error_notice("The effect on campaigns and journeys", error)) }
        (review::warnings(context, comparison.items(), ""))
        @if context.may(Right::Publish) {
            (ui::card("Roll back", html! {
                form method="post" action=(path(entry)) {
                    (context.form_fields()) input type="hidden" name="replaces" value=(active);
                    (review::acknowledgement(comparison.items(), &[]))
                    p { button.primary name="do" value="roll-back" { "Roll back to this version" } }
                }
            }))
        }
    }
}
