//! Logs, metrics and traces of the process.
//!
//! They are the process's, not the node's: the first node to start sets them up, others in the same process
//! (tests, the demo) share them. Nothing that names a customer goes in.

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
use tokio_rustls::rustls::pki_types::CertificateDer;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

/// Upper bounds of the buckets of every `_seconds` histogram: from a tenth of a millisecond, a turn in
/// memory, to ten seconds, twice the default deadline.
const SECONDS: [f64; 16] =
    [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
/// Upper bounds of the buckets of histograms that count things.
const COUNTS: [f64; 10] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0];

/// Suppresses the HTTP server's line per worker and the CQL driver's line per failed connection attempt; the node logs the same
/// once. Naming the module in `log` restores them.
const QUIETER: &str = "actix_server=warn,scylla::cluster::metadata::cc_establisher=off";

/// The metrics of this process.
static METRICS: Mutex<Option<PrometheusHandle>> = Mutex::new(None);

/// Sets logs and metrics up, unless this process has them already. Comes before everything that counts:
/// handles of metrics are looked up once and kept for the life of the process, so the recorder forgets none
/// however long it is idle. `describe` describes the features' metrics.
///
/// # Errors
/// [`NodeError::Options`] when the log filter can't be read, [`NodeError::System`] when another recorder of
/// metrics is installed.
pub fn start(options: &NodeOptions, describe: &dyn Fn()) -> Result<PrometheusHandle, NodeError> {
    log_to_stderr(options)?;
    let mut installed = METRICS.lock();
    if let Some(handle) = &*installed {
        return Ok(handle.clone());
    }
    let refused = |error: metrics_exporter_prometheus::BuildError| NodeError::System {
        resource: "a recorder of metrics",
        detail: error.to_string(),
    };
    let handle = PrometheusBuilder::new()
        .set_buckets(&COUNTS)
        .and_then(|builder| builder.set_buckets_for_metric(Matcher::Suffix("_seconds".into()), &SECONDS))
        .and_then(PrometheusBuilder::install_recorder)
        .map_err(refused)?;
    crate::metrics::describe();
    crate::metrics::set_build_info();
    describe();
    actors::serving::metrics::describe();
    storage::metrics::describe();
    Ok(installed.insert(handle).clone())
}

/// Starts to export traces if the environment names a collector. A node that can't export them still serves.
pub fn start_traces(node_id: &str, authorities: &dyn Fn() -> Result<Vec<CertificateDer<'static>>, String>) {
    if wants_traces(&|name| std::env::var(name).unwrap_or_default()) {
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
fn wants_traces(variable: &dyn Fn(&str) -> String) -> bool {
    let endpoints = ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"];
    endpoints.into_iter().any(|name| !variable(name).is_empty())
        && !variable("OTEL_SDK_DISABLED").eq_ignore_ascii_case("true")
        && variable("OTEL_TRACES_EXPORTER") != "none"
}

/// Modules that may stand without a level: then everything of them is logged.
const OURS: &[&str] = &["actors", "cluster", "node", "ops", "storage"];

/// What the option `log` asks for: a level, or levels by module.
///
/// # Errors
/// What can't be read, and what there is. The filter itself would take an unknown level for the name of a module, and
/// log nothing else.
pub(super) fn log_filter(log: &str) -> Result<EnvFilter, String> {
    // Filters of spans have commas of their own, and are the filter's to read.
    let parts: Vec<&str> =
        if log.contains('[') { vec![log] } else { log.split(',').map(str::trim).collect() };
    for part in parts.iter().filter(|part| !part.is_empty() && !part.contains('[')) {
        let level = part.rsplit_once('=').map_or(*part, |(_, level)| level);
        if level.parse::<LevelFilter>().is_err() && !level.contains("::") && !OURS.contains(part) {
            return Err(format!(
                "log: there is no level {level}; there are error, warn, info, debug, trace and off, for one module as in \
                 info,storage=debug"
            ));
        }
    }
    let asked = if parts.iter().all(|part| part.is_empty()) { "info".to_owned() } else { parts.join(",") };
    EnvFilter::builder().parse(format!("{QUIETER},{asked}")).map_err(|error| format!("log: {error}"))
}

fn log_to_stderr(options: &NodeOptions) -> Result<(), NodeError> {
    let filter = log_filter(&options.log).map_err(NodeError::Options)?;
    // A line that can't be written is lost: to complain of it on stderr too would panic, on a full disk for example.
    let lines = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .log_internal_errors(false);
    // An error means that somebody else in this process logs already, which is as good.
    let _ = match options.log_format {
        LogFormat::Text => lines.with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr())).try_init(),
        LogFormat::Json => lines.json().flatten_event(true).try_init(),
    };
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traces_are_exported_only_to_a_configured_endpoint() {
        let check = |set: &[(&str, &str)], expected: bool| {
            let variable =
                |name: &str| set.iter().find(|one| one.0 == name).map_or("", |one| one.1).to_owned();
            assert_eq!(wants_traces(&variable), expected, "{set:?}");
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
            let why = log_filter(log).unwrap_err();
            assert!(why.contains(&format!("no level {level}; there are error, warn, info")), "{why}");
        }
    }
}
