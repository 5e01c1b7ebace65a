//! Errors on the wire: RFC 9457 problem+json.

use crate::enums::{EnumStr, ErrorCode};
use crate::event::RejectedEvent;
use crate::playbook::MistakeAnswer;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// An error response.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ProblemAnswer {
    /// Always `about:blank`; `code` identifies the error.
    #[serde(rename = "type")]
    pub kind: EnumStr,
    /// The HTTP reason phrase.
    pub title: String,
    /// The HTTP status.
    pub status: u16,
    /// The error message, with advice.
    pub detail: String,
    /// A machine-readable code from a fixed list. A 429 or 503 has `maybe_applied` once any step of the request may have been applied.
    #[schemars(with = "ErrorCode")]
    pub code: String,
    /// For an invalid playbook: all diagnostics.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mistakes: Vec<MistakeAnswer>,
    /// For a batch of CloudEvents: the first 1,000 that were refused.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rejected: Vec<RejectedEvent>,
}

impl fmt::Display for ProblemAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = if self.detail.is_empty() { &self.title } else { &self.detail };
        write!(f, "{text} (code {}, HTTP {})", self.code, self.status)
    }
}
