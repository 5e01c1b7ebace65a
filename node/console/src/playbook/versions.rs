//! The whole versions that wait to be published: uploaded files, edits without a draft, and scheduled rollbacks.

use crate::api_client::ApiError;
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use futures_util::future::try_join;
use maud::{Html, html};
use node_api::playbook::{PlaybookEntry, PlaybooksAnswer, ScheduledAnswer, ScheduledEntry};
use node_web::page_session::CONSOLE_PREFIX;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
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
            State::Scheduled => ("Scheduled", Tone::Info),
            State::Rejected => ("Rejected", Tone::Bad),
            State::Outdated => ("Outdated", Tone::Warn),
            State::Waiting => ("Waiting for approval", Tone::Info),
            State::Approved => ("Approved", Tone::Good),
        }
    }
}

pub(super) struct Version {
    pub(super) entry: PlaybookEntry,
    pub(super) state: State,
    pub(super) schedule: Option<ScheduledEntry>,
}

impl Version {
    pub(super) fn title(&self) -> String {
        title(self.entry.summary.as_deref(), &self.entry.id)
    }

    pub(super) fn path(&self) -> String {
        format!("{CONSOLE_PREFIX}/approvals/id/{}", self.entry.id)
    }

    /// A notice of the scheduled activation, if any, with the reason if it can't take place.
    pub(super) fn schedule_notice(&self, context: &PageContext) -> Html {
        let Some(schedule) = &self.schedule else { return html! {} };
        let can_activate = schedule.error.is_none() && schedule.overwrites.is_empty();
        let text = html! {
            a href=(self.path()) { bdi { (self.title()) } } " is scheduled for " (context.formatter.timestamp(schedule.at))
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

/// The versions that wait, the latest first, and the list that they are from.
pub(super) async fn load(context: &PageContext) -> Result<(Vec<Version>, PlaybooksAnswer), ApiError> {
    let (stored, scheduled): (PlaybooksAnswer, ScheduledAnswer) =
        try_join(context.api.get("/v1/playbooks"), context.api.get("/v1/playbooks/scheduled")).await?;

    let waiting = |entry: &PlaybookEntry| {
        let schedule = scheduled.scheduled.iter().find(|schedule| schedule.id == entry.id).cloned();
        let state = match &schedule {
            // Drafts have pages of their own.
            _ if entry.is_waiting && entry.draft.is_some() => return None,
            Some(schedule) if schedule.approvals_missing == 0 => State::Scheduled,
            None if !entry.is_waiting || entry.active => return None,
            _ if entry.rejection.is_some() => State::Rejected,
            _ if entry.began_from.is_some() && entry.began_from != stored.active => State::Outdated,
            _ if entry.approvals_missing == 0 && !entry.approved_by.is_empty() => State::Approved,
            _ => State::Waiting,
        };
        Some(Version { entry: entry.clone(), state, schedule })
    };
    Ok((stored.playbooks.iter().rev().filter_map(waiting).collect(), stored))
}

pub(super) fn title(summary: Option<&str>, id: &str) -> String {
    summary.map_or_else(|| format!("Uploaded files {}", short_id(id)), str::to_owned)
}

/// The first digits of a version's id, which is a hash.
pub(super) fn short_id(id: &str) -> String {
    id.chars().take(8).collect()
}
