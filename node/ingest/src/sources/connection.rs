//! Broker connection settings: addresses, certificates and credentials.

use crate::sources::SourceContext;
use node_outbound::kafka::access;
use node_outbound::kafka::tokens::TokenSource;
use node_outbound::secret;
use playbook::EventSource;
use rdkafka::config::ClientConfig;

/// The maximum reconnect backoff.
const RECONNECT_MS_MAX: &str = "5000";

/// The client configuration shared by a source's consumer and dead-letter producer.
///
/// # Errors
/// The secret is missing or unreadable.
pub fn client_config(
    source: &EventSource,
    context: &SourceContext,
) -> Result<(ClientConfig, TokenSource), String> {
    let secret = match source.brokers.login {
        Some(_) => Some(secret::read_for_source(&source.id, context.secrets_dir.as_deref())?),
        None => None,
    };
    let (mut config, tokens) = access::client_config(&source.brokers, &context.kafka, secret.as_deref())?;
    config.set("reconnect.backoff.max.ms", RECONNECT_MS_MAX);
    Ok((config, tokens))
}
