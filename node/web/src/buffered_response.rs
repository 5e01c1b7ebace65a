//! Accounts for buffered responses, and aborts those that the client does not read.
//!
//! The operating system detects a client that reads nothing ([`watch_connection`]); the response body detects one that reads too
//! slowly ([`hold_answer`]).

use crate::slow_clients::{HeldBytes, Pace, WaitingBytes};
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::rt::net::TcpStream;
use actors::serving::error::TurnError;
use bytes::Bytes;
use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::Instant;
use tracing::warn;

/// Bytes handed to the connection at a time: as large as an answer that need not be cut, and small enough to notice
/// soon that a caller takes them slowly.
const PIECE_BYTES: usize = 16 << 10;

/// Has the system close each connection whose client takes nothing of what is sent for so long.
pub fn watch_connection(patience: Duration) -> impl Fn(&TcpStream) {
    let patience_ms = u32::try_from(patience.as_millis()).unwrap_or(u32::MAX);
    move |stream| {
        #[cfg(target_os = "linux")]
        if let Err(error) = rustix::net::sockopt::set_tcp_user_timeout(stream, patience_ms) {
            warn!(%error, "could not set a write timeout on a connection");
        }
    }
}

/// The body of an answer, handed out piece by piece.
struct TakenAnswer {
    body: BoxBody,
    /// What of the body's last chunk was not handed out yet.
    rest: Bytes,
    held: HeldBytes,
    pace: Pace,
    /// When the last piece was handed out.
    given_at: Option<Instant>,
}

/// The client read too slowly. The connection is closed without an error response.
#[derive(Debug, thiserror::Error)]
#[error("the client reads its response too slowly")]
struct AnswerNotTaken;

/// Counts and paces an answer that is longer than a piece.
///
/// # Errors
/// There is no room for the answer, and `is_read`: nothing was changed, so that it may be asked for again.
pub fn hold_answer(
    body: BoxBody,
    is_read: bool,
    waiting: &Arc<WaitingBytes>,
    patience: Duration,
) -> Result<BoxBody, TurnError> {
    let mut held = HeldBytes::none(waiting);
    match body.size() {
        BodySize::None => return Ok(body),
        BodySize::Sized(bytes) if bytes <= PIECE_BYTES as u64 => return Ok(body),
        BodySize::Sized(bytes) => {
            let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
            match held.hold(bytes) {
                Err(error) if is_read => return Err(error),
                Err(_) => held.set(bytes),
                Ok(()) => {}
            }
        }
        BodySize::Stream => {}
    }
    let pace = Pace::new(patience);
    Ok(BoxBody::new(TakenAnswer { body, rest: Bytes::new(), held, pace, given_at: None }))
}

impl MessageBody for TakenAnswer {
    type Error = Box<dyn Error>;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let this = self.get_mut();
        if let Some(given_at) = this.given_at.take() {
            this.pace.pass(0, given_at.elapsed());
            if this.pace.left().is_zero() {
                return Poll::Ready(Some(Err(AnswerNotTaken.into())));
            }
        }
        while this.rest.is_empty() {
            match ready!(Pin::new(&mut this.body).poll_next(cx)) {
                Some(Ok(chunk)) => this.rest = chunk,
                end => return Poll::Ready(end),
            }
            if this.body.size() == BodySize::Stream {
                this.held.set(this.rest.len());
            }
        }
        let piece = this.rest.split_to(this.rest.len().min(PIECE_BYTES));
        this.pace.pass(piece.len(), Duration::ZERO);
        this.given_at = Some(Instant::now());
        Poll::Ready(Some(Ok(piece)))
    }
}
