//! The list of all unpublished work, and the page of a version that waits, where it is approved, rejected or published.

use super::change::{self, Change};
use super::comparison::Comparison;
use super::versions::{self, State, Version};
use super::{drafts, impact, partner, proposal, publications, review};
use crate::api_client::ApiError;
use crate::campaigns;
use crate::form::Form;
use crate::layout::{MenuItem, error_notice, redirect_to};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::used_by;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::draft::{DraftAnswer, DraftState};
use node_api::playbook::{ActivateQuery, ChangesAnswer, ChangesQuery, PlaybooksAnswer, ReviewQuery};
use node_api::playbook_edit::ItemEdit;
use node_api::proposal::{ProposalState, ProposalsAnswer, RefusalBody};
use node_api::time::Time;
use node_api::url::{encode, with_query};
use node_api::uses::BreaksAnswer;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Name;

/// A row of the list: a draft, a campaign, a partner's proposal, or a version that was submitted through the API.
struct Entry {
    title: String,
    kind: &'static str,
    path: String,
    status: (&'static str, Tone),
    author: String,
    at: Option<Time>,
    rejection: Option<Name>,
    scheduled_at: Option<Time>,
    /// False while its authors work on it.
    is_submitted: bool,
}

/// `GET /console/drafts`
pub(super) async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let (waiting, others): (Vec<_>, Vec<_>) = entries(&context)
        .await?
        .into_iter()
        .partition(|entry| entry.is_submitted && entry.rejection.is_none());
    let table = |id: &str, rows| {
        Table::new(id, rows)
            .column("Name", |entry: &Entry| Cell::link(&entry.title, &entry.path).note(entry.kind))
            .status("Status", |entry| entry.status)
            .column("By", |entry| Cell::author(&entry.author))
            .column("Updated", |entry| Cell::time(&context.formatter, entry.at))
    };
    let inbox = table("waiting", &waiting).title("Waiting for approval").empty(ui::empty(
        "Nothing is waiting",
        "Submitted changes, campaigns and partners' proposals appear here.",
        "",
    ));
    let mut in_progress =
        table("drafts", &others).title("In progress").search("Search drafts").empty(ui::empty(
            if waiting.is_empty() { "No drafts" } else { "Nothing else is in progress" },
            "Start a campaign, or edit an offer, a journey or an audience and choose “Save as draft”.",
            "",
        ));
    if others.iter().any(|entry| entry.scheduled_at.is_some()) {
        in_progress =
            in_progress.column("Scheduled for", |entry| Cell::time(&context.formatter, entry.scheduled_at));
    }
    if others.iter().any(|entry| entry.rejection.is_some()) {
        in_progress = in_progress
            .column("Rejected because", |entry| Cell::text(entry.rejection.as_deref().unwrap_or_default()));
    }
    let body = html! {
        (Header::new("Drafts").description("Changes and campaigns that customers do not see yet."))
        (inbox.render(&context))
        (in_progress.render(&context))
    };
    Ok(context.page("Drafts", MenuItem::Drafts, &body))
}

/// Newest first.
async fn entries(context: &PageContext) -> Result<Vec<Entry>, ApiError> {
    let drafts = drafts::load(context).await?;
    let mut entries = Vec::new();
    if context.formatter.playbook().is_some() {
        entries = proposal_entries(context, &drafts).await?;
    }

    let needs_publisher = |draft: &DraftAnswer| match draft.state {
        DraftState::Scheduled => draft.approvals_missing > 0 || draft.error.is_some(),
        state => state != DraftState::Open,
    };
    entries.extend(drafts.into_iter().map(|draft| Entry {
        kind: "Change",
        is_submitted: needs_publisher(&draft),
        scheduled_at: draft.scheduled_at,
        path: drafts::path(&draft.id),
        status: drafts::status(&draft),
        author: draft.authors.join(", "),
        at: Some(draft.updated_at),
        rejection: draft.rejection.map(|rejection| rejection.reason),
        title: draft.name,
    }));

    let (waiting, _) = versions::load(context).await?;
    entries.extend(waiting.into_iter().filter(|version| version.state != State::Scheduled).map(|version| {
        Entry {
            title: version.title(),
            kind: "Version",
            is_submitted: true,
            scheduled_at: None,
            path: version.path(),
            status: version.state.badge(),
            author: version.entry.handed_in_by.as_deref().unwrap_or_default().to_owned(),
            at: version.entry.submitted_at.or(Some(version.entry.stored_at)),
            rejection: version.entry.rejection.map(|rejection| rejection.reason),
        }
    }));

    let unlaunched = campaigns::drafts::load(context).await?.into_iter();
    entries.extend(unlaunched.map(|draft| Entry {
        is_submitted: draft.submitted,
        scheduled_at: None,
        title: campaigns::drafts::title(&draft).to_owned(),
        kind: "Campaign",
        path: campaigns::drafts::path(&draft),
        status: campaigns::drafts::status(&draft),
        author: draft.author,
        at: Some(draft.updated_at),
        rejection: draft.rejection.map(|rejection| rejection.reason),
    }));

    entries.sort_by_key(|entry| std::cmp::Reverse(entry.at.map(|at| at.0)));
    Ok(entries)
}

