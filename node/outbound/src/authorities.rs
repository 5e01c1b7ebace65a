//! The certificate authorities that may sign a webhook's certificate: those of a file, else those of the
//! system. Also the node's own client certificate.
//!
//! The handshake itself is done by rustls.

mod pinned;

use pinned::PinnedOrSignedVerifier;
use playbook::base::value::Name;
use playbook::{Destination, Playbook};
use std::path::Path;
use std::sync::Arc;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::crypto::{CryptoProvider, aws_lc_rs};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// The system's CA bundle on Debian, Fedora and openSUSE, and on their derivatives.
const SYSTEM_BUNDLES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];

/// The cryptography of all TLS connections.
pub fn crypto_provider() -> CryptoProvider {
    aws_lc_rs::default_provider()
}

/// The trusted certificate authorities. If there are none, no message can be sent over `https`.
#[derive(Clone, Debug, Default)]
pub struct CertificateAuthorities {
    trusted: Arc<Vec<CertificateDer<'static>>>,
    /// Presented to servers that ask for a client certificate.
    client: Option<Arc<SingleCertAndKey>>,
}

impl CertificateAuthorities {
    /// Reads a PEM file. Without one, reads the system's bundle, or trusts nothing if none is readable.
    ///
    /// # Errors
    /// The file that was named can't be read or holds no certificate.
    pub fn read(file: Option<&Path>) -> Result<Self, String> {
        match file {
            Some(file) => CertificateAuthorities::from_file(file),
            None => {
                let mut bundles = SYSTEM_BUNDLES.iter().map(Path::new);
                Ok(bundles.find_map(|file| CertificateAuthorities::from_file(file).ok()).unwrap_or_default())
            }
        }
    }

    fn from_file(file: &Path) -> Result<Self, String> {
        Ok(CertificateAuthorities { trusted: Arc::new(read_certificates(file)?), client: None })
    }

    /// Adds the system's authorities.
    #[must_use]
    pub fn with_system(self) -> Self {
        let system = CertificateAuthorities::read(None).unwrap_or_default();
        CertificateAuthorities {
            trusted: Arc::new([self.certificates(), system.certificates()].concat()),
            ..self
        }
    }

    /// Adds a client certificate. Both files are in PEM form.
    pub fn with_client_certificate(self, chain: &Path, key: &Path) -> Result<Self, String> {
        let key_error = |cause: &dyn std::fmt::Display| {
            format!("{} is not the private key of {}: {cause}", key.display(), chain.display())
        };
        let text = std::fs::read(key).map_err(|error| format!("{}: {error}", key.display()))?;
        let der =
            PrivateKeyDer::from_pem_slice(&text).map_err(|_| key_error(&"it holds no unencrypted key"))?;
        let client = CertifiedKey::from_der(read_certificates(chain)?, der, &crypto_provider())
            .map_err(|error| key_error(&error))?;
        Ok(CertificateAuthorities { client: Some(Arc::new(client.into())), ..self })
    }

    pub fn certificates(&self) -> &[CertificateDer<'static>] {
        &self.trusted
    }

    /// A TLS client that trusts these authorities. Skips certificates that rustls can't use: system bundles may have some.
    pub(super) fn tls_connector(&self) -> TlsConnector {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(self.trusted.iter().cloned());
        let provider = Arc::new(crypto_provider());
        let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .expect("ring supports the default TLS versions");
        let config = match WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build() {
            Ok(webpki) => {
                let verifier = PinnedOrSignedVerifier { pinned: Arc::clone(&self.trusted), webpki };
                config.dangerous().with_custom_certificate_verifier(Arc::new(verifier))
            }
            // There is no usable authority.
            Err(_) => config.with_root_certificates(RootCertStore::empty()),
        };
        TlsConnector::from(Arc::new(match self.client.clone() {
            Some(client) => config.with_client_cert_resolver(client),
            None => config.with_no_client_auth(),
        }))
    }

    /// A warning, with the fix, if the playbook has TLS channels but no authority is trusted.
    pub fn warning(&self, playbook: &Playbook) -> Option<String> {
        let channels = https_channels(playbook);
        (self.trusted.is_empty() && !channels.is_empty()).then(|| {
            format!(
                "no message can be sent over https ({}): this machine trusts no certificate authority. \
                 Install the package ca-certificates or set channel_authorities, then restart the node",
                channels.join(", ")
            )
        })
    }
}

fn read_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let file_error = |cause: &dyn std::fmt::Display| format!("{}: {cause}", file.display());
    let text = std::fs::read(file).map_err(|error| file_error(&error))?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let certificates = certificates.map_err(|error| file_error(&error))?;
    if certificates.is_empty() { Err(file_error(&"holds no certificate")) } else { Ok(certificates) }
}

