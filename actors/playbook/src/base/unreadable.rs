//! The decoding error for stored data.

/// Stored bytes that are corrupt or were written by a newer version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {detail}")]
pub struct Unreadable {
    /// What was to be read.
    pub what: &'static str,
    /// What is wrong with it.
    pub detail: String,
}

impl Unreadable {
    /// `what` could not be read because of `detail`.
    pub fn new(what: &'static str, detail: impl std::fmt::Display) -> Self {
        Unreadable { what, detail: detail.to_string() }
    }
}
