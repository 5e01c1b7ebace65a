//! Collects the diagnostics of a compilation, within limits.

use super::FilePosition;
use playbook::base::typed_text::is_invisible;
use playbook::base::version::ClusterVersion;
use playbook::diagnostic::{Diagnostic, Severity};
use playbook::rules::RuleError;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The newest cluster version whose keys, values, functions and filters the input may use.
#[derive(Clone, Debug, Default)]
pub(crate) enum VersionLimit {
    /// For new input, which every node must be able to compile.
    #[default]
    Active,
    /// For stored input: the node that accepted it may have learned of a new version first.
    Supported,
    /// A version for each line of one file. The other files are stored input.
    PerLine { file: u32, versions: Arc<[ClusterVersion]> },
}

/// Collects diagnostics.
#[derive(Clone, Debug, Default)]
pub struct DiagnosticSink {
    files: Vec<String>,
    /// The name and the columns of each table, by its index.
    tables: BTreeMap<u32, (String, Vec<String>)>,
    /// Errors and warnings in the order they were found.
    pub reported: Vec<Diagnostic>,
    /// The severity of unknown names.
    unknown_name_severity: Severity,
    /// Unknown names that were reported as warnings.
    pub tolerated: Vec<Diagnostic>,
    error_count: usize,
    version_limit: VersionLimit,
    /// Whether to keep all errors and skip advice.
    is_errors_only: bool,
    /// Suggestions, reported only if there are no errors.
    pub advice: Vec<Diagnostic>,
}

/// Maximum errors, and maximum warnings, that are listed. Further ones are rarely independent.
pub const DIAGNOSTICS_MAX: usize = 1000;

impl DiagnosticSink {
    /// For a stored playbook, which must still load: unknown names are only warnings.
    pub fn lenient() -> DiagnosticSink {
        DiagnosticSink {
            unknown_name_severity: Severity::Warning,
            version_limit: VersionLimit::Supported,
            ..DiagnosticSink::default()
        }
    }

    pub(crate) fn with_limit(self, version_limit: VersionLimit) -> DiagnosticSink {
        DiagnosticSink { version_limit, ..self }
    }

    pub(crate) fn allowed_version(&self, at: FilePosition) -> ClusterVersion {
        match &self.version_limit {
            VersionLimit::Active => ClusterVersion::active(),
            VersionLimit::PerLine { file, versions } if *file == at.file => versions[at.line as usize],
            VersionLimit::Supported | VersionLimit::PerLine { .. } => ClusterVersion::supported(),
        }
    }

    /// Reports a feature that is too new for this input.
    pub(crate) fn require_version(&mut self, at: FilePosition, feature: &str, since: ClusterVersion) {
        if since > self.allowed_version(at) {
            let RuleError { message, fix } = RuleError::needs_version(feature, since);
            self.error_with("needs_version", at, message, fix);
        }
    }

    /// Whether the input is a stored playbook, which an earlier release may have accepted.
    pub(crate) fn is_stored(&self) -> bool {
        self.unknown_name_severity == Severity::Warning
    }

    /// Adds an error for a new playbook, or a warning for a stored one.
    pub(crate) fn error_unless_stored(&mut self, code: &str, at: FilePosition, what: String, fix: String) {
        self.push(self.unknown_name_severity, code, at, what, fix);
    }

    /// For callers that filter out invalid items: keeps all errors and skips advice.
    #[must_use]
    pub fn errors_only(self, files: &[&str]) -> DiagnosticSink {
        DiagnosticSink {
            files: files.iter().map(|name| (*name).to_owned()).collect(),
            is_errors_only: true,
            ..self
        }
    }

    /// Whether only errors are of interest.
    pub fn is_errors_only(&self) -> bool {
        self.is_errors_only
    }

    /// Registers a file and returns its index, for use in positions.
    pub fn add_file(&mut self, name: &str) -> u32 {
        self.files.push(name.to_owned());
        u32::try_from(self.files.len() - 1).unwrap_or(u32::MAX)
    }

    pub(crate) fn add_table(&mut self, file: u32, name: &str, columns: &[String]) {
        self.tables.insert(file, (name.to_owned(), columns.to_vec()));
    }

    pub(super) fn is_strict(&self) -> bool {
        self.unknown_name_severity == Severity::Error
    }

    /// Adds an error.
    pub fn error(&mut self, at: FilePosition, message: impl Into<String>, fix: impl Into<String>) {
        self.error_with("invalid_value", at, message, fix);
    }

    /// Adds an error with a more specific code.
    pub fn error_with(
        &mut self,
        code: &str,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.push(Severity::Error, code, at, message.into(), fix.into());
    }

    /// Adds an error that several offers cause together.
    pub(crate) fn report_cycle(&mut self, at: FilePosition, offers: Vec<String>, message: String) {
        let diagnostic =
            self.diagnostic(Severity::Error, "cycle", at, message, "remove one of them".to_owned());
        self.record(Diagnostic { offers, ..diagnostic });
    }

