//! Broker connection settings shared by producers and consumers: addresses, TLS and login.

use playbook::sources::BrokerAccess;
use rdkafka::config::ClientConfig;
use std::path::Path;

/// A client's settings for these brokers. `authorities` is the CA file; with `None`, the system's is used.
///
/// # Errors
/// The brokers are disconnected in staging, or a user is set and its password is missing or not UTF-8.
pub fn client_config(
    brokers: &BrokerAccess,
    authorities: Option<&Path>,
    password: Option<&[u8]>,
) -> Result<ClientConfig, String> {
    crate::allowlist::require_endpoint(&brokers.addresses).map_err(|error| error.to_string())?;
    let protocol = match (brokers.tls, &brokers.user) {
        (false, None) => "plaintext",
        (true, None) => "ssl",
        (false, Some(_)) => "sasl_plaintext",
        (true, Some(_)) => "sasl_ssl",
    };
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", &*brokers.addresses)
        .set("client.id", "rapport")
        .set("security.protocol", protocol)
        // The brokers' operators manage topics, so a mistyped name must not create one.
        .set("allow.auto.create.topics", "false");
    if brokers.tls {
        config.set(
            "ssl.ca.location",
            authorities.map_or_else(|| "probe".to_owned(), |path| path.display().to_string()),
        );
    }
    if let Some(user) = &brokers.user {
        let password = password.and_then(|password| str::from_utf8(password).ok());
        let missing = || {
            format!(
                "Kafka user {} has no password in UTF-8: set the secret of its channel, feed or source",
                user.name
            )
        };
        config
            .set("sasl.mechanism", user.mechanism.as_str())
            .set("sasl.username", &*user.name)
            .set("sasl.password", password.ok_or_else(missing)?);
    }
    Ok(config)
}
