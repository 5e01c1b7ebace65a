//! A partner's proposal, as a publisher reviews it. Approving makes a draft of it, which is published unless more people have to approve.

use super::inputs::Input;
use super::{active_playbook, drafts, offer_editor, partner, review};
use crate::api_client::ApiError;
use crate::audience::reach;
use crate::form::Form;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::Visit;
use crate::ui::{self, Header, Tone};
use crate::used_by;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::html;
use node_api::campaign::ReachBody;
use node_api::draft::{DraftAnswer, DraftEdit};
use node_api::playbook_edit::{EditAction, EditAnswer, ItemEdit, PlaybookEdit, SUMMARY_BYTES_MAX};
use node_api::proposal::{PartnerOffersAnswer, ProposalState, ProposalsAnswer, RefusalBody};
use node_api::time::Time;
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use serde::Deserialize;

/// Which proposal; without an offer, the partner's files.
#[derive(Deserialize)]
pub(super) struct Target {
    partner: String,
    offer: Option<String>,
}

/// The same below `/console/approvals/proposals` and `/v1/proposals`.
pub(super) fn subpath(partner: &str, offer: Option<&str>) -> String {
    encode(partner) + &offer.map(|id| format!("/offers/{}", encode(id))).unwrap_or_default()
}

/// The id of the draft that approving makes.
pub(super) fn draft_id(partner: &str, at: Time) -> String {
    format!("proposal-{partner}-{}", at.0.ms())
}

struct Proposal {
    title: String,
    at: Time,
    edits: Vec<ItemEdit>,
}

/// `None` unless it is waiting.
async fn load(visit: &Visit, target: &Target) -> Result<Option<Proposal>, ApiError> {
    visit.require(Right::Draft)?;
    let Some(id) = &target.offer else {
        let all = visit.api.get::<ProposalsAnswer>("/v1/proposals").await?.proposals;
        let found = all
            .into_iter()
            .find(|one| *one.partner == *target.partner && one.state == ProposalState::Waiting);
        return Ok(found.map(|one| Proposal {
            title: format!("All offers of {}", one.partner),
            at: one.at,
            edits: one.edits,
        }));
    };
    let all: PartnerOffersAnswer =
        visit.api.get(&format!("/v1/proposals/{}/offers", encode(&target.partner))).await?;
    let found = all.offers.into_iter().find(|one| one.id == *id && one.state == ProposalState::Waiting);
    Ok(found.and_then(|one| {
        Some(Proposal {
            title: partner::title(&one).to_owned(),
            at: one.proposed_at?,
            edits: vec![one.edit?],
        })
    }))
}

/// `GET /console/approvals/proposals/{partner}` and `…/offers/{offer}`
pub(super) async fn show(visit: Visit, target: web::Path<Target>) -> Result<HttpResponse, ApiError> {
    Box::pin(respond(&visit, &target, Form::default())).await
}

/// `POST` to the same addresses.
pub(super) async fn decide(
    visit: Visit,
    target: web::Path<Target>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Publish)?;
    let form = visit.read_form(payload).await?;
    Box::pin(respond(&visit, &target, form)).await
}

