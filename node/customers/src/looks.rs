//! Dry runs: what a customer would get now and why, under the active playbook or a draft. Nothing is stored.
//!
//! With the active playbook, a dry run is a turn of the customer ([`engine::command::dry_run`]). A draft exists only on this node,
//! so it is evaluated here on the last saved snapshot.

use crate::decisions::{normalised_names, with_titles};
use crate::history::explain_logged;
use actix_web::{HttpRequest, web};
use actors::serving::error::TurnError;
use bytes::Bytes;
use engine::command::entry::StoredEntry;
use engine::command::outcome::Turn;
use engine::command::{Command, Reply};
use engine::customer::snapshot::Snapshot;
use engine::decision::log::LoggedDecision;
use learning::active::{ActivePlaybook, PlaybookState};
use node_api::decision::DecisionAnswer;
use node_api::explanation::ExplanationAnswer;
use node_api::look::LookQuestion;
use node_playbooks::PlaybookFiles;
use node_playbooks::Playbooks;
use node_playbooks::draft_use;
use node_runtime::call_error::CallError;
use node_runtime::routing::Priority;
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
use playbook::{Playbook, Timestamp};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Drafts looked at side by side: a large one takes a second to compile, and some 20 MB.
static DRAFTS: Semaphore = Semaphore::const_new(4);
/// When a caller who found no place is asked to come back.
const RETRY_AFTER_MS: u64 = 1_000;

/// `POST /v1/customers/{id}/decisions` with `look: true`.
///
/// # Errors
/// Those of the call, and a refusal of the customer's.
pub async fn look(
    core: &Core,
    mask: &TagMask,
    customer: &CustomerId,
    question: DecisionRequest,
) -> ApiResult<DecisionAnswer> {
    let understood = normalised_names(core, &question);
    let (origin, customer, looked) = look_in_turn(core, customer, question).await?;
    let answer =
        with_titles(core, mask.mask_decision(DecisionAnswer::of(&customer, &looked.decision)).into_look());
    let answer = DecisionAnswer { understood, ..answer };
    Ok(reply::customer_json(origin, &answer))
}

/// `POST /v1/customers/{id}/looks`: with what became of every offer, and by a draft where one is sent along.
///
/// # Errors
/// 404 `unknown_offer`, 422 `invalid_playbook` with every mistake, `not_built`, 429 `overloaded`, those of the request, the
/// call and the store, and a refusal of the customer's.
pub async fn look_and_explain(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<LookQuestion>,
) -> ApiResult<ExplanationAnswer> {
    let read = |body: &Bytes| {
        let asked: LookQuestion = request::parse_object(body)?;
        let bytes = asked.files.iter().flatten().map(|file| file.text.len()).sum();
        Ok((asked, bytes))
    };
    let asked = body.read_playbook(&core, read).await?;
    let question = asked.to_request()?;
    let offer = asked.offer.map(|offer| offer.to_string());
    let mask = TagMask::from_request(&request, &core);
    let (origin, explained) = match asked.files {
        None => {
            let (origin, customer, looked) = look_in_turn(&core, &customer, question).await?;
            (origin, explain_logged(&core, mask, customer, looked, offer).await?)
        }
        Some(files) => {
            require(&caller, Right::Draft)?;
            let files = files.into_iter().map(|file| (file.name, file.text)).collect();
            look_by_draft(&core, mask, &customer, question, files, offer).await?
        }
    };
    let explained = ExplanationAnswer { decision: explained.decision.into_look(), ..explained };
    Ok(reply::customer_json(origin, &explained))
}

/// What the customer's own turn would decide, and the customer's id.
pub async fn look_in_turn(
    core: &Core,
    customer: &CustomerId,
    question: DecisionRequest,
) -> Result<(ReplyOrigin, CustomerId, LoggedDecision), Problem> {
    let command = Command::DryRun(Box::new(question));
    let answer = core.router.call(customer, command, Priority::Decision).await?;
    let origin = (&answer).into();
    Ok((origin, answer.customer, looked(answer.reply)?))
}

fn looked(reply: Reply) -> Result<LoggedDecision, Problem> {
    match reply {
        Reply::DryRun(looked) => Ok(*looked),
        other => Err(reply::into_problem(other)),
    }
}

/// Totals over all customers are counted for the active playbook alone: a draft is looked at as if none had run out.
async fn look_by_draft(
    core: &Core,
    mask: TagMask,
    asked: &CustomerId,
    question: DecisionRequest,
    files: PlaybookFiles,
    offer: Option<String>,
) -> Result<(ReplyOrigin, ExplanationAnswer), Problem> {
    let Ok(_place) = DRAFTS.try_acquire() else {
        let overloaded = TurnError::Overloaded { queue: "drafts", retry_after_ms: RETRY_AFTER_MS };
        return Err(CallError::from(overloaded).into());
    };
    let accepted = core.state::<Playbooks>().try_out(files).await?;
    let (used, draft) = (draft_use(core, &mask, &accepted).await?, accepted.playbook);
    let (origin, view) = load_view(core, asked).await?;
    let link = view.links.iter().find(|link| link.alias == *asked);
    let line = question.line.clone().or_else(|| link?.pointer.line.clone());
    let question = DecisionRequest { line, ..question };
    let customer = view.customer;
    // Its last turn was saved before its view was given out.
    let stored = core.store.load(&storage_key(&customer)).await?;
    let now = (core.clock)();
    let in_force = core.node.playbook();
    let look = move || {
        let snapshot = match stored {
            Some(stored) => Snapshot::check_entry(stored.snapshot)?,
            None => Snapshot::empty(),
        };
        let active = as_if_active(draft, in_force, now);
        let turn = Turn { active: &active, now, before: snapshot.bytes(), units_left: &[], addresses: None };
        let command = Command::DryRun(Box::new(question));
        let mut entry = StoredEntry::open(&customer, &snapshot);
        if let StoredEntry::Customer(copy) = &mut entry {
            used.withhold(copy, &active.playbook);
        }
        let (outcome, _) = entry.apply(&customer, &command, None, turn);
        let looked = looked(outcome.reply)?;
        let explanation = looked.explain(&customer, &active.playbook, &active.priors)?;
        ExplanationAnswer::of(&customer, &looked.request, &explanation, offer.as_deref())
            .map(|answer| mask.mask_explanation(answer, &active.playbook))
            .ok_or_else(|| Problem::not_found("unknown_offer", "the draft has no such offer"))
    };
    Ok((origin, core.blocking_pool.run(look).await??))
}

/// Combines a draft with the current models, holds and running journeys, as activation would.
fn as_if_active(draft: Arc<Playbook>, in_force: Option<PlaybookState>, now: Timestamp) -> PlaybookState {
    let Some(in_force) = in_force else { return PlaybookState::new(draft, now) };
    let learning_since = in_force.learning_since;
    let trial = ActivePlaybook::new(in_force);
    trial.switch(PlaybookState::new(draft, learning_since));
    trial.current()
}
