//! Authenticates and authorises a request before its handler runs, and audits it afterwards.
//!
//! For roles, see [`crate::access::rights`]; for cross-origin checks, [`super::origins`].

use crate::access::auth_mode::AuthMode;
use crate::access::caller::Caller;
use crate::access::rights::Right;
use crate::access::sign_on::NO_ROLE;
use crate::access::token::LoadedToken;
use crate::access::token_registry::TokenError;
use crate::access::write_key;
use crate::error::Problem;
use crate::metrics;
use crate::page_session;
use crate::request::{customer_id, percent_decoded};
use crate::routes::{CUSTOMER_PATH, Method, Route};
use crate::{Core, origins, revocation};
use actix_web::body::BoxBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::http::header::{
    ACCEPT, AUTHORIZATION, HOST, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
};
use actix_web::{HttpMessage, HttpRequest, HttpResponse, web};
use actors::serving::rate_limiter::RateLimitResult;
use base64::prelude::{BASE64_STANDARD, Engine};
use node_api::audit::AuditEntry;
use node_api::limits::elide_middle;
use node_api::time::Time;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tracing::debug;

/// Headers that proxies add to a request.
const PROXY_HEADERS: [HeaderName; 6] = [
    HeaderName::from_static("forwarded"),
    HeaderName::from_static("via"),
    HeaderName::from_static("x-forwarded-for"),
    HeaderName::from_static("x-forwarded-host"),
    HeaderName::from_static("x-forwarded-proto"),
    HeaderName::from_static("x-real-ip"),
];
/// The path prefix of the Segment API.
const SEGMENT_PREFIX: &str = "/segment/";
/// The routes that `rapport playbook rollback`, `apply` and `approve` need.
const PLAYBOOK_REPAIR_PATHS: [&str; 4] =
    ["/v1/playbooks", "/v1/playbooks/active", "/v1/playbooks/{id}/activate", "/v1/playbooks/{id}/approve"];
/// The delay before an invalid token is rejected.
const REJECTION_DELAY: Duration = Duration::from_millis(500);
/// Limits concurrent delayed rejections. Further ones get 429 immediately.
static DELAYED_REJECTIONS: Semaphore = Semaphore::const_new(64);

const LIMIT: HeaderName = HeaderName::from_static("ratelimit-limit");
const REMAINING: HeaderName = HeaderName::from_static("ratelimit-remaining");
const RESET: HeaderName = HeaderName::from_static("ratelimit-reset");

/// Authenticates a request and stores the caller in its extensions.
///
/// # Errors
/// The response with which the request is rejected.
pub async fn admit(core: &Core, request: &mut ServiceRequest) -> Result<(), Box<HttpResponse>> {
    let auth_mode = core.access.auth_mode();
    // A signed link is its own credential. Mail programs post to it from their origin, and its page from `null`.
    if !core.routes.is_signed(request.path()) {
        origins::check(request, &core.options.web_origins, auth_mode)?;
    }

    if core.routes.is_public(request.path()) || is_browser_at_root(request) {
        request.extensions_mut().insert(Caller::Unauthenticated);
        return Ok(());
    }

    let caller = identify_caller(core, request, auth_mode).await?;
    if let Some(token) = caller.token() {
        if let Some(allowance) = token.limit_rate(core.node.uptime_ms()) {
            if !allowance.is_allowed {
                debug!(token = %token.stored.id, limit = allowance.limit, "refused a request over its token's rate limit");
                return Err(rate_limited_response(allowance).into());
            }
            request.extensions_mut().insert(allowance);
        }
        write_key::flag_browser_use(core, request, token).await;
        revocation::guard_request_body(request, token);
    }

    request.extensions_mut().insert(caller);
    Ok(())
}

