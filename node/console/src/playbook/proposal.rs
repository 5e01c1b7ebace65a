//! A partner's proposal, as a publisher reviews it. Approving makes a draft of it, which is published unless more people have to approve.

use super::inputs::Input;
use super::{active_playbook, change, drafts, offer_editor, partner, review};
use crate::api_client::ApiError;
use crate::audience::reach;
use crate::form::Form;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::ui::{self, Header, Tone};
use crate::used_by;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::html;
use node_api::campaign::ReachBody;
use node_api::draft::{DraftAnswer, DraftEdit};
use node_api::playbook_edit::{EditAction, EditAnswer, ItemEdit, PlaybookEdit};
use node_api::proposal::{PartnerOffersAnswer, ProposalState, ProposalsAnswer, RefusalBody};
use node_api::time::Time;
use node_api::url::encode;
use node_web::access::rights::Right;
use serde::Deserialize;

/// Identifies a proposal. Without `offer`, it is the partner's proposed files.
#[derive(Deserialize)]
pub(super) struct Target {
    partner: String,
    offer: Option<String>,
}

/// A proposal's path below both `/console/approvals/proposals` and `/v1/proposals`.
pub(super) fn subpath(partner: &str, offer: Option<&str>) -> String {
    encode(partner) + &offer.map(|id| format!("/offers/{}", encode(id))).unwrap_or_default()
}

/// The id of the draft that an approval creates.
pub(super) fn draft_id(partner: &str, proposed_at: Time) -> String {
    format!("proposal-{partner}-{}", proposed_at.0.ms())
}

struct Proposal {
    title: String,
    proposed_at: Time,
    edits: Vec<ItemEdit>,
}

/// Loads the proposal, if it is awaiting approval.
async fn load(context: &PageContext, target: &Target) -> Result<Option<Proposal>, ApiError> {
    context.require(Right::Draft)?;
    let Some(id) = &target.offer else {
        let proposals = context.api.get::<ProposalsAnswer>("/v1/proposals").await?.proposals;
        let pending = proposals.into_iter().find(|proposal| {
            *proposal.partner == *target.partner && proposal.state == ProposalState::Waiting
        });
        return Ok(pending.map(|proposal| Proposal {
            title: format!("All offers of {}", proposal.partner),
            proposed_at: proposal.at,
            edits: proposal.edits,
        }));
    };
    let response: PartnerOffersAnswer =
        context.api.get(&format!("/v1/proposals/{}/offers", encode(&target.partner))).await?;
    let pending =
        response.offers.into_iter().find(|offer| offer.id == *id && offer.state == ProposalState::Waiting);
    Ok(pending.and_then(|offer| {
        Some(Proposal {
            title: partner::title(&offer).to_owned(),
            proposed_at: offer.proposed_at?,
            edits: vec![offer.edit?],
        })
    }))
}

/// `GET /console/approvals/proposals/{partner}` and `…/offers/{offer}`
pub(super) async fn show(context: PageContext, target: web::Path<Target>) -> Result<HttpResponse, ApiError> {
    Box::pin(respond(&context, &target, Form::default())).await
}

/// `POST` to the same addresses.
pub(super) async fn decide(
    context: PageContext,
    target: web::Path<Target>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    context.require(Right::Publish)?;
    let form = context.read_form(payload).await?;
    Box::pin(respond(&context, &target, form)).await
}

