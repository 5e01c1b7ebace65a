//! Routes that list, propose, withdraw and reject a partner's individual offers. A publisher approves an offer by publishing its edit in a
//! draft.

use super::proposals::{PartnerPath, partner_view};
use crate::Playbooks;
use crate::files::edits::items_in_matching_files;
use crate::publishing::partner_view::PartnerView;
use crate::publishing::proposals::{OfferProposal, PROPOSAL_BYTES_MAX};
use crate::versions::active_files::{active_id, load_files, try_edits};
use actix_web::web;
use node_api::limits::check_name;
use node_api::playbook::MistakeAnswer;
use node_api::playbook_edit::ItemEdit;
use node_api::proposal::{OfferProposalBody, PartnerOffer, PartnerOffersAnswer, ProposalState, RefusalBody};
use node_api::time::Time;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

path_parameter!(OfferPath, "offer", "the offer's id");

/// Maximum open proposals per partner.
const PROPOSALS_MAX: usize = 50;

/// `GET /v1/proposals/{partner}/offers`
pub async fn list(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
) -> ApiResult<PartnerOffersAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let view = partner_view(&partner_id?.0, &playbook, &caller)?;
    let proposals = core.state::<Playbooks>().offer_proposals(&view.partner.id).await?;
    let published = published_offers(&core, view).await?;
    let ids: BTreeSet<&String> = published.keys().chain(proposals.keys()).collect();
    let offer = |id: &String| {
        let published_item = published.get(id);
        let proposal = proposals.get(id);
        let edit = proposal
            .filter(|_| caller.has_right(Right::SeePlaybooks))
            .map(|proposal| to_edit(view, id, published_item, &proposal.item));
        PartnerOffer { edit, ..to_response(view, id, published_item, proposal) }
    };
    Ok(reply::json(&PartnerOffersAnswer { offers: ids.into_iter().map(offer).collect() }))
}

/// `PUT /v1/proposals/{partner}/offers/{offer}`
pub async fn put(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
    offer: Result<OfferPath, Problem>,
    body: Body<OfferProposalBody>,
) -> ApiResult<PartnerOffer> {
    let playbook = core.node.require_playbook()?.playbook;
    let view = partner_view(&partner_id?.0, &playbook, &caller)?;
    let id = offer?.0;
    let body = body.read(&core).await?;
    let item =
        body.item.ok_or_else(|| Problem::bad_request("bad_request", "item is missing; send the offer"))?;
    if playbook.offer(&id).is_some() && !view.owns(&id) {
        return Err(Problem::conflict("item_exists", "this id is taken; choose another one"));
    }
    let keys = view.keys(&id);
    if item.as_object().is_some_and(|item| item.keys().any(|key| !keys.contains(&key.as_str()))) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("item may only have the keys {}", keys.join(", ")),
        ));
    }
    let published = published_offers(&core, view).await?.remove(&id);
    let diagnostics = match Box::pin(try_edits(&core, &[to_edit(view, &id, published.as_ref(), &item)])).await
    {
        Ok(accepted)
            if keys.contains(&"rules")
                && accepted.playbook.offer(&id).is_some_and(|offer| view.has_private_rules(offer)) =>
        {
            let (message, fix) = view.unreadable_tag();
            vec![MistakeAnswer::from_diagnostic(&playbook::Diagnostic { message, fix, ..Default::default() })]
        }
        Ok(_) => Vec::new(),
        Err(problem) if problem.code() == "invalid_playbook" => problem.to_document().mistakes,
        Err(problem) => return Err(problem),
    };
    if !diagnostics.is_empty() {
        // Hide file names and lines, which belong to the operator.
        let errors = diagnostics.into_iter().filter(|diagnostic| &*diagnostic.severity == "error");
        let errors = errors
            .map(|diagnostic| MistakeAnswer { file: "item".to_owned(), line: 1, ..diagnostic })
            .collect();
        let problem = Problem::invalid("invalid_playbook", "the offer has errors");
        return Err(problem.with_diagnostics(view.redact_all(errors, &format!("{id} {item}"))));
    }
    let proposal = OfferProposal { at: (core.clock)(), item, rejection_reason: None };
    let insert = |proposals: &mut BTreeMap<String, OfferProposal>| {
        proposals.insert(id.clone(), proposal.clone());
        let bytes: usize = proposals.values().map(|proposal| proposal.item.to_string().len()).sum();
        if proposals.len() > PROPOSALS_MAX || bytes > PROPOSAL_BYTES_MAX {
            let detail =
                format!("a partner may have {PROPOSALS_MAX} proposals of 1 MiB in all; withdraw one");
            return Err(Problem::bad_request("bad_request", detail));
        }
        Ok(())
    };
    core.state::<Playbooks>().offer_proposals_document(&view.partner.id).try_update(insert).await?;
    Ok(reply::json(&to_response(view, &id, published.as_ref(), Some(&proposal))))
}