/// Finds the request's credential and resolves it. A bearer token precedes a key, which precedes the console's session.
async fn identify_caller(
    core: &Core,
    request: &mut ServiceRequest,
    auth_mode: AuthMode,
) -> Result<Caller, Box<HttpResponse>> {
    let allows_anonymous = match auth_mode {
        AuthMode::Open => true,
        AuthMode::Loopback => !may_be_remote(request.headers()),
        AuthMode::Required => false,
    };
    let is_segment_call = request.path().starts_with(SEGMENT_PREFIX);
    let is_page = page_session::is_page(request.path());

    let mut key = sdk_key(request.headers(), request.path());
    if is_segment_call
        && key.is_none()
        && bearer(request.headers()).is_none()
        && request.method().as_str() == "POST"
    {
        key = Box::pin(write_key::read_from_body(core, request, allows_anonymous)).await?;
    }
    let key = key.or_else(|| callback_token(request));

    let session = if is_page { Box::pin(page_session::token(core, request.request())).await } else { None };
    let secret = bearer(request.headers()).or(key.as_deref()).or(session.as_deref());

    let Some(secret) = secret else {
        if allows_anonymous {
            return Ok(Caller::Anonymous);
        }
        if is_page {
            return Ok(Caller::Unauthenticated);
        }
        return Err(missing_token_response(auth_mode).into());
    };

    match identify(core, secret).await {
        // A public key gives no access to the console.
        Ok(token) if token.is_public() && page_session::is_page(request.match_info().as_str()) => {
            Ok(Caller::Unauthenticated)
        }
        Ok(token) => Ok(Caller::Authenticated(token)),
        // The token may be meant for a proxy, and Segment's SDKs always send a key.
        Err(_) if auth_mode == AuthMode::Open || (is_segment_call || is_page) && allows_anonymous => {
            Ok(Caller::Anonymous)
        }
        // The page asks the user to sign in again. The delay against guessing still applies.
        Err(error) if is_page => {
            refuse_token(&error).await;
            page_session::record_outage(request.request(), error);
            Ok(Caller::Unauthenticated)
        }
        Err(error) => Err(refuse_token(&error).await.into()),
    }
}

/// Whether a browser requests `/`. It is redirected to the console, which prompts for a token.
fn is_browser_at_root(request: &ServiceRequest) -> bool {
    request.path() == "/" && accepts_pages(request)
}

/// Whether a browser has sent the request, to show its response as a page.
pub(crate) fn accepts_pages(request: &ServiceRequest) -> bool {
    request.headers().get(ACCEPT).is_some_and(|accept| accept.as_bytes().starts_with(b"text/html"))
}

/// Resolves a secret to a stored token, or verifies it as a single sign-on JWT.
pub async fn identify(core: &Core, secret: &str) -> Result<Arc<LoadedToken>, TokenError> {
    let is_jwt = || secret.matches('.').count() == 2;
    match (core.access.authenticate(secret), &core.sign_on) {
        (Err(TokenError::Unknown), Some(sign_on)) if is_jwt() => Box::pin(sign_on.authenticate(secret)).await,
        (result, _) => result,
    }
}

