//! Broker connection settings shared by producers and consumers: addresses, TLS and login.

use super::ClientSettings;
use super::tokens::TokenSource;
use playbook::sources::{BrokerAccess, BrokerLogin};
use rdkafka::config::ClientConfig;

/// A client's configuration for these brokers, and the source of tokens for its context.
///
/// # Errors
/// The brokers are disconnected in staging, or the secret of a login is missing or not UTF-8.
pub fn client_config(
    brokers: &BrokerAccess,
    settings: &ClientSettings,
    secret: Option<&[u8]>,
) -> Result<(ClientConfig, TokenSource), String> {
    crate::allowlist::require_endpoint(&brokers.addresses).map_err(|error| error.to_string())?;
    let protocol = match (brokers.tls, &brokers.login) {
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
        let authorities = settings.authorities_file.as_ref().map(|path| path.display().to_string());
        config.set("ssl.ca.location", authorities.as_deref().unwrap_or("probe"));
        // librdkafka presents it only to brokers that accept its issuer.
        if let Some((chain, key)) = &settings.certificate_files {
            config
                .set("ssl.certificate.location", chain.display().to_string())
                .set("ssl.key.location", key.display().to_string());
        }
    }

    let secret = secret.and_then(|secret| str::from_utf8(secret).ok());
    let missing =
        |problem: String| format!("{problem} in UTF-8: set the secret of its channel, feed or source");
    let mut tokens = TokenSource::default();
    match &brokers.login {
        None => {}
        Some(BrokerLogin::Password(user)) => {
            let password =
                secret.ok_or_else(|| missing(format!("Kafka user {} has no password", user.name)))?;
            config
                .set("sasl.mechanism", user.mechanism.as_str())
                .set("sasl.username", &*user.name)
                .set("sasl.password", password);
        }
        Some(BrokerLogin::OAuth(client)) => {
            let secret =
                secret.ok_or_else(|| missing(format!("OAuth client {} has no secret", client.id)))?;
            config.set("sasl.mechanism", "OAUTHBEARER");
            tokens = TokenSource::new(client, secret, settings);
        }
    }
    Ok((config, tokens))
}
