//! Builds JSON responses, and the headers that identify the shard, epoch and revision behind a customer's reply.

use crate::error::Problem;
use actix_web::HttpResponse;
use actix_web::body::{BodySize, BodyStream, BoxBody, MessageBody};
use actix_web::dev::ServiceResponse;
use actix_web::http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderName, HeaderValue};
use actors::serving::call::CallResponse;
use bytes::Bytes;
use engine::turn::Reply;
use futures_util::stream;
use serde::Serialize;
use std::marker::PhantomData;

/// The customer's shard.
pub const SHARD: HeaderName = HeaderName::from_static("x-rapport-shard");
/// The epoch of the shard's owner.
pub const EPOCH: HeaderName = HeaderName::from_static("x-rapport-epoch");
/// The number of the customer's saved turns.
pub const REVISION: HeaderName = HeaderName::from_static("x-rapport-revision");
/// `true` if a decision repeats the response to an earlier request with the same id.
pub const REPEATED: HeaderName = HeaderName::from_static("x-rapport-repeated");
/// `true` when unreadable records were omitted.
pub const INCOMPLETE: HeaderName = HeaderName::from_static("x-rapport-incomplete");

/// The shard, epoch and revision that produced a customer's reply.
#[derive(Clone, Copy, Debug)]
pub struct ReplyOrigin {
    shard: u32,
    epoch: u64,
    revision: u64,
}

impl ReplyOrigin {
    /// The number of the customer's saved turns.
    pub fn revision(self) -> u64 {
        self.revision
    }

    /// The epoch of the shard's owner.
    pub fn epoch(self) -> u64 {
        self.epoch
    }
}

impl From<&CallResponse> for ReplyOrigin {
    fn from(response: &CallResponse) -> Self {
        ReplyOrigin { shard: response.shard, epoch: response.epoch, revision: response.revision }
    }
}

/// The return type of a JSON handler.
pub type ApiResult<T> = Result<JsonResponse<T>, Problem>;

/// A response whose body is a serialised `T`.
#[derive(Debug)]
pub struct JsonResponse<T: ?Sized> {
    pub http: HttpResponse,
    schema: PhantomData<T>,
}

impl<T: ?Sized> JsonResponse<T> {
    fn new(http: HttpResponse) -> Self {
        JsonResponse { http, schema: PhantomData }
    }
}

pub fn json<T: Serialize + ?Sized>(body: &T) -> JsonResponse<T> {
    json_bytes(serde_json::to_vec(body))
}

/// A response from already serialised JSON.
pub fn json_bytes<T: ?Sized>(serialized: serde_json::Result<Vec<u8>>) -> JsonResponse<T> {
    JsonResponse::new(untyped_json(serialized))
}

/// Not generic, so that it is compiled once.
fn untyped_json(serialized: serde_json::Result<Vec<u8>>) -> HttpResponse {
    match serialized {
        Ok(bytes) => HttpResponse::Ok()
            .insert_header((CONTENT_TYPE, HeaderValue::from_static("application/json")))
            .body(bytes),
        Err(error) => Problem::internal("internal", error.to_string()).response(),
    }
}

/// A JSON response with the origin headers.
pub fn customer_json<T: Serialize>(origin: ReplyOrigin, body: &T) -> JsonResponse<T> {
    JsonResponse::new(with_origin(origin, json(body).http))
}

/// Adds the shard, epoch and revision headers.
pub fn with_origin(origin: ReplyOrigin, mut response: HttpResponse) -> HttpResponse {
    let numbers = [(SHARD, u64::from(origin.shard)), (EPOCH, origin.epoch), (REVISION, origin.revision)];
    for (name, number) in numbers {
        response.headers_mut().insert(name, number.into());
    }
    response
}

/// Strips the body of a `GET` response, for `HEAD`.
pub fn without_body(response: ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody> {
    response.map_body(|head, body| {
        if let BodySize::Sized(bytes) = body.size() {
            head.headers.insert(CONTENT_LENGTH, bytes.into());
        }
        // An empty stream, so that the declared length stays that of the omitted body.
        head.no_chunking(true);
        BoxBody::new(BodyStream::new(stream::empty::<Result<Bytes, !>>()))
    })
}

/// The reply does not match the command, which is a bug.
pub fn unexpected_reply() -> Problem {
    Problem::internal("internal", "the reply does not match the command")
}

/// Converts an unexpected reply to a problem: the command's rejection, or else a server error.
pub fn into_problem(reply: Reply) -> Problem {
    match reply {
        Reply::Refused(error) => error.into(),
        _ => unexpected_reply(),
    }
}
