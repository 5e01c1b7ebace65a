//! Which version of the playbook is in force, since when, and the way to another one.

use crate::layout::lead_to;
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::playbook::{PlaybookEntry, PlaybooksAnswer, ScheduledAnswer};
use node_api::time::Time;
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::PAGES;

/// Versions that are shown.
const SHOWN_MAX: usize = 10;

/// The version in force, planned ones, earlier ones and drafts.
pub(super) fn section(
    visit: &Visit,
    stored: &PlaybooksAnswer,
    scheduled: Option<&ScheduledAnswer>,
) -> Markup {
    let (active, mut others): (Vec<_>, Vec<_>) = stored.playbooks.iter().partition(|one| one.active);
    others.sort_by_key(|one| std::cmp::Reverse(one.stored_at));
    html! {
        section.card {
            h2 { "Versions" }
            @for one in active { p { (link(&one.id)) " " (told(visit, stored, one)) "." } }
            @for one in scheduled.iter().flat_map(|scheduled| &scheduled.scheduled) {
                p { (link(&one.id)) " follows " (visit.teller.moment(one.at))
                    @if one.approvals_missing > 0 { ", if somebody else approves it until then" } "."
                    @if let Some(error) = &one.error { span.bad { " It could not: " (error) } }
                    @else if !one.overwrites.is_empty() {
                        span.bad { " It lacks later changes (" (one.overwrites.join("; ")) "), so it will not be activated unless it is scheduled again." }
                    }
                }
            }
            ul.plain {
                @for one in others.iter().take(SHOWN_MAX) {
                    li.row { span { (link(&one.id)) " " span.quiet { (told(visit, stored, one)) } } (way_on(visit, stored, one)) }
                }
            }
            @if others.is_empty() { p.quiet { "There is no other one." } }
        }
    }
}

fn link(id: &str) -> Markup {
    html! { a href={ (PAGES) "/playbook/versions/" (encode(id)) } { strong { (short(id)) } } }
}

/// When a version was put in force last.
fn last_in_force(stored: &PlaybooksAnswer, version: &PlaybookEntry) -> Option<Time> {
    stored.activations.iter().rfind(|one| one.id == version.id).map(|one| one.at)
}

/// Where a version comes from, and whether it was ever in force.
pub(super) fn told(visit: &Visit, stored: &PlaybooksAnswer, version: &PlaybookEntry) -> Markup {
    html! {
        @match last_in_force(stored, version) {
            Some(at) if version.active => { "is in force since " (visit.teller.moment(at)) },
            Some(at) => { "was in force from " (visit.teller.moment(at)) },
            None => { "was never in force, handed in " (visit.teller.moment(version.stored_at)) },
        }
        @if let Some(handed_in_by) = &version.handed_in_by { ", by " bdi { (handed_in_by) } }
        @for approval in &version.approved_by { ", approved by " bdi { (approval.who) } }
    }
}

/// What a publisher can do with a version that is not in force.
pub(super) fn way_on(visit: &Visit, stored: &PlaybooksAnswer, version: &PlaybookEntry) -> Markup {
    if !visit.may(Right::Publish) || version.active {
        return html! {};
    }
    let is_own = version.handed_in_by.as_deref() == Some(visit.caller.name());
    let (path, label) = match version.approvals_missing > 0 {
        true if is_own => return html! { span.quiet { "Somebody else has to approve it" } },
        true => ("approve", "Approve"),
        false if last_in_force(stored, version).is_some() => ("activate", "Go back to it"),
        false => ("activate", "Put in force"),
    };
    html! {
        form method="post" action={ (PAGES) "/playbook/" (path) } {
            (visit.form_fields())
            input type="hidden" name="id" value=(version.id);
            button { (label) }
        }
    }
}

/// The first letters of a version's id, which is a hash.
pub(super) fn short(id: &str) -> String {
    id.chars().take(8).collect()
}

/// `POST /console/playbook/activate`
pub(super) async fn activate(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    change(&visit, payload, "activate").await
}

/// `POST /console/playbook/approve`
pub(super) async fn approve(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    change(&visit, payload, "approve").await
}

async fn change(visit: &Visit, payload: web::Payload, how: &str) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    let id = encode(form.text("id"));
    visit.api.send(Method::POST, &format!("/v1/playbooks/{id}/{how}"), &()).await?;
    Ok(lead_to(&match how {
        "approve" => format!("{PAGES}/playbook/versions/{id}"),
        _ => format!("{PAGES}/playbook"),
    }))
}
