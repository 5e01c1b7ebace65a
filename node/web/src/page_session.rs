//! The session of somebody who reads the console's pages: a cookie that holds their token.
//!
//! The cookie is sent to the pages alone, never to the API, and no script can read it. So a page of another site can do nothing with
//! it: forms come with a token of their own beside it. Leaves out the pages.

use actix_web::dev::RequestHead;
use actix_web::http::header::{COOKIE, HeaderMap};

/// Where the pages are.
pub const PAGES: &str = "/console";
/// The cookie that holds the token.
pub const SESSION: &str = "rapport_session";

/// Whether a path leads to a page.
#[must_use]
pub fn is_page(path: &str) -> bool {
    path.strip_prefix(PAGES).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The value of a cookie.
#[must_use]
pub fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let lines = headers.get_all(COOKIE).filter_map(|line| line.to_str().ok());
    let pairs = lines.flat_map(|line| line.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.filter(|(own, value)| *own == name && !value.is_empty()).map(|(_, value)| value).next()
}

/// A cookie for the pages, as a header sets it; an empty value removes it. Links from elsewhere bring it along, forms and frames of
/// other sites do not.
#[must_use]
pub fn set_cookie(name: &str, value: &str, is_encrypted: bool) -> String {
    let secure = if is_encrypted { "; Secure" } else { "" };
    let end = if value.is_empty() { "; Max-Age=0" } else { "" };
    format!("{name}={value}; Path={PAGES}; HttpOnly; SameSite=Lax{secure}{end}")
}

/// Whether the reader's browser speaks TLS, with this node or with a proxy before it.
#[must_use]
pub fn is_encrypted(head: &RequestHead, has_tls: bool) -> bool {
    let told = head.headers().get("x-forwarded-proto").and_then(|proto| proto.to_str().ok());
    has_tls || told.is_some_and(|proto| proto.split(',').next().is_some_and(|first| first.trim() == "https"))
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
            assert_eq!(cookie(&headers, SESSION), expected, "{line}");
        };
        check("rapport_session=abc", Some("abc"));
        check("theme=dark; rapport_session=a.b-c=; x=1", Some("a.b-c="));
        check("rapport_session=", None);
        check("my_rapport_session=abc", None);
        check("", None);
    }

    #[test]
    fn pages_are_told_from_what_is_called_alike() {
        for (path, expected) in
            [("/console", true), ("/console/tonight", true), ("/consoles", false), ("/v1/console", false)]
        {
            assert_eq!(is_page(path), expected, "{path}");
        }
    }
}
