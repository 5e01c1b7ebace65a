//! What partners propose, and how many customers they could reach: never who.

use super::partner_offers;
use crate::edits::items_in_matching_files;
use crate::partner_view::{PartnerView, words};
use crate::proposals::{PROPOSAL_BYTES_MAX, Proposal};
use crate::{PlaybookFiles, Playbooks};
use actix_web::web;
use engine::decision::segment::is_member;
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
/// How long a count looks; what it has not seen it estimates.
const PATIENCE: Duration = Duration::from_millis(1_500);

/// `PUT /v1/proposals/{partner}`
///
/// # Errors
/// 403 `forbidden` for another partner, 404 `unknown_partner`, 413 `body_too_large`, 422 `invalid_playbook` with every mistake, those of
/// the request and the store.
pub async fn put(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
    body: Body<ProposalBody>,
) -> ApiResult<ProposalAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let view = view(&partner_id?.0, &playbook, &caller)?;
    let body = body.read_with_files(&core).await?;
    let files: Vec<(String, String)> = body.files.into_iter().map(|file| (file.name, file.text)).collect();
    let bytes: usize = files.iter().map(|(name, text)| name.len() + text.len()).sum();
    if bytes > PROPOSAL_BYTES_MAX {
        let detail = format!("the proposal has {bytes} bytes; the limit is {PROPOSAL_BYTES_MAX}");
        return Err(Problem::too_large("body_too_large", detail));
    }
    let written: String = files.iter().flat_map(|(_, text)| [text, "\n"]).collect();
    let proposed = core.state::<Playbooks>().propose(&view.partner.id, files, &playbook).await;
    let (proposal, sound) = proposed.map_err(Problem::from).map_err(|problem| {
        let mistakes = view.redact_all(problem.to_document().mistakes, &written);
        problem.with_diagnostics(mistakes)
    })?;
    let warnings =
        view.redact_all(sound.warnings.iter().map(MistakeAnswer::from_diagnostic).collect(), &written);
    Ok(reply::json(&ProposalAnswer { warnings, ..answer(view.partner, proposal, false) }))
}

/// `DELETE /v1/proposals/{partner}`
///
/// # Errors
/// 403 `forbidden` for another partner, 404 `unknown_partner`, those of the store.
pub async fn withdraw(
    core: web::Data<Core>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
) -> ApiResult<ProposalsAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let partner = partner(&partner_id?.0, &playbook, &caller)?;
    core.state::<Playbooks>().proposal_document(&partner.id).delete().await?;
    list(core, caller).await
}

/// The edits that replace a partner's offers with those of its files.
async fn edits(core: &Core, view: PartnerView<'_>, files: PlaybookFiles) -> Result<Vec<ItemEdit>, Problem> {
    let proposed = core.blocking_pool.run(move || items_in_matching_files(&files, "offers", "")).await?;
    let own = view.playbook.offers.iter().filter(|it| *it.owner == *view.owner() && view.owns(&it.id));
    let gone = own.filter(|offer| !proposed.contains_key(&*offer.id));
    let mut edits = Vec::from_iter(gone.map(|offer| ItemEdit::remove("offers", &offer.id)));
    edits.extend(proposed.into_iter().map(|(id, item)| match view.owns(&id) {
        true => ItemEdit::replace("offers", &id, item),
        false => ItemEdit::create("offers", &id, item),
    }));
    Ok(edits)
}

/// `GET /v1/proposals`
pub async fn list(core: web::Data<Core>, caller: Caller) -> ApiResult<ProposalsAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let (playbooks, mut proposals, mut offers) = (core.state::<Playbooks>(), Vec::new(), Vec::new());
    for partner in playbook.partners.iter().filter(|partner| caller.may_act_for(&partner.id)) {
        let view = PartnerView { playbook: &playbook, partner };
        if let Some((proposal, is_published)) = playbooks.proposal(&partner.id, &playbook).await? {
            let edits =
                match caller.has_right(Right::SeePlaybooks) && !is_published && proposal.refused.is_none() {
                    true => edits(&core, view, proposal.files.clone()).await?,
                    false => Vec::new(),
                };
            proposals.push(ProposalAnswer { edits, ..answer(partner, proposal, is_published) });
        }
        let single = playbooks.offer_proposals(&partner.id).await?;
        offers.extend(single.iter().map(|(id, one)| partner_offers::to_response(view, id, None, Some(one))));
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
    let partner = partner(&partner_id?.0, &playbook, &caller)?;
    let body = body.read(&core).await?;
    limits::check_name("reason", &body.reason, 256)?;
    core.state::<Playbooks>().refuse_proposal(&partner.id, &body.reason).await?;
    match core.state::<Playbooks>().proposal(&partner.id, &playbook).await? {
        Some((proposal, is_published)) => Ok(reply::json(&answer(partner, proposal, is_published))),
        None => Err(Problem::not_found("unknown_proposal", format!("{} proposes nothing", partner.id))),
    }
}