/// Adds the rate limit headers, if any, and makes a streamed response abort when its token is revoked.
pub fn finish_response(response: ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody> {
    let (caller, allowance) = {
        let extensions = response.request().extensions();
        (extensions.get::<Caller>().cloned(), extensions.get::<RateLimitResult>().copied())
    };
    let Some(token) = caller.as_ref().and_then(Caller::token) else { return response };

    let mut response = revocation::guard_response_body(response, token);
    if let Some(allowance) = allowance {
        add_rate_limit_headers(response.headers_mut(), allowance);
    }
    response
}

/// Runs the route's handler if the caller has its right and the request is within its limits, then audits the request.
pub async fn authorize_and_handle(
    route: &'static Route,
    mut request: ServiceRequest,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let caller = request.extensions().get::<Caller>().cloned().unwrap_or(Caller::Unauthenticated);
    let core = request.app_data::<web::Data<Core>>().cloned().expect("the server registers the core");

    let mut allowed = require(&caller, route.right).and_then(|()| require_loaded(&core, route));
    if allowed.is_ok() && core.node.fence.is_behind() && waits_for_activation(route, request.request()) {
        let timeout = Duration::from_millis(core.options.deadline_ms);
        allowed = Box::pin(core.node.fence.wait(timeout)).await.map_err(Problem::from);
    }
    let admitted = match allowed {
        Ok(()) => route.limits.enforce(&core, &mut request).await,
        denied => denied,
    };
    let response = match admitted {
        Ok(()) => route.handle(request).await,
        // Not `into_response`, which drops the error code that the audit entry needs.
        Err(problem) => {
            debug!(route = route.path, code = problem.code(), "refused a request before its handler");
            ServiceResponse::new(request.into_parts().0, HttpResponse::from_error(problem))
        }
    };

    let request = response.request();
    if should_audit(&caller, route, request.query_string())
        || request.extensions().contains::<AuditedSubject>()
    {
        let entry = audit_entry(&core, &caller, route, &response);
        Box::pin(core.audit.record(entry)).await;
    }
    Ok(response)
}

/// A node that is still loading its playbook would respond as if there were none. It serves only operators, and fallback decisions.
/// One that can't compile its playbook also serves the routes that replace it.
fn require_loaded(core: &Core, route: &Route) -> Result<(), Problem> {
    use Right::{Access, Audit, Decide, Describe, Health, Hold, Metrics, Operate};
    match route.right {
        Health | Describe | Metrics | Operate | Access | Audit | Hold | Decide => Ok(()),
        _ if PLAYBOOK_REPAIR_PATHS.contains(&route.path) && core.node.playbook_failure().is_some() => Ok(()),
        _ => Ok(core.node.check_loaded()?),
    }
}

/// Whether the handler must not read an outdated playbook. Opt-outs, erasures, pauses, rollbacks and operators never wait. The turns of
/// such routes are fenced by the router, as is a decision, which has a timeout of its own.
fn waits_for_activation(route: &Route, request: &HttpRequest) -> bool {
    use Right::{
        Access, Audit, Consents, Decide, Describe, Erase, Health, Hold, LoadConsents, Metrics, Operate,
        OptOut, Reply, Respond,
    };
    match route.right {
        Health | Describe | Metrics | Operate | Access | Audit | Hold | Decide => false,
        Consents | OptOut | LoadConsents | Reply | Respond | Erase => false,
        _ if matches!(request.match_info().get("verb"), Some("pause" | "cancel")) => false,
        _ => !PLAYBOOK_REPAIR_PATHS.contains(&route.path),
    }
}

/// Refuses a caller who lacks a right.
///
/// # Errors
/// 403 `forbidden`, naming the right and the roles that have it.
pub fn require(caller: &Caller, right: Right) -> Result<(), Problem> {
    if caller.has_right(right) {
        return Ok(());
    }

    metrics::count_refused_access("forbidden");
    let role = caller.role();
    let right_name = right.as_str();
    let allowed_roles = right.allowed_roles();
    let unused_roles = caller.token().map(|token| token.unused_roles.join(", ")).unwrap_or_default();
    let hint = if role == NO_ROLE {
        ": it names no role of this node in the claim that oidc_role_claim names".to_owned()
    } else if unused_roles.is_empty() {
        String::new()
    } else {
        format!(
            ": it also names {unused_roles}, but only one role applies; ask an admin to remove the role {role} at the provider"
        )
    };
    let detail = format!(
        "this needs the right {right_name}, which {allowed_roles} may use; this token's role is {role}{hint}"
    );
    Err(Problem::forbidden("forbidden", detail))
}

/// Refuses a caller who is bound to other channels.
pub fn require_channel(caller: &Caller, channel: &str) -> Result<(), Problem> {
    if caller.may_use_channel(channel) {
        return Ok(());
    }

    metrics::count_refused_access("forbidden");
    let allowed = caller.channels().unwrap_or_default().join(", ");
    let detail = elide_middle(format!("this token is for the channels {allowed}, and not for {channel}"));
    Err(Problem::forbidden("forbidden", detail))
}

/// `authorization: Bearer SECRET`.
fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, secret) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| secret.trim())
}

