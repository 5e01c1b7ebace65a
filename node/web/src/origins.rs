//! Rejects cross-origin browser requests, unless `web_origins` lists the origin.
//!
//! Without this check, any web page could call a node that listens on the visitor's machine. Listed origins get CORS headers. A node
//! without authentication leaves the check to its proxy.

use crate::access::auth_mode::AuthMode;
use crate::error::Problem;
use crate::metrics;
use actix_web::HttpResponse;
use actix_web::dev::ServiceRequest;
use actix_web::http::Method;
use actix_web::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_METHOD, HOST, HeaderMap,
    HeaderValue, ORIGIN, VARY,
};
use node_api::limits::elide_middle;

const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, POST, PUT, PATCH, DELETE");
const HEADERS: HeaderValue = HeaderValue::from_static(
    "authorization, content-type, content-encoding, idempotency-key, traceparent, tracestate",
);
/// The response headers that scripts may read.
const EXPOSED: HeaderValue = HeaderValue::from_static(
    "retry-after, ratelimit-limit, ratelimit-remaining, ratelimit-reset, x-rapport-node, x-rapport-shard, x-rapport-epoch, \
     x-rapport-revision, x-rapport-repeated, x-rapport-position, x-rapport-incomplete",
);
/// How long a browser may cache a CORS preflight response, in seconds.
const MAX_AGE: HeaderValue = HeaderValue::from_static("600");

/// Accepts same-origin requests, those from allowed origins, and those without an `Origin`.
///
/// # Errors
/// The response to send instead: a rejection, or the reply to a CORS preflight.
pub fn check(
    request: &ServiceRequest,
    allowed_origins: &str,
    auth_mode: AuthMode,
) -> Result<(), Box<HttpResponse>> {
    let Some(origin) = request.headers().get(ORIGIN) else { return Ok(()) };
    if is_allowed(origin, allowed_origins) {
        let is_preflight = request.method() == Method::OPTIONS
            && request.headers().contains_key(ACCESS_CONTROL_REQUEST_METHOD);
        return if is_preflight { Err(HttpResponse::NoContent().finish().into()) } else { Ok(()) };
    }
    if auth_mode == AuthMode::Open || is_same_origin(origin, request.headers()) {
        return Ok(());
    }
    metrics::count_refused_access("foreign_origin");
    let origin = elide_middle(String::from_utf8_lossy(origin.as_bytes()).into_owned());
    let detail =
        format!("pages of {origin} may not call this node; list their site under web_origins if they should");
    Err(Problem::forbidden("foreign_origin", detail).response().into())
}

/// Adds the CORS headers if the origin is allowed.
pub fn add_cors_headers(origin: Option<&HeaderValue>, allowed_origins: &str, headers: &mut HeaderMap) {
    let Some(origin) = origin.filter(|origin| is_allowed(origin, allowed_origins)) else { return };
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    headers.append(VARY, HeaderValue::from_static("origin"));
    headers.insert(ACCESS_CONTROL_ALLOW_METHODS, METHODS);
    headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, HEADERS);
    headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED);
    headers.insert(ACCESS_CONTROL_MAX_AGE, MAX_AGE);
}

fn is_allowed(origin: &HeaderValue, allowed_origins: &str) -> bool {
    allowed_origins
        .split(',')
        .map(str::trim)
        .any(|site| !site.is_empty() && site.as_bytes() == origin.as_bytes())
}

fn is_same_origin(origin: &HeaderValue, headers: &HeaderMap) -> bool {
    let site = origin.to_str().ok().and_then(|origin| origin.split_once("://")).map(|(_, site)| site);
    site.is_some() && site == headers.get(HOST).and_then(|host| host.to_str().ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;

    #[test]
    fn only_the_same_origin_and_listed_origins_are_allowed() {
        const ALLOWED_ORIGINS: &str = "https://shop.example, https://app.example";
        let check = |origin: &str, auth_mode: AuthMode, expected: bool| {
            let request = TestRequest::post().insert_header((HOST, "127.0.0.1:8080"));
            let request = request.insert_header((ORIGIN, origin)).to_srv_request();
            assert_eq!(
                check(&request, ALLOWED_ORIGINS, auth_mode).is_ok(),
                expected,
                "{origin} {auth_mode:?}"
            );
        };
        for auth_mode in [AuthMode::Loopback, AuthMode::Required] {
            check("http://127.0.0.1:8080", auth_mode, true);
            check("https://app.example", auth_mode, true);
            for foreign in [
                "https://evil.example",
                "null",
                "http://127.0.0.1:3000",
                "https://app.example.evil.example",
                "",
            ] {
                check(foreign, auth_mode, false);
            }
        }
        check("https://evil.example", AuthMode::Open, true);
        assert!(
            super::check(&TestRequest::get().to_srv_request(), "", AuthMode::Required).is_ok(),
            "a request without an Origin header is allowed"
        );
    }
}
