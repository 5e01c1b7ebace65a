//! Compiler errors and warnings, each with a position and a suggested fix.

use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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
    /// Since `ClusterVersion::V4`: its cause, such as `unknown_key`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub code: String,
    /// Since `ClusterVersion::V4`: `SECTION/ID`, or only a section whose entries have no ids.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub item: Option<String>,
    /// Since `ClusterVersion::V4`: the keys that lead to the value, such as `offers.data-m.price`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Counted from 1; 0 if it concerns no particular value. In a table, it counts cells.
    #[serde(skip)]
    pub column: u32,
    /// The offers that cause it together, such as those of a cycle.
    #[serde(skip)]
    pub offers: Vec<String>,
}

impl Diagnostic {
    /// One without an item.
    pub fn new(
        severity: Severity,
        code: &str,
        (file, line): (String, usize),
        message: String,
        fix: String,
    ) -> Self {
        Diagnostic { severity, code: code.to_owned(), file, line, message, fix, ..Diagnostic::default() }
    }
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