/// The partners' proposals, except those that a submitted draft already stands for.
async fn proposal_entries(context: &PageContext, drafts: &[DraftAnswer]) -> Result<Vec<Entry>, ApiError> {
    let ProposalsAnswer { proposals, offers } = context.api.get("/v1/proposals").await?;
    let mut proposed = Vec::new();
    for file in proposals.iter().filter(|file| file.state != ProposalState::InForce) {
        let title = format!("All offers of {}", file.partner);
        proposed.push((title, &file.partner, None, Some(file.at), &file.reason));
    }
    for offer in &offers {
        let title = partner::title(offer).to_owned();
        proposed.push((title, &offer.partner, Some(&*offer.id), offer.proposed_at, &offer.reason));
    }

    let mut entries = Vec::new();
    for (title, partner, offer, at, reason) in proposed {
        let draft_id = at.map(|at| proposal::draft_id(partner, at));
        if drafts.iter().any(|draft| Some(&draft.id) == draft_id.as_ref() && draft.state != DraftState::Open)
        {
            continue;
        }

        entries.push(Entry {
            title,
            kind: "Partner proposal",
            path: format!("{CONSOLE_PREFIX}/approvals/proposals/{}", proposal::subpath(partner, offer)),
            status: State::Waiting.badge(),
            author: partner.to_string(),
            at,
            rejection: reason.clone(),
            scheduled_at: None,
            is_submitted: true,
        });
    }
    Ok(entries)
}

async fn find(context: &PageContext, id: &str) -> Result<(Option<Version>, PlaybooksAnswer), ApiError> {
    let (waiting, stored) = versions::load(context).await?;
    Ok((waiting.into_iter().find(|version| version.entry.id == id), stored))
}

/// The page of a version's last publication, for an id under which nothing waits.
fn to_publication(stored: &PlaybooksAnswer, id: &str) -> Result<HttpResponse, ApiError> {
    match stored.activations.iter().rfind(|entry| entry.id == id) {
        Some(entry) => Ok(redirect_to(&publications::path(entry))),
        None => Err(Problem::not_found("unknown_playbook", "there is no such version").into()),
    }
}

/// `GET /console/approvals/id/{id}`, `GET /console/settings/versions/id/{id}`
pub(super) async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    Box::pin(page(&context, &id, &Form::default())).await
}

/// `POST /console/approvals/id/{id}`, `POST /console/settings/versions/id/{id}`
pub(super) async fn decide(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let version = match find(&context, &id).await? {
        (Some(version), _) => version,
        (None, stored) => return to_publication(&stored, &id),
    };

    let call = |verb: &str| format!("/v1/playbooks/{}/{verb}", encode(&id));
    let review = |verb: &str| with_query(&call(verb), &ReviewQuery { draft: Some(String::new()) });
    let query = ActivateQuery {
        accept_breaks: form.has(review::ACCEPT_BREAKS),
        submitted: version.entry.is_waiting,
        ..ActivateQuery::default()
    };
    let activate = with_query(&call("activate"), &query);

    let own_path = context.request.path().to_owned();
    let mut reason = None;
    let (calls, message, next_page) = match form.text("do") {
        "approve" => (vec![review("approve")], "Approved.", own_path),
        "approve-publish" => {
            (vec![review("approve"), activate], "Approved and published.", publications::list_path())
        }
        "publish" => (vec![activate], "Published.", publications::list_path()),
        _ => {
            reason = Some(RefusalBody { reason: form.required("reason").into() });
            (vec![review("reject")], "Rejected.", own_path)
        }
    };

    for call in calls.iter().take_while(|_| form.is_valid()) {
        match context.api.send(Method::POST, call, &reason).await {
            Err(error) if error.status.is_client_error() && !error.is_forbidden() => {
                form.add_api_error(&error, &[("reason", "reason")]);
            }
            result => result?,
        }
    }
    if form.is_valid() {
        Ok(context.redirect_with_notice(&next_page, message))
    } else {
        Box::pin(page(&context, &id, &form)).await
    }
}

