//! Ends streaming requests and responses when their token is revoked.
//!
//! A revocation reaches all nodes within seconds, while a stream could otherwise continue for hours.

use crate::access::token::LoadedToken;
use actix_web::HttpMessage;
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::{Payload, ServiceRequest, ServiceResponse};
use actix_web::error::PayloadError;
use actix_web::http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use bytes::Bytes;
use futures_util::StreamExt;
use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

/// Bodies up to this size arrive too quickly to need monitoring.
const SMALL_BYTES: u64 = 1 << 20;

/// Aborts a request body when its token is revoked or expires.
pub fn guard_request_body(request: &mut ServiceRequest, token: &Arc<LoadedToken>) {
    let headers = request.headers();
    let length = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<u64>().ok());
    if !headers.contains_key(TRANSFER_ENCODING) && length.is_none_or(|bytes| bytes <= SMALL_BYTES) {
        return;
    }
    let token = Arc::clone(token);
    let body = request.take_payload().map(move |chunk| {
        if token.is_invalidated() { Err(PayloadError::Io(revoked_error())) } else { chunk }
    });
    request.set_payload(Payload::Stream { payload: Box::pin(body) });
}

/// Aborts a streamed response when its token is revoked or expires.
pub fn guard_response_body(
    response: ServiceResponse<BoxBody>,
    token: &Arc<LoadedToken>,
) -> ServiceResponse<BoxBody> {
    response.map_body(|_, body| match body.size() {
        BodySize::Stream => BoxBody::new(RevocableBody { body, token: Arc::clone(token) }),
        BodySize::None | BodySize::Sized(_) => body,
    })
}

struct RevocableBody {
    body: BoxBody,
    token: Arc<LoadedToken>,
}

impl MessageBody for RevocableBody {
    type Error = Box<dyn Error>;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let this = self.get_mut();
        if this.token.is_invalidated() {
            Poll::Ready(Some(Err(revoked_error().into())))
        } else {
            Pin::new(&mut this.body).poll_next(cx)
        }
    }
}

fn revoked_error() -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, "the token was revoked or has expired")
}
