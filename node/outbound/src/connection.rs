//! One HTTP/1.1 connection: TCP, TLS, and the exchange of a request for its response.
//!
//! `ureq-proto` encodes and parses the protocol; this module moves the bytes. Pooling, proxies and timeouts are in
//! [`super::http_client`].

use super::blocking;
use super::proxy::basic_authorization;
use bytes::{Buf, BytesMut};
use futures_util::FutureExt;
use rustix::io::Errno;
use rustix::net::{RecvFlags, recv};
use std::fmt;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;
use ureq_proto::BodyMode;
use ureq_proto::client::state::{RecvBody, RecvResponse};
use ureq_proto::client::{Call, RecvBodyResult, RecvResponseResult, SendRequestResult};
use ureq_proto::http::header::{ACCEPT, AUTHORIZATION, CONTENT_LENGTH, USER_AGENT};
use ureq_proto::http::{HeaderValue, Method, Request, Response, Uri};

/// The longest request line or request header.
const LINE_BYTES_MAX: usize = 16 << 10;
/// The largest response head.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// The free buffer space for one read: a TLS record.
const READ_BYTES: usize = 16 << 10;
const AGENT: &str = concat!("rapport/", env!("CARGO_PKG_VERSION"));

/// The scheme, host and port of a URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    pub is_tls: bool,
    /// In lower case. An IPv6 address has no brackets.
    pub host: String,
    pub port: u16,
}

impl Endpoint {
    /// `None` unless the URL is `http` or `https`, with a host and a valid port.
    pub fn from_url(url: &Uri) -> Option<Self> {
        let (is_tls, default_port) = match url.scheme_str()? {
            "http" => (false, 80),
            "https" => (true, 443),
            _ => return None,
        };
        let host = url.host().filter(|host| !host.is_empty())?;
        let port = match url.authority()?.as_str().rsplit('@').next()?.strip_prefix(host)? {
            "" | ":" => default_port,
            _ => url.port_u16()?,
        };
        Some(Endpoint { is_tls, host: host.trim_matches(['[', ']']).to_lowercase(), port })
    }

    async fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = self.host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, self.port)]);
        }
        let name = (self.host.clone(), self.port);
        Ok(blocking::run(move || name.to_socket_addrs()).await??.collect())
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Endpoint { host, port, .. } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// A request as bytes, with the parser for its response.
pub(super) struct EncodedRequest {
    bytes: Vec<u8>,
    parser: Call<RecvResponse>,
}

impl EncodedRequest {
    /// Adds `host`, `accept`, `user-agent`, `content-length` to a POST, and `authorization` if the URL has a user.
    pub fn new(request: Request<&[u8]>) -> io::Result<Self> {
        let (mut head, body) = request.into_parts();
        head.headers.entry(ACCEPT).or_insert(HeaderValue::from_static("*/*"));
        head.headers.entry(USER_AGENT).or_insert(HeaderValue::from_static(AGENT));
        if let Some(credentials) = basic_authorization(&head.uri) {
            head.headers.entry(AUTHORIZATION).or_insert(credentials);
        }
        if [Method::POST, Method::PUT, Method::PATCH].contains(&head.method) || !body.is_empty() {
            head.headers.insert(CONTENT_LENGTH, body.len().into());
        }
        let mut call = Call::new(Request::from_parts(head, ())).map_err(invalid)?.proceed();
        let mut bytes = Vec::new();
        let mut lines = [0; LINE_BYTES_MAX];
        while !call.can_proceed() {
            let length = call.write(&mut lines).map_err(invalid)?;
            bytes.extend_from_slice(&lines[..length]);
        }
        bytes.extend_from_slice(body);
        let parser = match call.proceed().map_err(invalid)? {
            Some(SendRequestResult::RecvResponse(parser)) => Some(parser),
            Some(SendRequestResult::SendBody(mut call)) => {
                call.consume_direct_write(body.len()).map_err(invalid)?;
                call.proceed()
            }
            Some(SendRequestResult::Await100(_)) | None => None,
        };
        let parser = parser.ok_or_else(|| io::Error::other("the header `expect` is not supported"))?;
        Ok(EncodedRequest { bytes, parser })
    }
}

/// TCP under any number of TLS layers: an `https` URL behind an `https` proxy has two.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {
    /// The TCP connection at the bottom.
    fn socket(&self) -> &TcpStream;
}

impl Stream for TcpStream {
    fn socket(&self) -> &TcpStream {
        self
    }
}

impl Stream for TlsStream<Box<dyn Stream>> {
    fn socket(&self) -> &TcpStream {
        self.get_ref().0.socket()
    }
}

/// An open connection. Dropping it closes it.
pub(super) struct Connection {
    pub stream: Box<dyn Stream>,
    /// Received and not parsed yet.
    input: BytesMut,
}

impl Connection {
    /// Connects by TCP. Every address but the last gets half of the time left, so that one which drops packets
    /// does not hide the others.
    pub async fn open(endpoint: &Endpoint, deadline: Instant) -> io::Result<Self> {
        let mut addresses = endpoint.resolve().await?.into_iter();
        let last = addresses.next_back().ok_or_else(|| io::Error::other("the host has no address"))?;
        for address in addresses {
            let share = deadline.saturating_duration_since(Instant::now()) / 2;
            if let Ok(Ok(socket)) = timeout(share, TcpStream::connect(address)).await {
                return Connection::from_socket(socket);
            }
        }
        Connection::from_socket(TcpStream::connect(last).await?)
    }

