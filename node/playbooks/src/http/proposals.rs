//! Routes for partners' proposals and audience estimates. They never reveal individual customers.

use super::partner_offers;
use crate::files::edits::items_in_matching_files;
use crate::publishing::partner_view::{PartnerView, words};
use crate::publishing::proposals::{PROPOSAL_BYTES_MAX, Proposal};
use crate::{PlaybookFiles, Playbooks};
use actix_web::web;
use engine::profile::segment::is_member;
use node_api::estimate::two_digits;
use node_api::limits;
use node_api::playbook::MistakeAnswer;
use node_api::playbook_edit::ItemEdit;
use node_api::proposal::{
    AudienceAnswer, AudienceQuery, ProposalAnswer, ProposalBody, ProposalState, ProposalsAnswer,
    ProposedFile, RefusalBody,
};
use node_api::time::Time;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter, sample};
use playbook::{Partner, Playbook, Rule};
use std::sync::Arc;
use std::time::Duration;

path_parameter!(PartnerPath, "partner", "the partner's name");

/// Smaller counts are suppressed regardless of the playbook, since they could identify individuals.
const AUDIENCE_MIN: u64 = 100;
/// How long an audience count samples customers. The rest is extrapolated.
const SAMPLE_DURATION: Duration = Duration::from_millis(1_500);

/// `PUT /v1/proposals/{partner}`
///
/// # Errors
/// 403 `forbidden` for another partner, 404 `unknown_partner`, 413 `body_too_large`, 422 `invalid_playbook` with all diagnostics, and
/// request and store errors.
pub async fn put(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
    body: Body<ProposalBody>,
) -> ApiResult<ProposalAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let view = partner_view(&partner_id?.0, &playbook, &caller)?;
    let body = body.read_with_files(&core).await?;
    let files: Vec<(String, String)> = body.files.into_iter().map(|file| (file.name, file.text)).collect();
    let bytes: usize = files.iter().map(|(name, text)| name.len() + text.len()).sum();
    if bytes > PROPOSAL_BYTES_MAX {
        let detail = format!("the proposal has {bytes} bytes; the limit is {PROPOSAL_BYTES_MAX}");
        return Err(Problem::too_large("body_too_large", detail));
    }
    let input: String = files.iter().flat_map(|(_, text)| [text, "\n"]).collect();
    let proposed = core.state::<Playbooks>().propose(&view.partner.id, files, &playbook).await;
    let (proposal, valid) = proposed.map_err(Problem::from).map_err(|problem| {
        let diagnostics = view.redact_all(problem.to_document().mistakes, &input);
        problem.with_diagnostics(diagnostics)
    })?;
    let warnings =
        view.redact_all(valid.warnings.iter().map(MistakeAnswer::from_diagnostic).collect(), &input);
    Ok(reply::json(&ProposalAnswer { warnings, ..to_response(view.partner, proposal, false) }))
}

/// `DELETE /v1/proposals/{partner}`
///
/// # Errors
/// 403 `forbidden` for another partner, 404 `unknown_partner`, and store errors.
pub async fn withdraw(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
) -> ApiResult<ProposalsAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let partner = partner_view(&partner_id?.0, &playbook, &caller)?.partner;
    core.state::<Playbooks>().proposal_document(&partner.id).delete().await?;
    list(core, caller).await
}

/// The edits that replace a partner's offers with those of its files.
async fn edits(core: &Core, view: PartnerView<'_>, files: PlaybookFiles) -> Result<Vec<ItemEdit>, Problem> {
    let proposed = core.blocking_pool.run(move || items_in_matching_files(&files, "offers", "")).await?;
    let partner_offers =
        view.playbook.offers.iter().filter(|offer| *offer.owner == *view.owner() && view.owns(&offer.id));
    let removed = partner_offers.filter(|offer| !proposed.contains_key(&*offer.id));
    let mut edits = Vec::from_iter(removed.map(|offer| ItemEdit::remove("offers", &offer.id)));
    edits.extend(proposed.into_iter().map(|(id, item)| {
        if view.owns(&id) {
            ItemEdit::replace("offers", &id, item)
        } else {
            ItemEdit::create("offers", &id, item)
        }
    }));
    Ok(edits)
}

/// `GET /v1/proposals`
pub async fn list(core: web::Data<Core>, caller: Caller) -> ApiResult<ProposalsAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let playbooks = core.state::<Playbooks>();
    let mut proposals = Vec::new();
    let mut offers = Vec::new();
    for partner in playbook.partners.iter().filter(|partner| caller.may_act_for(&partner.id)) {
        let view = PartnerView { playbook: &playbook, partner };
        if let Some((proposal, is_published)) = playbooks.proposal(&partner.id, &playbook).await? {
            let edits = if caller.has_right(Right::SeePlaybooks)
                && !is_published
                && proposal.rejection_reason.is_none()
            {
                edits(&core, view, proposal.files.clone()).await?
            } else {
                Vec::new()
            };
            proposals.push(ProposalAnswer { edits, ..to_response(partner, proposal, is_published) });
        }
        let offer_proposals = playbooks.offer_proposals(&partner.id).await?;
        offers.extend(
            offer_proposals
                .iter()
                .map(|(id, proposal)| partner_offers::to_response(view, id, None, Some(proposal))),
        );
    }
    Ok(reply::json(&ProposalsAnswer { proposals, offers }))
}

