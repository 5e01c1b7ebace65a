//! The decoding error for stored data.

/// Stored bytes that are corrupt or were written by a newer version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{subject}: {detail}")]
pub struct Unreadable {
    /// The kind of data that failed to decode.
    pub subject: &'static str,
    pub detail: String,
}

impl Unreadable {
    pub fn new(subject: &'static str, detail: impl std::fmt::Display) -> Self {
        Unreadable { subject, detail: detail.to_string() }
    }
}
