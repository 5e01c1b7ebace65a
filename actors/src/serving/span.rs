//! The spans of a distributed trace. The process installs their exporter, if it has one.
//!
//! A span's parent is a W3C `traceparent`, which travels with a call through queues and between nodes. So no future is instrumented,
//! and an untraced call pays only for a few branches. Spans must hold no personal data: errors are recorded by their code.
//!
//! A call's `traceparent` may be followed by a space and the caller's `tracestate`.

use playbook::Name;
use std::sync::OnceLock;
use storage::StoreError;
use tracing::{Span, Value};

/// Starts a span under a `traceparent` or as a root, and returns it with its own `traceparent`.
pub type StartSpan = Box<dyn Fn(&str, SpanKind, Option<&str>) -> (Span, Option<Name>) + Send + Sync>;

/// Set if the process exports traces.
pub static TRACER: OnceLock<StartSpan> = OnceLock::new();

/// The OpenTelemetry span kinds in use.
#[derive(Clone, Copy, Debug)]
pub enum SpanKind {
    Server,
    Client,
    Internal,
}

/// An optional span that ends on drop. Pointer-sized, because every call's future holds one.
pub struct TraceSpan(Option<Box<Span>>);

impl TraceSpan {
    /// Starts a span if traces are exported, and replaces `traceparent` with its own. Without a parent it starts a trace.
    #[cold]
    pub fn start(name: &str, kind: SpanKind, traceparent: &mut Option<Name>) -> TraceSpan {
        let Some(start) = TRACER.get() else { return TraceSpan(None) };
        let (parent, state) = traceparent.as_deref().map(split_state).unzip();
        let (span, span_traceparent) = start(name, kind, parent);
        *traceparent = span_traceparent.map(|own| with_state(own, state.flatten()));
        TraceSpan(Some(Box::new(span)))
    }

    /// Like [`TraceSpan::start`], but only within a sampled trace.
    #[inline]
    pub fn child(name: &'static str, kind: SpanKind, traceparent: &mut Option<Name>) -> TraceSpan {
        match traceparent {
            Some(parent) if is_sampled(parent) => TraceSpan::start(name, kind, traceparent),
            _ => TraceSpan(None),
        }
    }

    /// Sets an attribute. Attributes that the tracer does not declare are ignored.
    #[inline]
    pub fn record(&self, key: &'static str, value: impl Value) {
        if let Some(span) = &self.0 {
            span.record(key, value);
        }
    }

    /// Ends the span, as failed if there is an error code.
    #[inline]
    pub fn end(self, error: Option<&'static str>) {
        if let Some(code) = error {
            self.record("otel.status_code", "error");
            self.record("error.type", code);
        }
    }

    /// The span of a store request, which has no children.
    #[inline]
    pub(crate) fn for_store_request(name: &'static str, traceparent: Option<&Name>) -> TraceSpan {
        TraceSpan::child(name, SpanKind::Client, &mut traceparent.cloned())
    }

    /// Ends a store request's span with its result; `None` is a timeout.
    #[inline]
    pub(crate) fn end_with<T>(self, result: Option<&Result<T, StoreError>>) {
        self.end(result.map_or(Some("timeout"), |result| result.is_err().then_some("failed")));
    }
}

/// Whether a `traceparent` has the flag `sampled`, its lowest bit.
pub fn is_sampled(traceparent: &str) -> bool {
    split_state(traceparent)
        .0
        .chars()
        .next_back()
        .and_then(|digit| digit.to_digit(16))
        .is_some_and(|flags| flags & 1 == 1)
}

/// Appends a `tracestate` to a `traceparent`.
pub fn with_state(traceparent: Name, state: Option<&str>) -> Name {
    match state {
        Some(state) => format!("{traceparent} {state}").into(),
        None => traceparent,
    }
}

/// The values of the headers `traceparent` and `tracestate`.
pub fn split_state(context: &str) -> (&str, Option<&str>) {
    context.split_once(' ').map_or((context, None), |(parent, state)| (parent, Some(state)))
}
