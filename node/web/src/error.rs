//! Errors as callers see them: RFC 9457 problem+json, with a code for programs and a sentence that says what
//! to do.

use actix_web::http::StatusCode;
use actix_web::http::header::RETRY_AFTER;
use actix_web::{HttpRequest, HttpResponse, Responder, ResponseError};
use actors::serving::error::TurnError;
use node_api::event::{EventsAnswer, RejectedEvent};
use node_api::limits::{FieldError, elide_middle};
use node_api::playbook::MistakeAnswer;
use node_api::problem::ProblemAnswer;
use node_runtime::call_error::{Applied, CallError};
use node_runtime::effects;
use node_runtime::routing::readiness::NotReady;
use node_runtime::store::partial::ReadError;
use playbook::base::command_error::CommandError;
use playbook::base::unreadable::Unreadable;
use std::fmt;
use storage::StoreError;
use tracing::error;

/// The codes that say themselves what was applied. After the last two, a playbook may be stored, but the cluster is unchanged.
const EXACT_CODES: [&str; 4] = ["maybe_applied", "unconfirmed", "no_leader", "members_late"];

/// An error for the caller.
#[derive(Debug)]
pub struct Problem {
    status: StatusCode,
    code: &'static str,
    detail: String,
    /// Sent with 429 and 503. `None` leaves the backoff to the caller.
    retry_after_s: Option<u64>,
    diagnostics: Vec<MistakeAnswer>,
    rejected: Vec<RejectedEvent>,
}

impl Problem {
    /// `code` is one of the documented error codes; `detail` says what to do.
    pub fn new(status: StatusCode, code: &'static str, detail: impl Into<String>) -> Self {
        let diagnostics = Vec::new();
        let rejected = Vec::new();
        Problem { status, code, detail: detail.into(), retry_after_s: Some(1), diagnostics, rejected }
    }

    /// The request is malformed: 400.
    pub fn bad_request(code: &'static str, detail: impl Into<String>) -> Self {
        Problem::new(StatusCode::BAD_REQUEST, code, detail)
    }

    /// The resource does not exist: 404.
    pub fn not_found(code: &'static str, detail: impl Into<String>) -> Self {
        Problem::new(StatusCode::NOT_FOUND, code, detail)
    }

    /// The request conflicts with the current state: 409.
    pub fn conflict(code: &'static str, detail: impl Into<String>) -> Self {
        Problem::new(StatusCode::CONFLICT, code, detail)
    }

    /// The request is well-formed, but can't be applied: 422.
    pub fn invalid(code: &'static str, detail: impl Into<String>) -> Self {
        Problem::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail)
    }

    /// The caller may not do this: 403.
    pub fn forbidden(code: &'static str, detail: impl Into<String>) -> Self {
        Problem::new(StatusCode::FORBIDDEN, code, detail)
    }

    /// The request exceeds a size limit: 413.
    pub fn too_large(code: &'static str, detail: impl Into<String>) -> Self {
        Problem::new(StatusCode::PAYLOAD_TOO_LARGE, code, detail)
    }

    /// An internal error: 500. It is logged, since only an operator can fix it.
    pub fn internal(code: &'static str, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        error!(code, detail, "responded with a server error");
        Problem::new(StatusCode::INTERNAL_SERVER_ERROR, code, detail)
    }

    /// A stream was aborted at `line` because of overload: 429. Earlier lines were applied or rejected.
    pub fn stream_overloaded(error: TurnError, line: u64) -> Self {
        let error = CallError::from(error);
        let detail = format!("{error}; the lines before line {line} were accepted, send the others again");
        let problem = Problem::new(StatusCode::TOO_MANY_REQUESTS, error.code(), detail);
        problem.retry_after(error.retry_after_ms().unwrap_or_default())
    }

    /// Some events of a batch are invalid.
    pub fn refused_events(summary: EventsAnswer) -> Self {
        let EventsAnswer { accepted, duplicate, rejected_count, mut rejected, .. } = summary;
        rejected.sort_by_key(|event| event.index);
        let count = accepted + duplicate + rejected_count;
        let detail = format!(
            "{rejected_count} of {count} events were refused, see `rejected`; the others are durable"
        );
        let problem = Problem::invalid("events_refused", detail);
        Problem { rejected, ..problem }
    }

    #[must_use]
    pub fn with_detail(self, detail: String) -> Self {
        Problem { detail, ..self }
    }

    /// Adds the diagnostics of a playbook.
    #[must_use]
    pub fn with_diagnostics(self, diagnostics: Vec<MistakeAnswer>) -> Self {
        Problem { diagnostics, ..self }
    }

    /// Changes the code of a 429 or 503 to `maybe_applied` if the current request has had [`effects`].
    #[must_use]
    pub fn after_effects(self) -> Self {
        if !self.is_transient() || effects::so_far() == Applied::No || EXACT_CODES.contains(&self.code) {
            return self;
        }
        let error = CallError::from(TurnError::MaybeApplied(format!("a later step failed ({self})")));
        Problem { code: error.code(), detail: format!("{error}; {}", error.caller_action()), ..self }
    }

    /// The machine-readable error code.
    pub fn code(&self) -> &'static str {
        self.code
    }

    /// Whether the same request may succeed later without intervention.
    pub fn is_transient(&self) -> bool {
        matches!(self.status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS)
    }

    pub(crate) fn retry_after(mut self, ms: u64) -> Self {
        self.retry_after_s = Some(ms.div_ceil(1000).max(1));
        self
    }

    pub fn status(&self) -> StatusCode {
        self.status
    }

    /// The problem document.
    pub fn to_document(&self) -> ProblemAnswer {
        ProblemAnswer {
            kind: "about:blank".into(),
            title: self.status.canonical_reason().unwrap_or("Error").to_string(),
            status: self.status.as_u16(),
            detail: self.detail.clone(),
            code: self.code.to_string(),
            mistakes: self.diagnostics.clone(),
            rejected: self.rejected.clone(),
        }
    }

    /// The problem document, as JSON.
    pub fn body(&self) -> Vec<u8> {
        serde_json::to_vec(&self.to_document()).unwrap_or_default()
    }

    /// The full HTTP response.
    pub fn response(&self) -> HttpResponse {
        let mut response = HttpResponse::build(self.status);
        response.content_type("application/problem+json");
        if let Some(seconds) = self.retry_after_s.filter(|_| self.is_transient()) {
            response.insert_header((RETRY_AFTER, seconds));
        }
        response.body(self.body())
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.detail)
    }
}

