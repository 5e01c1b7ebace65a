//! One version of the playbook: what it changes and whom that touches, for whoever approves it or puts it in force.

use super::{back, impact, versions};
use crate::formatting::{plain, sentence};
use crate::layout::{Place, refusal};
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use node_api::impact::ImpactAnswer;
use node_api::playbook::{ChangesAnswer, ChangesQuery, PlaybookFile, PlaybookFilesAnswer, PlaybooksAnswer};
use node_api::url::{encode, with_query};
use node_web::access::rights::Right;
use node_web::error::Problem;

use actix_web::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use actix_web::{HttpResponse, web};
use maud::{Markup, html};

/// A longer patch is downloaded: nobody reads it on a page.
const SHOWN_BYTES_MAX: usize = 100_000;

/// `GET /console/playbook/versions/{id}`
pub(super) async fn show(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiRefusal> {
    let stored: PlaybooksAnswer = visit.api.get("/v1/playbooks").await?;
    let Some(version) = stored.playbooks.iter().find(|one| one.id == *id) else {
        return Err(Problem::missing("unknown_playbook", "the node has no such version").into());
    };
    let is_active = version.active;
    // Of the version in force it is told what drafts changed since its files came from elsewhere.
    let from = with_query("", &ChangesQuery { from: stored.active.clone().filter(|_| !is_active) });
    let changes = visit.api.get(&format!("/v1/playbooks/{}/changes{from}", encode(&id))).await;
    let touched = match is_active || !visit.may(Right::Draft) {
        true => None,
        false => Some(touched(&visit, &id).await),
    };
    let title = format!("Version {}", versions::short(&version.id));
    let text = html! {
        (back())
        h1 { (title) }
        section.card { p { "This version " (versions::told(&visit, &stored, version)) "." } (versions::way_on(&visit, &stored, version)) }
        @if let Some(touched) = &touched { (impact::section(&visit, touched)) }
        section.card {
            h2 { (if is_active { "What was changed here since its files came" } else { "What it changes" }) }
            @match &changes { Ok(changes) => (changed(&visit, changes, &from)), Err(why) => (refusal("That", why)) }
        }
    };
    Ok(visit.page(&title, Place::Playbook, &text))
}

async fn touched(visit: &Visit, id: &str) -> Result<ImpactAnswer, ApiRefusal> {
    let sent: PlaybookFilesAnswer = visit.api.get(&format!("/v1/playbooks/{}/files", encode(id))).await?;
    impact::of(visit, sent.files.into_iter().map(PlaybookFile::from).collect()).await
}

fn changed(visit: &Visit, changes: &ChangesAnswer, from: &str) -> Markup {
    let patch = changes.patch.as_deref();
    let path = visit.request.path();
    html! {
        ul.plain { @for part in &changes.changed { li { (part_told(part)) } } }
        @if changes.changed.is_empty() { p.quiet { "Nothing." } }
        @match patch {
            Some("") => {}
            Some(patch) => {
                p { a.button href={ (path) "/patch" (from) } download { "Download the patch" } " " span.quiet { "for files that are kept in git: " code { "git apply" } } }
                @if patch.len() <= SHOWN_BYTES_MAX { details open { summary { "Line by line" } pre.scroll tabindex="0" dir="ltr" { (patch) } } }
            }
            None => p.quiet { "Of one of the two versions the files were not kept, so there is no patch." },
        }
    }
}

/// `offers: data-m` as people read it.
fn part_told(part: &str) -> Markup {
    let (section, ids) = part.split_once(": ").unwrap_or((part, ""));
    html! { strong { (sentence(&plain(section))) } @if !ids.is_empty() { ": " bdi { (ids) } } }
}

/// `GET /console/playbook/versions/{id}/patch`
pub(super) async fn download(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiRefusal> {
    let query = visit.request.query_string();
    let changes: ChangesAnswer =
        visit.api.get(&format!("/v1/playbooks/{}/changes?{query}", encode(&id))).await?;
    Ok(file(
        &format!("playbook-{}", versions::short(&changes.id)),
        changes.patch.as_deref().unwrap_or_default(),
    ))
}

/// A patch as a file of its own. `name` is made of letters, digits and dashes.
pub(super) fn file(name: &str, patch: &str) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, "text/x-patch; charset=utf-8"))
        .insert_header((CONTENT_DISPOSITION, format!("attachment; filename=\"{name}.patch\"")))
        .body(patch.to_owned())
}
