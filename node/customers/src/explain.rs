//! `GET /v1/customers/{id}/explain/{what}`: any message or decision of the past, by its id.
//!
//! Puts together what lies apart: the customer as it is, the rows of its contacts and decisions, the decision replayed. Leaves out how a
//! decision is explained ([`super::history`]).

use crate::history::explain_logged;
use crate::scans::waiting_of;
use actix_web::{HttpRequest, web};
use engine::customer::Customer;
use engine::customer::contact_history::{Contact, MESSAGE};
use engine::customer::trace::{TraceStep, read_row_with_steps};
use engine::decision::log::LoggedDecision;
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

/// What is known of a contact.
struct FoundContact {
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
    let mut decided = find_logged(&core, &rows, &id).await?;
    let found = match &decided {
        // A decision reserves the contact of its top recommendation alone, at its own moment.
        Some((_, logged)) => match logged.decision.items.first().and_then(|item| item.contact_id.as_ref()) {
            Some(contact_id) => {
                find_contact(&core, &rows, &customer, contact_id, Some(logged.decision.at)).await?
            }
            None => None,
        },
        None => find_contact(&core, &rows, &customer, &id, None).await?,
    };
    if let (None, Some(found)) = (&decided, &found) {
        decided = find_logged(&core, &rows, &found.contact.decision_id).await?;
    }
    if found.is_none() && decided.is_none() {
        let detail =
            format!("the customer has no contact, message or decision {id}, or its row was purged by age");
        return Err(Problem::not_found("unknown_id", detail));
    }
    let mut noted = found.as_ref().map_or_else(Vec::new, |found| found.steps.clone());
    if let Some((_, logged)) = &decided {
        // Answers to offers that were shown beside the message, or without one.
        noted.extend(customer.feedback.trace.steps_for(&logged.decision.decision_id).cloned());
    }
    let offer = query.into_inner().offer;
    let mask = TagMask::from_request(&request, &core);
    let (decision, unexplained) = explain_choice(&core, mask, decided, found.as_ref(), offer).await?;
    let contact = found.as_ref().map(|found| &found.contact);
    let answer = TraceAnswer {
        customer: view.customer.as_str().to_owned(),
        message: contact.map(|contact| describe_message(&core, &customer, contact)),
        steps: TraceStepAnswer::all(&noted, contact),
        decision,
        unexplained,
    };
    Ok(reply::customer_json(origin, &answer))
}

/// A decision of the log, and the id it was taken for. A contact that no decision reserved names none.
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

/// A contact by its id: its row holds it for as long as rows are kept, the customer knows its last steps. Where the moment of its
/// reservation is known, only its rows are read, else all that there are.
async fn find_contact(
    core: &Core,
    rows: &CustomerRows,
    customer: &Customer,
    id: &str,
    reserved_at: Option<Timestamp>,
) -> Result<Option<FoundContact>, Problem> {
    let known = customer.contacts.get(id);
    let mut page = match known.map(|contact| contact.reserved_at).or(reserved_at) {
        Some(at) => Page { from_ms: at.ms(), to_ms: at.plus_ms(1).ms(), ..first_page() },
        None => first_page(),
    };
    let row = loop {
        let found = rows.contacts(&*core.store, &page).await?;
        match (found.rows.into_iter().find(|row| row.contact_id == id), found.next) {
            (Some(row), _) => break Some(row),
            (None, Some(next)) => page.after = Some(next),
            (None, None) => break None,
        }
    };
    let in_row = row.map(|row| read_row_with_steps(&row.body)).transpose()?;
    let (written, mut steps) = in_row.map_or((None, Vec::new()), |(contact, steps)| (Some(contact), steps));
    let Some(contact) = known.cloned().or(written) else { return Ok(None) };
    // The customer may know of failures since, and the row of steps that the customer has forgotten.
    let recent: Vec<TraceStep> = customer.feedback.trace.steps_for(id).cloned().collect();
    steps.retain(|step| !recent.iter().any(|one| one.event == step.event && one.at >= step.at));
    steps.extend(recent);
    Ok(Some(FoundContact { contact, steps }))
}

/// The decision that chose a message, replayed, with the fate of the offer in question; else why there is none.
async fn explain_choice(
    core: &Core,
    mask: TagMask,
    decided: Option<(CustomerId, LoggedDecision)>,
    found: Option<&FoundContact>,
    offer: Option<String>,
) -> Result<(Option<ExplanationAnswer>, Option<String>), Problem> {
    let Some((taken_for, logged)) = decided else {
        let is_chosen = found.is_some_and(|found| !found.contact.decision_id.is_empty());
        let why = match found.map(|found| &*found.contact.kind) {
            _ if is_chosen => "its decision was purged by age (decision_rows_days)",
            Some(MESSAGE) => "a journey step sent it, without arbitration",
            _ => "another tool sent it, and reported it here",
        };
        return Ok((None, Some(why.to_owned())));
    };
    let first = logged.decision.items.first().map(|item| Name::clone(&item.offer));
    let asked = offer.as_deref().map(Name::from).or(first).or_else(|| logged.decision.counterfactual.clone());
    match explain_logged(core, mask, taken_for, logged, offer).await {
        Ok(mut explained) => {
            explained.candidates.retain(|one| Some(&one.offer) == asked.as_ref());
            Ok((Some(explained), None))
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
    let mut message = TracedMessage::of(contact, now);
    if message.from == "decision" {
        message.journey = customer.journeys.offering(&contact.offer).map(|one| Name::clone(&one.journey));
    }
    message.step = customer.sending_step(&contact.id).map(|(_, step)| Name::clone(step));
    message.waiting =
        waiting_of(core, customer).into_iter().find(|one| one.contact_id.as_ref() == Some(&contact.id));
    message.given_up = customer.outbox.abandoned(&contact.id).map(UnsentAnswer::of);
    message
}
