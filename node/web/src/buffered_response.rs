//! Accounts for buffered responses, and aborts those that the client does not read.
//!
//! The operating system detects a client that reads nothing ([`write_timeout_hook`]); the response body detects one that reads too
//! slowly ([`track_body`]).

use crate::slow_clients::{BufferBudget, BufferReservation, StallTimer};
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

/// Bytes passed to the connection at a time: large enough that most responses are not split, and small enough to detect a slow reader soon.
const CHUNK_BYTES: usize = 16 << 10;

/// Returns a hook that makes the operating system close a connection whose client reads nothing for `timeout`.
pub fn write_timeout_hook(timeout: Duration) -> impl Fn(&TcpStream) {
    let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
    move |stream| {
        #[cfg(target_os = "linux")]
        if let Err(error) = rustix::net::sockopt::set_tcp_user_timeout(stream, timeout_ms) {
            warn!(%error, "could not set a write timeout on a connection");
        }
    }
}

/// A response body that is emitted in chunks, so that the client's progress can be timed.
struct TimedBody {
    body: BoxBody,
    /// The unsent remainder of the inner body's last chunk.
    rest: Bytes,
    reservation: BufferReservation,
    stall_timer: StallTimer,
    /// When the last chunk was emitted.
    emitted_at: Option<Instant>,
}

/// The client read too slowly. The connection is closed without an error response.
#[derive(Debug, thiserror::Error)]
#[error("the client reads its response too slowly")]
struct SlowClientError;

/// Charges a response longer than one chunk to the budget, and applies the stall timeout.
///
/// # Errors
/// The budget is exhausted and `is_read` is set, so the client can safely retry.
pub fn track_body(
    body: BoxBody,
    is_read: bool,
    budget: &Arc<BufferBudget>,
    timeout: Duration,
) -> Result<BoxBody, TurnError> {
    let mut reservation = BufferReservation::empty(budget);
    match body.size() {
        BodySize::None => return Ok(body),
        BodySize::Sized(bytes) if bytes <= CHUNK_BYTES as u64 => return Ok(body),
        BodySize::Sized(bytes) => {
            let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
            match reservation.try_resize(bytes) {
                Err(error) if is_read => return Err(error),
                Err(_) => reservation.force_resize(bytes),
                Ok(()) => {}
            }
        }
        BodySize::Stream => {}
    }
    let stall_timer = StallTimer::new(timeout);
    Ok(BoxBody::new(TimedBody { body, rest: Bytes::new(), reservation, stall_timer, emitted_at: None }))
}

impl MessageBody for TimedBody {
    type Error = Box<dyn Error>;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let this = self.get_mut();
        if let Some(emitted_at) = this.emitted_at.take() {
            this.stall_timer.record(0, emitted_at.elapsed());
            if this.stall_timer.remaining().is_zero() {
                return Poll::Ready(Some(Err(SlowClientError.into())));
            }
        }
        while this.rest.is_empty() {
            match ready!(Pin::new(&mut this.body).poll_next(cx)) {
                Some(Ok(chunk)) => this.rest = chunk,
                end => return Poll::Ready(end),
            }
            if this.body.size() == BodySize::Stream {
                this.reservation.force_resize(this.rest.len());
            }
        }
        let chunk = this.rest.split_to(this.rest.len().min(CHUNK_BYTES));
        this.stall_timer.record(chunk.len(), Duration::ZERO);
        this.emitted_at = Some(Instant::now());
        Poll::Ready(Some(Ok(chunk)))
    }
}
