//! Console sessions: one cookie holds the user's token, and with single sign-on another holds the refresh token. Both are [sealed](seal)
//! with the session's id, so any node can serve the next page, and a sign-out only lists that id. Tokens that are too long for a cookie go
//! into a [`SealedRow`], and the cookie holds its key. Until `ClusterVersion::V7`, earlier nodes need the cookies unsealed.
//!
//! The cookies are sent only to the console, never to the API, and scripts can't read them. Forms carry a separate CSRF token, so other
//! sites can't use the session.

mod seal;

pub use seal::{SessionKey, load_key};

use crate::Core;
use crate::access::caller::Caller;
use crate::access::sign_on::code_flow::Session;
use crate::access::token::{encode_hash, hash_secret, new_secret};
use crate::access::token_registry::{AccessError, TokenError};
use crate::admission::identify;
use crate::request::percent_decoded;
use crate::sealed_row::SealedRow;
use actix_web::dev::{RequestHead, ServiceResponse};
use actix_web::http::header::{COOKIE, HeaderMap, SET_COOKIE};
use actix_web::{HttpMessage, HttpRequest};
use aws_lc_rs::hmac;
use node_api::url::encode;
use playbook::base::timestamp::HOUR_MS;
use playbook::base::version::ClusterVersion;
use seal::Sealed;
use storage::StoreError;
use tracing::info;

/// The console's path prefix.
pub const CONSOLE_PREFIX: &str = "/console";
/// The cookie that holds the token.
const SESSION_COOKIE: &str = "rapport_session";
/// The cookie that holds the refresh token.
const REFRESH_COOKIE: &str = "rapport_refresh";
/// Keeps a value within browsers' cookie size limit.
const COOKIE_BYTES_MAX: usize = 3_800;
/// Marks a session cookie that holds the secret of a stored session.
const STORED_PREFIX: &str = "stored.";
/// A session that is in use gets new cookies this often.
const RENEW_AFTER_MS: i64 = HOUR_MS;
/// The characters of a session's id, which need only be unique.
const ID_CHARS: usize = 16;

/// Why the provider of single sign-on could not confirm the session of a request.
pub struct ProviderOutage(pub String);

/// The values that the response gives to the two cookies.
#[derive(Default)]
struct Cookies {
    session: String,
    refresh: String,
}

/// The request's session. A session that was just refreshed takes precedence over the cookies.
pub async fn current(core: &Core, request: &HttpRequest) -> Option<Session> {
    let refreshed = request.extensions().get::<Session>().cloned();
    if refreshed.is_some() {
        return refreshed;
    }

    let token = value_of(core, request, SESSION_COOKIE)?;
    if core.sign_on.is_some()
        && let Some(secret) = token.strip_prefix(STORED_PREFIX)
    {
        return stored_session(core, secret).read().await.unwrap_or_else(|error| {
            record_outage(request, store_outage(&error));
            None
        });
    }

    let refresh_token = value_of(core, request, REFRESH_COOKIE).and_then(|value| percent_decoded(&value));
    Some(Session { token, refresh_token: refresh_token.unwrap_or_default() })
}

/// `None` if the cookie is missing, or its session has ended.
fn value_of(core: &Core, request: &HttpRequest, name: &str) -> Option<String> {
    let text = cookie(request.headers(), name)?;
    if !text.starts_with(seal::PREFIX) {
        return Some(text.to_owned());
    }
    let sealed = core.session_key.open(text)?;
    (!core.access.has_session_ended(&sealed.session, sealed.renewed_at)).then_some(sealed.value)
}

fn sealed_session(core: &Core, request: &HttpRequest) -> Option<Sealed> {
    core.session_key.open(cookie(request.headers(), SESSION_COOKIE)?)
}

/// Makes the response begin a session in the browser.
///
/// # Errors
/// A long session can't be stored, because the store has failed.
pub async fn begin(core: &Core, request: &HttpRequest, session: Session) -> Result<(), TokenError> {
    replace(core, request, None, session).await
}

/// A session keeps its `id` when it is renewed, so that a sign-out also ends its earlier cookies.
async fn replace(
    core: &Core,
    request: &HttpRequest,
    id: Option<String>,
    session: Session,
) -> Result<(), TokenError> {
    let secret = new_secret().map_err(TokenError::Unavailable)?;
    let id = id.unwrap_or_else(|| encode_hash(&hash_secret(&secret))[..ID_CHARS].to_owned());
    let seal = |value: String| {
        if value.is_empty() || !ClusterVersion::V7.is_active() {
            return Ok(value);
        }
        let content = Sealed { session: id.clone(), renewed_at: (core.clock)(), value };
        core.session_key.seal(&content).map_err(TokenError::Unavailable)
    };

    let mut cookies =
        Cookies { session: seal(session.token.clone())?, refresh: seal(encode(&session.refresh_token))? };
    if cookies.session.len().max(cookies.refresh.len()) >= COOKIE_BYTES_MAX {
        stored_session(core, &secret).write(&session).await.map_err(|error| store_outage(&error))?;
        cookies = Cookies { session: seal(format!("{STORED_PREFIX}{secret}"))?, refresh: String::new() };
    }

    request.extensions_mut().insert(session);
    request.extensions_mut().insert(cookies);
    Ok(())
}

/// Makes the response remove the browser's session, and ends its copies. The token stays valid.
///
/// # Errors
/// The store failed, so a copy may stay valid. The browser is signed out all the same.
pub async fn end(core: &Core, request: &HttpRequest) -> Result<(), AccessError> {
    request.extensions_mut().insert(Cookies::default());
    let is_signed_in = matches!(request.extensions().get(), Some(Caller::Authenticated(_)));
    let has_outage = request.extensions().contains::<ProviderOutage>();
    match sealed_session(core, request) {
        Some(sealed) if is_signed_in || has_outage => core.access.sign_out(&sealed.session).await,
        _ => Ok(()),
    }
}

