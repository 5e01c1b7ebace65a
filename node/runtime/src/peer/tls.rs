//! The peer transport: plaintext or mutual TLS.
//!
//! A peer's certificate must be signed by the configured authority. Certificates are reloaded at runtime ([`super::renewal`]); a
//! connection keeps those that it was opened with. For node names, see [`super::handshake`].

use super::certificate::expires_at;
use super::renewal::{Renewable, expiry_warning};
use crate::metrics;
use node_outbound::authorities::crypto_provider;
use parking_lot::RwLock;
use playbook::Timestamp;
use std::io;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream};
use tokio::net::TcpStream;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::{
    AlertDescription, CertificateError, ClientConfig, Error, InvalidMessage, RootCertStore, ServerConfig,
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// The error when only this node uses TLS.
pub(super) const TLS_ONLY_LOCAL: &str = "this node uses TLS and the other one does not: give all nodes the three \
    peer_tls options, or none of them";
/// The error when only the peer uses TLS.
pub(super) const TLS_ONLY_REMOTE: &str = "the other node uses TLS and this one does not: give all nodes the \
    three peer_tls options, or none of them";

/// The first byte of a TLS handshake record. A plaintext hello starts with its length, whose high byte is never this large.
const TLS_HANDSHAKE: u8 = 0x16;

/// A plaintext, TLS or in-process connection.
pub(super) type Socket = Box<dyn Duplex>;

/// A bidirectional byte stream.
pub(super) trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {
    fn tcp(&mut self) -> Option<&mut TcpStream>;
}

impl Duplex for TcpStream {
    fn tcp(&mut self) -> Option<&mut TcpStream> {
        Some(self)
    }
}

impl Duplex for TlsStream<TcpStream> {
    fn tcp(&mut self) -> Option<&mut TcpStream> {
        Some(self.get_mut().0)
    }
}

impl Duplex for DuplexStream {
    fn tcp(&mut self) -> Option<&mut TcpStream> {
        None
    }
}

/// Makes the current runtime poll a socket. Otherwise the one that opened it would, wherever its task runs.
pub(super) fn move_to_current_runtime(socket: &mut Socket) -> io::Result<()> {
    if let Some(tcp) = socket.tcp() {
        *tcp = TcpStream::from_std(tcp.as_fd().try_clone_to_owned()?.into())?;
    }
    Ok(())
}

pub(super) fn plain(socket: TcpStream) -> Socket {
    Box::new(socket)
}

/// Peeks at the client's first byte to detect TLS.
pub(super) async fn begins_with_tls(socket: &TcpStream) -> Result<bool, String> {
    let mut first = [0];
    match socket.peek(&mut first).await {
        Ok(0) => Err("the node closed the connection before its hello".to_owned()),
        Ok(_) => Ok(first == [TLS_HANDSHAKE]),
        Err(error) => Err(error.to_string()),
    }
}

/// A node's TLS configuration as client and server. Clones share it, including later reloads.
#[derive(Clone)]
pub struct Tls {
    paths: Arc<[PathBuf; 3]>,
    credentials: Arc<RwLock<Arc<Credentials>>>,
}

/// The paths of a node's PEM files.
#[derive(Clone, Copy, Debug)]
pub struct TlsFiles<'a> {
    /// The authorities that sign the nodes' certificates.
    pub authority: &'a Path,
    /// This node's certificate and its chain, issued for the host by which peers reach this node.
    pub certificate: &'a Path,
    pub key: &'a Path,
}

/// The contents of the authority, certificate and key files, in that order.
pub type PemFiles = [Vec<u8>; 3];

struct Credentials {
    files: PemFiles,
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    chain: Vec<CertificateDer<'static>>,
    verifier: Arc<dyn ClientCertVerifier>,
    expires_at: Option<Timestamp>,
}

impl Tls {
    /// Reads the certificates.
    pub fn from_files(files: TlsFiles<'_>) -> Result<Tls, String> {
        let paths = [files.authority, files.certificate, files.key].map(Path::to_owned);
        let credentials = Credentials::from_pem(&paths, read_files(&paths)?)?;
        Ok(Tls { paths: Arc::new(paths), credentials: Arc::new(RwLock::new(Arc::new(credentials))) })
    }

    /// The earliest expiry in this node's certificate chain.
    pub fn expires_at(&self) -> Option<Timestamp> {
        self.credentials().expires_at
    }

    /// The reason that peers with the same authorities would reject this node's certificate, if any.
    pub fn verification_error(&self, now: Timestamp) -> Option<String> {
        self.credentials()
            .verification_error(now)
            .map(|reason| error_with_path(self.certificate_path(), &reason))
    }

    /// Performs the server handshake, which requires a client certificate.
    pub(super) async fn accept(&self, socket: TcpStream) -> Result<Socket, String> {
        let acceptor = self.credentials().acceptor.clone();
        let stream = acceptor.accept(socket).await.map_err(|error| handshake_error(&error))?;
        Ok(Box::new(TlsStream::from(stream)))
    }

