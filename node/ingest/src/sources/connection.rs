//! How brokers are reached: addresses, certificates, and who logs in with which password.

use crate::sources::SourceContext;
use actors::playbook::EventSource;
use node_outbound::secret;
use rdkafka::config::ClientConfig;

/// Between two tries to reach a broker, in milliseconds, at most.
const RECONNECT_MS_MAX: &str = "5000";

/// What readers and writers of a source have in common.
///
/// # Errors
/// The password is missing or can't be read; the text says what to do.
pub fn client_config(source: &EventSource, context: &SourceContext) -> Result<ClientConfig, String> {
    let brokers = &source.brokers;
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", &*brokers.addresses)
        .set("client.id", "rapport")
        // A topic belongs to those who run the brokers: a wrong name makes none.
        .set("allow.auto.create.topics", "false")
        .set("reconnect.backoff.max.ms", RECONNECT_MS_MAX);
    let protocol = match (brokers.tls, &brokers.user) {
        (false, None) => "plaintext",
        (true, None) => "ssl",
        (false, Some(_)) => "sasl_plaintext",
        (true, Some(_)) => "sasl_ssl",
    };
    config.set("security.protocol", protocol);
    if brokers.tls {
        let authorities = context.authorities.as_ref().map(|path| path.display().to_string());
        config.set("ssl.ca.location", authorities.unwrap_or_else(|| "probe".to_owned()));
    }
    if let Some(user) = &brokers.user {
        let password = secret::of_source(&source.id, context.secrets_dir.as_deref())?;
        let password = String::from_utf8(password)
            .map_err(|_| format!("the password of source {} is no UTF-8", source.id))?;
        config
            .set("sasl.mechanism", user.mechanism.word())
            .set("sasl.username", &*user.name)
            .set("sasl.password", password);
    }
    Ok(config)
}
