//! Logs, metrics and traces of the process.
//!
//! Telemetry is process-wide: the first node to start sets it up, and other nodes in the process (tests, the demo) share it. It contains no
//! customer identifiers.

pub mod recent_warnings;

#[cfg(feature = "otlp")]
mod otlp;

#[cfg(not(feature = "otlp"))]
mod otlp {
    pub(super) fn start(_: &str, _: &[super::CertificateDer<'_>]) -> Result<(), String> {
        Err("this build lacks the feature otlp; build with --features full".to_owned())
    }

    pub(super) fn stop() {}
}

use crate::error::NodeError;
use crate::options::{LogFormat, NodeOptions};
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use parking_lot::Mutex;
use recent_warnings::RecordWarnings;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Upper bounds of the buckets of every `_seconds` histogram: from a tenth of a millisecond, a turn in
/// memory, to ten seconds, twice the default deadline.
const DURATION_BUCKETS: [f64; 16] =
    [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
/// Upper bounds of the buckets of histograms that count things.
const COUNT_BUCKETS: [f64; 10] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0];

/// Suppresses the HTTP server's line per worker and the CQL driver's line per failed connection attempt; the node logs the same
/// once. Naming the module in `log` restores them.
const NOISE_FILTER: &str = "actix_server=warn,scylla::cluster::metadata::cc_establisher=off";

/// The metrics of this process.
static METRICS: Mutex<Option<PrometheusHandle>> = Mutex::new(None);

/// Sets up logs and metrics, unless the process already has them. Call it before recording any metric: handles are cached for the life of
/// the process, which is also why the recorder never expires idle metrics. `describe` registers the descriptions of the features' metrics.
///
/// # Errors
/// [`NodeError::Options`] if the log filter is invalid, [`NodeError::System`] if another metrics recorder is installed.
pub fn start(options: &NodeOptions, describe: &dyn Fn()) -> Result<PrometheusHandle, NodeError> {
    log_to_stderr(options)?;
    let mut installed = METRICS.lock();
    if let Some(handle) = &*installed {
        return Ok(handle.clone());
    }
    let handle = PrometheusBuilder::new()
        .set_buckets(&COUNT_BUCKETS)
        .and_then(|builder| {
            builder.set_buckets_for_metric(Matcher::Suffix("_seconds".into()), &DURATION_BUCKETS)
        })
        .and_then(PrometheusBuilder::install_recorder)
        .map_err(|error| NodeError::system("a metrics recorder", &error))?;
    crate::metrics::describe();
    crate::metrics::set_build_info();
    describe();
    actors::serving::metrics::describe();
    actors::serving::metrics::record_regulatory_not_sent(0);
    actors::serving::metrics::record_failed_messages(0);
    storage::metrics::describe();
    Ok(installed.insert(handle).clone())
}

/// Renders the metrics that `record` sets, without keeping them: for series whose labels come and go.
pub fn render_transient(record: &dyn Fn()) -> String {
    let recorder = PrometheusBuilder::new().build_recorder();
    metrics::with_local_recorder(&recorder, record);
    recorder.handle().render()
}

/// Starts to export traces if the environment names a collector. A node that can't export them still serves.
pub fn start_traces(node_id: &str, authorities: &dyn Fn() -> Result<Vec<CertificateDer<'static>>, String>) {
    if is_tracing_configured(&|name| std::env::var(name).unwrap_or_default()) {
        match authorities().and_then(|authorities| otlp::start(node_id, &authorities)) {
            Ok(()) => tracing::info!("exporting traces"),
            Err(error) => tracing::warn!(error, "traces are not exported"),
        }
    }
}

/// Exports the queued spans, before the process ends.
pub fn stop_traces() {
    otlp::stop();
}

/// Without an endpoint the SDK would send to localhost.
fn is_tracing_configured(variable: &dyn Fn(&str) -> String) -> bool {
    let endpoints = ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"];
    endpoints.into_iter().any(|name| !variable(name).is_empty())
        && !variable("OTEL_SDK_DISABLED").eq_ignore_ascii_case("true")
        && variable("OTEL_TRACES_EXPORTER") != "none"
}

/// Modules that may be named without a level, which enables all their logs.
const KNOWN_MODULES: &[&str] = &["actors", "cluster", "node", "ops", "storage"];

/// Parses the option `log`: a level, or levels by module.
///
/// # Errors
/// The filter is invalid or has an unknown level. `EnvFilter` alone would treat an unknown level as a module name and log nothing else.
pub(super) fn log_filter(log: &str) -> Result<EnvFilter, String> {
    // Span filters contain commas, so they are left to `EnvFilter`.
    let parts: Vec<&str> =
        if log.contains('[') { vec![log] } else { log.split(',').map(str::trim).collect() };
    for part in parts.iter().filter(|part| !part.is_empty() && !part.contains('[')) {
        let level = part.rsplit_once('=').map_or(*part, |(_, level)| level);
        if level.parse::<LevelFilter>().is_err() && !level.contains("::") && !KNOWN_MODULES.contains(part) {
            return Err(format!(
                "log: there is no level {level}; there are error, warn, info, debug, trace and off, for one module as in \
                 info,storage=debug"
            ));
        }
    }
    let directives =
        if parts.iter().all(|part| part.is_empty()) { "info".to_owned() } else { parts.join(",") };
    EnvFilter::builder()
        .parse(format!("{NOISE_FILTER},{directives}"))
        .map_err(|error| format!("log: {error}"))
}

fn log_to_stderr(options: &NodeOptions) -> Result<(), NodeError> {
    let filter = log_filter(&options.log).map_err(NodeError::Options)?;
    // Drop lines that can't be written, as on a full disk: reporting that on stderr would panic.
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .log_internal_errors(false);
    // An error means that the process already has a subscriber, which is fine.
    let _ = match options.log_format {
        LogFormat::Text => {
            let is_terminal = std::io::IsTerminal::is_terminal(&std::io::stderr());
            subscriber.with_ansi(is_terminal).finish().with(RecordWarnings).try_init()
        }
        LogFormat::Json => subscriber.json().flatten_event(true).finish().with(RecordWarnings).try_init(),
    };
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traces_are_exported_only_to_a_configured_endpoint() {
        let check = |variables: &[(&str, &str)], expected: bool| {
            let variable = |name: &str| {
                variables.iter().find(|pair| pair.0 == name).map_or("", |pair| pair.1).to_owned()
            };
            assert_eq!(is_tracing_configured(&variable), expected, "{variables:?}");
        };
        let endpoint = ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://collector.example");
        check(&[], false);
        check(&[("OTEL_TRACES_SAMPLER", "always_on"), ("OTEL_TRACES_EXPORTER", "otlp")], false);
        check(&[endpoint], true);
        check(&[("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", endpoint.1)], true);
        check(&[endpoint, ("OTEL_SDK_DISABLED", "TRUE")], false);
        check(&[endpoint, ("OTEL_TRACES_EXPORTER", "none")], false);
    }

    #[test]
    fn an_unknown_level_is_refused_by_name() {
        for log in [
            "",
            "off",
            "error",
            "warn",
            "info",
            "DEBUG",
            "trace",
            "info,storage=debug",
            "info,storage",
            "warn, a::b=info,c::d",
        ] {
            assert!(log_filter(log).is_ok(), "{log}");
        }
        for (log, level) in [("verbose", "verbose"), ("info,wran", "wran"), ("storage=loud", "loud")] {
            let error = log_filter(log).unwrap_err();
            assert!(error.contains(&format!("no level {level}; there are error, warn, info")), "{error}");
        }
    }
}