/// `GET /v1/proposals/{partner}/audience?match=RULE`
///
/// # Errors
/// 403 `forbidden` for another partner or a tag that it may not read, 404 `unknown_partner`, 422 `bad_segment`; those of the store.
pub async fn audience(
    core: web::Data<Core>,
    query: web::Query<AudienceQuery>,
    caller: Caller,
    partner_id: Result<PartnerPath, Problem>,
) -> ApiResult<AudienceAnswer> {
    let active = core.node.require_playbook()?;
    let view = view(&partner_id?.0, &active.playbook, &caller)?;
    let (partner, written) = (view.partner, words(&query.matches).collect());
    let unreadable = |(what, fix)| Problem::invalid("bad_segment", format!("segment: {what}; {fix}"));
    let rule = Rule::compile(&query.matches, &active.playbook.scope()).map_err(|faults| {
        let (mut what, mut fix) =
            faults.into_iter().next().map(|it| (it.message, it.fix)).unwrap_or_default();
        view.redact(&mut what, &mut fix, &written);
        unreadable((what, fix))
    })?;
    if let Some(tag) = rule.reads_tags().find(|tag| !partner.tags.contains(tag)) {
        // An audience may read tags that the rule does not name.
        let named = active.playbook.tags.get(&tag).filter(|tag| !tag.private && written.contains(&*tag.id));
        let tag = named.ok_or_else(|| unreadable(view.unreadable_tag()))?;
        let detail = format!("partner {} may not read tag {}", partner.id, tag.id);
        return Err(Problem::forbidden("forbidden", detail));
    }
    if rule.reads_responses() {
        let detail = format!("partner {} may not read responses", partner.id);
        return Err(Problem::forbidden("forbidden", detail));
    }
    let counted = (0_u64, rule, Arc::clone(&active.playbook));
    let sample = sample::fold_for(&core, PATIENCE, &active.playbook, counted, |counted, customer, now| {
        counted.0 += u64::from(is_member(&counted.1, customer, &counted.2, &"".into(), now));
    });
    let ((matched, ..), share) = sample.await?;
    let looked_at = share.unwrap_or(1.0);
    let smallest = partner.audience_min.max(AUDIENCE_MIN);
    let customers = in_two_digits(matched as f64 / looked_at.max(f64::EPSILON));
    // Few that were seen say little of all.
    let is_told = matched >= AUDIENCE_MIN && customers >= smallest;
    Ok(reply::json(&AudienceAnswer { customers: is_told.then_some(customers), smallest, looked_at }))
}

/// The playbook as the partner in the path may know it.
pub(super) fn view<'p>(
    id: &str,
    playbook: &'p Playbook,
    caller: &Caller,
) -> Result<PartnerView<'p>, Problem> {
    Ok(PartnerView { playbook, partner: partner(id, playbook, caller)? })
}

/// The partner in the path, for whom the caller may speak.
fn partner<'p>(id: &str, playbook: &'p Playbook, caller: &Caller) -> Result<&'p Partner, Problem> {
    if !caller.may_act_for(id) {
        let detail = format!("this token's role is {}, and not partner:{id}", caller.role());
        return Err(Problem::forbidden("forbidden", detail));
    }
    playbook.partners.iter().find(|partner| *partner.id == *id).ok_or_else(|| {
        Problem::not_found(
            "unknown_partner",
            format!("the active playbook has no partner {id} under partners"),
        )
    })
}

fn answer(partner: &Partner, proposal: Proposal, is_published: bool) -> ProposalAnswer {
    let state = match (&proposal.refused, is_published) {
        (_, true) => ProposalState::InForce,
        (Some(_), false) => ProposalState::Refused,
        (None, false) => ProposalState::Waiting,
    };
    ProposalAnswer {
        partner: partner.id.clone(),
        at: Time(proposal.at),
        state,
        reason: proposal.refused,
        offers: proposal.offers,
        files: proposal.files.into_iter().map(|(name, text)| ProposedFile { name, text }).collect(),
        warnings: Vec::new(),
        edits: Vec::new(),
    }
}

/// Rounds to two significant digits, so that comparing two rules does not reveal one customer.
fn in_two_digits(count: f64) -> u64 {
    let unit = 10_f64.powi((count.max(1.0).log10().floor() as i32 - 1).max(0));
    ((count / unit).floor() * unit) as u64
}

#[cfg(test)]
mod tests {
    use super::in_two_digits;

    #[test]
    fn counts_are_rounded_to_two_digits() {
        let told = [0.0, 9.0, 99.0, 100.0, 129.9, 1_999.0, 123_456.0].map(in_two_digits);
        assert_eq!(told, [0, 9, 99, 100, 120, 1_900, 120_000]);
    }
}