/// `POST /v1/proposals/{partner}/refusal`
pub async fn refuse(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
    body: Body<RefusalBody>,
) -> ApiResult<ProposalAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let partner = partner_view(&partner_id?.0, &playbook, &caller)?.partner;
    let body = body.read(&core).await?;
    limits::check_name("reason", &body.reason, 256)?;
    core.state::<Playbooks>().refuse_proposal(&partner.id, &body.reason).await?;
    match core.state::<Playbooks>().proposal(&partner.id, &playbook).await? {
        Some((proposal, is_published)) => Ok(reply::json(&to_response(partner, proposal, is_published))),
        None => Err(Problem::not_found("unknown_proposal", format!("{} proposes nothing", partner.id))),
    }
}

/// `GET /v1/proposals/{partner}/audience?match=RULE`
///
/// # Errors
/// 403 `forbidden` for another partner or a tag that it may not read, 404 `unknown_partner`, 422 `bad_segment`, and store errors.
pub async fn audience(
    core: web::Data<Core>,
    query: web::Query<AudienceQuery>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
) -> ApiResult<AudienceAnswer> {
    let active = core.node.require_playbook()?;
    let view = partner_view(&partner_id?.0, &active.playbook, &caller)?;
    let partner = view.partner;
    let input_words = words(&query.matches).collect();
    let bad_segment = |(message, fix)| Problem::invalid("bad_segment", format!("segment: {message}; {fix}"));
    let rule = Rule::compile(&query.matches, &active.playbook.scope()).map_err(|errors| {
        let (mut message, mut fix) =
            errors.into_iter().next().map(|error| (error.message, error.fix)).unwrap_or_default();
        view.redact(&mut message, &mut fix, None, &input_words);
        bad_segment((message, fix))
    })?;
    if let Some(tag) = rule.reads_tags().find(|tag| !partner.tags.contains(tag)) {
        // An audience may read tags that the rule does not name.
        let visible_tag =
            active.playbook.tags.get(&tag).filter(|tag| !tag.private && input_words.contains(&*tag.id));
        let tag = visible_tag.ok_or_else(|| bad_segment(view.unreadable_tag()))?;
        let detail = format!("partner {} may not read tag {}", partner.id, tag.id);
        return Err(Problem::forbidden("forbidden", detail));
    }
    if rule.reads_responses() {
        let detail = format!("partner {} may not read responses", partner.id);
        return Err(Problem::forbidden("forbidden", detail));
    }
    let state = (0_u64, rule, Arc::clone(&active.playbook));
    let sample = sample::fold_for(
        &core,
        SAMPLE_DURATION,
        &active.playbook,
        state,
        |state, customer, now| state.0 += u64::from(is_member(&state.1, customer, &state.2, &"".into(), now)),
        |_| false,
    );
    let ((matched, ..), share) = sample.await?;
    let sampled_share = share.unwrap_or(1.0);
    let minimum = partner.audience_min.max(AUDIENCE_MIN);
    // Rounded, so that comparing two rules does not reveal one customer.
    let customers = two_digits(matched as f64 / sampled_share.max(f64::EPSILON), f64::floor);
    // Too few matches give an unreliable estimate.
    let is_disclosed = matched >= AUDIENCE_MIN && customers >= minimum;
    Ok(reply::json(&AudienceAnswer {
        customers: is_disclosed.then_some(customers),
        smallest: minimum,
        looked_at: sampled_share,
    }))
}

/// The view of the playbook for the partner in the path, if the caller may act for it.
pub(super) fn partner_view<'p>(
    id: &str,
    playbook: &'p Playbook,
    caller: &Caller,
) -> Result<PartnerView<'p>, Problem> {
    if !caller.may_act_for(id) {
        let detail = format!("this token's role is {}, and not partner:{id}", caller.role());
        return Err(Problem::forbidden("forbidden", detail));
    }
    let Some(partner) = playbook.partners.iter().find(|partner| *partner.id == *id) else {
        let detail = format!("the active playbook has no partner {id} under partners");
        return Err(Problem::not_found("unknown_partner", detail));
    };
    Ok(PartnerView { playbook, partner })
}

fn to_response(partner: &Partner, proposal: Proposal, is_published: bool) -> ProposalAnswer {
    let state = match (&proposal.rejection_reason, is_published) {
        (_, true) => ProposalState::InForce,
        (Some(_), false) => ProposalState::Refused,
        (None, false) => ProposalState::Waiting,
    };
    ProposalAnswer {
        partner: partner.id.clone(),
        at: Time(proposal.at),
        state,
        reason: proposal.rejection_reason,
        offers: proposal.offers,
        files: proposal.files.into_iter().map(|(name, text)| ProposedFile { name, text }).collect(),
        warnings: Vec::new(),
        edits: Vec::new(),
    }
}
