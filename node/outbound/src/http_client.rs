//! The asynchronous HTTP/1.1 client for everything that a node sends: webhooks, feeds, downloads and single sign-on.
//!
//! It writes a request at most once, follows no redirects, and reports whether a failed request may have reached
//! the server. A request in flight costs a socket and no thread; dropping its future closes the connection.

use super::authorities::CertificateAuthorities;
use super::connection::{Connection, EncodedRequest, Endpoint};
use super::proxy::{Proxies, Proxy};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{self, AlertDescription as Alert};
use ureq_proto::http::header::PROXY_AUTHORIZATION;

pub use ureq_proto::http::request::Builder as RequestBuilder;
pub use ureq_proto::http::{HeaderMap, Request, StatusCode};

/// How long an idle connection may be reused. Many servers close theirs after 5 seconds, and a request written
/// at that moment may or may not arrive.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// The bounds of one request.
#[derive(Clone, Copy, Debug)]
pub struct RequestLimits {
    /// From name resolution to the last byte of the response.
    pub timeout: Duration,
    /// The maximum number of body bytes to read.
    pub body_bytes_max: usize,
}

/// A response whose status and headers arrived in time.
#[derive(Debug)]
pub struct HttpResponse {
    /// Any final status: the client treats none as an error.
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// The body, or its beginning if `body_error` is set.
    pub body: Vec<u8>,
    /// Why the body is incomplete. [`ErrorKind::FileTooLarge`] if it exceeds the limit.
    pub body_error: Option<io::Error>,
}

/// A request that got no response.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// Certainly not sent: the URL or a header is malformed.
    #[error("invalid request: {0}")]
    InvalidRequest(String),
    /// Certainly not sent: name resolution, TCP, the proxy or the TLS handshake failed or timed out.
    #[error("no connection: {0}")]
    NoConnection(io::Error),
    /// May have been received.
    #[error("no response in time")]
    TimedOut,
    /// May have been received: the connection failed, or the response is not HTTP.
    #[error("the connection was interrupted: {0}")]
    Interrupted(io::Error),
}

/// A client with its own connection pool. Callers bound their concurrency, and with it the size of the pool.
pub struct HttpClient {
    tls: TlsConnector,
    proxies: Proxies,
    /// Oldest first.
    idle: Mutex<VecDeque<IdleConnection>>,
}

struct IdleConnection {
    endpoint: Endpoint,
    since: Instant,
    connection: Connection,
}

impl HttpClient {
    /// A client that trusts only these certificate authorities.
    pub fn new(authorities: &CertificateAuthorities, proxies: Proxies) -> Self {
        HttpClient { tls: authorities.tls_connector(), proxies, idle: Mutex::default() }
    }