    /// Adds an error that reveals whether a tag exists, or which values it has.
    pub fn tag_error(&mut self, at: FilePosition, tag: &str, message: String, fix: String) {
        let diagnostic = self.diagnostic(Severity::Error, "unknown_name", at, message, fix);
        self.record(Diagnostic { tag: Some(tag.to_owned()), ..diagnostic });
    }

    /// Reports a duplicate, with the other position if it is in another file.
    pub fn report_duplicate(&mut self, subject: &str, at: FilePosition, other: FilePosition) {
        let elsewhere = match self.file_name(other.file).filter(|_| other.file != at.file) {
            Some(file) => format!(", also in {file}:{}", other.line),
            None => String::new(),
        };
        self.error_with(
            "duplicate",
            at,
            format!("{subject} is defined twice{elsewhere}"),
            "rename or remove one of them",
        );
    }

    /// Adds a warning.
    pub fn warning(
        &mut self,
        code: &str,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.push(Severity::Warning, code, at, message.into(), fix.into());
    }

    /// Adds a suggestion.
    pub fn advise(
        &mut self,
        code: &str,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        let advice = self.diagnostic(Severity::Warning, code, at, message.into(), fix.into());
        if !self.is_advice_limit_reached() {
            self.advice.push(advice);
        }
    }

    /// Reports what keeps a rule or an offer from working as intended, and was once accepted.
    pub fn report_tolerated(
        &mut self,
        code: &str,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        let diagnostic = self.diagnostic(self.unknown_name_severity, code, at, message.into(), fix.into());
        if diagnostic.severity == Severity::Warning && self.tolerated.len() < DIAGNOSTICS_MAX {
            self.tolerated.push(diagnostic.clone());
        }
        self.record(diagnostic);
    }

    /// An empty collector for the same files, to check a part of them separately.
    pub fn fork(&self) -> DiagnosticSink {
        let is_errors_only = self.is_errors_only;
        let unknown_name_severity = self.unknown_name_severity;
        DiagnosticSink {
            files: self.files.clone(),
            tables: self.tables.clone(),
            is_errors_only,
            unknown_name_severity,
            ..DiagnosticSink::default()
        }
        .with_limit(self.version_limit.clone())
    }

    /// Merges separately collected diagnostics.
    pub fn merge(&mut self, diagnostics: Vec<Diagnostic>) {
        diagnostics.into_iter().for_each(|diagnostic| self.record(diagnostic));
    }

    /// Whether there is an error.
    pub fn has_errors(&self) -> bool {
        self.error_count > 0
    }

    /// Whether the error limit is reached, so that expensive checks can be skipped.
    pub fn is_full(&self) -> bool {
        self.error_count >= DIAGNOSTICS_MAX && !self.is_errors_only
    }

    /// Whether further advice would be discarded.
    pub fn is_advice_limit_reached(&self) -> bool {
        self.is_errors_only || self.has_errors() || self.advice.len() >= DIAGNOSTICS_MAX
    }

    fn push(&mut self, severity: Severity, code: &str, at: FilePosition, message: String, fix: String) {
        let diagnostic = self.diagnostic(severity, code, at, message, fix);
        self.record(diagnostic);
    }

    fn diagnostic(
        &self,
        severity: Severity,
        code: &str,
        at: FilePosition,
        message: String,
        fix: String,
    ) -> Diagnostic {
        let file = self.file_name(at.file).cloned().unwrap_or_default();
        // What is reported at an offer's id concerns its whole row.
        let column = self
            .tables
            .get(&at.file)
            .and_then(|(_, columns)| columns.get(at.column.checked_sub(1)? as usize));
        let message = match column.filter(|column| *column != crate::table::ID) {
            Some(column) => format!("column {column}: {message}"),
            None => message,
        };

        let [message, fix] = [message, fix].map(escape_invisible);
        Diagnostic {
            column: at.column,
            ..Diagnostic::new(severity, code, (file, at.line as usize), message, fix)
        }
    }

    fn file_name(&self, file: u32) -> Option<&String> {
        self.files.get(file as usize).or_else(|| Some(&self.tables.get(&file)?.0))
    }

    /// Warnings never displace errors.
    fn record(&mut self, diagnostic: Diagnostic) {
        let is_error = diagnostic.severity == Severity::Error;
        let count = if is_error { self.error_count } else { self.reported.len() - self.error_count };
        let has_room = count < DIAGNOSTICS_MAX || is_error && self.is_errors_only;
        if has_room {
            self.error_count += usize::from(is_error);
            self.reported.push(diagnostic);
        }
    }
}

/// Escapes invisible characters and terminal control characters.
fn escape_invisible(text: String) -> String {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text;
    }
    let mut escaped = String::with_capacity(text.len());
    for ch in text.chars() {
        // Joiners, fillers and variation selectors are valid in prose, so no check rejects them.
        let is_format =
            matches!(ch, '\u{61c}' | '\u{200c}' | '\u{200d}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}');
        let is_blank = ch.is_control() || ch.is_whitespace() && ch != ' ';
        if is_invisible(ch) || is_format || is_blank && ch != '\n' {
            escaped += &format!("<U+{:04X}>", u32::from(ch));
        } else {
            escaped.push(ch);
        }
    }
    escaped
}