impl std::error::Error for Problem {}

impl ResponseError for Problem {
    fn status_code(&self) -> StatusCode {
        self.status
    }

    fn error_response(&self) -> HttpResponse {
        self.response()
    }
}

impl Responder for Problem {
    type Body = actix_web::body::BoxBody;

    fn respond_to(self, _: &HttpRequest) -> HttpResponse {
        self.response()
    }
}

/// A failed call supplies its own status, code and remedy.
impl From<CallError> for Problem {
    fn from(error: CallError) -> Self {
        let detail = format!("{error}; {}", error.caller_action());
        if error.needs_operator() {
            return Problem::internal(error.code(), detail);
        }
        let status = StatusCode::from_u16(error.http_status()).unwrap_or(StatusCode::SERVICE_UNAVAILABLE);
        let problem = Problem::new(status, error.code(), detail);
        match error.retry_after_ms() {
            Some(ms) => problem.retry_after(ms),
            None => Problem { retry_after_s: None, ..problem },
        }
    }
}

/// Combines the status and code for callers with the advice for operators.
impl From<NotReady> for Problem {
    fn from(reason: NotReady) -> Self {
        Problem { detail: reason.to_string(), ..reason.call_error().into() }
    }
}

impl From<FieldError> for Problem {
    fn from(error: FieldError) -> Self {
        Problem::bad_request(error.code, elide_middle(error.detail))
    }
}

/// The customer's turn rejected the command. Nothing was changed.
impl From<CommandError> for Problem {
    fn from(error: CommandError) -> Self {
        Problem::invalid(error.code, elide_middle(error.detail))
    }
}

/// The cluster rejected a change. The message names the command to use instead.
impl From<cluster::state::Refusal> for Problem {
    fn from(refusal: cluster::state::Refusal) -> Self {
        let status = if refusal.retryable() { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::CONFLICT };
        Problem::new(status, refusal.kind(), refusal.to_string())
    }
}

/// For failed reads from the store.
impl From<StoreError> for Problem {
    fn from(error: StoreError) -> Self {
        match &error {
            StoreError::Corrupt(_) => Problem::internal("corrupt", error.to_string()),
            StoreError::Busy { .. } => {
                Problem::new(StatusCode::TOO_MANY_REQUESTS, "overloaded", error.to_string())
            }
            _ => Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", error.to_string()),
        }
    }
}

impl ReadError for Problem {
    fn is_unreadable(&self) -> bool {
        self.code == "corrupt"
    }
}

impl From<Unreadable> for Problem {
    fn from(error: Unreadable) -> Self {
        Problem::internal("corrupt", error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_call_error_has_a_remedy() {
        let check = |error: CallError, status: u16, code: &str, retry_after: Option<&str>| {
            let response = Problem::from(error).response();
            assert_eq!(response.status().as_u16(), status, "{code}");
            let header = response.headers().get(RETRY_AFTER).map(|value| value.to_str().unwrap());
            assert_eq!(header, retry_after, "{code}");
            let body = actix_web::body::MessageBody::try_into_bytes(response.into_body()).unwrap();
            let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
            assert_eq!(body["code"], code);
            assert_eq!(body["status"], status);
            assert!(body["title"].is_string() && body["detail"].is_string() && body["type"].is_string());
        };
        let overloaded = TurnError::Overloaded { queue: "shard", retry_after_ms: 1500 };
        check(overloaded.into(), 429, "overloaded", Some("2"));
        check(TurnError::DeadlinePassed.into(), 503, "deadline_passed", Some("1"));
        check(TurnError::NotOwner { shard: 7 }.into(), 503, "not_owner", None);
        check(TurnError::MaybeApplied("x".into()).into(), 503, "maybe_applied", Some("1"));
        check(TurnError::Unavailable("x".into()).into(), 503, "unavailable", Some("1"));
        check(TurnError::Corrupt("x".into()).into(), 500, "corrupt", None);
        check(CallError::NoPlaybook, 503, "no_playbook", Some("5"));
        check(CallError::Stopping, 503, "stopping", Some("1"));
    }

    #[test]
    fn a_temporary_problem_says_when_to_retry_by_default() {
        for (status, seconds) in [(429, Some("1")), (503, Some("1")), (409, None)] {
            let response = Problem::new(StatusCode::from_u16(status).unwrap(), "unavailable", "").response();
            assert_eq!(response.headers().get(RETRY_AFTER).map(|value| value.to_str().unwrap()), seconds);
        }
    }
}
