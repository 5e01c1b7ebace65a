//! Requests that browsers send for pages of other sites: refused, unless `web_origins` lists the site.
//!
//! A browser says in `origin` whose page asks. Without this, any page that somebody opens could talk to a node that listens on the
//! same machine. Listed sites get the headers by which browsers let them read the answers (CORS). A node that is open to everybody
//! leaves this to its proxy, as before.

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
use node_api::limits::shortened;

const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, POST, PUT, PATCH, DELETE");
const HEADERS: HeaderValue = HeaderValue::from_static(
    "authorization, content-type, content-encoding, idempotency-key, traceparent, tracestate",
);
/// What a page may read beside the body.
const EXPOSED: HeaderValue = HeaderValue::from_static(
    "retry-after, ratelimit-limit, ratelimit-remaining, ratelimit-reset, x-rapport-node, x-rapport-shard, x-rapport-epoch, \
     x-rapport-revision, x-rapport-repeated, x-rapport-position, x-rapport-incomplete",
);
/// How long a browser may cache a CORS preflight response, in seconds.
const MAX_AGE: HeaderValue = HeaderValue::from_static("600");

/// Lets a request pass that no browser sent for a foreign page.
///
/// # Errors
/// The answer to a foreign page, and to a browser that asks beforehand what a listed one may do.
pub fn check(request: &ServiceRequest, listed: &str, door: AuthMode) -> Result<(), Box<HttpResponse>> {
    let Some(origin) = request.headers().get(ORIGIN) else { return Ok(()) };
    if is_listed(origin, listed) {
        let asks_first = request.method() == Method::OPTIONS
            && request.headers().contains_key(ACCESS_CONTROL_REQUEST_METHOD);
        return if asks_first { Err(HttpResponse::NoContent().finish().into()) } else { Ok(()) };
    }
    if door == AuthMode::Open || is_own(origin, request.headers()) {
        return Ok(());
    }
    metrics::count_refused_access("foreign_origin");
    let origin = shortened(String::from_utf8_lossy(origin.as_bytes()).into_owned());
    let detail =
        format!("pages of {origin} may not call this node; list their site under web_origins if they should");
    Err(Problem::forbidden("foreign_origin", detail).response().into())
}

/// Lets the pages of a listed site read an answer.
pub fn add_cors_headers(origin: Option<&HeaderValue>, listed: &str, answer: &mut HeaderMap) {
    let Some(origin) = origin.filter(|origin| is_listed(origin, listed)) else { return };
    answer.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    answer.append(VARY, HeaderValue::from_static("origin"));
    answer.insert(ACCESS_CONTROL_ALLOW_METHODS, METHODS);
    answer.insert(ACCESS_CONTROL_ALLOW_HEADERS, HEADERS);
    answer.insert(ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED);
    answer.insert(ACCESS_CONTROL_MAX_AGE, MAX_AGE);
}

fn is_listed(origin: &HeaderValue, listed: &str) -> bool {
    listed.split(',').map(str::trim).any(|site| !site.is_empty() && site.as_bytes() == origin.as_bytes())
}

/// Whether a page comes from this node itself.
fn is_own(origin: &HeaderValue, headers: &HeaderMap) -> bool {
    let site = origin.to_str().ok().and_then(|origin| origin.split_once("://")).map(|(_, site)| site);
    site.is_some() && site == headers.get(HOST).and_then(|host| host.to_str().ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;

    #[test]
    fn a_page_may_ask_its_own_node_or_one_that_lists_its_site() {
        const LISTED: &str = "https://shop.example, https://app.example";
        let check = |origin: &str, door: AuthMode, expected: bool| {
            let request = TestRequest::post().insert_header((HOST, "127.0.0.1:8080"));
            let request = request.insert_header((ORIGIN, origin)).to_srv_request();
            assert_eq!(check(&request, LISTED, door).is_ok(), expected, "{origin} {door:?}");
        };
        for door in [AuthMode::Loopback, AuthMode::Required] {
            check("http://127.0.0.1:8080", door, true);
            check("https://app.example", door, true);
            for foreign in [
                "https://evil.example",
                "null",
                "http://127.0.0.1:3000",
                "https://app.example.evil.example",
                "",
            ] {
                check(foreign, door, false);
            }
        }
        check("https://evil.example", AuthMode::Open, true);
        assert!(
            super::check(&TestRequest::get().to_srv_request(), "", AuthMode::Required).is_ok(),
            "no browser"
        );
    }
}