/// `POST /console/approvals/id/{id}/update`: reapplies an outdated version's edits to the active one.
pub(super) async fn update(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let mut form = context.read_form(payload).await?;
    let version = match find(&context, &id).await? {
        (Some(version), _) => version,
        (None, stored) => return to_publication(&stored, &id),
    };
    let from = ChangesQuery { from: version.entry.began_from.clone() };
    let changes: ChangesAnswer =
        context.api.query(&format!("/v1/playbooks/{}/changes", encode(&id)), &from).await?;
    form.set("began_from", &changes.from);
    let edits = changes.items.into_iter().map(|change| match change.after {
        Some(item) => ItemEdit::replace(&change.section, &change.id, item),
        None => ItemEdit::remove(&change.section, &change.id),
    });
    let change =
        Change { summary: version.title(), edits: edits.collect(), success_path: MenuItem::Drafts.path() };
    let response = change::submit_or_fail(&context, &form, change).await?;
    if matches!(form.text("do"), "publish" | "submit" | "draft") && context.may(Right::Publish) {
        let body = RefusalBody { reason: "Replaced by an updated version".into() };
        context
            .api
            .send(Method::POST, &format!("/v1/playbooks/{}/reject?draft=", encode(&id)), &body)
            .await?;
    }
    Ok(response)
}

async fn page(context: &PageContext, id: &str, form: &Form) -> Result<HttpResponse, ApiError> {
    let (version, active) = match find(context, id).await? {
        (Some(version), stored) => (version, stored.active),
        (None, stored) => return to_publication(&stored, id),
    };
    let entry = &version.entry;
    let state = version.state;
    let path = context.request.path();
    let comparison = Comparison::load(context, entry.began_from.clone().or(active), id).await;

    let is_candidate = !matches!(state, State::Outdated | State::Rejected);
    let impact_card = if is_candidate && context.may(Right::Draft) {
        impact::of_version(context, id).await
    } else {
        html! {}
    };
    let breaks = if is_candidate && context.may(Right::Report) {
        Some(context.api.get::<BreaksAnswer>(&format!("/v1/playbooks/{}/breaks", encode(id))).await)
    } else {
        None
    };
    let items = comparison.items();
    let to_accept = match &breaks {
        Some(Ok(response)) => &response.breaks[..],
        _ => &[],
    };

    let description = html! {
        "Version " (versions::short_id(id)) ", submitted "
        (context.formatter.timestamp(entry.submitted_at.unwrap_or(entry.stored_at)))
        @if let Some(author) = &entry.handed_in_by { " by " bdi { (author) } }
        @for approval in &entry.approved_by { ", approved by " bdi { (approval.who) } }
    };
    let badge = ui::badge(state.badge().0, state.badge().1);

    let rejection = if state == State::Rejected { entry.rejection.as_ref() } else { None };
    let body = html! {
        (Header::new(version.title()).back_to(MenuItem::Drafts).badge(badge).description(description).actions(comparison.patch_menu()))
        (form.errors())
        (version.schedule_notice(context))
        @if let Some(rejection) = rejection {
            (ui::notice(Tone::Bad, html! { "Rejected by " bdi { (rejection.who) } ": " bdi { (rejection.reason) } }))
        }
        @if state == State::Outdated {
            (ui::notice(Tone::Warn, html! {
                p {
                    "Another version was published after this one was submitted. Publishing this one would undo it."
                }
                @if entry.summary.is_some() && context.may(Right::Draft) {
                    (context.button(&format!("{path}/update"), "Apply to the active version", "", &[]))
                }
            }))
        }
        @if let Some(Ok(response)) = &breaks { (used_by::breakage_warnings(&response.breaks)) }
        @if let Some(Err(error)) = &breaks { (error_notice("The effect on campaigns and journeys", error)) }
        @if is_candidate { (review::warnings(context, items, "")) }
        (comparison.render(context, "What it changes", &impact_card))
        @if context.may(Right::Publish) && state != State::Rejected {
            (ui::card("Decision", decision(context, &version, form, &review::acknowledgement(items, to_accept))))
        }
    };
    Ok(context.form_page(&version.title(), MenuItem::Drafts, &body, form))
}

fn decision(context: &PageContext, version: &Version, form: &Form, acknowledgement: &Html) -> Html {
    let entry = &version.entry;
    let user = context.caller.name();
    let has_agreed = entry.handed_in_by.as_deref() == Some(user)
        || entry.approved_by.iter().any(|approval| *approval.who == *user);
    let next = match (version.state, entry.approvals_missing) {
        (State::Outdated, _) => None,
        (State::Scheduled, _) => Some(("publish", "Publish now")),
        (_, 0) => Some(("publish", "Publish")),
        _ if has_agreed => None,
        (_, 1) if version.schedule.is_none() => Some(("approve-publish", "Approve and publish")),
        _ => Some(("approve", "Approve")),
    };
    html! {
        @if let Some((action, label)) = next {
            form method="post" action=(context.request.path()) {
                (context.form_fields()) (acknowledgement)
                p { button.primary name="do" value=(action) { (label) } }
            }
        } @else if version.state != State::Outdated { p { "Somebody else has to approve it." } }
        form.with-button.narrow method="post" action=(context.request.path()) {
            (context.form_fields())
            (form.field("reason", "Reason for rejecting").required().text())
            button.danger name="do" value="reject" { "Reject" }
        }
    }
}