async fn respond(context: &PageContext, target: &Target, mut form: Form) -> Result<HttpResponse, ApiError> {
    let inbox = MenuItem::Drafts.path();
    let Some(proposal) = load(context, target).await? else {
        let notice = "This proposal has already been decided or withdrawn.";
        return Ok(context.redirect_with_notice(&inbox, notice));
    };

    let playbook = active_playbook(context)?;
    let id = draft_id(&target.partner, proposal.proposed_at);
    let offer_edit = if target.offer.is_some() { proposal.edits.first() } else { None };
    let offer_item = offer_edit.and_then(|edit| edit.item.as_ref());
    let publisher_inputs =
        offer_item.map_or_else(Vec::new, |item| offer_editor::publisher_inputs(playbook, item));
    for input in &publisher_inputs {
        input.prefill(&mut form);
    }

    if form.has("do") && form.text("seen") != id {
        form.fail("", "The partner has changed this proposal. Review it again.");
    }
    let outcome = match form.text("do") {
        _ if !form.is_valid() => Ok(None),
        "reject" => {
            let path = format!("/v1/proposals/{}/refusal", subpath(&target.partner, target.offer.as_deref()));
            let refusal = RefusalBody { reason: form.text("reason").into() };
            let result = context.api.send(Method::POST, &path, &refusal).await;
            result.map(|()| Some(context.redirect_with_notice(&inbox, "The proposal was rejected.")))
        }
        "approve" => {
            if offer_edit.is_some_and(|edit| edit.action == EditAction::Create) {
                form.required(&format!("value.{}", playbook.kpi));
            }
            approve(context, &form, &id, &proposal, &publisher_inputs).await
        }
        _ => Ok(None),
    };
    match outcome {
        Ok(Some(response)) => return Ok(response),
        Err(error) if error.status.is_client_error() => form.add_api_error(&error, &[("reason", "reason")]),
        other => drop(other?),
    }

    let edit = PlaybookEdit { edits: proposal.edits.clone(), ..PlaybookEdit::default() };
    let check_result = context.api.post::<EditAnswer>("/v1/playbooks/edits/check", &edit).await;
    let items = check_result.as_ref().map_or(&[][..], |response| &response.items);
    let mut audience = None;
    if let Some(item) = offer_item {
        let request = ReachBody { segment: partner::combined_rule(item), ..reach::default_request(context) };
        audience = Some(reach::section(context, &request).await);
    }
    let minimum = playbook
        .partners
        .iter()
        .find(|partner| *partner.id == *target.partner)
        .map_or(0, |partner| partner.audience_min);

    let fields = html! { (context.form_fields()) input type="hidden" name="seen" value=(id); };
    let description = html! { "Proposed by the partner " bdi { (target.partner) } ", " (context.formatter.timestamp(proposal.proposed_at)) };
    let decision = html! {
        form method="post" action=(context.request.path()) {
            (fields)
            @if !publisher_inputs.is_empty() { p.quiet { "The partner does not see these settings." } }
            @for input in &publisher_inputs { (input.render(&form)) }
            (review::acknowledgement(items, &[]))
            button.primary name="do" value="approve" { (if playbook.approvals > 0 { "Approve" } else { "Approve and publish" }) }
        }
        hr;
        form method="post" action=(context.request.path()) {
            (fields) (form.field("reason", "Reason for rejecting").hint("The partner reads it.").required().text())
            button.danger name="do" value="reject" { "Reject" }
        }
    };

    let body = html! {
        (Header::new(&proposal.title).back("Drafts", &inbox).badge(ui::badge("Waiting for approval", Tone::Info)).description(description))
        (form.errors())
        @if let Ok(response) = &check_result { (used_by::breakage_warnings(&response.playbook.breaks)) }
        (review::warnings(context, items, ""))
        div.columns {
            div {
                @if let Err(error) = &check_result { (error_notice("The changes", error)) }
                (review::changes(context, items))
                @if let Some(audience) = audience {
                    (ui::card("Audience", html! {
                        @if minimum > 0 { p.quiet { "This partner's offers have to reach at least " (minimum) " customers." } }
                        (audience)
                    }))
                }
            }
            @if context.may(Right::Publish) { (ui::card("Decision", decision)) }
        }
    };
    Ok(context.form_page(&proposal.title, MenuItem::Drafts, &body, &form))
}

async fn approve(
    context: &PageContext,
    form: &Form,
    id: &str,
    proposal: &Proposal,
    publisher_inputs: &[Input],
) -> Result<Option<HttpResponse>, ApiError> {
    let mut edits = proposal.edits.clone();
    for item in edits.iter_mut().filter_map(|edit| edit.item.as_mut()) {
        publisher_inputs.iter().for_each(|input| input.apply(form, item));
    }
    if !form.is_valid() {
        return Ok(None);
    }
    let name = change::clean_summary(&format!("Partner proposal: {}", proposal.title));
    let edit = DraftEdit { name: Some(name), edits, began_from: None };
    let draft: DraftAnswer = context.api.post(&drafts::api_path(id, "/edits"), &edit).await?;
    let is_final = draft.approvals_missing == 0;
    context
        .api
        .send(Method::POST, &drafts::api_path(id, if is_final { "/publish" } else { "/submit" }), &())
        .await?;
    Ok(Some(if is_final {
        context.redirect_with_notice(
            &MenuItem::Drafts.path(),
            &format!("Approved and published: {}", proposal.title),
        )
    } else {
        context.redirect_with_notice(
            &drafts::path(id),
            "Approved. It is published when somebody else approves it too.",
        )
    }))
}
