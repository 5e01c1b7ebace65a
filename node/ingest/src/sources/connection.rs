//! How brokers are reached: addresses, certificates, and who logs in with which password.

use crate::sources::SourceContext;
use node_outbound::kafka::access;
use node_outbound::secret;
use playbook::EventSource;
use rdkafka::config::ClientConfig;

/// Between two tries to reach a broker, in milliseconds, at most.
const RECONNECT_MS_MAX: &str = "5000";

/// What readers and writers of a source have in common.
///
/// # Errors
/// The password is missing or can't be read; the text says what to do.
pub fn client_config(source: &EventSource, context: &SourceContext) -> Result<ClientConfig, String> {
    let password =
        source.brokers.user.as_ref().map(|_| secret::of_source(&source.id, context.secrets_dir.as_deref()));
    let mut config = access::client_config(
        &source.brokers,
        context.authorities.as_deref(),
        password.transpose()?.as_deref(),
    )?;
    config.set("reconnect.backoff.max.ms", RECONNECT_MS_MAX);
    Ok(config)
}
