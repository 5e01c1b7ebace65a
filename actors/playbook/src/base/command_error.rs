//! The error type of commands.

use crate::base::word::InternedStr;

/// A machine-readable code with a human-readable message.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CommandError {
    /// A code from a fixed set, such as `unknown_event_type`, `bad_event_data` or `unknown_tag`.
    #[serde(deserialize_with = "crate::base::word::deserialize_interned")]
    pub code: InternedStr,
    /// A description of the error and how to fix it.
    pub detail: String,
}

impl CommandError {
    pub fn new(code: &'static str, detail: impl Into<String>) -> Self {
        CommandError { code, detail: detail.into() }
    }
}
