//! `/segment/v1/..`: accepts calls from Segment's unmodified web, app and server SDKs.
//!
//! A body is split into calls, and each is translated to the playbook's events and tags ([`call`]) and applied ([`apply`]). The SDKs retry
//! a body until it gets a 2xx, and drop it on a 4xx. An invalid call therefore never fails its batch: it is reported in the response, the
//! metrics and the recent events.

mod call;
mod values;
mod consent;
mod apply;

use actix_web::{HttpRequest, web};
use apply::CallApplier;
use aws_lc_rs::digest::SHA256;
use bytes::Bytes;
use call::{Call, Sender, Translator};
use node_api::segment::{SegmentAnswer, SegmentCall, SegmentEnvelope, repair_json};
use node_api::strict;
use node_runtime::call_error::CallError;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::{self, Body};
use node_web::routes::JsonObject;
use node_web::{Core, path_parameter};
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};
use std::sync::Arc;

path_parameter!(CallPath, "call", "the call");
path_parameter!(KeyPath, "key", "the key");

/// Calls that are translated and held in memory at once.
const CALLS_PER_CHUNK: usize = 1_000;
/// The context of a batch is read up to this size, in bytes: Segment's limit for a call.
const SHARED_CONTEXT_BYTES_MAX: usize = 32 << 10;

/// Maps path segments to call types. The browser SDKs use the short names.
const CALL_TYPES: [(&str, &str); 16] = [
    ("identify", "identify"),
    ("i", "identify"),
    ("track", "track"),
    ("t", "track"),
    ("page", "page"),
    ("p", "page"),
    ("screen", "screen"),
    ("s", "screen"),
    ("group", "group"),
    ("g", "group"),
    ("alias", "alias"),
    ("a", "alias"),
    ("batch", "batch"),
    ("b", "batch"),
    ("import", "batch"),
    ("m", "metrics"),
];

/// `POST /segment/v1/{call}`
///
/// # Errors
/// Request errors, 404 `unknown_call`, or 503 if a call must be retried.
pub async fn post(
    core: web::Data<Core>,
    caller: Caller,
    CallPath(path): CallPath,
    body: Body<SegmentCall>,
) -> ApiResult<SegmentAnswer> {
    // `path` is the last segment, after the write key if there is one.
    let Some((_, kind)) = CALL_TYPES.iter().find(|(name, _)| **name == *path) else {
        let detail = format!(
            "there is no call {path}; there are identify, track, page, screen, group, alias and batch"
        );
        return Err(Problem::not_found("unknown_call", detail));
    };
    let body = body.bytes(&core).await?;
    if *kind == "metrics" {
        return Ok(reply::json(&SegmentAnswer { success: true, ..SegmentAnswer::default() }));
    }
    let calls_max = core.options.batch_events_max;
    let parse = move |body: &Bytes| split(body, kind, calls_max);
    let (calls, shared) = request::parse_body(&core, body.clone(), parse).await?;
    let sender = match caller.token().filter(|token| token.is_public()) {
        Some(token) => Sender::Page(token.stored.site_secret.clone()),
        None => Sender::Server,
    };
    let mut applier = CallApplier::new(&core, &sender);
    let is_behind = core.node.fence.is_behind();
    let mut has_undeclared = false;
    let playbook = core.node.require_playbook()?.playbook;
    let translator = Arc::new(Translator::new(playbook, sender, shared, (core.clock)()));
    for (first, chunk) in (0..).step_by(CALLS_PER_CHUNK).zip(calls.chunks(CALLS_PER_CHUNK)) {
        let translator = Arc::clone(&translator);
        let chunk = chunk.to_vec();
        let translate = move |_: &Bytes| {
            Ok((first..).zip(&chunk).map(|(index, call)| translator.translate(index, call)).collect())
        };
        let calls: Vec<Call> = request::parse_body(&core, body.clone(), translate).await?;
        has_undeclared |= calls.iter().any(|call| call.is_undeclared);
        applier.apply(calls).await?;
    }

    // The next playbook may declare it. The other calls are applied first, since they may be opt-outs.
    if is_behind && has_undeclared {
        return Err(CallError::Activating.into());
    }
    Ok(reply::json(&applier.into_response()))
}

/// `GET /segment/v1/projects/{key}/settings`: points the browser SDK at this node.
pub async fn settings(request: HttpRequest, KeyPath(key): KeyPath) -> ApiResult<JsonObject> {
    let connection = request.connection_info();
    let host = format!("{}/segment/{key}/v1", connection.host());
    let protocol = connection.scheme();
    let integrations = json!({"Segment.io": {"apiKey": key, "apiHost": host, "protocol": protocol}});
    let plan =
        json!({"track": {"__default": {"enabled": true}}, "identify": {"__default": {"enabled": true}}});
    Ok(reply::json(&JsonObject::from_iter([("integrations".into(), integrations), ("plan".into(), plan)])))
}

/// Fields shared by all calls of a body.
struct SharedFields {
    /// The type that the path names; `None` in a batch.
    kind: Option<&'static str>,
    /// The body's hash. It identifies calls without a `messageId`, so that retries are deduplicated.
    digest: String,
    sent_at: Json,
    context: Json,
}

/// The calls of a body, each as JSON text.
fn split(body: &Bytes, kind: &'static str, calls_max: usize) -> Result<(Vec<Bytes>, SharedFields), Problem> {
    let digest = hex::encode(&aws_lc_rs::digest::digest(&SHA256, body).as_ref()[..16]);
    let body = Bytes::from(repair_json(body));
    let envelope = SegmentEnvelope::parse(&body)?;
    if kind != "batch" {
        let shared = SharedFields { kind: Some(kind), digest, sent_at: Json::Null, context: Json::Null };
        return Ok((vec![body.clone()], shared));
    }
    let Some(batch) = envelope.batch else {
        return Err(Problem::bad_request("bad_request", "batch is missing: a list of calls"));
    };
    let Some(calls) = strict::items(batch.get().as_bytes(), calls_max)? else {
        let detail = format!("the batch has more than {calls_max} calls; send it in parts");
        return Err(Problem::too_large("body_too_large", detail));
    };
    let [sent_at, context] = [envelope.sent_at, envelope.context].map(|field| {
        let text = field.map(RawValue::get).filter(|text| text.len() <= SHARED_CONTEXT_BYTES_MAX);
        text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    });
    let calls = calls.into_iter().map(|call| body.slice_ref(call.get().as_bytes())).collect();
    Ok((calls, SharedFields { kind: None, digest, sent_at, context }))
}
