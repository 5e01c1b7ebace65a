//! Paths and query strings of requests, as clients write them.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;

/// Dots are encoded too: `.` and `..` are valid ids, but have a meaning in a path.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'~');

/// Percent-encodes text, so that it stays one path segment or one query value.
pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}

/// `/v1/customers/{id}`, followed by `rest`.
pub fn customer_path(id: &str, rest: &str) -> String {
    format!("/v1/customers/{}{rest}", encode(id))
}

/// `path` with the fields of `query` that are set.
///
/// # Panics
/// If `query` is not a flat struct. All query types of the API are flat.
pub fn with_query(path: &str, query: &impl Serialize) -> String {
    let query = serde_urlencoded::to_string(query).expect("a query is a flat struct");
    if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::AuditQuery;
    use crate::time::Time;
    use playbook::Timestamp;

    #[test]
    fn any_id_stays_one_path_segment() {
        assert_eq!(customer_path("c-1", "/export"), "/v1/customers/c-1/export");
        assert_eq!(encode("a/b?c=d#e f.+"), "a%2Fb%3Fc%3Dd%23e%20f%2E%2B");
        assert_eq!(encode("منى"), "%D9%85%D9%86%D9%89");
    }

    #[test]
    fn a_query_has_only_the_fields_that_are_set() {
        assert_eq!(with_query("/p", &AuditQuery::default()), "/p");
        let from = Some(Time(Timestamp::from_ms(0)));
        let who = Some("a&b +c".to_owned());
        let query = AuditQuery { from, who, limit: Some(5), ..AuditQuery::default() };
        assert_eq!(with_query("/p", &query), "/p?from=1970-01-01T00%3A00%3A00Z&who=a%26b+%2Bc&limit=5");
    }
}
