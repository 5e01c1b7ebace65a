//! The playbook's versions: active, scheduled and earlier.

use super::findings;
use crate::api_client::ApiError;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use actix_web::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use actix_web::{HttpResponse, web};
use futures_util::future::try_join;
use maud::{Html, html};
use node_api::playbook::{ChangesAnswer, PlaybookEntry, PlaybooksAnswer, ScheduledAnswer, ScheduledEntry};
use node_api::time::Time;
use node_api::url::encode;
use node_web::page_session::CONSOLE_PREFIX;
use std::collections::HashMap;

/// The lifecycle state of a version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Active,
    Earlier,
    Scheduled,
    Rejected,
    /// Based on a version that is no longer active.
    Outdated,
    Waiting,
    Approved,
}

impl State {
    pub(super) fn badge(self) -> (&'static str, Tone) {
        match self {
            State::Active => ("Active", Tone::Good),
            State::Earlier => ("Earlier", Tone::Neutral),
            State::Scheduled => ("Scheduled", Tone::Info),
            State::Rejected => ("Rejected", Tone::Bad),
            State::Outdated => ("Outdated", Tone::Warn),
            State::Waiting => ("Waiting for approval", Tone::Info),
            State::Approved => ("Approved", Tone::Good),
        }
    }
}

/// A stored version with its state and schedule.
pub(super) struct Version {
    pub(super) entry: PlaybookEntry,
    pub(super) state: State,
    pub(super) published_at: Option<Time>,
    /// The version that was active before its first publication.
    pub(super) replaced: Option<String>,
    pub(super) schedule: Option<ScheduledEntry>,
}

impl Version {
    pub(super) fn title(&self) -> String {
        self.entry.summary.clone().unwrap_or_else(|| format!("Uploaded files {}", short_id(&self.entry.id)))
    }

    /// A notice of the scheduled activation, if any, with the reason if it can't take place.
    pub(super) fn schedule_notice(&self, context: &PageContext) -> Html {
        let Some(schedule) = &self.schedule else { return html! {} };
        let can_activate = schedule.error.is_none() && schedule.overwrites.is_empty();
        let text = html! {
            bdi { (self.title()) } " is scheduled for " (context.formatter.timestamp(schedule.at))
            @if schedule.approvals_missing > 0 { ", if it is approved by then" } "."
            @if let Some(error) = &schedule.error { " It could not be activated: " (error) }
            @else if !can_activate {
                " It lacks later changes (" (schedule.overwrites.join("; "))
                "), so it will not be activated unless it is scheduled again."
            }
        };
        ui::notice(if can_activate { Tone::Info } else { Tone::Warn }, text)
    }
}

/// All versions, the latest first.
pub(super) async fn load(context: &PageContext) -> Result<Vec<Version>, ApiError> {
    let (stored, scheduled): (PlaybooksAnswer, ScheduledAnswer) =
        try_join(context.api.get("/v1/playbooks"), context.api.get("/v1/playbooks/scheduled")).await?;
    let published: HashMap<&str, Time> =
        stored.activations.iter().map(|activation| (activation.id.as_str(), activation.at)).collect();
    let version = |entry: PlaybookEntry| {
        let published_at = published.get(entry.id.as_str()).copied();
        let schedule = scheduled.scheduled.iter().find(|schedule| schedule.id == entry.id).cloned();
        // A change that undoes another one is an earlier version, submitted again.
        let is_resubmitted = entry.submitted_at > published_at
            && entry.draft.is_none()
            && entry.began_from == stored.active
            && entry.rejection.is_none();
        let state = match () {
            () if entry.active => State::Active,
            () if schedule.is_some() && entry.approvals_missing == 0 => State::Scheduled,
            () if published_at.is_some() && !is_resubmitted => State::Earlier,
            () if entry.rejection.is_some() => State::Rejected,
            () if entry.began_from.is_some() && entry.began_from != stored.active => State::Outdated,
            () if entry.approvals_missing == 0 && !entry.approved_by.is_empty() => State::Approved,
            () => State::Waiting,
        };
        let first = stored.activations.iter().position(|activation| activation.id == entry.id);
        let replaced =
            first.and_then(|index| Some(stored.activations.get(index.checked_sub(1)?)?.id.clone()));
        Version { entry, state, published_at, replaced, schedule }
    };
    let mut versions = Vec::from_iter(stored.playbooks.into_iter().rev().map(version));
    // Drafts have pages of their own.
    versions.retain(|version| version.entry.draft.is_none() || version.published_at.is_some());
    versions.sort_by_key(|version| {
        (!version.entry.active, std::cmp::Reverse(version.published_at.unwrap_or(version.entry.stored_at)))
    });
    Ok(versions)
}

/// `GET /console/settings/versions`
pub(super) async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    let versions = load(&context).await?;
    let findings =
        findings::section(&context, context.formatter.playbook().map_or("", |playbook| &playbook.id)).await;
    let table = Table::new("versions", &versions)
        .column("Change", |version| {
            Cell::link(version.title(), format!("{CONSOLE_PREFIX}/settings/versions/id/{}", version.entry.id))
        })
        .status("Status", |version| version.state.badge())
        .column("Author", |version| Cell::text(version.entry.handed_in_by.as_deref().unwrap_or_default()))
        .column("Submitted", |version| {
            Cell::time(&context.formatter, version.entry.submitted_at.unwrap_or(version.entry.stored_at))
        })
        .search("Search versions")
        .column("Published", |version| Cell::time(&context.formatter, version.published_at))
        .column("Version", |version| Cell::text(short_id(&version.entry.id)))
        .empty(ui::empty("No playbook yet", "Publish the first one with “rapport playbook apply DIR”.", ""));
    let header = Header::new("Versions").back_to(MenuItem::Settings);
    let body = html! {
        (header.description("Every change makes a new version of the playbook. Open one to undo its change, or to roll back to it."))
        @for version in &versions { (version.schedule_notice(&context)) }
        (table.render(&context))
        (findings)
    };
    Ok(context.page("Versions", MenuItem::Settings, &body))
}

/// The first digits of a version's id, which is a hash.
pub(super) fn short_id(id: &str) -> String {
    id.chars().take(8).collect()
}

/// `GET /console/settings/versions/id/{id}/patch`
pub(super) async fn download(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let query = context.request.query_string();
    let changes: ChangesAnswer =
        context.api.get(&format!("/v1/playbooks/{}/changes?{query}", encode(&id))).await?;
    Ok(patch_response(
        &format!("playbook-{}", short_id(&changes.id)),
        changes.patch.as_deref().unwrap_or_default(),
    ))
}

/// A patch as a download. `name` is made of letters, digits and dashes.
pub(super) fn patch_response(name: &str, patch: &str) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, "text/x-patch; charset=utf-8"))
        .insert_header((CONTENT_DISPOSITION, format!("attachment; filename=\"{name}.patch\"")))
        .body(patch.to_owned())
}
