//! Tokens used as write keys by Segment's SDKs. They may arrive in the request body, and are public when embedded in web pages.

use crate::access::rights::WEB;
use crate::access::token::LoadedToken;
use crate::error::Problem;
use crate::limits::Limits;
use crate::{Core, encodings, request};
use actix_web::dev::{Payload, ServiceRequest};
use actix_web::http::header::ORIGIN;
use actix_web::{HttpResponse, web};
use aws_lc_rs::hmac;
use bytes::Bytes;
use futures_util::stream;
use node_api::segment::{SegmentEnvelope, repair_json};
use node_runtime::random::random;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;
use tokio::time::timeout;
use tracing::warn;

/// The largest body that is searched for its key before the sender is known: twice the largest batch of Segment's SDKs.
const UNAUTHENTICATED_BYTES_MAX: usize = 1 << 20;
/// How long a request waits for its token to be flagged.
const FLAG_TIMEOUT: Duration = Duration::from_secs(1);

/// The secret with which a site's server signs the ids of signed-in users. It is stored unhashed, because verification needs the key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteSecret(String);

impl SiteSecret {
    /// Generates a secret if the role is `web`.
    pub(super) fn for_role(role: &str) -> Result<Option<SiteSecret>, String> {
        (role == WEB).then(|| Ok(SiteSecret(format!("site_{}", hex::encode(random::<32>()?))))).transpose()
    }

    /// Whether `proof` is the hexadecimal HMAC-SHA256 of a user's id. Compares in constant time.
    pub fn verify(&self, user_id: &str, proof: &str) -> bool {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.0.as_bytes());
        hex::decode(proof).is_ok_and(|proof| hmac::verify(&key, user_id.as_bytes(), &proof).is_ok())
    }

    pub(crate) fn into_string(self) -> String {
        self.0
    }
}

impl fmt::Debug for SiteSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SiteSecret")
    }
}

impl LoadedToken {
    /// Whether it has the role `web`.
    pub fn is_public(&self) -> bool {
        self.stored.role == WEB
    }
}

/// Extracts the `writeKey` from the body. The decompressed body is put back for the handler.
///
/// # Errors
/// An error response if the body is too large, too slow or badly compressed.
pub(crate) async fn read_from_body(
    core: &Core,
    request: &mut ServiceRequest,
    is_trusted: bool,
) -> Result<Option<String>, Box<HttpResponse>> {
    let to_response = |problem: Problem| Box::new(problem.response());
    encodings::inflate_body(request)?;
    if is_trusted {
        Limits::BATCH.enforce(core, request).await.map_err(to_response)?;
    }
    let Ok(payload) = request.extract::<web::Payload>().await else { return Ok(None) };
    let bytes_max = core.options.body_bytes_max;
    let bytes_max = if is_trusted { bytes_max } else { bytes_max.min(UNAUTHENTICATED_BYTES_MAX) };
    let body = request::read_body(request.request(), core, payload, bytes_max).await.map_err(to_response)?;
    request.set_payload(Payload::Stream { payload: Box::pin(stream::iter([Ok(body.clone())])) });
    let find = |body: &Bytes| {
        Ok(SegmentEnvelope::parse(&repair_json(body)).ok().and_then(|envelope| envelope.write_key()))
    };
    request::parse_body(core, body, find).await.map_err(to_response)
}

/// Flags an `ingest` token the first time that a browser uses it. The request proceeds either way.
pub(crate) async fn flag_browser_use(core: &Core, request: &ServiceRequest, token: &LoadedToken) {
    let stored = &token.stored;
    let headers = request.headers();
    let is_browser = || headers.contains_key(ORIGIN) || headers.contains_key("sec-fetch-site");
    if stored.role != "ingest" || stored.seen_in_browser_at.is_some() || !is_browser() {
        return;
    }
    let flagged = Box::pin(timeout(FLAG_TIMEOUT, core.access.flag_browser_use(&stored.id))).await;
    if !matches!(flagged, Ok(Ok(false))) {
        warn!(
            token = stored.id,
            name = &*stored.name,
            "an ingest token is used from a browser; give the page a token of the role web, and revoke this one"
        );
    }
}
