//! How an answer is written: JSON, and the headers that say where a customer's answer came from.

use crate::error::Problem;
use actix_web::HttpResponse;
use actix_web::body::{BodySize, BodyStream, BoxBody, MessageBody};
use actix_web::dev::ServiceResponse;
use actix_web::http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderName, HeaderValue};
use actors::serving::call::CallResponse;
use bytes::Bytes;
use engine::command::Reply;
use futures_util::stream;
use serde::Serialize;
use std::convert::Infallible;
use std::marker::PhantomData;

/// The customer's shard.
pub const SHARD: HeaderName = HeaderName::from_static("x-rapport-shard");
/// The epoch of the shard's owner.
pub const EPOCH: HeaderName = HeaderName::from_static("x-rapport-epoch");
/// The customer's saved turns so far.
pub const REVISION: HeaderName = HeaderName::from_static("x-rapport-revision");
/// `true` when a decision is the answer to an earlier request with the same id.
pub const REPEATED: HeaderName = HeaderName::from_static("x-rapport-repeated");
/// `true` when unreadable records were omitted.
pub const INCOMPLETE: HeaderName = HeaderName::from_static("x-rapport-incomplete");

/// Where a customer's answer came from.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    shard: u32,
    epoch: u64,
    revision: u64,
}

impl Origin {
    /// The customer's saved turns so far.
    pub fn revision(self) -> u64 {
        self.revision
    }

    /// The epoch of the shard's owner.
    pub fn epoch(self) -> u64 {
        self.epoch
    }
}

impl From<&CallResponse> for Origin {
    fn from(answer: &CallResponse) -> Self {
        Origin { shard: answer.shard, epoch: answer.epoch, revision: answer.revision }
    }
}

/// What a handler that responds with JSON returns.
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

/// A body that was written as JSON elsewhere.
pub fn json_bytes<T: ?Sized>(written: serde_json::Result<Vec<u8>>) -> JsonResponse<T> {
    JsonResponse::new(untyped_json(written))
}

/// Not generic, so that it is compiled once.
fn untyped_json(written: serde_json::Result<Vec<u8>>) -> HttpResponse {
    match written {
        Ok(bytes) => HttpResponse::Ok()
            .insert_header((CONTENT_TYPE, HeaderValue::from_static("application/json")))
            .body(bytes),
        Err(error) => Problem::internal("internal", error.to_string()).response(),
    }
}

/// A customer's answer in JSON.
pub fn customer_json<T: Serialize>(origin: Origin, body: &T) -> JsonResponse<T> {
    JsonResponse::new(with_origin(origin, json(body).http))
}

/// A response that says where a customer's answer came from.
pub fn with_origin(origin: Origin, mut response: HttpResponse) -> HttpResponse {
    let numbers = [(SHARD, u64::from(origin.shard)), (EPOCH, origin.epoch), (REVISION, origin.revision)];
    for (name, number) in numbers {
        response.headers_mut().insert(name, number.into());
    }
    response
}

/// The head of an answer: what `HEAD` gets of what `GET` would get.
pub fn without_body(response: ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody> {
    response.map_body(|head, body| {
        if let BodySize::Sized(bytes) = body.size() {
            head.headers.insert(CONTENT_LENGTH, bytes.into());
        }
        // An empty stream, so that the declared length stays that of the omitted body.
        head.no_chunking(true);
        BoxBody::new(BodyStream::new(stream::empty::<Result<Bytes, Infallible>>()))
    })
}

/// The customer replied to another command than the one it was given: a fault of this program.
pub fn unexpected_reply() -> Problem {
    Problem::internal("internal", "the customer replied to another command than the one it was given")
}

/// The problem for any reply but the expected one: the customer's refusal, or a server error.
pub fn problem_of(reply: Reply) -> Problem {
    match reply {
        Reply::Refused(refusal) => refusal.into(),
        _ => unexpected_reply(),
    }
}
