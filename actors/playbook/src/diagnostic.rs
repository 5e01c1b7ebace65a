//! Compiler errors and warnings, each with a position and a suggested fix.

use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnostic {
    pub severity: Severity,
    /// The file, as named by its author.
    pub file: String,
    /// The line, counted from 1.
    pub line: usize,
    /// Describes the problem and names the affected item.
    #[serde(rename = "what")]
    pub message: String,
    /// The suggested fix.
    pub fix: String,
    /// The tag that the diagnostic concerns, declared or not, unless the message quotes it as `t.NAME`. Used for redaction.
    #[serde(skip)]
    pub tag: Option<String>,
}

/// Whether a diagnostic blocks activation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// The playbook can't become active.
    #[default]
    Error,
    /// The playbook works, but perhaps not as intended.
    Warning,
}

/// `offers.yaml:12: offer data-xl: unknown tag t.agee; did you mean t.age?`
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let prefix = match self.severity {
            Severity::Error => "",
            Severity::Warning => "warning: ",
        };
        write!(f, "{}:{}: {prefix}{}; {}", self.file, self.line, self.message, self.fix)
    }
}
