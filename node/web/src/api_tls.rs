//! TLS for the HTTP API: the server certificate and optional client certificate verification.
//!
//! The files are reloaded while the node runs, like those for peers ([`node_runtime::peer::renewal`]). A client certificate only permits
//! the connection; the caller's identity comes from a token.

use crate::metrics;
use actix_web::rt::net::TcpStream;
use node_outbound::authorities::crypto_provider;
use node_runtime::error::NodeError;
use node_runtime::options::NodeOptions;
use node_runtime::peer::certificate::expires_at;
use node_runtime::peer::renewal::Renewable;
use node_runtime::peer::tls::{error_with_path, parse_certificates};
use parking_lot::RwLock;
use playbook::Timestamp;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{RootCertStore, ServerConfig};
use tokio_rustls::server::TlsStream;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// A daily warning is logged from this many days before expiry.
const WARN_DAYS: f64 = 30.0;

/// The API's TLS configuration. Clones share it, including later renewals.
#[derive(Clone)]
pub struct ApiTls {
    paths: Arc<ApiTlsPaths>,
    current: Arc<RwLock<Arc<ApiCredentials>>>,
}

struct ApiTlsPaths {
    certificate: PathBuf,
    key: PathBuf,
    /// The CA of client certificates, or `None` if clients need none.
    client_authority: Option<PathBuf>,
}

struct ApiCredentials {
    files: Vec<Vec<u8>>,
    acceptor: TlsAcceptor,
    expires_at: Option<Timestamp>,
}

impl ApiTls {
    /// Loads the configured certificates. Returns `None` if TLS is not configured.
    pub fn from_options(options: &NodeOptions) -> Result<Option<ApiTls>, NodeError> {
        let (Some(certificate), Some(key)) = (&options.http_tls_certificate, &options.http_tls_key) else {
            return Ok(None);
        };
        let paths = ApiTlsPaths {
            certificate: certificate.clone(),
            key: key.clone(),
            client_authority: options.http_tls_client_authority.clone(),
        };
        let credentials =
            paths.read().and_then(|files| paths.credentials(files)).map_err(NodeError::Options)?;
        Ok(Some(ApiTls { paths: Arc::new(paths), current: Arc::new(RwLock::new(Arc::new(credentials))) }))
    }

    /// Performs the TLS handshake.
    ///
    /// # Errors
    /// The client does not use TLS, does not trust the certificate, or times out.
    pub async fn accept(&self, socket: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let acceptor = self.current().acceptor.clone();
        timeout(HANDSHAKE_TIMEOUT, acceptor.accept(socket)).await?
    }

    fn current(&self) -> Arc<ApiCredentials> {
        Arc::clone(&self.current.read())
    }
}

impl ApiTlsPaths {
    fn read(&self) -> Result<Vec<Vec<u8>>, String> {
        let paths = [&self.certificate, &self.key].into_iter().chain(&self.client_authority);
        paths.map(|path| std::fs::read(path).map_err(|error| error_with_path(path, &error))).collect()
    }

    fn credentials(&self, files: Vec<Vec<u8>>) -> Result<ApiCredentials, String> {
        let certificate_error = |error: &dyn std::fmt::Display| error_with_path(&self.certificate, error);
        let chain = parse_certificates(&self.certificate, &files[0])?;
        let key =
            PrivateKeyDer::from_pem_slice(&files[1]).map_err(|error| error_with_path(&self.key, &error))?;
        let provider = Arc::new(crypto_provider());
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| certificate_error(&error))?;
        let config = match &self.client_authority {
            None => config.with_no_client_auth(),
            Some(path) => {
                let mut roots = RootCertStore::empty();
                for certificate in parse_certificates(path, &files[2])? {
                    roots.add(certificate).map_err(|error| error_with_path(path, &error))?;
                }
                let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
                config.with_client_cert_verifier(verifier.map_err(|error| error_with_path(path, &error))?)
            }
        };
        let expires_at = chain.iter().filter_map(|certificate| expires_at(certificate)).min();
        let mut config = config.with_single_cert(chain, key).map_err(|error| certificate_error(&error))?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(ApiCredentials { files, acceptor: TlsAcceptor::from(Arc::new(config)), expires_at })
    }
}

impl Renewable for ApiTls {
    type Pem = Vec<Vec<u8>>;

    fn read(&self) -> Result<Self::Pem, String> {
        self.paths.read()
    }

    fn uses(&self, files: &Self::Pem) -> bool {
        self.current().files == *files
    }

    fn renew(&self, files: Self::Pem, now: Timestamp) -> Result<(), String> {
        let next = self.paths.credentials(files)?;
        if next.expires_at.is_some_and(|end| end <= now) {
            return Err(error_with_path(&self.paths.certificate, &"it has expired"));
        }
        *self.current.write() = Arc::new(next);
        Ok(())
    }

    fn expires_at(&self) -> Option<Timestamp> {
        self.current().expires_at
    }

    fn certificate_path(&self) -> &Path {
        &self.paths.certificate
    }

    fn record_days_left(&self, days_left: f64) {
        metrics::set_http_certificate_days_left(days_left);
    }

    fn expiry_warning(&self, days_left: f64) -> Option<&'static str> {
        if days_left <= 0.0 {
            return Some(
                "the HTTP certificate has expired: clients refuse to connect. Put a new one into \
                 http_tls_certificate; no restart is needed",
            );
        }
        (days_left < WARN_DAYS).then_some(
            "the HTTP certificate expires soon: put a new one into http_tls_certificate; no restart is \
             needed",
        )
    }
}
