//! `GET /v1/customers/{id}/explain/{what}`: traces a past message or decision by its id.
//!
//! Combines the current customer state, the contact and decision rows, and a replay of the decision. For the explanation of a decision, see
//! [`super::history`].

use crate::history::explain_logged;
use crate::scans::waiting_dispatches;
use actix_web::{HttpRequest, web};
use engine::effects::logged_decision::LoggedDecision;
use engine::state::Customer;
use engine::state::policy::contact_history::{Contact, MESSAGE};
use engine::state::sending::trace::{TraceStep, read_row_with_steps};
use node_api::explanation::ExplanationAnswer;
use node_api::history::OfferQuery;
use node_api::outbound::UnsentAnswer;
use node_api::trace::{TraceAnswer, TraceStepAnswer, TracedMessage};
use node_web::customer::{load_customer, load_view};
use node_web::customer_rows::{CustomerRows, first_page};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::{Core, path_parameter};
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Timestamp};
use storage::Page;

path_parameter!(IdPath, "what", "the id to be explained");

/// A contact with its delivery trace.
struct TracedContact {
    contact: Contact,
    steps: Vec<TraceStep>,
}

/// `GET /v1/customers/{id}/explain/{what}`: `what` is a contact, a message of a journey, or a decision.
pub async fn explain(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<OfferQuery>,
    customer: CustomerId,
    IdPath(id): IdPath,
) -> ApiResult<TraceAnswer> {
    let (origin, view) = load_view(&core, &customer).await?;
    let rows = CustomerRows::from_view(&view);
    let customer = load_customer(&core, &view.customer).await?;
    let mut logged_decision = find_logged(&core, &rows, &id).await?;
    let traced = match &logged_decision {
        // A decision reserves a contact only for its top recommendation, at the decision's own timestamp.
        Some((_, logged)) => match logged.decision.items.first().and_then(|item| item.contact_id.as_ref()) {
            Some(contact_id) => {
                find_contact(&core, &rows, &customer, contact_id, Some(logged.decision.at)).await?
            }
            None => None,
        },
        None => find_contact(&core, &rows, &customer, &id, None).await?,
    };
    if let (None, Some(traced)) = (&logged_decision, &traced) {
        logged_decision = find_logged(&core, &rows, &traced.contact.decision_id).await?;
    }
    if traced.is_none() && logged_decision.is_none() {
        let detail =
            format!("the customer has no contact, message or decision {id}, or its row was purged by age");
        return Err(Problem::not_found("unknown_id", detail));
    }
    let mut steps = traced.as_ref().map_or_else(Vec::new, |traced| traced.steps.clone());
    if let Some((_, logged)) = &logged_decision {
        // Responses to offers that were shown alongside the message, or without one.
        steps.extend(customer.feedback.trace.steps_for(&logged.decision.decision_id).cloned());
    }
    let offer = query.into_inner().offer;
    let mask = TagMask::from_request(&request, &core);
    let (decision, no_explanation_reason) =
        explain_choice(&core, mask, logged_decision, traced.as_ref(), offer).await?;
    let contact = traced.as_ref().map(|traced| &traced.contact);
    let response = TraceAnswer {
        customer: view.customer.as_str().to_owned(),
        message: contact.map(|contact| describe_message(&core, &customer, contact)),
        steps: TraceStepAnswer::from_trace(&steps, contact),
        decision,
        unexplained: no_explanation_reason,
    };
    Ok(reply::customer_json(origin, &response))
}

/// Loads a logged decision, with the customer id for which it was made. `decision_id` is empty for contacts that no decision reserved.
async fn find_logged(
    core: &Core,
    rows: &CustomerRows,
    decision_id: &str,
) -> Result<Option<(CustomerId, LoggedDecision)>, Problem> {
    if decision_id.is_empty() {
        return Ok(None);
    }
    rows.decision(&*core.store, decision_id).await
}

