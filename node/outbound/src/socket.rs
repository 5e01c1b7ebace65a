//! TCP and TLS for protocols other than HTTP, with the node's certificate authorities. Uses no proxy.

use crate::authorities::CertificateAuthorities;
use crate::connection::{Connection, Endpoint};
use std::io;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

pub use crate::connection::Stream;

/// An open connection. Dropping it closes it.
pub type Socket = Box<dyn Stream>;

/// Opens connections. The caller bounds the time of each call.
pub struct Connector(TlsConnector);

impl Connector {
    /// Creates a connector that trusts only these authorities.
    pub fn new(authorities: &CertificateAuthorities) -> Self {
        Connector(authorities.tls_connector())
    }

    /// Connects by TCP. The host's addresses share the time until `deadline`.
    pub async fn connect(&self, host: &str, port: u16, deadline: Instant) -> io::Result<Socket> {
        crate::allowlist::require_endpoint(host)?;
        let endpoint = Endpoint { is_tls: false, host: host.to_owned(), port };
        Ok(Connection::open(&endpoint, deadline).await?.stream)
    }

    /// Completes a TLS handshake with `host`.
    ///
    /// # Errors
    /// A network or TLS error, such as an untrusted certificate.
    pub async fn secure(&self, socket: Socket, host: &str) -> io::Result<Socket> {
        crate::connection::handshake(socket, host, &self.0).await
    }
}