fn stored_session<'a>(core: &'a Core, secret: &str) -> SealedRow<'a> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    SealedRow::new(core, &encode_hash(&hash_secret(secret)), |partition| hmac::sign(&key, partition))
}

fn store_outage(error: &StoreError) -> TokenError {
    TokenError::Unavailable(format!("its long token is kept in the store, which failed: {error}"))
}

/// The token of the request's session, refreshed if it has expired. It is empty if the provider has ended the session.
pub(crate) async fn token(core: &Core, request: &HttpRequest) -> Option<String> {
    let session = current(core, request).await?;
    let refreshed = refresh(core, request, &session).await;

    let sealed = sealed_session(core, request);
    let is_due =
        sealed.as_ref().is_none_or(|sealed| (core.clock)().since_ms(sealed.renewed_at) >= RENEW_AFTER_MS);
    // Anybody can send an unsealed cookie, and only a valid one may cause a write.
    let should_renew = refreshed.is_some()
        || is_due && ClusterVersion::V7.is_active() && identify(core, &session.token).await.is_ok();

    let session = refreshed.unwrap_or(session);
    if should_renew
        && let Err(error) = replace(core, request, sealed.map(|sealed| sealed.session), session.clone()).await
    {
        record_outage(request, error);
    }
    Some(session.token)
}

/// The next session, if the provider's token has expired. It is empty if the provider has ended it.
async fn refresh(core: &Core, request: &HttpRequest, session: &Session) -> Option<Session> {
    let sign_on = core.sign_on.as_ref().filter(|_| !session.refresh_token.is_empty())?;
    if !sign_on.needs_refresh(&session.token).await {
        return None;
    }

    match sign_on.refresh(session).await {
        Ok(next) => Some(next),
        Err(TokenError::Refused(reason)) => {
            info!(why = reason, "the single sign-on provider ended a session");
            Some(Session::default())
        }
        Err(error) => {
            record_outage(request, error);
            None
        }
    }
}

/// Records a [`ProviderOutage`], so that the page can distinguish it from an expired session.
pub(crate) fn record_outage(request: &HttpRequest, error: TokenError) {
    if let TokenError::Unavailable(reason) = error {
        request.extensions_mut().insert(ProviderOutage(reason));
    }
}

/// Sets the cookies of a session that was replaced.
pub(crate) fn set_cookies(response: &mut ServiceResponse, has_tls: bool) {
    let Some(cookies) = response.request().extensions_mut().remove::<Cookies>() else { return };
    let is_encrypted = is_encrypted(response.request().head(), has_tls);
    let had_refresh_token = cookie(response.request().headers(), REFRESH_COOKIE).is_some();
    let refresh =
        Some((REFRESH_COOKIE, cookies.refresh)).filter(|(_, value)| had_refresh_token || !value.is_empty());
    for (name, value) in [(SESSION_COOKIE, cookies.session)].into_iter().chain(refresh) {
        if let Ok(cookie) = set_cookie(name, &value, is_encrypted).parse() {
            response.headers_mut().append(SET_COOKIE, cookie);
        }
    }
}

/// Whether a path belongs to the console.
pub fn is_page(path: &str) -> bool {
    path.strip_prefix(CONSOLE_PREFIX).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The value of a cookie.
pub fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let lines = headers.get_all(COOKIE).filter_map(|line| line.to_str().ok());
    let pairs = lines.flat_map(|line| line.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.filter(|(key, value)| *key == name && !value.is_empty()).map(|(_, value)| value).next()
}

/// The `Set-Cookie` value for a console cookie; an empty value removes it. Browsers send it when following links from other sites, but not
/// with their forms or frames.
pub fn set_cookie(name: &str, value: &str, is_encrypted: bool) -> String {
    let secure = if is_encrypted { "; Secure" } else { "" };
    let expiry = if value.is_empty() { "; Max-Age=0" } else { "" };
    format!("{name}={value}; Path={CONSOLE_PREFIX}; HttpOnly; SameSite=Lax{secure}{expiry}")
}

/// Whether the browser uses TLS, to this node or to a proxy in front of it.
pub fn is_encrypted(head: &RequestHead, has_tls: bool) -> bool {
    let forwarded_proto = head.headers().get("x-forwarded-proto").and_then(|proto| proto.to_str().ok());
    has_tls
        || forwarded_proto
            .is_some_and(|proto| proto.split(',').next().is_some_and(|first| first.trim() == "https"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::http::header::HeaderValue;

    #[test]
    fn a_session_is_found_among_other_cookies() {
        let check = |line: &'static str, expected: Option<&str>| {
            let mut headers = HeaderMap::new();
            headers.insert(COOKIE, HeaderValue::from_static(line));
            assert_eq!(cookie(&headers, SESSION_COOKIE), expected, "{line}");
        };
        check("rapport_session=abc", Some("abc"));
        check("theme=dark; rapport_session=a.b-c=; x=1", Some("a.b-c="));
        check("rapport_session=", None);
        check("my_rapport_session=abc", None);
        check("", None);
    }

    #[test]
    fn console_paths_are_distinguished_from_similar_ones() {
        for (path, expected) in
            [("/console", true), ("/console/tonight", true), ("/consoles", false), ("/v1/console", false)]
        {
            assert_eq!(is_page(path), expected, "{path}");
        }
    }
}
