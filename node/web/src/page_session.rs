//! Console sessions: one cookie holds the user's token, and with single sign-on another holds the refresh token. Nodes keep no session
//! state, so any of them can serve the next page.
//!
//! The cookies are sent only to the console, never to the API, and scripts can't read them. Forms carry a separate CSRF token, so other
//! sites can't use the session.

use crate::Core;
use crate::access::sign_on::code_flow::Session;
use crate::access::token_registry::TokenError;
use crate::request::percent_decoded;
use actix_web::dev::{RequestHead, ServiceResponse};
use actix_web::http::header::{COOKIE, HeaderMap, SET_COOKIE};
use actix_web::{HttpMessage, HttpRequest};
use node_api::url::encode;
use tracing::info;

/// The console's path prefix.
pub const CONSOLE_PREFIX: &str = "/console";
/// The cookie that holds the token.
pub const SESSION_COOKIE: &str = "rapport_session";
/// The cookie that holds the refresh token.
const REFRESH_COOKIE: &str = "rapport_refresh";

/// Why the provider of single sign-on could not confirm the session of a request.
pub struct ProviderOutage(pub String);

/// The request's session, if it has a refresh token. A session that was just refreshed takes precedence over the cookies.
pub fn refreshable(request: &HttpRequest) -> Option<Session> {
    let refreshed = request.extensions().get::<Session>().cloned();
    refreshed.or_else(|| {
        let token = cookie(request.headers(), SESSION_COOKIE)?;
        let refresh_token = cookie(request.headers(), REFRESH_COOKIE)?;
        Some(Session { token: token.to_owned(), refresh_token: percent_decoded(refresh_token)? })
    })
}

/// Makes the response replace the browser's session.
pub fn replace(request: &HttpRequest, session: Session) {
    request.extensions_mut().insert(session);
}

/// Refreshes a session whose token has expired, and returns the token to use instead: an empty one if the provider has ended it.
pub(crate) async fn refresh(core: &Core, request: &HttpRequest) -> Option<String> {
    let sign_on = core.sign_on.as_ref()?;
    let session = refreshable(request)?;
    if !sign_on.needs_refresh(&session.token).await {
        return None;
    }
    let next = match sign_on.refresh(&session).await {
        Ok(next) => next,
        Err(TokenError::Refused(reason)) => {
            info!(why = reason, "the single sign-on provider ended a session");
            Session::default()
        }
        Err(error) => {
            record_outage(request, error);
            return None;
        }
    };
    replace(request, next.clone());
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
    let Some(session) = response.request().extensions_mut().remove::<Session>() else { return };
    let is_encrypted = is_encrypted(response.request().head(), has_tls);
    let had_refresh_token = cookie(response.request().headers(), REFRESH_COOKIE).is_some();
    let refresh = Some((REFRESH_COOKIE, encode(&session.refresh_token)))
        .filter(|(_, value)| had_refresh_token || !value.is_empty());
    for (name, value) in [(SESSION_COOKIE, session.token)].into_iter().chain(refresh) {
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