    fn from_socket(socket: TcpStream) -> io::Result<Self> {
        socket.set_nodelay(true)?;
        Ok(Connection { stream: Box::new(socket), input: BytesMut::new() })
    }

    /// Completes a TLS handshake if the endpoint's scheme asks for one.
    pub async fn secure(self, endpoint: &Endpoint, tls: &TlsConnector) -> io::Result<Self> {
        if !endpoint.is_tls {
            return Ok(self);
        }
        Ok(Connection { stream: handshake(self.stream, &endpoint.host, tls).await?, input: BytesMut::new() })
    }

    /// Whether the server has neither closed this idle connection nor sent anything on it.
    ///
    /// Asks the kernel as well as the stream: the runtime may not have noticed a close yet, and a request written
    /// to a closed connection would count as possibly delivered.
    pub fn is_usable(&mut self) -> bool {
        let peeked = recv(self.stream.socket(), &mut [0_u8; 1], RecvFlags::PEEK | RecvFlags::DONTWAIT);
        matches!(peeked, Err(Errno::WOULDBLOCK))
            && self.input.is_empty()
            && self.fill().now_or_never().is_none()
    }

    /// Writes a request and reads the head of its final response. [`Connection::read_body`] takes the parser.
    pub async fn send(&mut self, request: EncodedRequest) -> io::Result<(Response<()>, Call<RecvResponse>)> {
        let EncodedRequest { bytes, mut parser } = request;
        self.stream.write_all(&bytes).await?;
        self.stream.flush().await?;
        loop {
            let (used, response) = parser.try_response(&self.input, false).map_err(invalid)?;
            self.input.advance(used);
            if let Some(response) = response {
                return Ok((response, parser));
            }
            if used == 0 && !self.fill().await? {
                return Err(closed_early());
            }
        }
    }

    /// Appends the response body to `body`, and returns whether the connection can take another request.
    ///
    /// Fails with [`ErrorKind::FileTooLarge`] beyond `bytes_max`. After any error `body` has what was read.
    pub async fn read_body(
        &mut self,
        parser: Call<RecvResponse>,
        body: &mut Vec<u8>,
        bytes_max: usize,
    ) -> io::Result<bool> {
        let must_close = match parser.proceed() {
            Some(RecvResponseResult::RecvBody(parser)) => match self.decode(parser, body, bytes_max).await? {
                Some(RecvBodyResult::Redirect(end)) => end.must_close_connection(),
                Some(RecvBodyResult::Cleanup(end)) => end.must_close_connection(),
                None => true,
            },
            Some(RecvResponseResult::Redirect(end)) => end.must_close_connection(),
            Some(RecvResponseResult::Cleanup(end)) => end.must_close_connection(),
            None => true,
        };
        Ok(!must_close)
    }

    /// `None` if the body ended with the connection.
    async fn decode(
        &mut self,
        mut parser: Call<RecvBody>,
        body: &mut Vec<u8>,
        bytes_max: usize,
    ) -> io::Result<Option<RecvBodyResult>> {
        let ends_at_close = matches!(parser.body_mode(), BodyMode::CloseDelimited);
        let mut decoded = Vec::new();
        while ends_at_close || !parser.can_proceed() {
            decoded.resize(self.input.len(), 0);
            let (used, length) = parser.read(&self.input, &mut decoded).map_err(invalid)?;
            self.input.advance(used);
            body.extend_from_slice(&decoded[..length]);
            if body.len() > bytes_max {
                body.truncate(bytes_max);
                let detail = format!("the response has more than {bytes_max} bytes");
                return Err(io::Error::new(ErrorKind::FileTooLarge, detail));
            }
            if used == 0 && !self.fill().await? {
                return if ends_at_close || parser.is_ended_chunked() {
                    Ok(None)
                } else {
                    Err(closed_early())
                };
            }
        }
        Ok(parser.proceed())
    }

    /// Reads more input. `false` at the end of the stream.
    async fn fill(&mut self) -> io::Result<bool> {
        if self.input.len() > HEAD_BYTES_MAX {
            return Err(io::Error::other(format!(
                "the response headers have more than {HEAD_BYTES_MAX} bytes"
            )));
        }
        self.input.reserve(READ_BYTES);
        match self.stream.read_buf(&mut self.input).await {
            // Many servers close without ending the TLS session. HTTP's own framing detects a truncated body.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
            read => Ok(read? > 0),
        }
    }
}

/// Adds a layer of TLS.
pub(super) async fn handshake(
    stream: Box<dyn Stream>,
    host: &str,
    tls: &TlsConnector,
) -> io::Result<Box<dyn Stream>> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    Ok(Box::new(Box::pin(tls.connect(name, stream)).await?))
}

fn invalid(error: ureq_proto::Error) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, error)
}

fn closed_early() -> io::Error {
    io::Error::new(
        ErrorKind::UnexpectedEof,
        "the server closed the connection before the end of its response",
    )
}
