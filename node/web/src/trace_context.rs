//! W3C Trace Context: a request's `traceparent` is logged, returned, and propagated to the messages that its turn sends.
//!
//! Unless the node exports traces, the value is passed on unchanged. An invalid one is ignored, as the standard requires. Its
//! `tracestate` is only propagated.

use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{HeaderName, HeaderValue};
use actors::serving::span::{SpanKind, TRACER, TraceSpan, is_sampled, split_state, with_state};
use futures_util::future::LocalBoxFuture;
use node_runtime::routing::TRACEPARENT;
use playbook::Name;
use storage::metrics::Stopwatch;
use tracing::{Instrument, debug, info, info_span};

const HEADER: HeaderName = HeaderName::from_static("traceparent");
/// Version, trace id, parent id and flags, in hexadecimal digits.
const FIELD_LENGTHS: [usize; 4] = [2, 32, 16, 2];
/// The standard asks for at least this much of a `tracestate` to be propagated.
const STATE_BYTES_MAX: usize = 512;
/// Probes and scrapes, which start no trace.
const UNTRACED: [&str; 3] = ["/healthz", "/readyz", "/metrics"];

/// A request's span and trace context. Spans and logs name its route and never its path, which may hold a customer's id.
pub(crate) struct RequestTrace {
    span: TraceSpan,
    /// The span's `traceparent`, or else the caller's.
    traceparent: Name,
    /// Whether the caller has sampled the request.
    is_logged: bool,
}

impl RequestTrace {
    /// `None` if the request has no trace context and the node starts none.
    pub(crate) fn from_request(request: &ServiceRequest) -> Option<Box<RequestTrace>> {
        let mut traceparent = request.headers().get(HEADER).and_then(|value| parse(value.to_str().ok()?));
        if traceparent.is_none() && (TRACER.get().is_none() || UNTRACED.contains(&request.path())) {
            return None;
        }
        let values = request.headers().get_all("tracestate").filter_map(|value| value.to_str().ok());
        traceparent = traceparent.map(|parent| with_state(parent, join_state(values).as_deref()));
        let is_logged = traceparent.as_deref().is_some_and(is_sampled);
        // Before routing, the route has to be searched for.
        let route = TRACER.get().and_then(|_| request.match_name());
        let method = request.method().as_str();
        let name = route.map_or_else(|| method.to_owned(), |route| format!("{method} {route}"));
        let span = TraceSpan::start(&name, SpanKind::Server, &mut traceparent);
        span.record("http.request.method", method);
        span.record("http.route", route);
        Some(Box::new(RequestTrace { span, traceparent: traceparent?, is_logged }))
    }

    /// Serves a request in this context.
    pub(crate) async fn serve(
        self,
        request: LocalBoxFuture<'_, Result<ServiceResponse, actix_web::Error>>,
    ) -> Result<ServiceResponse, actix_web::Error> {
        let stopwatch = Stopwatch::start();
        let trace_id = &self.traceparent[3..35];
        let (traceparent, _) = split_state(&self.traceparent);
        let request = TRACEPARENT.scope(Name::clone(&self.traceparent), request);
        let mut response = request.instrument(info_span!("request", trace_id)).await?;
        let route = response.request().match_name().unwrap_or("unmatched");
        let status = response.status().as_u16();
        let method = response.request().method().as_str();
        let elapsed_ms = stopwatch.elapsed().as_millis() as u64;
        if self.is_logged {
            info!(trace_id, traceparent, method, route, status, elapsed_ms, "served a traced request");
        } else {
            debug!(trace_id, traceparent, method, route, status, elapsed_ms, "served a traced request");
        }
        if let Ok(value) = HeaderValue::from_str(traceparent) {
            response.headers_mut().insert(HEADER, value);
        }
        self.span.record("http.response.status_code", i64::from(status));
        self.span.end((status >= 500).then_some("5xx"));
        Ok(response)
    }
}

/// A valid `traceparent`, in version 00.
fn parse(text: &str) -> Option<Name> {
    let mut fields = text.trim().split('-');
    let is_hex = |field: &&str| field.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let [version, trace, parent, flags] =
        FIELD_LENGTHS.map(|length| fields.next().filter(|field| field.len() == length).filter(is_hex));
    let is_set = |id: &&str| id.bytes().any(|digit| digit != b'0');
    let version = version?;
    let trace = trace.filter(is_set)?;
    let parent = parent.filter(is_set)?;
    let flags = flags?;
    // Later versions may add fields.
    let is_valid = version != "ff" && (version != "00" || fields.next().is_none());
    is_valid.then(|| format!("00-{trace}-{parent}-{flags}").into())
}

/// Joins the values of `tracestate`, without the members that are malformed or do not fit.
fn join_state<'a>(values: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut state = String::new();
    for member in values.flat_map(|value| value.split(',')).map(str::trim) {
        if member.contains('=') && state.len() + member.len() <= STATE_BYTES_MAX {
            state.extend([member, ","]);
        }
    }
    state.strip_suffix(',').map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_traceparent_is_accepted() {
        let valid = format!("00-{}-{}-01", "a1".repeat(16), "b2".repeat(8));
        let check = |text: &str, is_accepted: bool| {
            let parsed = parse(text).map(|parsed| (parsed.to_string(), is_sampled(&parsed)));
            assert_eq!(parsed, is_accepted.then(|| (valid.clone(), true)), "{text}");
        };
        check(&valid, true);
        check(&format!("07{}-more", &valid[2..]), true);
        check(&format!("{valid}-more"), false);
        check(&format!("ff{}", &valid[2..]), false);
        check(&valid.to_uppercase(), false);
        check(&valid.replace("a1", "00"), false);
        check(&valid.replace("b2", "00"), false);
        check(&valid.replacen("a1", "é", 1), false);
        (0..valid.len()).for_each(|length| check(&valid[..length], false));
    }
}