/// The names of the playbook's channels, including billing, and feeds that use TLS.
fn https_channels(playbook: &Playbook) -> Vec<Name> {
    let is_https = |destination: &Destination| match destination {
        Destination::Webhook { url } => url.starts_with("https:"),
        Destination::Http(http) => http.addresses().any(|url| url.starts_with("https:")),
        Destination::Smpp(smpp) => smpp.account.is_tls,
        Destination::Smtp(smtp) => smtp.tls != playbook::protocols::SmtpTls::None,
        _ => false,
    };
    let feeds = playbook.feeds.iter().map(|feed| (&*feed.id, &feed.destination));
    let channels =
        playbook.adapters().filter_map(|(name, adapter)| Some((name, adapter.destination.as_ref()?)));
    let destinations = channels.chain(feeds);
    destinations.filter(|(_, destination)| is_https(destination)).map(|(name, _)| name.into()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http_client::HttpClient;
    use crate::message_headers::{DeliveryAttempt, JSON};
    use crate::proxy::Proxies;
    use crate::webhook::send;
    use compiler::compile::compile;
    use engine::sending::dispatch_report::DispatchResult;
    use playbook::base::timestamp::Timestamp;
    use playbook::dictionary::Dictionary;
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::time::Duration;
    use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

    /// Starts a local TLS gateway. Returns its URL and the PEM of the CA that signed its certificate.
    fn start_tls_gateway() -> (String, String) {
        let mut params = CertificateParams::new(Vec::new()).expect("no names");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority =
            CertifiedIssuer::self_signed(params, KeyPair::generate().expect("a key")).expect("signed");
        let key = KeyPair::generate().expect("a key");
        let leaf = CertificateParams::new(vec!["localhost".to_owned()]).expect("a name");
        let certificate = leaf.signed_by(&key, &authority).expect("signed");
        let config = ServerConfig::builder_with_provider(Arc::new(crypto_provider()))
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(
                vec![certificate.der().clone()],
                PrivateKeyDer::try_from(key.serialize_der()).expect("a key"),
            )
            .expect("a certificate");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = listener.local_addr().expect("an address").port();
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let connection = ServerConnection::new(Arc::new(config.clone())).expect("a connection");
                let mut stream = StreamOwned::new(connection, socket);
                let mut buffer = [0; 4096];
                // A client that distrusts the certificate disconnects without sending data.
                if stream.read(&mut buffer).is_ok_and(|bytes| bytes > 0) {
                    let response = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
                    stream.write_all(response).expect("response written");
                }
            }
        });
        (format!("https://localhost:{port}/sms"), authority.pem())
    }

    #[tokio::test]
    async fn https_requires_a_certificate_from_a_trusted_authority() {
        let (url, pem) = start_tls_gateway();
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("authority.pem");
        std::fs::write(&file, pem).expect("written");
        let post = async |url: &str, authorities: &CertificateAuthorities| {
            let client = HttpClient::new(authorities, Proxies::default());
            let now = Timestamp::from_ms(0);
            let attempt = DeliveryAttempt {
                content_type: JSON,
                key: "c-1",
                epoch: 1,
                attempt: 1,
                is_test: false,
                now,
                body: b"{}",
                secret: Some(b"s"),
            };
            send(&client, url, Duration::from_secs(20), &attempt).await.0
        };
        let trusted = CertificateAuthorities::read(Some(&file)).expect("an authority");
        assert_eq!(post(&url, &trusted).await, DispatchResult::Sent);
        let untrusted = post(&url, &CertificateAuthorities::default()).await;
        assert!(matches!(untrusted, DispatchResult::NotSent { .. }), "{untrusted:?}");
        let wrong_host = post(&url.replace("localhost", "127.0.0.1"), &trusted).await;
        assert!(matches!(wrong_host, DispatchResult::NotSent { .. }), "host name mismatch: {wrong_host:?}");
    }

    #[test]
    fn a_playbook_with_https_channels_needs_a_trusted_authority() {
        let (_, pem) = start_tls_gateway();
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("authority.pem");
        std::fs::write(&file, pem).expect("written");
        let empty_store = CertificateAuthorities::default();
        let trusted = CertificateAuthorities::read(Some(&file)).expect("an authority");
        let check = |channels: &str, authorities: &CertificateAuthorities, expected: &[&str]| {
            let text = format!(
                "tags: [{{id: age, type: int}}]\nkpi: {{active: clv}}\n\
                 offers: [{{id: a, channels: [app], value: {{clv: \"1\"}}}}]\nchannels:\n{channels}"
            );
            let files = [("all.yaml".to_owned(), text)];
            let playbook = compile(&files, &Dictionary::default()).expect("a playbook").playbook;
            let warning = authorities.warning(&playbook);
            assert_eq!(warning.is_some(), !expected.is_empty(), "{channels}: {warning:?}");
            let warning = warning.unwrap_or_default();
            expected.iter().for_each(|fragment| assert!(warning.contains(fragment), "{fragment}: {warning}"));
        };
        let http = "  push: {kind: webhook, url: \"http://push.example/\"}\n  app: {kind: inbound}\n";
        let https = format!(
            "{http}  sms: {{kind: webhook, url: \"https://sms.example/\"}}\n\
             billing: {{kind: webhook, url: \"https://billing.example/\"}}\n"
        );
        check(http, &empty_store, &[]);
        check(&https, &empty_store, &["(sms, billing)", "ca-certificates", "channel_authorities"]);
        check(&https, &trusted, &[]);
    }

    #[test]
    fn the_error_names_a_file_without_certificates() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("empty.pem");
        std::fs::write(&file, "nothing").expect("written");
        let error = CertificateAuthorities::read(Some(&file)).expect_err("the file has no certificate");
        assert!(error.contains("empty.pem") && error.contains("no certificate"), "{error}");
        assert!(CertificateAuthorities::read(Some(&dir.path().join("missing.pem"))).is_err());
    }
}
