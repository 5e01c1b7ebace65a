//! `/v1/cloudevents`: a sink for generic senders, following the CloudEvents and webhook specifications.
//!
//! Such senders read only the status: 2xx means that every event is durable, 429 and 503 ask for a retry, and any other 4xx means
//! an invalid request. `/v1/events` returns counts instead.

use crate::events::content_modes::{ContentMode, read_binary};
use crate::events::recent::RecentEvents;
use crate::events::retirements::{RETIRED_EVENT, retire};
use crate::events::{BodyEvent, EventTally, apply_batch, check_type, read_structured};
use crate::metrics;
use actix_web::http::header::{ALLOW, HeaderName, HeaderValue};
use actix_web::{HttpRequest, HttpResponse, web};
use engine::inputs::event::{Event, EventOutcome};
use engine::turn::{Command, Reply};
use node_runtime::routing::Priority;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::{Core, reply, request};
use playbook::base::customer_id::CustomerId;

const REQUEST_ORIGIN: HeaderName = HeaderName::from_static("webhook-request-origin");
const ALLOWED_ORIGIN: HeaderName = HeaderName::from_static("webhook-allowed-origin");
const ALLOWED_RATE: HeaderName = HeaderName::from_static("webhook-allowed-rate");

/// `POST /v1/cloudevents`: one event or a batch. The response has no body, which some senders would treat as an event.
///
/// # Errors
/// 415 for unsupported formats, 400 and 422 for an invalid event, and call errors. For a batch, `rejected` lists the failed
/// events; the others are durable.
pub async fn post(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    payload: web::Payload,
) -> Result<(), Problem> {
    let mode = ContentMode::from_headers_strict(request.headers())?;
    let body = request::read_body(&request, &core, payload, core.options.body_bytes_max).await?;
    let event = match mode {
        ContentMode::Binary => BodyEvent::from_event(0, read_binary(&core, request.headers(), body).await?),
        ContentMode::Structured | ContentMode::Stream => {
            request::parse_body(&core, body, |body| read_structured(body)).await?
        }
        ContentMode::Batch => {
            let mut tally = EventTally::new(caller);
            apply_batch(&core, body, &mut tally).await?;
            tally.record_metrics();
            return batch_result(tally);
        }
    };
    let result = match event.event {
        Ok((customer, event)) => {
            let allowed =
                check_type(&caller, &event).map_err(|error| Problem::forbidden("forbidden", error.detail));
            apply_and_list(&core, &customer, event, allowed).await
        }
        Err((id, error)) => {
            core.state::<RecentEvents>().record_unreadable(
                (core.clock)(),
                id.as_deref(),
                error.code,
                &error.detail,
            );
            Err(error.into())
        }
    };
    match &result {
        Ok(EventOutcome::Accepted) => metrics::count_events(1, 0, 0),
        Ok(_) => metrics::count_events(0, 1, 0),
        Err(_) => metrics::count_events(0, 0, 1),
    }
    result.map(|_| ())
}

/// Applies one event if it is `allowed`, and adds it to the recent ones.
pub(crate) async fn apply_and_list(
    core: &Core,
    customer: &CustomerId,
    event: Event,
    allowed: Result<(), Problem>,
) -> Result<EventOutcome, Problem> {
    let (id, kind, now) = (event.id.clone(), event.kind.clone(), (core.clock)());
    let result = match allowed {
        Ok(()) => apply_event(core, customer, event).await,
        Err(refusal) => Err(refusal),
    };

    let recent = core.state::<RecentEvents>();
    match &result {
        Ok(_) => recent.record_accepted(now, customer, &id, &kind),
        Err(error) => recent.record_rejected(now, customer, (&id, &kind), (error.code(), &error.to_string())),
    }
    result
}

/// A duplicate counts as success.
async fn apply_event(core: &Core, customer: &CustomerId, event: Event) -> Result<EventOutcome, Problem> {
    let kind = event.kind.clone();
    let at = event.at;
    let reply = if event.kind == RETIRED_EVENT {
        retire(core, customer, &event).await?
    } else {
        core.router.call(customer, Command::Events(vec![event]), Priority::Event).await?.reply
    };
    match reply {
        Reply::Events(outcomes) => match outcomes.into_iter().next() {
            Some(EventOutcome::Rejected(refusal)) => Err(refusal.into()),
            Some(EventOutcome::Accepted) => {
                core.event_counts.record(&kind, at, (core.clock)());
                Ok(EventOutcome::Accepted)
            }
            Some(outcome) => Ok(outcome),
            None => Err(reply::unexpected_reply()),
        },
        other => Err(reply::into_problem(other)),
    }
}

/// A sender retries the whole batch; events that were already applied are deduplicated.
fn batch_result(tally: EventTally) -> Result<(), Problem> {
    match tally.first_failure {
        Some(error) => Err(error.into()),
        None if tally.response.rejected_count == 0 => Ok(()),
        None => Err(Problem::refused_events(tally.response)),
    }
}

/// `OPTIONS /v1/cloudevents`: the webhook validation handshake. It sets no rate limit, since an overloaded node rejects requests itself.
pub async fn validate_webhook(request: HttpRequest) -> HttpResponse {
    let mut response = HttpResponse::NoContent();
    response.insert_header((ALLOW, "POST, OPTIONS"));
    if let Some(origin) = request.headers().get(REQUEST_ORIGIN) {
        response.insert_header((ALLOWED_ORIGIN, origin.clone()));
        response.insert_header((ALLOWED_RATE, HeaderValue::from_static("*")));
    }
    response.finish()
}