/// Many gateways can't add a header to a callback. They send the token as the Basic authentication password, or in the query.
fn callback_token(request: &ServiceRequest) -> Option<String> {
    let (_, route) = request.path().strip_prefix("/v1/channels/")?.split_once('/')?;
    if !matches!(route, "callbacks" | "receipts" | "replies") {
        return None;
    }

    let mut query = form_urlencoded::parse(request.query_string().as_bytes());
    if let Some((_, token)) = query.find(|(name, _)| name == "access_token") {
        return Some(token.into_owned());
    }
    Some(basic_login(request.headers())?.split_once(':')?.1.to_owned())
}

/// `USER:PASSWORD` of Basic authentication.
fn basic_login(headers: &HeaderMap) -> Option<String> {
    let (scheme, pair) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    String::from_utf8(BASE64_STANDARD.decode(pair.trim()).ok()?).ok()
}

/// Segment's SDKs send their key as a Basic user name without a password. Browser SDKs put it in the path.
fn sdk_key(headers: &HeaderMap, path: &str) -> Option<String> {
    let parts: Vec<&str> = path.strip_prefix(SEGMENT_PREFIX)?.split('/').collect();
    if !headers.contains_key(AUTHORIZATION) {
        return match parts[..] {
            ["v1", "projects", key, "settings"] | [key, "v1", _] => percent_decoded(key),
            _ => None,
        };
    }
    basic_login(headers)?.strip_suffix(':').map(str::to_owned)
}

/// Whether a loopback request may originate on another machine: it has proxy headers, or its `Host` may resolve publicly. A name without a
/// dot resolves only in the local network.
fn may_be_remote(headers: &HeaderMap) -> bool {
    if PROXY_HEADERS.iter().any(|name| headers.contains_key(name)) {
        return true;
    }

    let Some(host) = headers.get(HOST) else { return false };
    let Ok(host) = host.to_str() else { return true };
    let host = match host.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None => host.split(':').next().unwrap_or_default(),
    };

    match host.parse::<IpAddr>() {
        Ok(address) => !address.is_loopback(),
        Err(_) => {
            let name = host.trim_end_matches('.').to_ascii_lowercase();
            name.contains('.') && !name.ends_with(".localhost")
        }
    }
}

fn missing_token_response(auth_mode: AuthMode) -> HttpResponse {
    metrics::count_refused_access("no_token");
    let reason = match auth_mode {
        AuthMode::Loopback => {
            "a request that comes through a proxy, or for a host of another name, needs a token here (or \
             set `access: open` if the proxy authenticates callers)"
        }
        AuthMode::Open | AuthMode::Required => "this needs a token",
    };
    let detail =
        format!("{reason}: send `authorization: Bearer TOKEN`; `rapport access token create` creates one");
    unauthorized(detail, "Bearer realm=\"rapport\"")
}

/// Delays the rejection to slow down guessing, with a bounded number of waiters. Valid tokens are never delayed.
pub async fn refuse_token(error: &TokenError) -> HttpResponse {
    if let TokenError::Unavailable(reason) = error {
        let detail = format!("the single sign-on provider is unavailable to verify this token: {reason}");
        return Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", detail)
            .retry_after(5000)
            .response();
    }

    metrics::count_refused_access("bad_token");
    let Ok(_permit) = DELAYED_REJECTIONS.try_acquire() else {
        let detail = "too many invalid tokens are being refused; try again later with a valid one";
        return Problem::new(StatusCode::TOO_MANY_REQUESTS, "too_many_refused", detail).response();
    };
    sleep(REJECTION_DELAY).await;

    let detail = match error {
        TokenError::Refused(reason) => {
            elide_middle(format!("this single sign-on token can't be used: {reason}"))
        }
        TokenError::Unavailable(_) | TokenError::Unknown => {
            "this token is unknown or was revoked; ask an admin for another one".to_owned()
        }
        TokenError::Expired(at) => format!("this token expired at {at}; ask an admin for another one"),
    };
    unauthorized(detail, "Bearer realm=\"rapport\", error=\"invalid_token\"")
}

fn unauthorized(detail: String, challenge: &'static str) -> HttpResponse {
    let mut response = Problem::new(StatusCode::UNAUTHORIZED, "unauthorized", detail).response();
    response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    response
}

