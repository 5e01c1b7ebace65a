//! TLS between callers and this node: the certificate that it shows, and whose certificates it asks for.
//!
//! The files are followed while the node runs, as those for other nodes are ([`node_runtime::peer::renewal`]). Leaves out who may do what: a
//! certificate lets somebody speak, a token says who that is.

use crate::metrics;
use actix_web::rt::net::TcpStream;
use node_runtime::error::NodeError;
use node_runtime::options::NodeOptions;
use node_runtime::peer::certificate::expires_at;
use node_runtime::peer::renewal::Renewable;
use node_runtime::peer::tls::{certificates, named};
use parking_lot::RwLock;
use playbook::Timestamp;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{RootCertStore, ServerConfig};
use tokio_rustls::server::TlsStream;

/// How long a caller may take to agree on a secret connection.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);
/// From so many days before the end on, the log says once a day that it is near.
const WARN_DAYS: f64 = 30.0;

/// The certificates for callers. Copies share them, also after they were renewed.
#[derive(Clone)]
pub struct ApiTls {
    paths: Arc<ApiTlsPaths>,
    in_use: Arc<RwLock<Arc<ApiCredentials>>>,
}

struct ApiTlsPaths {
    certificate: PathBuf,
    key: PathBuf,
    /// Who signs the certificates of callers; `None`: they need none.
    client_authority: Option<PathBuf>,
}

struct ApiCredentials {
    files: Vec<Vec<u8>>,
    acceptor: TlsAcceptor,
    expires_at: Option<Timestamp>,
}

impl ApiTls {
    /// The certificates that the options name; `None`: callers speak without.
    pub fn of(options: &NodeOptions) -> Result<Option<ApiTls>, NodeError> {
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
        Ok(Some(ApiTls { paths: Arc::new(paths), in_use: Arc::new(RwLock::new(Arc::new(credentials))) }))
    }

    /// Agrees with a caller on a secret connection.
    ///
    /// # Errors
    /// The caller speaks without TLS, trusts another authority, or takes too long.
    pub async fn accept(&self, socket: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let acceptor = self.in_use().acceptor.clone();
        timeout(HANDSHAKE_MAX, acceptor.accept(socket)).await?
    }

    fn in_use(&self) -> Arc<ApiCredentials> {
        Arc::clone(&self.in_use.read())
    }
}

impl ApiTlsPaths {
    fn read(&self) -> Result<Vec<Vec<u8>>, String> {
        let all = [&self.certificate, &self.key].into_iter().chain(&self.client_authority);
        all.map(|path| std::fs::read(path).map_err(|error| named(path, &error))).collect()
    }

    fn credentials(&self, files: Vec<Vec<u8>>) -> Result<ApiCredentials, String> {
        let ours = |error: &dyn std::fmt::Display| named(&self.certificate, error);
        let chain = certificates(&self.certificate, &files[0])?;
        let key = PrivateKeyDer::from_pem_slice(&files[1]).map_err(|error| named(&self.key, &error))?;
        let provider = Arc::new(ring::default_provider());
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| ours(&error))?;
        let config = match &self.client_authority {
            None => config.with_no_client_auth(),
            Some(path) => {
                let mut roots = RootCertStore::empty();
                for one in certificates(path, &files[2])? {
                    roots.add(one).map_err(|error| named(path, &error))?;
                }
                let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
                config.with_client_cert_verifier(verifier.map_err(|error| named(path, &error))?)
            }
        };
        let expires_at = chain.iter().filter_map(|one| expires_at(one)).min();
        let mut config = config.with_single_cert(chain, key).map_err(|error| ours(&error))?;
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
        self.in_use().files == *files
    }

    fn renew(&self, files: Self::Pem, now: Timestamp) -> Result<(), String> {
        let next = self.paths.credentials(files)?;
        if next.expires_at.is_some_and(|end| end <= now) {
            return Err(named(&self.paths.certificate, &"it has expired"));
        }
        *self.in_use.write() = Arc::new(next);
        Ok(())
    }

    fn expires_at(&self) -> Option<Timestamp> {
        self.in_use().expires_at
    }

    fn certificate_path(&self) -> &Path {
        &self.paths.certificate
    }

    fn measure(&self, days_left: f64) {
        metrics::set_http_certificate_days_left(days_left);
    }

    fn words_for(&self, days_left: f64) -> Option<&'static str> {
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
