//! What waits for approval, and the page of a version, where it is approved, rejected, published or rolled back to.

use super::change::{self, Change};
use super::versions::{self, State, Version};
use super::{drafts, impact, partner, proposal, review};
use crate::api_client::ApiRefusal;
use crate::campaigns;
use crate::form::Form;
use crate::formatting::{capitalize, humanize};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::Visit;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::used_by;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::draft::{DraftAnswer, DraftState};
use node_api::impact::{ImpactAnswer, ImpactQuestion};
use node_api::playbook::{ChangesAnswer, ChangesQuery, PlaybookFile, PlaybookFilesAnswer};
use node_api::playbook_edit::ItemEdit;
use node_api::proposal::{ProposalState, ProposalsAnswer, RefusalBody};
use node_api::time::Time;
use node_api::url::{encode, with_query};
use node_api::uses::BreaksAnswer;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Name;

/// A row of the inbox: a draft, a campaign, a partner's proposal, or a version that was submitted through the API.
struct Entry {
    title: String,
    kind: &'static str,
    path: String,
    status: (&'static str, Tone),
    author: String,
    at: Option<Time>,
    rejection: Option<Name>,
}

/// `GET /console/approvals`
pub(super) async fn list(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::Draft)?;
    let (rejected, waiting): (Vec<_>, Vec<_>) =
        entries(&visit).await?.into_iter().partition(|one| one.rejection.is_some());
    let table = |id: &str, rows| {
        Table::new(id, rows)
            .column("Change", |one: &Entry| Cell::link(&one.title, &one.path).note(one.kind))
            .column("From", |one| Cell::text(&one.author))
            .column("Submitted", |one| Cell::time(&visit.formatter, one.at))
    };
    let inbox = table("waiting", &waiting)
        .title("Waiting for approval")
        .status("Status", |one| one.status)
        .empty(ui::empty(
            "Nothing is waiting",
            "Submitted drafts, campaigns and partners' proposals appear here.",
            "",
        ));
    let refused = table("rejected", &rejected)
        .title("Rejected")
        .column("Reason", |one| Cell::text(one.rejection.as_deref().unwrap_or_default()));
    let body = html! {
        (Header::new("Approvals").about("Changes that customers see only after a publisher has agreed."))
        (inbox.show(&visit))
        @if !rejected.is_empty() { (refused.show(&visit)) }
    };
    Ok(visit.page("Approvals", MenuItem::Approvals, &body))
}

/// The latest first.
async fn entries(visit: &Visit) -> Result<Vec<Entry>, ApiRefusal> {
    let (drafts, mut entries) = (drafts::load(visit).await?, Vec::new());
    if visit.formatter.playbook().is_some() {
        let ProposalsAnswer { proposals, offers } = visit.api.get("/v1/proposals").await?;
        let files = proposals.iter().filter(|one| one.state != ProposalState::InForce);
        let files = files.map(|one| {
            (format!("All offers of {}", one.partner), &one.partner, None, Some(one.at), &one.reason)
        });
        let single = offers.iter().map(|one| {
            (partner::title(one).to_owned(), &one.partner, Some(&*one.id), one.proposed_at, &one.reason)
        });
        for (title, partner, offer, at, reason) in files.chain(single) {
            let draft = at.map(|at| proposal::draft_id(partner, at));
            if !drafts.iter().any(|one| Some(&one.id) == draft.as_ref() && one.state != DraftState::Open) {
                let path =
                    format!("{CONSOLE_PREFIX}/approvals/proposals/{}", proposal::subpath(partner, offer));
                let (kind, status, author) =
                    ("Partner proposal", State::Waiting.badge(), partner.to_string());
                entries.push(Entry { title, kind, path, status, author, at, rejection: reason.clone() });
            }
        }
    }
    let needs_publisher = |one: &DraftAnswer| match one.state {
        DraftState::Scheduled => one.approvals_missing > 0 || one.error.is_some(),
        state => state != DraftState::Open,
    };
    entries.extend(drafts.into_iter().filter(needs_publisher).map(|one| Entry {
        kind: "Draft",
        path: drafts::path(&one.id),
        status: drafts::status(&one),
        author: one.authors.join(", "),
        at: Some(one.updated_at),
        rejection: one.rejection.map(|it| it.reason),
        title: one.name,
    }));
    let is_open = |one: &Version| !matches!(one.state, State::Active | State::Earlier | State::Scheduled);
    entries.extend(versions::load(visit).await?.into_iter().filter(is_open).map(|one| Entry {
        title: one.title(),
        kind: "Version",
        path: format!("{CONSOLE_PREFIX}/approvals/id/{}", one.entry.id),
        status: one.state.badge(),
        author: one.entry.handed_in_by.as_deref().unwrap_or_default().to_owned(),
        at: one.entry.submitted_at.or(Some(one.entry.stored_at)),
        rejection: one.entry.rejection.map(|it| it.reason),
    }));
    let unlaunched = campaigns::drafts::load(visit).await?.into_iter();
    entries.extend(unlaunched.filter(|one| one.submitted || one.rejection.is_some()).map(|one| Entry {
        title: campaigns::drafts::title(&one).to_owned(),
        kind: "Campaign",
        path: campaigns::drafts::path(&one),
        status: campaigns::drafts::status(&one),
        author: one.author,
        at: Some(one.updated_at),
        rejection: one.rejection.map(|it| it.reason),
    }));
    entries.sort_by_key(|one| std::cmp::Reverse(one.at.map(|at| at.0)));
    Ok(entries)
}

