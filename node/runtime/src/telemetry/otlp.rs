//! Exports [spans](actors::serving::span) over OTLP/HTTP. The SDK reads the standard `OTEL_` variables.
//!
//! Spans have a subscriber of their own, so no log line can become part of one, and the log level does not affect them. The SDK's
//! thread sends them from a bounded queue, and drops what does not fit.

use actors::serving::span::{SpanKind, TRACER};
use node_outbound::authorities::crypto_provider;
use opentelemetry::propagation::TextMapPropagator;
use opentelemetry::trace::TracerProvider;
use opentelemetry::{Key, KeyValue};
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{SpanExporter, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::SdkTracerProvider;
use playbook::Name;
use std::collections::HashMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tracing::field::Empty;
use tracing::{Dispatch, Level, Span, dispatcher, info, info_span, warn};
use tracing_opentelemetry::OpenTelemetrySpanExt;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;
use ureq::tls::{Certificate, TlsConfig};

const HEADER: &str = "traceparent";
/// OTLP's default timeout of an export.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an unresponsive collector may delay the end of the process.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

static PROVIDER: OnceLock<SdkTracerProvider> = OnceLock::new();

pub(super) fn start(node_id: &str, authorities: &[CertificateDer<'_>]) -> Result<(), String> {
    let exporter = SpanExporter::builder().with_http().with_http_client(Collector::new(authorities));
    let exporter = exporter.build().map_err(|error| error.to_string())?;
    let provider = PROVIDER.get_or_init(|| {
        SdkTracerProvider::builder().with_batch_exporter(exporter).with_resource(resource(node_id)).build()
    });
    let layer = tracing_opentelemetry::layer()
        .with_tracer(provider.tracer("rapport"))
        .with_location(false)
        .with_threads(false)
        .with_target(false)
        .with_tracked_inactivity(false);
    let filter = Targets::new().with_target(module_path!(), Level::INFO);
    let subscriber = Dispatch::new(tracing_subscriber::registry().with(layer).with(filter));
    let tracer = move |name: &str, kind: SpanKind, parent: Option<&str>| {
        dispatcher::with_default(&subscriber, || start_span(name, kind, parent))
    };
    // Nodes in one process share the first one's tracer.
    drop(TRACER.set(Box::new(tracer)));
    Ok(())
}

pub(super) fn stop() {
    if let Some(Err(error)) = PROVIDER.get().map(|provider| provider.shutdown_with_timeout(FLUSH_TIMEOUT)) {
        warn!(%error, "the last spans were not exported");
    }
}

fn resource(node_id: &str) -> Resource {
    let configured = Resource::builder().build().get(&Key::new("service.name"));
    let name = configured.filter(|name| !name.as_str().starts_with("unknown_service"));
    Resource::builder()
        .with_service_name(name.unwrap_or_else(|| "rapport".into()))
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attribute(KeyValue::new("service.instance.id", node_id.to_owned()))
        .build()
}

/// Declares all attributes that a span can have.
fn start_span(name: &str, kind: SpanKind, parent: Option<&str>) -> (Span, Option<Name>) {
    let span = info_span!(
        "span",
        otel.name = name,
        otel.kind = ?kind,
        otel.status_code = Empty,
        "error.type" = Empty,
        http.request.method = Empty,
        http.route = Empty,
        http.response.status_code = Empty,
        rapport.owner = Empty,
        rapport.shard = Empty,
        rapport.command = Empty,
        rapport.channel = Empty,
    );
    let propagator = TraceContextPropagator::new();
    let mut headers: HashMap<String, String> =
        parent.into_iter().map(|parent| (HEADER.to_owned(), parent.to_owned())).collect();
    // Fails only for a span that has started, which `context` does below.
    let _ = span.set_parent(propagator.extract(&headers));
    propagator.inject_context(&span.context(), &mut headers);
    (span, headers.remove(HEADER).map(Name::from))
}

/// A blocking client, because the SDK's thread has no async runtime.
#[derive(Debug)]
struct Collector {
    agent: ureq::Agent,
    is_failing: AtomicBool,
}

impl Collector {
    fn new(authorities: &[CertificateDer<'_>]) -> Self {
        let roots = authorities.iter().map(|der| Certificate::from_der(der).to_owned());
        let tls = TlsConfig::builder()
            .root_certs(roots.into())
            .unversioned_rustls_crypto_provider(crypto_provider().into());
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .max_redirects(0)
            .timeout_global(Some(EXPORT_TIMEOUT))
            .tls_config(tls.build());
        Collector { agent: config.build().new_agent(), is_failing: AtomicBool::new(false) }
    }
}

#[async_trait::async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let response = self.agent.run(request.map(Vec::<u8>::from));
        let error = match &response {
            Ok(response) if response.status().is_success() => None,
            Ok(response) => Some(response.status().to_string()),
            Err(error) => Some(error.to_string()),
        };
        match (self.is_failing.swap(error.is_some(), Ordering::Relaxed), error) {
            (false, Some(error)) => warn!(error, "exporting traces failed; check the OTLP/HTTP endpoint"),
            (true, None) => info!("traces are exported again"),
            _ => {}
        }
        let (head, mut body) = response?.into_parts();
        Ok(Response::from_parts(head, body.read_to_vec()?.into()))
    }
}