/// Finds a contact by id, merging its stored row with the recent steps in the customer's state. If the reservation time is known, only rows
/// at that time are read; otherwise all rows are.
async fn find_contact(
    core: &Core,
    rows: &CustomerRows,
    customer: &Customer,
    id: &str,
    reserved_at: Option<Timestamp>,
) -> Result<Option<TracedContact>, Problem> {
    let in_state = customer.contacts.get(id);
    let mut page = match in_state.map(|contact| contact.reserved_at).or(reserved_at) {
        Some(at) => Page { from_ms: at.ms(), to_ms: at.plus_ms(1).ms(), ..first_page() },
        None => first_page(),
    };
    let row = loop {
        let row_page = rows.contacts(&*core.store, &page).await?;
        match (row_page.rows.into_iter().find(|row| row.contact_id == id), row_page.next) {
            (Some(row), _) => break Some(row),
            (None, Some(next)) => page.after = Some(next),
            (None, None) => break None,
        }
    };
    let in_row = row.map(|row| read_row_with_steps(&row.body)).transpose()?;
    let (stored, mut steps) = in_row.map_or((None, Vec::new()), |(contact, steps)| (Some(contact), steps));
    let Some(contact) = in_state.cloned().or(stored) else { return Ok(None) };
    // The state may have newer failures, and the row may have steps that the state has dropped.
    let recent: Vec<TraceStep> = customer.feedback.trace.steps_for(id).cloned().collect();
    steps.retain(|step| {
        !recent.iter().any(|recent_step| recent_step.event == step.event && recent_step.at >= step.at)
    });
    steps.extend(recent);
    Ok(Some(TracedContact { contact, steps }))
}

/// Replays the decision that chose a message, and returns the result for the relevant offer, or the reason that no explanation exists.
async fn explain_choice(
    core: &Core,
    mask: TagMask,
    logged_decision: Option<(CustomerId, LoggedDecision)>,
    traced: Option<&TracedContact>,
    offer: Option<String>,
) -> Result<(Option<ExplanationAnswer>, Option<String>), Problem> {
    let Some((customer, logged)) = logged_decision else {
        let has_decision = traced.is_some_and(|traced| !traced.contact.decision_id.is_empty());
        let reason = match traced.map(|traced| &*traced.contact.kind) {
            _ if has_decision => "its decision was purged by age (decision_rows_days)",
            Some(MESSAGE) => "a journey step sent it, without arbitration",
            _ => "another tool sent it, and reported it here",
        };
        return Ok((None, Some(reason.to_owned())));
    };
    let first = logged.decision.items.first().map(|item| Name::clone(&item.offer));
    let target_offer =
        offer.as_deref().map(Name::from).or(first).or_else(|| logged.decision.counterfactual.clone());
    match explain_logged(core, mask, customer, logged, offer).await {
        Ok(mut explanation) => {
            explanation.candidates.retain(|candidate| Some(&candidate.offer) == target_offer.as_ref());
            Ok((Some(explanation), None))
        }
        // The delivery history is useful even without the explanation.
        Err(problem) if !problem.is_transient() && problem.code() != "unknown_offer" => {
            Ok((None, Some(problem.to_string())))
        }
        Err(problem) => Err(problem),
    }
}

fn describe_message(core: &Core, customer: &Customer, contact: &Contact) -> TracedMessage {
    let now: Timestamp = (core.clock)();
    let mut message = TracedMessage::from_contact(contact, now);
    if message.from == "decision" {
        message.journey =
            customer.journeys.offering(&contact.offer).map(|position| Name::clone(&position.journey));
    }
    message.step = customer.sending_step(&contact.id).map(|(_, step)| Name::clone(step));
    message.waiting = waiting_dispatches(core, customer)
        .into_iter()
        .find(|dispatch| dispatch.contact_id.as_ref() == Some(&contact.id));
    message.given_up = customer.outbox.abandoned(&contact.id).map(UnsentAnswer::from_message);
    message
}