async fn find(visit: &Visit, id: &str) -> Result<Version, ApiRefusal> {
    let found = versions::load(visit).await?.into_iter().find(|one| one.entry.id == id);
    found.ok_or_else(|| Problem::not_found("unknown_playbook", "there is no such version").into())
}

/// `GET /console/approvals/id/{id}`, and the same below the versions.
pub(super) async fn show(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiRefusal> {
    Box::pin(page(&visit, &id, &Form::default())).await
}

/// `POST` to the same addresses.
pub(super) async fn decide(
    visit: Visit,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    let (calls, message): (&[&str], _) = match form.text("do") {
        "approve" => (&["approve"], "Approved."),
        "approve-publish" => (&["approve", "activate"], "Approved and published."),
        "publish" => (&["activate"], "Published."),
        _ => (&["reject"], "Rejected."),
    };
    let reason = (calls == ["reject"]).then(|| RefusalBody { reason: form.required("reason").into() });
    for call in calls.iter().take_while(|_| form.is_valid()) {
        match visit.api.send(Method::POST, &format!("/v1/playbooks/{}/{call}", encode(&id)), &reason).await {
            Err(why) if why.status.is_client_error() && !why.is_forbidden() => {
                form.add_api_error(&why, &[("reason", "reason")]);
            }
            sent => sent?,
        }
    }
    if form.is_valid() {
        Ok(visit.done(visit.request.path(), message))
    } else {
        Box::pin(page(&visit, &id, &form)).await
    }
}

/// `POST /console/approvals/id/{id}/update`: makes the edits of an outdated version again, in the active one.
pub(super) async fn update(
    visit: Visit,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiRefusal> {
    let (mut form, version) = (visit.read_form(payload).await?, find(&visit, &id).await?);
    let from = ChangesQuery { from: version.entry.began_from.clone() };
    let changes: ChangesAnswer =
        visit.api.query(&format!("/v1/playbooks/{}/changes", encode(&id)), &from).await?;
    form.set("began_from", &changes.from);
    let edits = changes.items.into_iter().map(|one| match one.after {
        Some(item) => ItemEdit::replace(&one.section, &one.id, item),
        None => ItemEdit::remove(&one.section, &one.id),
    });
    let change = Change {
        summary: version.title(),
        edits: edits.collect(),
        done: format!("{CONSOLE_PREFIX}/approvals"),
    };
    let response = change::submit_or_fail(&visit, &form, change).await?;
    if matches!(form.text("do"), "publish" | "submit" | "draft") && visit.may(Right::Publish) {
        let body = RefusalBody { reason: "Replaced by an updated version".into() };
        visit.api.send(Method::POST, &format!("/v1/playbooks/{}/reject", encode(&id)), &body).await?;
    }
    Ok(response)
}

async fn page(visit: &Visit, id: &str, form: &Form) -> Result<HttpResponse, ApiRefusal> {
    let version = find(visit, id).await?;
    let (entry, state, path) = (&version.entry, version.state, visit.request.path());
    let active = visit
        .formatter
        .playbook()
        .map(|it| node_playbooks::catalogue_versions::authored_id(&it.id).to_owned());
    let (from, heading) = match state {
        State::Active => (None, "Changes since the files were last uploaded"),
        State::Earlier => (active, "What rolling back to it would change"),
        _ => (entry.began_from.clone().or(active), "What it changes"),
    };
    let query = with_query("", &ChangesQuery { from });
    let changes =
        visit.api.get::<ChangesAnswer>(&format!("/v1/playbooks/{}/changes{query}", encode(id))).await;
    let is_candidate = !matches!(state, State::Active | State::Outdated | State::Rejected);
    let affected =
        if is_candidate && visit.may(Right::Draft) { affected(visit, id).await.ok() } else { None };
    let breaks = match is_candidate && visit.may(Right::Report) {
        true => Some(visit.api.get::<BreaksAnswer>(&format!("/v1/playbooks/{}/breaks", encode(id))).await),
        false => None,
    };
    let items = changes.as_ref().map_or(&[][..], |changes| &changes.items);
    let (place, list, list_path) = match path.contains("/approvals/") {
        true => (MenuItem::Approvals, "Approvals", "approvals"),
        false => (MenuItem::Settings, "Versions", "settings/versions"),
    };
    let about = html! {
        "Version " (versions::short(id)) ", submitted "
        (visit.formatter.timestamp(entry.submitted_at.unwrap_or(entry.stored_at)))
        @if let Some(author) = &entry.handed_in_by { " by " bdi { (author) } }
        @for approval in &entry.approved_by { ", approved by " bdi { (approval.who) } }
        @if let Some(at) = version.published_at { ", published " (visit.formatter.timestamp(at)) }
    };
    let badge = ui::badge(state.badge().0, state.badge().1);
    let body = html! {
        (Header::new(version.title()).back(list, &format!("{CONSOLE_PREFIX}/{list_path}")).badge(badge).about(about))
        (form.errors())
        (version.schedule_notice(visit))
        @if let Some(rejection) = entry.rejection.as_ref().filter(|_| state == State::Rejected) {
            (ui::notice(Tone::Bad, html! { "Rejected by " bdi { (rejection.who) } ": " bdi { (rejection.reason) } }))
        }
        @if state == State::Outdated {
            (ui::notice(Tone::Warn, html! {
                p {
                    "Another version was published after this one was submitted. Publishing this one would undo it."
                }
                @if entry.summary.is_some() && visit.may(Right::Draft) {
                    (visit.button(&format!("{path}/update"), "Apply to the active version", "", &[]))
                }
            }))
        }
        @if let Some(Ok(found)) = &breaks { (used_by::breaks(&found.breaks)) }
        @if let Some(Err(why)) = &breaks { (error_notice("The effect on campaigns and journeys", why)) }
        @if is_candidate { (review::warnings(visit, items, "")) }
        h2 { (heading) }
        @match &changes {
            Ok(changes) => {
                @if changes.changed.is_empty() { (ui::card("", ui::empty("No differences", "", ""))) }
                (review::changes(visit, items))
                @let others = Vec::from_iter(changes.changed.iter().filter(|part| !items.iter()
                    .any(|item| part.starts_with(&format!("{}:", item.section)))));
                @if !others.is_empty() {
                    (ui::card("Other changes", html! {
                        ul { @for part in &others { li { (capitalize(&humanize(part))) } } }
                    }))
                }
                @if let Some(found) = &affected { (impact::section(visit, found)) }
                @if let Some(patch) = changes.patch.as_deref().filter(|patch| !patch.is_empty()) {
                    (review::patch(patch))
                    p {
                        a href={ (path) "/patch" (query) } download { "Download patch" } span.quiet {
                            " for files that are kept in git"
                        }
                    }
                }
            }
            Err(why) => { (error_notice("The changes", why)) }
        }
        @if visit.may(Right::Publish) && !matches!(state, State::Active | State::Rejected) {
            (ui::card("Decision", decision(visit, &version, form, &review::acknowledgement(items))))
        }
    };
    Ok(visit.form_page(&version.title(), place, &body, form))
}

pub(super) async fn affected(visit: &Visit, id: &str) -> Result<ImpactAnswer, ApiRefusal> {
    let sent: PlaybookFilesAnswer = visit.api.get(&format!("/v1/playbooks/{}/files", encode(id))).await?;
    let files = sent.files.into_iter().map(PlaybookFile::from).collect();
    visit.api.post("/v1/playbooks/impact", &ImpactQuestion { files }).await
}

fn decision(visit: &Visit, version: &Version, form: &Form, acknowledgement: &Markup) -> Markup {
    let (entry, me) = (&version.entry, visit.caller.name());
    let has_agreed =
        entry.handed_in_by.as_deref() == Some(me) || entry.approved_by.iter().any(|one| *one.who == *me);
    let next = match (version.state, entry.approvals_missing) {
        (State::Outdated, _) => None,
        (State::Earlier, _) => Some(("publish", "Roll back to this version")),
        (State::Scheduled, _) => Some(("publish", "Publish now")),
        (_, 0) => Some(("publish", "Publish")),
        _ if has_agreed => None,
        (_, 1) if version.schedule.is_none() => Some(("approve-publish", "Approve and publish")),
        _ => Some(("approve", "Approve")),
    };
    html! {
        @if let Some((action, label)) = next {
            form method="post" action=(visit.request.path()) {
                (visit.form_fields()) (acknowledgement)
                p { button.primary name="do" value=(action) { (label) } }
            }
        } @else if version.state != State::Outdated { p { "Somebody else has to approve it." } }
        @if version.state != State::Earlier {
            form.with-button.narrow method="post" action=(visit.request.path()) {
                (visit.form_fields())
                (form.field("reason", "Reason for rejecting").required().text())
                button.danger name="do" value="reject" { "Reject" }
            }
        }
    }
}