    /// Performs the client handshake, verifying the peer's certificate against the host in `address`.
    pub(super) async fn connect(&self, socket: TcpStream, address: &str) -> Result<Socket, String> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
        let name = ServerName::try_from(host).map_err(|error| error.to_string())?;
        let connector = self.credentials().connector.clone();
        let stream = connector.connect(name, socket).await.map_err(|error| handshake_error(&error))?;
        Ok(Box::new(TlsStream::from(stream)))
    }

    fn credentials(&self) -> Arc<Credentials> {
        Arc::clone(&self.credentials.read())
    }
}

impl Renewable for Tls {
    type Pem = PemFiles;

    fn read(&self) -> Result<PemFiles, String> {
        read_files(&self.paths)
    }

    fn uses(&self, files: &PemFiles) -> bool {
        self.credentials().files == *files
    }

    fn renew(&self, files: PemFiles, now: Timestamp) -> Result<(), String> {
        let next = Credentials::from_pem(&self.paths, files)?;
        if let Some(reason) = next.verification_error(now) {
            return Err(error_with_path(self.certificate_path(), &reason));
        }
        *self.credentials.write() = Arc::new(next);
        Ok(())
    }

    fn expires_at(&self) -> Option<Timestamp> {
        Tls::expires_at(self)
    }

    fn certificate_path(&self) -> &Path {
        &self.paths[1]
    }

    fn record_days_left(&self, days_left: f64) {
        metrics::set_certificate_days_left(days_left);
    }

    fn expiry_warning(&self, days_left: f64) -> Option<&'static str> {
        expiry_warning(days_left)
    }
}

impl Credentials {
    fn from_pem(paths: &[PathBuf; 3], files: PemFiles) -> Result<Credentials, String> {
        let [authority, certificate, key] = paths;
        let chain = parse_certificates(certificate, &files[1])?;
        let private_key =
            PrivateKeyDer::from_pem_slice(&files[2]).map_err(|error| error_with_path(key, &error))?;
        let authorities = parse_certificates(authority, &files[0])?;
        let mut roots = RootCertStore::empty();
        for root in &authorities {
            roots.add(root.clone()).map_err(|error| error_with_path(authority, &error))?;
        }
        let roots = Arc::new(roots);
        let provider = Arc::new(crypto_provider());
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider)).build();
        let verifier = verifier.map_err(|error| error_with_path(authority, &error))?;
        let certificate_error = |error: &dyn std::fmt::Display| error_with_path(certificate, error);
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| certificate_error(&error))?
            .with_client_cert_verifier(Arc::clone(&verifier))
            .with_single_cert(chain.clone(), private_key.clone_key())
            .map_err(|error| certificate_error(&error))?;
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| certificate_error(&error))?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain.clone(), private_key)
            .map_err(|error| certificate_error(&error))?;
        // A trusted authority's expiry is not checked, even if it is also in the chain.
        let non_roots = chain.iter().filter(|cert| !authorities.contains(cert));
        let expires_at = non_roots.filter_map(|cert| expires_at(cert)).min();
        Ok(Credentials {
            files,
            acceptor: TlsAcceptor::from(Arc::new(server)),
            connector: TlsConnector::from(Arc::new(client)),
            chain,
            verifier,
            expires_at,
        })
    }

    fn verification_error(&self, now: Timestamp) -> Option<String> {
        let now = Duration::from_millis(u64::try_from(now.ms()).unwrap_or(0));
        let (leaf, intermediates) = self.chain.split_first()?;
        let result = self.verifier.verify_client_cert(leaf, intermediates, UnixTime::since_unix_epoch(now));
        result.err().map(|error| match error {
            Error::InvalidCertificate(error) => format!("other nodes refuse this certificate: {error}"),
            error => error.to_string(),
        })
    }
}

/// Describes a connection error, with advice for known causes.
pub(super) fn describe_error(error: &io::Error) -> String {
    let tls_error = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let message = match tls_error {
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => TLS_ONLY_LOCAL,
        Some(Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        )) => "the certificate of the other node has expired: put a new one into its peer_tls_certificate",
        Some(Error::AlertReceived(AlertDescription::CertificateExpired)) => {
            "the other node refuses the certificate of this one, which has expired: put a new one into peer_tls_certificate"
        }
        _ => return error.to_string(),
    };
    message.to_owned()
}

fn read_files(paths: &[PathBuf; 3]) -> Result<PemFiles, String> {
    let read = |path: &PathBuf| std::fs::read(path).map_err(|error| error_with_path(path, &error));
    let [authority, certificate, key] = paths;
    Ok([read(authority)?, read(certificate)?, read(key)?])
}

/// Parses the certificates in a PEM file. Fails if there are none.
pub fn parse_certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let parsed: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let parsed = parsed.map_err(|error| error_with_path(path, &error))?;
    if parsed.is_empty() { Err(format!("{}: holds no certificate", path.display())) } else { Ok(parsed) }
}

/// Prefixes an error with the file's path.
pub fn error_with_path(path: &Path, error: &dyn std::fmt::Display) -> String {
    format!("{}: {error}", path.display())
}

fn handshake_error(error: &io::Error) -> String {
    format!("the connection could not be secured: {}", describe_error(error))
}
