//! Tokens as the write keys of Segment's SDKs: in a body, and in web pages, where everybody can read them.

use crate::access::rights::WEB;
use crate::access::token::KnownToken;
use crate::error::Problem;
use crate::limits::Limits;
use crate::{Core, encodings, request};
use actix_web::dev::{Payload, ServiceRequest};
use actix_web::http::header::ORIGIN;
use actix_web::{HttpResponse, web};
use bytes::Bytes;
use futures_util::stream;
use node_api::segment::{SegmentEnvelope, repaired};
use node_runtime::random::random;
use ring::hmac;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;
use tokio::time::timeout;
use tracing::warn;

/// The largest body that is searched for its key before the sender is known: twice the largest batch of Segment's SDKs.
const UNAUTHENTICATED_BYTES_MAX: usize = 1 << 20;
/// How long a request waits for its token to be flagged.
const FLAG_WITHIN: Duration = Duration::from_secs(1);

/// The secret under which a site's server signs the ids of signed-in users. It is stored as it is: a hash could verify nothing.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteSecret(String);

impl SiteSecret {
    /// A new one, if tokens of this role have one.
    pub(super) fn for_role(role: &str) -> Result<Option<SiteSecret>, String> {
        (role == WEB).then(|| Ok(SiteSecret(format!("site_{}", hex::encode(random::<32>()?))))).transpose()
    }

    /// Whether `proof` is the hexadecimal HMAC-SHA256 of a user's id. Compares in constant time.
    pub fn has_signed(&self, user_id: &str, proof: &str) -> bool {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.0.as_bytes());
        hex::decode(proof).is_ok_and(|proof| hmac::verify(&key, user_id.as_bytes(), &proof).is_ok())
    }

    pub(crate) fn into_text(self) -> String {
        self.0
    }
}

impl fmt::Debug for SiteSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SiteSecret")
    }
}

impl KnownToken {
    /// Whether it has the role `web`.
    pub fn is_public(&self) -> bool {
        self.stored.role == WEB
    }
}

/// The `writeKey` of a body. The body is put back, inflated, for its handler.
///
/// # Errors
/// The answer to a body that is too large, too slow or badly compressed.
pub(crate) async fn in_body(
    core: &Core,
    request: &mut ServiceRequest,
    is_trusted: bool,
) -> Result<Option<String>, Box<HttpResponse>> {
    let answer = |problem: Problem| Box::new(problem.response());
    encodings::inflate_body(request)?;
    if is_trusted {
        Limits::BATCH.enforce(core, request).await.map_err(answer)?;
    }
    let Ok(payload) = request.extract::<web::Payload>().await else { return Ok(None) };
    let bytes_max = core.options.body_bytes_max;
    let bytes_max = if is_trusted { bytes_max } else { bytes_max.min(UNAUTHENTICATED_BYTES_MAX) };
    let body = request::read_body(request.request(), core, payload, bytes_max).await.map_err(answer)?;
    request.set_payload(Payload::Stream { payload: Box::pin(stream::iter([Ok(body.clone())])) });
    let find =
        |body: &Bytes| Ok(SegmentEnvelope::read(&repaired(body)).ok().and_then(|read| read.write_key()));
    request::read_apart(core, body, find).await.map_err(answer)
}

/// Flags an `ingest` token the first time that a browser uses it. The request goes on in any case.
pub(crate) async fn flag_browser_use(core: &Core, request: &ServiceRequest, token: &KnownToken) {
    let (stored, headers) = (&token.stored, request.headers());
    let is_browser = || headers.contains_key(ORIGIN) || headers.contains_key("sec-fetch-site");
    if stored.role != "ingest" || stored.seen_in_browser_at.is_some() || !is_browser() {
        return;
    }
    let flagged = Box::pin(timeout(FLAG_WITHIN, core.access.flag_browser_use(&stored.id))).await;
    if !matches!(flagged, Ok(Ok(false))) {
        warn!(
            token = stored.id,
            name = &*stored.name,
            "an ingest token is used from a browser; give the page a token of the role web, and revoke this one"
        );
    }
}
