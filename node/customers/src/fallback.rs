//! `fallback: true`: answers from node-local data when a decision misses its deadline.
//!
//! The turn gets most of the deadline, the fallback the rest. If a late turn reserves a contact, the reservation is released,
//! unless the caller can still fetch the decision by its `request_id`. For the content of a fallback, see
//! [`engine::decision::fallback`].

use crate::decisions::{DecisionReply, normalised_names, request_decision, with_titles};
use crate::metrics;
use actix_web::http::StatusCode;
use actix_web::{rt, web};
use engine::command::Command;
use engine::command::dry_run::DRY_RUN_ID_PREFIX;
use engine::command::respond::Response;
use engine::decision::fallback::FALLBACK_ID_PREFIX;
use node_api::decision::DecisionAnswer;
use node_runtime::routing::{Priority, TRACEPARENT};
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::response::ResponseKind;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use tracing::debug;

/// Kept of the deadline for the fallback: a quarter, and 250 ms at most, in which any store that is well reads a customer.
const KEPT_SHARE: u32 = 4;
const KEPT_MAX: Duration = Duration::from_millis(250);

/// Has the customer's turn taken, and answers without it when it can't be taken in time.
///
/// # Errors
/// Those of a question that no time would help: it is wrong, the customer can't be read, or there is no playbook.
pub async fn decide_or_fall_back(
    core: &web::Data<Core>,
    mask: &TagMask,
    customer: &CustomerId,
    question: DecisionRequest,
) -> ApiResult<DecisionAnswer> {
    let deadline = Duration::from_millis(core.options.deadline_ms);
    let until = Instant::now() + deadline;
    let (heard, answer) = oneshot::channel();
    let deciding = decide_for_whom_waits(core.clone(), customer.clone(), question.clone(), heard);
    match TRACEPARENT.try_with(Clone::clone) {
        Ok(traceparent) => rt::spawn(TRACEPARENT.scope(traceparent, deciding)),
        Err(_) => rt::spawn(deciding),
    };
    let problem = match timeout_at(until - (deadline / KEPT_SHARE).min(KEPT_MAX), answer).await {
        Ok(Ok(Ok(taken))) => return Ok(taken.to_response(core, mask)),
        Ok(Ok(Err(problem))) if !problem.is_transient() => return Err(problem),
        Ok(Ok(Err(problem))) => problem,
        Ok(Err(_)) => return Err(Problem::internal("internal", "the decision ended without a result")),
        Err(_) => Problem::new(StatusCode::SERVICE_UNAVAILABLE, "deadline_passed", "no decision in time"),
    };
    let decided = core.node.decide_without_turn(customer, &question, until).await;
    let Some(decided) = decided else { return Err(problem) };
    let (customer, decision) = decided?;
    debug!(code = problem.code(), "returned a fallback decision");
    metrics::count_fallback();
    let understood = normalised_names(core, &question);
    let answer = with_titles(core, mask.mask_decision(DecisionAnswer::without_turn(&customer, &decision)));
    Ok(reply::json(&DecisionAnswer { understood, ..answer }))
}

async fn decide_for_whom_waits(
    core: web::Data<Core>,
    customer: CustomerId,
    question: DecisionRequest,
    caller: oneshot::Sender<Result<DecisionReply, Problem>>,
) {
    let may_be_asked_again = question.request_id.is_some();
    let taken = request_decision(&core, &customer, question).await;
    if let Err(Ok(late)) = caller.send(taken)
        && !may_be_asked_again
    {
        give_back(&core, &customer, &late).await;
    }
}

/// Releases the reservations of a decision that never reached its caller.
async fn give_back(core: &Core, customer: &CustomerId, late: &DecisionReply) {
    for contact_id in late.decision.items.iter().filter_map(|item| item.contact_id.as_ref()) {
        let cancelled = Response {
            response_id: Some(format!("late-{contact_id}")),
            ..Response::to_contact(contact_id, ResponseKind::Cancelled, (core.clock)())
        };
        let given_back = core.router.call(customer, Command::Respond(cancelled), Priority::Event).await;
        if let Err(error) = given_back {
            debug!(%error, "a contact that was reserved too late keeps its slot");
        }
    }
}

/// Refuses responses to, and questions about, a decision that nobody remembers.
pub fn check_remembered(decision_id: &str) -> Result<(), Problem> {
    if decision_id.starts_with(DRY_RUN_ID_PREFIX) {
        let detail = format!(
            "{decision_id} was only a preview, and nothing was decided: repeat the request without look"
        );
        return Err(Problem::invalid("only_looked", detail));
    }
    if !decision_id.starts_with(FALLBACK_ID_PREFIX) {
        return Ok(());
    }
    let detail = format!(
        "decision {decision_id} was a fallback and is not stored: use the decision in its lineage, or \
         request a new one"
    );
    Err(Problem::invalid("fallback_decision", detail))
}

#[cfg(test)]
mod tests;