/// `DELETE /v1/proposals/{partner}/offers/{offer}`
pub async fn withdraw(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
    offer: Result<OfferPath, Problem>,
) -> ApiResult<PartnerOffersAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let view = partner_view(&partner_id?.0, &playbook, &caller)?;
    let id = offer?.0;
    core.state::<Playbooks>()
        .offer_proposals_document(&view.partner.id)
        .update(|proposals| proposals.remove(&id))
        .await?;
    list(core, caller, Ok(PartnerPath(view.partner.id.to_string()))).await
}

/// `POST /v1/proposals/{partner}/offers/{offer}/refusal`
pub async fn refuse(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
    offer: Result<OfferPath, Problem>,
    body: Body<RefusalBody>,
) -> ApiResult<PartnerOffersAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let view = partner_view(&partner_id?.0, &playbook, &caller)?;
    let id = offer?.0;
    let RefusalBody { reason } = body.read(&core).await?;
    check_name("reason", &reason, 256)?;
    let document = core.state::<Playbooks>().offer_proposals_document(&view.partner.id);
    let refused = document
        .update(|proposals| {
            proposals.get_mut(&id).map(|proposal| proposal.rejection_reason = Some(reason.clone()))
        })
        .await?;
    refused
        .ok_or_else(|| Problem::not_found("unknown_proposal", "the partner does not propose this offer"))?;
    list(core, caller, Ok(PartnerPath(view.partner.id.to_string()))).await
}

/// The partner's offers in the active playbook's files.
pub(super) async fn published_offers(
    core: &Core,
    view: PartnerView<'_>,
) -> Result<BTreeMap<String, Json>, Problem> {
    let files = load_files(core, &active_id(core).unwrap_or_default()).await?;
    let name = view.partner.id.clone();
    let mut offers = core.blocking_pool.run(move || items_in_matching_files(&files, "offers", &name)).await?;
    offers.retain(|id, _| view.owns(id));
    Ok(offers)
}

fn to_edit(view: PartnerView<'_>, id: &str, published: Option<&Json>, proposed: &Json) -> ItemEdit {
    let edit = if published.is_some() { ItemEdit::replace } else { ItemEdit::create };
    edit("offers", id, view.merge(id, published, proposed))
}

pub(super) fn to_response(
    view: PartnerView<'_>,
    id: &str,
    published: Option<&Json>,
    proposal: Option<&OfferProposal>,
) -> PartnerOffer {
    let keys = view.keys(id);
    let full_item = proposal.map(|proposal| &proposal.item).or(published);
    PartnerOffer {
        partner: view.partner.id.clone(),
        id: id.to_owned(),
        item: keys.iter().filter_map(|key| Some((*key, full_item?.get(key)?.clone()))).collect(),
        is_published: view.owns(id),
        has_locked_rules: !keys.contains(&"rules"),
        state: match proposal {
            Some(OfferProposal { rejection_reason: Some(_), .. }) => ProposalState::Refused,
            Some(_) => ProposalState::Waiting,
            None => ProposalState::InForce,
        },
        proposed_at: proposal.map(|proposal| Time(proposal.at)),
        reason: proposal.and_then(|proposal| proposal.rejection_reason.clone()),
        edit: None,
    }
}
