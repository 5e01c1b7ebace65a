//! Externally assigned customer ids, and their pseudonyms for logs.

use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

/// An externally assigned customer id: 1 to 128 bytes without control characters.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct CustomerId(Arc<str>);

/// Values that clients send in place of a missing id, in lower case.
const PLACEHOLDERS: [&str; 24] = [
    "null",
    "undefined",
    "none",
    "nil",
    "nan",
    "n/a",
    "true",
    "false",
    "-1",
    "unknown",
    "anonymous",
    "guest",
    "not set",
    "not_set",
    "not_authenticated",
    "object object",
    "id",
    "userid",
    "user_id",
    "anonymousid",
    "anonymous_id",
    "customer_id",
    "distinct_id",
    "email",
];

impl CustomerId {
    /// `None` when the text is empty, longer than 128 bytes or holds control characters.
    pub fn new(text: &str) -> Option<Self> {
        let is_valid = (1..=128).contains(&text.len()) && !text.chars().any(char::is_control);
        is_valid.then(|| CustomerId(text.into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether this is a stand-in for a missing id, such as `null`, all zeros or an unfilled template. Many people share such an id.
    pub fn is_placeholder(&self) -> bool {
        let id = self.0.trim();
        let bare = id.trim_matches(['"', '\'', '(', ')', '[', ']', '<', '>', '#', ' ']);
        id.bytes().all(|byte| matches!(byte, b'0' | b' ') || byte.is_ascii_punctuation())
            || id.ends_with('}') && (id.starts_with("{{") || id.starts_with("${"))
            || PLACEHOLDERS.iter().any(|placeholder| placeholder.eq_ignore_ascii_case(bare))
    }

    #[inline]
    pub fn to_arc(&self) -> Arc<str> {
        Arc::clone(&self.0)
    }

    /// A stable 64-bit hash: places the customer in a shard and in the store.
    #[inline]
    pub fn hash64(&self) -> u64 {
        CustomerId::hash_of(&self.0)
    }

    /// Hashes an id given as a string.
    pub fn hash_of(id: &str) -> u64 {
        xxhash_rust::xxh3::xxh3_64(id.as_bytes())
    }

    /// Eight hexadecimal digits that distinguish customers in logs without revealing the id.
    pub fn pseudonym(&self) -> String {
        format!("{:08x}", self.hash64() >> 32)
    }
}

/// Allows map look-ups by `&str`.
impl Borrow<str> for CustomerId {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl serde::Serialize for CustomerId {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

/// Validates the id like [`CustomerId::new`].
impl<'de> serde::Deserialize<'de> for CustomerId {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        CustomerId::new(&text).ok_or_else(|| serde::de::Error::custom("invalid customer id"))
    }
}

/// Prints the pseudonym, since the id may be a phone number.
impl fmt::Debug for CustomerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "customer {}", self.pseudonym())
    }
}
