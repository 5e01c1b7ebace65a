//! The peer transport: plaintext or mutual TLS.
//!
//! A peer's certificate must be signed by the configured authority. Certificates are reloaded at runtime ([`super::renewal`]); a
//! connection keeps those that it was opened with. For node names, see [`super::handshake`].

use super::certificate::expires_at;
use parking_lot::RwLock;
use playbook::Timestamp;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::{
    AlertDescription, CertificateError, ClientConfig, Error, InvalidMessage, RootCertStore, ServerConfig,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The error when only one side uses TLS.
pub(super) const ONLY_HERE: &str = "this node uses TLS and the other one does not: give all nodes the three \
    peer_tls options, or none of them";
/// The same, where it is the other way round.
pub(super) const ONLY_THERE: &str = "the other node uses TLS and this one does not: give all nodes the \
    three peer_tls options, or none of them";

/// The first byte of everything that is said by TLS before it is encrypted. A frame begins with its length, which is never as
/// large as that in a handshake.
const TLS_HANDSHAKE: u8 = 0x16;

/// A connection, whatever is around it.
pub(super) type Socket = Box<dyn Duplex>;

/// Read from and written to.
pub(super) trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

pub(super) fn plain(socket: TcpStream) -> Socket {
    Box::new(socket)
}

/// Whether the other side, which speaks first, speaks TLS. Waits for its first byte, and leaves it to be read.
pub(super) async fn begins_with_tls(socket: &TcpStream) -> Result<bool, String> {
    let mut first = [0];
    match socket.peek(&mut first).await {
        Ok(0) => Err("the node closed the connection before its hello".to_owned()),
        Ok(_) => Ok(first == [TLS_HANDSHAKE]),
        Err(error) => Err(error.to_string()),
    }
}

/// The certificates of a node, ready for use in both directions. Copies share them, also after they were renewed.
#[derive(Clone)]
pub struct Tls {
    paths: Arc<[PathBuf; 3]>,
    in_use: Arc<RwLock<Arc<Credentials>>>,
}

/// Where the certificates of a node are, as PEM files.
#[derive(Clone, Copy, Debug)]
pub struct TlsFiles<'a> {
    /// The authorities that sign the nodes' certificates.
    pub authority: &'a Path,
    /// This node's certificate, with the chain above it. It names the host by which others reach this node.
    pub certificate: &'a Path,
    pub key: &'a Path,
}

/// What the three files hold: authority, certificate, key.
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
        let credentials = Credentials::of(&paths, read_files(&paths)?)?;
        Ok(Tls { paths: Arc::new(paths), in_use: Arc::new(RwLock::new(Arc::new(credentials))) })
    }

    /// When this node's certificate ends, or the first one above it.
    pub fn expires_at(&self) -> Option<Timestamp> {
        self.in_use().expires_at
    }

    /// The file of this node's certificate.
    pub fn certificate_path(&self) -> &Path {
        &self.paths[1]
    }

    /// Why other nodes with the same authorities refuse this node's certificate.
    pub fn objection(&self, now: Timestamp) -> Option<String> {
        self.in_use().objection(now).map(|why| named(self.certificate_path(), &why))
    }

    /// What the files hold now.
    pub(super) fn read(&self) -> Result<PemFiles, String> {
        read_files(&self.paths)
    }

    /// Whether these are in use.
    pub(super) fn uses(&self, files: &PemFiles) -> bool {
        self.in_use().files == *files
    }

    /// Uses these for connections that are opened from now on.
    ///
    /// Errors: what is wrong with them. Then those in use stay.
    pub(super) fn renew(&self, files: PemFiles, now: Timestamp) -> Result<(), String> {
        let next = Credentials::of(&self.paths, files)?;
        if let Some(why) = next.objection(now) {
            return Err(named(self.certificate_path(), &why));
        }
        *self.in_use.write() = Arc::new(next);
        Ok(())
    }

    /// The other side has to show a certificate.
    pub(super) async fn accept(&self, socket: TcpStream) -> Result<Socket, String> {
        let acceptor = self.in_use().acceptor.clone();
        Ok(Box::new(acceptor.accept(socket).await.map_err(|error| not_secured(&error))?))
    }

    /// The other side has to show a certificate for the host of the address.
    pub(super) async fn connect(&self, socket: TcpStream, address: &str) -> Result<Socket, String> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
        let name = ServerName::try_from(host).map_err(|error| error.to_string())?;
        let connector = self.in_use().connector.clone();
        Ok(Box::new(connector.connect(name, socket).await.map_err(|error| not_secured(&error))?))
    }

    fn in_use(&self) -> Arc<Credentials> {
        Arc::clone(&self.in_use.read())
    }
}

