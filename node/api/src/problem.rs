//! Errors on the wire: RFC 9457 problem+json.

use crate::enums::{ErrorCode, Word};
use crate::event::RejectedEvent;
use crate::playbook::MistakeAnswer;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What went wrong.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ProblemAnswer {
    /// `about:blank`: the code says it all.
    #[serde(rename = "type")]
    pub kind: Word,
    /// The HTTP status in words.
    pub title: String,
    /// The HTTP status.
    pub status: u16,
    /// What is wrong and what to do.
    pub detail: String,
    /// One of a closed list, for programs.
    #[schemars(with = "ErrorCode")]
    pub code: String,
    /// For an invalid playbook: everything that is wrong with it.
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