async fn respond(visit: &Visit, target: &Target, mut form: Form) -> Result<HttpResponse, ApiError> {
    let inbox = format!("{CONSOLE_PREFIX}/approvals");
    let Some(proposal) = load(visit, target).await? else {
        return Ok(visit.done(&inbox, "This proposal has already been decided or withdrawn."));
    };
    let (playbook, id) = (active_playbook(visit)?, draft_id(&target.partner, proposal.at));
    let single = proposal.edits.first().filter(|_| target.offer.is_some());
    let terms = single
        .and_then(|edit| edit.item.as_ref())
        .map_or_else(Vec::new, |item| offer_editor::terms(playbook, item));
    terms.iter().for_each(|input| input.prefill(&mut form));
    if form.has("do") && form.text("seen") != id {
        form.fail("", "The partner has changed this proposal. Review it again.");
    }
    let decided = match form.text("do") {
        _ if !form.is_valid() => Ok(None),
        "reject" => {
            let path = format!("/v1/proposals/{}/refusal", subpath(&target.partner, target.offer.as_deref()));
            let sent = visit
                .api
                .send(Method::POST, &path, &RefusalBody { reason: form.text("reason").into() })
                .await;
            sent.map(|()| Some(visit.done(&inbox, "The proposal was rejected.")))
        }
        "approve" => {
            if single.is_some_and(|edit| edit.action == EditAction::Create) {
                form.required(&format!("value.{}", playbook.kpi));
            }
            approve(visit, &form, &id, &proposal, &terms).await
        }
        _ => Ok(None),
    };
    match decided {
        Ok(Some(response)) => return Ok(response),
        Err(why) if why.status.is_client_error() => form.add_api_error(&why, &[("reason", "reason")]),
        other => drop(other?),
    }
    let edit = PlaybookEdit { edits: proposal.edits.clone(), ..PlaybookEdit::default() };
    let checked = visit.api.post::<EditAnswer>("/v1/playbooks/edits/check", &edit).await;
    let items = checked.as_ref().map_or(&[][..], |answer| &answer.items);
    let audience = match single.and_then(|edit| edit.item.as_ref()) {
        Some(item) => Some(
            reach::section(
                visit,
                &ReachBody { segment: partner::rule_of(item), ..reach::default_request(visit) },
            )
            .await,
        ),
        None => None,
    };
    let minimum =
        playbook.partners.iter().find(|one| *one.id == *target.partner).map_or(0, |one| one.audience_min);
    let fields = html! { (visit.form_fields()) input type="hidden" name="seen" value=(id); };
    let about = html! { "Proposed by the partner " bdi { (target.partner) } ", " (visit.formatter.timestamp(proposal.at)) };
    let decision = html! {
        form method="post" action=(visit.request.path()) {
            (fields)
            @if !terms.is_empty() { p.quiet { "The partner does not see these settings." } }
            @for input in &terms { (input.render(&form)) }
            (review::acknowledgement(items))
            button.primary name="do" value="approve" { (if playbook.approvals > 0 { "Approve" } else { "Approve and publish" }) }
        }
        hr;
        form method="post" action=(visit.request.path()) {
            (fields) (form.field("reason", "Reason for rejecting").hint("The partner reads it.").required().text())
            button.danger name="do" value="reject" { "Reject" }
        }
    };
    let body = html! {
        (Header::new(&proposal.title).back("Approvals", &inbox).badge(ui::badge("Waiting", Tone::Info)).about(about))
        (form.errors())
        @if let Ok(answer) = &checked { (used_by::breaks(&answer.playbook.breaks)) }
        (review::warnings(visit, items, ""))
        div.columns {
            div {
                @if let Err(why) = &checked { (error_notice("The changes", why)) }
                (review::changes(visit, items))
                @if let Some(audience) = audience {
                    (ui::card("Audience", html! {
                        @if minimum > 0 { p.quiet { "This partner's offers have to reach at least " (minimum) " customers." } }
                        (audience)
                    }))
                }
            }
            @if visit.may(Right::Publish) { (ui::card("Decision", decision)) }
        }
    };
    Ok(visit.form_page(&proposal.title, MenuItem::Approvals, &body, &form))
}

async fn approve(
    visit: &Visit,
    form: &Form,
    id: &str,
    proposal: &Proposal,
    terms: &[Input],
) -> Result<Option<HttpResponse>, ApiError> {
    let mut edits = proposal.edits.clone();
    for item in edits.iter_mut().filter_map(|edit| edit.item.as_mut()) {
        terms.iter().for_each(|input| input.apply(form, item));
    }
    if !form.is_valid() {
        return Ok(None);
    }
    let mut name = format!("Partner proposal: {}", proposal.title).replace(char::is_control, " ");
    name.truncate(name.floor_char_boundary(SUMMARY_BYTES_MAX));
    let edit = DraftEdit { name: Some(name), edits, began_from: None };
    let draft: DraftAnswer = visit.api.post(&drafts::api_path(id, "/edits"), &edit).await?;
    let is_final = draft.approvals_missing == 0;
    visit
        .api
        .send(Method::POST, &drafts::api_path(id, if is_final { "/publish" } else { "/submit" }), &())
        .await?;
    Ok(Some(match is_final {
        true => visit.done(
            &format!("{CONSOLE_PREFIX}/approvals"),
            &format!("Approved and published: {}", proposal.title),
        ),
        false => {
            visit.done(&drafts::path(id), "Approved. It is published when somebody else approves it too.")
        }
    }))
}