fn rate_limited_response(allowance: RateLimitResult) -> HttpResponse {
    metrics::count_refused_access("rate_limited");
    let detail =
        format!("this token may make {} calls per second on each node; try again later", allowance.limit);
    let mut response = Problem::new(StatusCode::TOO_MANY_REQUESTS, "rate_limited", detail).response();
    response.headers_mut().insert(RETRY_AFTER, allowance.reset_s.into());
    add_rate_limit_headers(response.headers_mut(), allowance);
    response
}

fn add_rate_limit_headers(headers: &mut HeaderMap, allowance: RateLimitResult) {
    headers.insert(LIMIT, allowance.limit.into());
    headers.insert(REMAINING, allowance.remaining.into());
    headers.insert(RESET, allowance.reset_s.into());
}

/// A handler's description of a change, for the audit log.
#[derive(Clone, Debug, Default)]
pub struct AuditedChange {
    /// The old value, if it is short. It must not identify a customer.
    pub before: Option<String>,
    /// The new value.
    pub after: Option<String>,
}

/// Adds the old and new values to the request's audit entry.
pub fn audit_change(request: &HttpRequest, before: Option<String>, after: Option<String>) {
    request.extensions_mut().insert(AuditedChange { before, after });
}

struct AuditedSummary(Option<String>);

/// Adds a human-readable summary to the request's audit entry.
pub fn audit_summary(request: &HttpRequest, summary: Option<&str>) {
    request.extensions_mut().insert(AuditedSummary(summary.map(|text| elide_middle(text.to_owned()))));
}

struct AuditedDryRun;

/// Keeps the request's audit entry out of the list of changes.
pub fn audit_dry_run(request: &HttpRequest) {
    request.extensions_mut().insert(AuditedDryRun);
}

/// The customer of a request that names one in its body.
struct AuditedCustomer(String);

/// Files the request's audit entry under a customer named in its body.
pub fn audit_customer(request: &HttpRequest, customer: &str) {
    request.extensions_mut().insert(AuditedCustomer(customer.to_owned()));
}

/// Text that a handler appends to an entry's `about`.
struct AuditedSubject(String);

/// Audits a request regardless of its caller, and appends to the entry's `about`. The text must not identify a customer.
pub fn audit_subject(request: &HttpRequest, subject: String) {
    request.extensions_mut().insert(AuditedSubject(subject));
}

/// Whether to audit a request: every change by a user, and the first read of personal data. Without tokens, users and programs
/// are indistinguishable, so calls that programs make unattended or per customer are skipped.
fn should_audit(caller: &Caller, route: &Route, query: &str) -> bool {
    let is_change = !matches!(route.method, Method::Get | Method::Options);
    match caller {
        Caller::Unauthenticated => false,
        Caller::Anonymous => is_change && !route.right.is_service_right() && route.right != Right::Identify,
        Caller::Authenticated(token) => {
            let is_later_page =
                query.split('&').any(|part| part.starts_with("cursor=") || part.starts_with("after="));
            let reads_personal_data = route.right.exposes_personal_data() && !is_later_page;
            token.role.as_ref().is_some_and(|role| role.is_human()) && (is_change || reads_personal_data)
        }
    }
}

