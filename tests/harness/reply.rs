//! The response type of the HTTP test clients.

use serde_json::Value as Json;
use std::collections::BTreeMap;

/// An HTTP response.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    /// HTTP status.
    pub status: u16,
    /// Keyed by lowercase name.
    pub headers: BTreeMap<String, String>,
    pub body: Vec<u8>,
}

impl Reply {
    /// The body as JSON.
    pub fn json(&self) -> Json {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("no JSON ({error}): {self}"))
    }

    /// The words of an HTML page, separated by single spaces.
    pub fn page_text(&self) -> String {
        let page = String::from_utf8_lossy(&self.body);
        let texts = page.split('<').filter_map(|part| part.split_once('>'));
        Vec::from_iter(texts.flat_map(|(_, text)| text.split_whitespace())).join(" ")
    }

    /// Asserts status 200 and returns the body as JSON.
    pub fn ok(&self) -> Json {
        assert_eq!(self.status, 200, "{self}");
        self.json()
    }

    /// A header's value, or an empty string if it is absent.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }
}

impl std::fmt::Display for Reply {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "HTTP {}: {}", self.status, String::from_utf8_lossy(&self.body))
    }
}
