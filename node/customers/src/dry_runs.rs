//! Dry runs: what a customer would get now and why, under the active playbook or a draft. Nothing is stored.
//!
//! With the active playbook, a dry run is a turn of the customer ([`engine::turn::decision_request`]). A draft exists only on this node,
//! so it is evaluated here on the last saved snapshot.

use crate::decisions::{decision_priority, normalised_names, with_titles};
use crate::history::explain_logged;
use actix_web::{HttpRequest, web};
use actors::serving::error::TurnError;
use bytes::Bytes;
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::Turn;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::StoredEntry;
use engine::turn::{Command, Reply};
use learning::active::{ActivePlaybook, PlaybookState};
use node_api::decision::DecisionAnswer;
use node_api::dry_run::LookQuestion;
use node_api::explanation::ExplanationAnswer;
use node_playbooks::PlaybookFiles;
use node_playbooks::Playbooks;
use node_playbooks::draft_hidden_tag_usage;
use node_runtime::call_error::CallError;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::require;
use node_web::customer::load_view;
use node_web::customer_rows::storage_key;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult, ReplyOrigin};
use node_web::request::{self, Body};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Limits concurrent dry runs of drafts: compiling a large one takes a second and about 20 MB.
const DRAFTS_MAX: usize = 4;
/// The retry delay suggested when no permit is free.
const RETRY_AFTER_MS: u64 = 1_000;

/// One permit for each dry run of a draft on this node.
pub(crate) struct DraftPermits(Semaphore);

impl Default for DraftPermits {
    fn default() -> Self {
        DraftPermits(Semaphore::new(DRAFTS_MAX))
    }
}

/// `POST /v1/customers/{id}/decisions` with `look: true`.
pub async fn dry_run(
    core: &Core,
    mask: &TagMask,
    customer: &CustomerId,
    request: DecisionRequest,
) -> ApiResult<DecisionAnswer> {
    let normalised = normalised_names(core, &request);
    let (origin, customer, preview) = dry_run_in_turn(core, customer, request).await?;
    let response = with_titles(
        core,
        mask.mask_decision(DecisionAnswer::new(&customer, &preview.decision)).into_dry_run(),
    );
    let response = DecisionAnswer { understood: normalised, ..response };
    Ok(reply::customer_json(origin, &response))
}

/// `POST /v1/customers/{id}/looks`: a dry run with the result for every offer, using the draft in the request if there is one.
///
/// # Errors
/// 404 `unknown_offer`, 422 `invalid_playbook` with all diagnostics, `not_built`, 429 `overloaded`, request, call and store errors, or a
/// rejected command.
pub async fn explain_dry_run(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<LookQuestion>,
) -> ApiResult<ExplanationAnswer> {
    let parse = |body: &Bytes| {
        let params: LookQuestion = request::parse_object(body)?;
        let bytes = params.files.iter().flatten().map(|file| file.text.len()).sum();
        Ok((params, bytes))
    };
    let params = body.read_playbook(&core, parse).await?;
    let decision_request = params.to_request()?;
    let offer = params.offer.map(|offer| offer.to_string());
    let mask = TagMask::from_request(&request, &core);
    let (origin, explanation) = match params.files {
        None => {
            let (origin, customer, preview) = dry_run_in_turn(&core, &customer, decision_request).await?;
            (origin, explain_logged(&core, mask, customer, preview, offer).await?)
        }
        Some(files) => {
            require(&caller, Right::Draft)?;
            let files = files.into_iter().map(|file| (file.name, file.text)).collect();
            dry_run_with_draft(&core, mask, &customer, decision_request, files, offer).await?
        }
    };
    let explanation = ExplanationAnswer { decision: explanation.decision.into_dry_run(), ..explanation };
    Ok(reply::customer_json(origin, &explanation))
}

/// Performs a dry run in the customer's turn. Also returns the resolved customer id.
pub async fn dry_run_in_turn(
    core: &Core,
    customer: &CustomerId,
    request: DecisionRequest,
) -> Result<(ReplyOrigin, CustomerId, LoggedDecision), Problem> {
    let priority = decision_priority(&request);
    let response = core.router.call(customer, Command::DryRun(Box::new(request)), priority).await?;
    let origin = (&response).into();
    Ok((origin, response.customer, into_preview(response.reply)?))
}

fn into_preview(reply: Reply) -> Result<LoggedDecision, Problem> {
    match reply {
        Reply::DryRun(preview) => Ok(*preview),
        other => Err(reply::into_problem(other)),
    }
}

/// Performs a dry run under a draft. Global caps are counted only for the active playbook, so none counts as exhausted here.
async fn dry_run_with_draft(
    core: &Core,
    mask: TagMask,
    requested_id: &CustomerId,
    request: DecisionRequest,
    files: PlaybookFiles,
    offer: Option<String>,
) -> Result<(ReplyOrigin, ExplanationAnswer), Problem> {
    let Ok(_permit) = core.state::<DraftPermits>().0.try_acquire() else {
        let overloaded = TurnError::Overloaded { queue: "drafts", retry_after_ms: RETRY_AFTER_MS };
        return Err(CallError::from(overloaded).into());
    };
    let compiled = core.state::<Playbooks>().check_with_catalogue(files).await?;
    let usage = draft_hidden_tag_usage(core, &mask, &compiled).await?;
    let draft = compiled.playbook;
    let (origin, view) = load_view(core, requested_id).await?;
    let link = view.links.iter().find(|link| link.alias == *requested_id);
    let line = request.line.clone().or_else(|| link?.pointer.line.clone());
    let request = DecisionRequest { line, ..request };
    let customer = view.customer;
    // The last turn was saved before the view was returned, so this snapshot is current.
    let stored = core.store.load(&storage_key(&customer)).await?;
    let now = (core.clock)();
    let current = core.node.playbook();
    let evaluate = move || {
        let snapshot = match stored {
            Some(stored) => Snapshot::check_entry(stored.snapshot)?,
            None => Snapshot::empty(),
        };
        let active = as_if_active(draft, current, now);
        let turn = Turn { before: snapshot.bytes(), ..Turn::new(&active, now, ClusterVersion::active()) };
        let command = Command::DryRun(Box::new(request));
        let mut entry = StoredEntry::open(&customer, &snapshot);
        if let StoredEntry::Customer(copy) = &mut entry {
            usage.withhold(copy, &active.playbook);
        }
        let (outcome, _) = entry.apply(&customer, &command, None, turn);
        let preview = into_preview(outcome.reply)?;
        let explanation = preview.explain(&customer, &active.playbook, &active.priors)?;
        ExplanationAnswer::new(&customer, &preview.request, &explanation, offer.as_deref())
            .map(|response| mask.mask_explanation(response, &active.playbook))
            .ok_or_else(|| Problem::not_found("unknown_offer", "the draft has no such offer"))
    };
    Ok((origin, core.blocking_pool.run(evaluate).await??))
}

/// Combines a draft with the current models, holds and running journeys, as activation would.
fn as_if_active(draft: Arc<Playbook>, current: Option<PlaybookState>, now: Timestamp) -> PlaybookState {
    let Some(current) = current else { return PlaybookState::new(draft, now) };
    let learning_since = current.learning_since;
    let scratch = ActivePlaybook::new(current);
    scratch.switch(PlaybookState::new(draft, learning_since));
    scratch.current()
}