    /// Sends a request once and reads its response.
    ///
    /// # Errors
    /// No status arrived. Each [`HttpError`] says whether the server may have received the request.
    pub fn send<'a>(
        &'a self,
        request: RequestBuilder,
        body: &'a [u8],
        limits: RequestLimits,
    ) -> BoxFuture<'a, Result<HttpResponse, HttpError>> {
        Box::pin(async move {
            let (endpoint, request) = encode(request, body).map_err(HttpError::InvalidRequest)?;
            self.exchange(endpoint, request, limits).await
        })
    }

    /// Connects as a request would, with the proxy and TLS. The caller bounds the time of the handshakes.
    pub(crate) async fn test_connection(&self, url: &str, timeout: Duration) -> Result<(), HttpError> {
        let (endpoint, _) = encode(Request::get(url), &[]).map_err(HttpError::InvalidRequest)?;
        let connection = Box::pin(self.connect(&endpoint, Instant::now() + timeout)).await;
        connection.map(drop).map_err(HttpError::NoConnection)
    }

    async fn exchange(
        &self,
        endpoint: Endpoint,
        request: EncodedRequest,
        limits: RequestLimits,
    ) -> Result<HttpResponse, HttpError> {
        let deadline = Instant::now() + limits.timeout;
        let mut connection = match self.take_idle(&endpoint) {
            Some(connection) => connection,
            None => timeout_at(deadline, self.connect(&endpoint, deadline))
                .await
                .unwrap_or_else(|_| Err(timed_out("connecting timed out")))
                .map_err(HttpError::NoConnection)?,
        };
        let sent = timeout_at(deadline, connection.send(request)).await.map_err(|_| HttpError::TimedOut)?;
        let (response, parser) = sent.map_err(|error| {
            if is_certificate_refused(&error) {
                HttpError::NoConnection(io::Error::other(format!("{error}; check channel_tls_certificate")))
            } else {
                HttpError::Interrupted(error)
            }
        })?;
        let mut body = Vec::new();
        let is_reusable =
            timeout_at(deadline, connection.read_body(parser, &mut body, limits.body_bytes_max))
                .await
                .unwrap_or_else(|_| Err(timed_out("the response did not end in time")));
        if matches!(is_reusable, Ok(true)) {
            self.idle.lock().push_back(IdleConnection { endpoint, since: Instant::now(), connection });
        }
        let (head, ()) = response.into_parts();
        Ok(HttpResponse { status: head.status, headers: head.headers, body, body_error: is_reusable.err() })
    }

    /// Closes the connections that have been idle for too long to be reused.
    pub fn close_idle(&self) {
        let mut pool = self.idle.lock();
        while pool.front().is_some_and(|idle| idle.since.elapsed() >= IDLE_MAX) {
            pool.pop_front();
        }
    }

    /// The most recently used connection to the endpoint that is still open.
    fn take_idle(&self, endpoint: &Endpoint) -> Option<Connection> {
        self.close_idle();
        let mut pool = self.idle.lock();
        loop {
            let index = pool.iter().rposition(|idle| idle.endpoint == *endpoint)?;
            let mut connection = pool.remove(index)?.connection;
            if connection.is_usable() {
                return Some(connection);
            }
        }
    }

    async fn connect(&self, endpoint: &Endpoint, deadline: Instant) -> io::Result<Connection> {
        crate::allowlist::require_endpoint(&endpoint.host)?;
        let connection = match self.proxies.for_endpoint(endpoint) {
            Some(proxy) => self.tunnel(proxy, endpoint, deadline).await?,
            None => Connection::open(endpoint, deadline).await?,
        };
        connection.secure(endpoint, &self.tls).await
    }

    /// Uses `CONNECT` for `http` URLs too: a failure at the proxy is then never mistaken for the server's response.
    async fn tunnel(&self, proxy: &Proxy, endpoint: &Endpoint, deadline: Instant) -> io::Result<Connection> {
        let mut request = Request::connect(endpoint.to_string());
        if let Some(authorization) = &proxy.authorization {
            request = request.header(PROXY_AUTHORIZATION, authorization);
        }
        let request = EncodedRequest::new(request.body(&[][..]).map_err(io::Error::other)?)?;
        let connection = Connection::open(&proxy.endpoint, deadline).await?;
        let mut connection = connection.secure(&proxy.endpoint, &self.tls).await?;
        match connection.send(request).await?.0.status() {
            status if status.is_success() => Ok(connection),
            status => Err(io::Error::other(format!("the proxy {} answered {status}", proxy.endpoint))),
        }
    }
}

fn encode(request: RequestBuilder, body: &[u8]) -> Result<(Endpoint, EncodedRequest), String> {
    let request = request.body(body).map_err(|error| error.to_string())?;
    let endpoint = Endpoint::from_url(request.uri())
        .ok_or("the URL needs http:// or https://, a host and a valid port")?;
    Ok((endpoint, EncodedRequest::new(request).map_err(|error| error.to_string())?))
}

/// In TLS 1.3 a client learns only after writing its request that the server has refused the handshake.
fn is_certificate_refused(error: &io::Error) -> bool {
    let certificate_alerts = [
        Alert::CertificateRequired,
        Alert::BadCertificate,
        Alert::UnsupportedCertificate,
        Alert::CertificateExpired,
        Alert::CertificateRevoked,
        Alert::CertificateUnknown,
        Alert::UnknownCA,
    ];
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    matches!(cause, Some(rustls::Error::AlertReceived(alert)) if certificate_alerts.contains(alert))
}

fn timed_out(detail: &str) -> io::Error {
    io::Error::new(ErrorKind::TimedOut, detail)
}

#[cfg(test)]
mod tests;
