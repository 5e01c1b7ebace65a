//! Console sessions: one cookie holds the user's token, and with single sign-on another holds the refresh token. Nodes keep no session
//! state, so any of them can serve the next page. Tokens that are too long for a cookie go into a [`SealedRow`], and the cookie holds its key.
//!
//! The cookies are sent only to the console, never to the API, and scripts can't read them. Forms carry a separate CSRF token, so other
//! sites can't use the session.

use crate::Core;
use crate::access::sign_on::code_flow::Session;
use crate::access::token::{encode_hash, hash_secret, new_secret};
use crate::access::token_registry::TokenError;
use crate::request::percent_decoded;
use crate::sealed_row::SealedRow;
use actix_web::dev::{RequestHead, ServiceResponse};
use actix_web::http::header::{COOKIE, HeaderMap, SET_COOKIE};
use actix_web::{HttpMessage, HttpRequest};
use aws_lc_rs::hmac;
use node_api::url::encode;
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

    let token = cookie(request.headers(), SESSION_COOKIE)?;
    if core.sign_on.is_some()
        && let Some(secret) = token.strip_prefix(STORED_PREFIX)
    {
        return stored_session(core, secret).read().await.unwrap_or_else(|error| {
            record_outage(request, store_outage(&error));
            None
        });
    }

    let refresh_token = cookie(request.headers(), REFRESH_COOKIE).and_then(percent_decoded);
    Some(Session { token: token.to_owned(), refresh_token: refresh_token.unwrap_or_default() })
}

/// Makes the response replace the browser's session.
///
/// # Errors
/// A long session can't be stored, because the store has failed.
pub async fn replace(core: &Core, request: &HttpRequest, session: Session) -> Result<(), TokenError> {
    let mut cookies = Cookies { session: session.token.clone(), refresh: encode(&session.refresh_token) };
    let is_long = cookies.session.len().max(cookies.refresh.len()) >= COOKIE_BYTES_MAX;
    if is_long {
        let secret = new_secret().map_err(TokenError::Unavailable)?;
        stored_session(core, &secret).write(&session).await.map_err(|error| store_outage(&error))?;
        cookies = Cookies { session: format!("{STORED_PREFIX}{secret}"), refresh: String::new() };
    }

    request.extensions_mut().insert(session);
    request.extensions_mut().insert(cookies);
    Ok(())
}

/// Makes the response remove the browser's session.
pub fn end(request: &HttpRequest) {
    request.extensions_mut().insert(Cookies::default());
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
    let Some(sign_on) = &core.sign_on else { return Some(session.token) };
    if session.refresh_token.is_empty() || !sign_on.needs_refresh(&session.token).await {
        return Some(session.token);
    }

    let next = match sign_on.refresh(&session).await {
        Ok(next) => next,
        Err(TokenError::Refused(reason)) => {
            info!(why = reason, "the single sign-on provider ended a session");
            Session::default()
        }
        Err(error) => {
            record_outage(request, error);
            return Some(session.token);
        }
    };
    if let Err(error) = replace(core, request, next.clone()).await {
        record_outage(request, error);
    }
    Some(next.token)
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