impl Credentials {
    fn of(paths: &[PathBuf; 3], files: PemFiles) -> Result<Credentials, String> {
        let [authority, certificate, key] = paths;
        let chain = certificates(certificate, &files[1])?;
        let private = PrivateKeyDer::from_pem_slice(&files[2]).map_err(|error| named(key, &error))?;
        let authorities = certificates(authority, &files[0])?;
        let mut roots = RootCertStore::empty();
        for one in &authorities {
            roots.add(one.clone()).map_err(|error| named(authority, &error))?;
        }
        let (roots, provider) = (Arc::new(roots), Arc::new(ring::default_provider()));
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider)).build();
        let verifier = verifier.map_err(|error| named(authority, &error))?;
        let ours = |error: &dyn std::fmt::Display| named(certificate, error);
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| ours(&error))?
            .with_client_cert_verifier(Arc::clone(&verifier))
            .with_single_cert(chain.clone(), private.clone_key())
            .map_err(|error| ours(&error))?;
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| ours(&error))?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain.clone(), private)
            .map_err(|error| ours(&error))?;
        // An authority that is in the chain as well is trusted whatever its date.
        let dated = chain.iter().filter(|one| !authorities.contains(one));
        let expires_at = dated.filter_map(|one| expires_at(one)).min();
        Ok(Credentials {
            files,
            acceptor: TlsAcceptor::from(Arc::new(server)),
            connector: TlsConnector::from(Arc::new(client)),
            chain,
            verifier,
            expires_at,
        })
    }

    fn objection(&self, now: Timestamp) -> Option<String> {
        let now = Duration::from_millis(u64::try_from(now.ms()).unwrap_or(0));
        let (own, above) = self.chain.split_first()?;
        let checked = self.verifier.verify_client_cert(own, above, UnixTime::since_unix_epoch(now));
        checked.err().map(|error| match error {
            Error::InvalidCertificate(error) => format!("other nodes refuse this certificate: {error}"),
            error => error.to_string(),
        })
    }
}

/// What went wrong on a connection, with what to do where that is known.
pub(super) fn explain(error: &io::Error) -> String {
    let of_tls = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let told = match of_tls {
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => ONLY_HERE,
        Some(Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        )) => "the certificate of the other node has expired: put a new one into its peer_tls_certificate",
        Some(Error::AlertReceived(AlertDescription::CertificateExpired)) => {
            "the other node refuses the certificate of this one, which has expired: put a new one into peer_tls_certificate"
        }
        _ => return error.to_string(),
    };
    told.to_owned()
}

fn read_files(paths: &[PathBuf; 3]) -> Result<PemFiles, String> {
    let read = |path: &PathBuf| std::fs::read(path).map_err(|error| named(path, &error));
    let [authority, certificate, key] = paths;
    Ok([read(authority)?, read(certificate)?, read(key)?])
}

/// The certificates of a file.
pub fn certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let read = read.map_err(|error| named(path, &error))?;
    if read.is_empty() { Err(format!("{}: holds no certificate", path.display())) } else { Ok(read) }
}

/// An error, behind the file that it is about.
pub fn named(path: &Path, error: &dyn std::fmt::Display) -> String {
    format!("{}: {error}", path.display())
}

fn not_secured(error: &io::Error) -> String {
    format!("the connection could not be secured: {}", explain(error))
}