fn audit_entry(core: &Core, caller: &Caller, route: &Route, response: &ServiceResponse) -> AuditEntry {
    let request = response.request();
    let is_customer_route = route.path.starts_with(CUSTOMER_PATH);
    // A customer id may be anywhere in the path, so for such paths only the pseudonym is recorded.
    let customer = if is_customer_route {
        customer_id(request, route.path).ok()
    } else {
        core.routes.features().iter().find_map(|feature| (feature.customer_from_path)(request.path()))
    };

    let mut about = Vec::new();
    if !is_customer_route && customer.is_none() {
        for (pattern, text) in route.path.split('/').zip(request.path().split('/')) {
            if pattern.starts_with('{') {
                about.extend(percent_decoded(text));
            }
        }
    }

    let extensions = request.extensions();
    let in_path = Some(elide_middle(about.join(" "))).filter(|about| !about.is_empty());
    let subject = extensions.get::<AuditedSubject>().map(|subject| subject.0.clone());
    let about = match (in_path, subject) {
        (Some(path), Some(subject)) => Some(format!("{path}; {subject}")),
        (path, subject) => path.or(subject),
    };

    let header = |name: &str| Some(request.headers().get(name)?.to_str().ok()?.to_owned());
    let in_body = extensions.get::<AuditedCustomer>().map(|customer| customer.0.clone());
    let change = extensions.get::<AuditedChange>().cloned().unwrap_or_default();
    let error = response.response().error().and_then(|error| error.as_error::<Problem>());
    let token = caller.token();
    AuditEntry {
        id: String::new(),
        at: Time((core.clock)()),
        who: caller.name().into(),
        token: token.map(|token| token.stored.id.clone()),
        role: token.map(|token| token.stored.role.as_str().into()),
        team: token.and_then(|token| token.stored.team.clone()),
        what: route.operation.into(),
        customer: customer.map(|customer| customer.as_str().to_owned()).or(in_body),
        about: about.map(elide_middle),
        summary: extensions.get::<AuditedSummary>().and_then(|summary| summary.0.clone()),
        before: change.before.map(elide_middle),
        after: change.after.map(elide_middle),
        dry_run: extensions.contains::<AuditedDryRun>(),
        status: response.status().as_u16(),
        code: error.map(|problem| problem.code().to_owned()),
        from: request.peer_addr().map_or_else(String::new, |peer| peer.ip().to_string()),
        forwarded_for: header("x-forwarded-for").or_else(|| header("forwarded")).map(elide_middle),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_callers_are_detected_by_host_and_proxy_headers() {
        let check = |name: &'static str, value: &'static str, expected: bool| {
            let mut headers = HeaderMap::new();
            headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
            assert_eq!(may_be_remote(&headers), expected, "{name}: {value}");
        };
        for local_host in [
            "127.0.0.1:8080",
            "127.9.9.9",
            "[::1]:8080",
            "localhost",
            "LOCALHOST.:1",
            "app.localhost",
            "n1",
            "",
        ] {
            check("host", local_host, false);
        }
        for remote_host in [
            "10.0.0.7:8080",
            "rapport.example",
            "evil.example:8080",
            "[2001:db8::1]",
            "127.0.0.1.evil.example",
        ] {
            check("host", remote_host, true);
        }
        for name in ["forwarded", "x-forwarded-for", "via", "x-real-ip"] {
            check(name, "10.0.0.7", true);
        }
        check("accept", "*/*", false);
    }

    #[test]
    fn the_bearer_scheme_is_case_insensitive() {
        let check = |value: &'static str, expected: Option<&str>| {
            let mut headers = HeaderMap::new();
            headers.insert(AUTHORIZATION, HeaderValue::from_static(value));
            assert_eq!(bearer(&headers), expected, "{value}");
        };
        check("Bearer abc", Some("abc"));
        check("bearer  abc ", Some("abc"));
        check("Basic abc", None);
        check("Bearer", None);
    }

    #[test]
    fn a_write_key_is_read_only_where_sdks_send_it() {
        let check = |path: &str, authorization: Option<&'static str>, expected: Option<&str>| {
            let mut headers = HeaderMap::new();
            if let Some(authorization) = authorization {
                headers.insert(AUTHORIZATION, HeaderValue::from_static(authorization));
            }
            assert_eq!(sdk_key(&headers, path).as_deref(), expected, "{path} {authorization:?}");
        };
        check("/segment/v1/batch", Some("Basic YS1rZXk6"), Some("a-key"));
        check("/segment/v1/batch", Some("Basic YW5uOnNlY3JldA=="), None);
        check("/segment/a-key/v1/t", None, Some("a-key"));
        check("/segment/v1/projects/a-key/settings", None, Some("a-key"));
        check("/segment/v1/track", None, None);
        check("/v1/events", None, None);
        check("/v1/events", Some("Basic YS1rZXk6"), None);
    }
}
