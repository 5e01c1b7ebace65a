//! Broker connection settings: addresses, certificates and credentials.

use crate::sources::SourceContext;
use node_outbound::kafka::access;
use node_outbound::secret;
use playbook::EventSource;
use rdkafka::config::ClientConfig;

/// The maximum reconnect backoff.
const RECONNECT_MS_MAX: &str = "5000";

/// The client configuration shared by a source's consumer and dead-letter producer.
///
/// # Errors
/// The password is missing or unreadable.
pub fn client_config(source: &EventSource, context: &SourceContext) -> Result<ClientConfig, String> {
    let password = source
        .brokers
        .user
        .as_ref()
        .map(|_| secret::read_for_source(&source.id, context.secrets_dir.as_deref()));
    let mut config = access::client_config(
        &source.brokers,
        context.authorities.as_deref(),
        password.transpose()?.as_deref(),
    )?;
    config.set("reconnect.backoff.max.ms", RECONNECT_MS_MAX);
    Ok(config)
}
