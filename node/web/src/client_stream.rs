//! Wraps a client connection so that every error response has a body.
//!
//! The HTTP library rejects a malformed request head with a bare status, before any handler runs. This module gives that response
//! the usual error format.

use crate::NODE_HEADER;
use crate::api_tls::ApiTls;
use crate::error::Problem;
use actix_web::http::StatusCode;
use actix_web::http::header::HeaderValue;
use actix_web::rt::net::TcpStream;
use std::cell::Cell;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

/// A connection to a client.
pub struct ClientStream {
    stream: Either<TcpStream, Box<TlsStream<TcpStream>>>,
    node: HeaderValue,
    replacement: Option<ReplacementResponse>,
    pub presence: ClientPresence,
}

/// Whether the client of a connection still waits. It is among the connection data of each request.
#[derive(Clone, Default)]
pub struct ClientPresence {
    has_left: Rc<Cell<bool>>,
}

impl ClientPresence {
    pub fn has_left(&self) -> bool {
        self.has_left.get()
    }
}

/// A problem response that is written in place of a bare status response.
struct ReplacementResponse {
    /// The bytes that remain to be written.
    rest: Vec<u8>,
    /// The length of the response that is replaced.
    bare_bytes: usize,
}

impl ClientStream {
    /// Accepts a connection. `node` is this node's name, for the response header.
    ///
    /// # Errors
    /// The client disconnected, or the TLS handshake failed.
    pub async fn accept(stream: TcpStream, tls: Option<ApiTls>, node: HeaderValue) -> io::Result<Self> {
        // Otherwise Nagle's algorithm holds back the end of a long response until the client's delayed ACK, for 40 ms.
        stream.set_nodelay(true)?;
        let stream = match tls {
            None => Either::Left(stream),
            Some(tls) => Either::Right(Box::new(tls.accept(stream).await?)),
        };
        Ok(ClientStream { stream, node, replacement: None, presence: ClientPresence::default() })
    }

    /// The underlying socket.
    pub fn tcp(&self) -> &TcpStream {
        match &self.stream {
            Either::Left(socket) => socket,
            Either::Right(stream) => stream.get_ref().0,
        }
    }
}

impl AsyncWrite for ClientStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if this.replacement.is_none() {
            this.replacement = replacement_for(bytes, &this.node);
        }
        let Some(replacement) = &mut this.replacement else {
            return Pin::new(&mut this.stream).poll_write(cx, bytes);
        };
        while !replacement.rest.is_empty() {
            let written = ready!(Pin::new(&mut this.stream).poll_write(cx, &replacement.rest))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            replacement.rest.drain(..written);
        }
        let bare_bytes = replacement.bare_bytes;
        this.replacement = None;
        Poll::Ready(Ok(bare_bytes))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

impl AsyncRead for ClientStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let room = buf.remaining();
        let result = ready!(Pin::new(&mut this.stream).poll_read(cx, buf));
        if result.is_err() || room > 0 && buf.remaining() == room {
            this.presence.has_left.set(true);
        }
        Poll::Ready(result)
    }
}

/// The replacement for an error response without a body, or `None` for any other output.
fn replacement_for(bytes: &[u8], node: &HeaderValue) -> Option<ReplacementResponse> {
    let status = bytes.strip_prefix(b"HTTP/1.1 ")?.get(..3).filter(|status| status[0] == b'4')?;
    let bare_bytes = bytes.windows(4).position(|window| window == b"\r\n\r\n")? + 4;
    let head = std::str::from_utf8(&bytes[..bare_bytes]).ok()?;
    let problem = head.contains("\r\ncontent-length: 0\r\n").then(|| problem_for_status(status))??;
    let body = problem.body();
    let status = problem.status();
    let mut rest =
        format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n{NODE_HEADER}: ", body.len()).into_bytes();
    rest.extend_from_slice(node.as_bytes());
    rest.extend_from_slice(b"\r\ncontent-type: application/problem+json\r\nconnection: close\r\n\r\n");
    rest.extend_from_slice(&body);
    Some(ReplacementResponse { rest, bare_bytes })
}

fn problem_for_status(status: &[u8]) -> Option<Problem> {
    match status {
        b"400" => {
            let detail = "the head of the request can't be read: HTTP/1.1 requires a request line, one Host \
                header, and each header as `name: value`";
            Some(Problem::bad_request("bad_http", detail))
        }
        b"408" => {
            let detail = "the head of the request took too long to arrive; send it again without a pause";
            Some(Problem::new(StatusCode::REQUEST_TIMEOUT, "body_timeout", detail))
        }
        b"431" => {
            let detail =
                "the head of the request is too large; send fewer and shorter headers, and a shorter path";
            Some(Problem::new(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, "head_too_large", detail))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn accepted_connections_set_tcp_nodelay() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        let stream = ClientStream::accept(stream, None, HeaderValue::from_static("n1")).await.unwrap();
        assert!(stream.tcp().nodelay().unwrap());
    }

    #[test]
    fn only_an_error_response_without_a_body_is_replaced() {
        let node = HeaderValue::from_static("n1");
        let replace = |response: &str| {
            let replacement = replacement_for(response.as_bytes(), &node)?;
            Some((String::from_utf8(replacement.rest).unwrap(), replacement.bare_bytes))
        };
        let bare =
            "HTTP/1.1 431 Request Header Fields Too Large\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
        let (response, bare_bytes) = replace(&format!("{bare}and more")).unwrap();
        assert!(response.starts_with("HTTP/1.1 431 Request Header Fields Too Large\r\n"), "{response}");
        assert!(response.contains("x-rapport-node: n1") && response.contains("head_too_large"), "{response}");
        assert_eq!(bare_bytes, bare.len());
        for other in [
            "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n",
            "HTTP/1.1 400 Bad Request\r\ncontent-length: 2\r\n\r\n{}",
            "{}",
            "",
        ] {
            assert!(replace(other).is_none(), "{other}");
        }
    }
}
