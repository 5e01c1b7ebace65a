//! W3C Trace Context: a request's `traceparent` is logged, returned, and passed on with what the request's turn sends.
//!
//! The node records no spans of its own, so the value stays as it came. An invalid one is ignored, as the standard asks.

use crate::metrics::Stopwatch;
use actix_web::HttpResponse;
use actix_web::dev::ServiceResponse;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use futures_util::future::LocalBoxFuture;
use node_runtime::routing::TRACEPARENT;
use playbook::Name;
use tracing::{Instrument, debug, info, info_span};

const HEADER: HeaderName = HeaderName::from_static("traceparent");
/// Version, trace id, parent id and flags, in hexadecimal digits.
const FIELD_LENGTHS: [usize; 4] = [2, 32, 16, 2];

/// A valid `traceparent`, in version 00.
pub(crate) struct TraceParent(Name);

impl TraceParent {
    /// The trace context of a request, if it has one.
    pub(crate) fn of(headers: &HeaderMap) -> Option<TraceParent> {
        TraceParent::parse(headers.get(HEADER)?.to_str().ok()?)
    }

    fn parse(text: &str) -> Option<TraceParent> {
        let mut fields = text.trim().split('-');
        let is_hex = |field: &&str| field.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        let [version, trace, parent, flags] =
            FIELD_LENGTHS.map(|length| fields.next().filter(|field| field.len() == length).filter(is_hex));
        let is_set = |id: &&str| id.bytes().any(|digit| digit != b'0');
        let (version, trace, parent, flags) =
            (version?, trace.filter(is_set)?, parent.filter(is_set)?, flags?);
        // Later versions may add fields.
        let is_valid = version != "ff" && (version != "00" || fields.next().is_none());
        is_valid.then(|| TraceParent(format!("00-{trace}-{parent}-{flags}").into()))
    }

    fn trace_id(&self) -> &str {
        &self.0[3..35]
    }

    fn is_sampled(&self) -> bool {
        u8::from_str_radix(&self.0[53..], 16).is_ok_and(|flags| flags & 1 == 1)
    }

    /// Serves a request in this context. The log names its route and never its path, which may hold a customer's id.
    pub(crate) async fn serve(
        self,
        request: LocalBoxFuture<'_, Result<ServiceResponse, actix_web::Error>>,
    ) -> Result<ServiceResponse, actix_web::Error> {
        let began = Stopwatch::start();
        let span = info_span!("request", trace_id = self.trace_id());
        let mut response = TRACEPARENT.scope(Name::clone(&self.0), request).instrument(span).await?;
        let (trace_id, traceparent) = (self.trace_id(), &*self.0);
        let (route, status) =
            (response.request().match_name().unwrap_or("unmatched"), response.status().as_u16());
        let (method, elapsed_ms) = (response.request().method().as_str(), began.elapsed().as_millis() as u64);
        if self.is_sampled() {
            info!(trace_id, traceparent, method, route, status, elapsed_ms, "served a traced request");
        } else {
            debug!(trace_id, traceparent, method, route, status, elapsed_ms, "served a traced request");
        }
        self.add_to(response.response_mut());
        Ok(response)
    }

    fn add_to(&self, response: &mut HttpResponse) {
        if let Ok(value) = HeaderValue::from_str(&self.0) {
            response.headers_mut().insert(HEADER, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_traceparent_is_taken() {
        let good = format!("00-{}-{}-01", "a1".repeat(16), "b2".repeat(8));
        let check = |text: &str, is_taken: bool| {
            let parsed = TraceParent::parse(text).map(|parsed| (parsed.0.to_string(), parsed.is_sampled()));
            assert_eq!(parsed, is_taken.then(|| (good.clone(), true)), "{text}");
        };
        check(&good, true);
        check(&format!("07{}-more", &good[2..]), true);
        check(&format!("{good}-more"), false);
        check(&format!("ff{}", &good[2..]), false);
        check(&good.to_uppercase(), false);
        check(&good.replace("a1", "00"), false);
        check(&good.replace("b2", "00"), false);
        check(&good.replacen("a1", "é", 1), false);
        (0..good.len()).for_each(|length| check(&good[..length], false));
    }
}
