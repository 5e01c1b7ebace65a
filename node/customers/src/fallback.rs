//! `fallback: true`: answers from node-local data when a decision misses its deadline.
//!
//! The turn gets most of the deadline, the fallback the rest. If a late turn reserves a contact, the reservation is released,
//! unless the caller can still fetch the decision by its `request_id`. For the content of a fallback, see
//! [`engine::decision::fallback`].

use crate::decisions::{DecisionReply, normalised_names, request_decision, with_titles};
use crate::metrics;
use actix_web::{rt, web};
use actors::serving::error::TurnError;
use engine::decision::fallback::FALLBACK_ID_PREFIX;
use engine::inputs::response::Response;
use engine::turn::Command;
use engine::turn::decision_request::DRY_RUN_ID_PREFIX;
use node_api::decision::DecisionAnswer;
use node_runtime::call_error::CallError;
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

/// A quarter of the deadline, up to 250 ms, is reserved for the fallback. That is enough for a healthy store to read a customer.
const FALLBACK_BUDGET_DIVISOR: u32 = 4;
const FALLBACK_BUDGET_MAX: Duration = Duration::from_millis(250);

/// Requests a decision, and returns a fallback if the turn does not finish within `budget`.
///
/// # Errors
/// Permanent errors: the request is invalid, the customer is unreadable, or there is no playbook.
pub async fn decide_or_fall_back(
    core: &web::Data<Core>,
    mask: &TagMask,
    customer: &CustomerId,
    request: DecisionRequest,
    budget: Duration,
) -> ApiResult<DecisionAnswer> {
    let deadline = Instant::now() + budget;
    let (sender, receiver) = oneshot::channel();
    let task = decide_and_reply(core.clone(), customer.clone(), request.clone(), sender);
    match TRACEPARENT.try_with(Clone::clone) {
        Ok(traceparent) => rt::spawn(TRACEPARENT.scope(traceparent, task)),
        Err(_) => rt::spawn(task),
    };
    let problem =
        match timeout_at(deadline - (budget / FALLBACK_BUDGET_DIVISOR).min(FALLBACK_BUDGET_MAX), receiver)
            .await
        {
            Ok(Ok(Ok(decision))) => return Ok(decision.to_response(core, mask)),
            Ok(Ok(Err(problem))) if !problem.is_transient() => return Err(problem),
            Ok(Ok(Err(problem))) => problem,
            Ok(Err(_)) => return Err(Problem::internal("internal", "the decision ended without a result")),
            Err(_) => CallError::from(TurnError::MaybeApplied("no decision in time".to_owned())).into(),
        };
    let fallback = core.node.decide_without_turn(customer, &request, deadline).await;
    let Some(fallback) = fallback else { return Err(problem) };
    let (customer, decision) = fallback?;
    debug!(code = problem.code(), "returned a fallback decision");
    metrics::count_fallback();
    let normalised = normalised_names(core, &request);
    let response = with_titles(core, mask.mask_decision(DecisionAnswer::from_fallback(&customer, &decision)));
    Ok(reply::json(&DecisionAnswer { understood: normalised, ..response }))
}

async fn decide_and_reply(
    core: web::Data<Core>,
    customer: CustomerId,
    request: DecisionRequest,
    reply_to: oneshot::Sender<Result<DecisionReply, Problem>>,
) {
    let is_retrievable = request.request_id.is_some();
    let result = request_decision(&core, &customer, request).await;
    if let Err(Ok(late_reply)) = reply_to.send(result)
        && !is_retrievable
    {
        release_reservations(&core, &customer, &late_reply).await;
    }
}

/// Releases the reservations of a decision that never reached its caller.
async fn release_reservations(core: &Core, customer: &CustomerId, late_reply: &DecisionReply) {
    for contact_id in late_reply.decision.items.iter().filter_map(|item| item.contact_id.as_ref()) {
        let cancellation = Response {
            response_id: Some(format!("late-{contact_id}")),
            ..Response::to_contact(contact_id, ResponseKind::Cancelled, (core.clock)())
        };
        let result = core.router.call(customer, Command::Respond(cancellation), Priority::Event).await;
        if let Err(error) = result {
            debug!(%error, "a contact that was reserved too late keeps its slot");
        }
    }
}

/// Rejects the ids of dry runs and fallbacks, which are never stored.
pub fn check_stored_decision_id(decision_id: &str) -> Result<(), Problem> {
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
