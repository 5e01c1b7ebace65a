//! Parses YAML and JSON into nodes with source positions.
//!
//! Input is untrusted, so size, depth and repetition are bounded. YAML aliases are rejected before the parser can expand them.

mod yaml;

pub use playbook::base::nearest::{nearest, suggestion_suffix, typo_correction};
pub use yaml::resolve_plain_scalar as plain_scalar;

use crate::parallel::map_split_at;
use crate::table::is_table_file;
use playbook::base::typed_text::{BOM, EditorArtifact, find_editor_artifacts, is_invisible};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::diagnostic::{Diagnostic, Severity};
use playbook::rules::RuleError;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// About 14,000 offers with thirty affinities each. A larger catalogue is spread over files.
pub const FILE_BYTES_MAX: usize = 32 << 20;
/// No playbook needs more than ten levels.
pub const DEPTH_MAX: usize = 64;
/// Larger inputs are parsed on two threads. Below this size, starting a thread costs more than it saves.
const LARGE_BYTES: usize = 1 << 20;
/// Bounds the parser's stack, which grows with indentation.
const INDENT_MAX: usize = 256;
/// Only this prefix of an anchor's name is compared, which bounds the work on text full of `&` and `*`.
const ANCHOR_PREFIX_BYTES: usize = 64;

/// A source position in a playbook's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilePosition {
    /// Index of the file.
    pub file: u32,
    /// Line, counted from 1.
    pub line: u32,
}

/// A parsed value with its source position.
#[derive(Clone, Debug)]
pub struct Node {
    /// The start position.
    pub at: FilePosition,
    /// The value.
    pub kind: NodeKind,
}

/// A node's type and value.
#[derive(Clone, Debug)]
pub enum NodeKind {
    /// `null`, or an empty value.
    Null,
    /// A boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A float, which may be infinite or NaN.
    Number(f64),
    /// A string.
    Text(String),
    /// A sequence.
    List(Vec<Node>),
    /// Values by key, in the order of the file.
    Map(Vec<(String, Node)>),
}

impl Node {
    /// Converts a value, as if all of it stood at one position. Keys with null values are omitted.
    pub fn from_value(value: &Value, at: FilePosition) -> Node {
        let kind = match value {
            Value::Null => NodeKind::Null,
            Value::Bool(flag) => NodeKind::Bool(*flag),
            Value::Int(number) => NodeKind::Int(*number),
            Value::Number(number) => NodeKind::Number(*number),
            Value::Text(text) => NodeKind::Text(text.clone()),
            Value::List(items) => {
                NodeKind::List(items.iter().map(|item| Node::from_value(item, at)).collect())
            }
            Value::Map(entries) => {
                let present = entries.iter().filter(|(_, value)| !matches!(value, Value::Null));
                NodeKind::Map(
                    present.map(|(key, value)| (key.to_string(), Node::from_value(value, at))).collect(),
                )
            }
        };
        Node { at, kind }
    }

    /// The value of a map's key.
    pub fn get(&self, key: &str) -> Option<&Node> {
        let NodeKind::Map(entries) = &self.kind else { return None };
        entries.iter().find(|(name, _)| name == key).map(|(_, node)| node)
    }

    /// `None` unless it is a string.
    pub fn as_text(&self) -> Option<&str> {
        if let NodeKind::Text(text) = &self.kind { Some(text) } else { None }
    }

    /// Merges maps key by key. Any other value of `other` replaces this one.
    pub fn overlay(&mut self, other: Node) {
        match (&mut self.kind, other.kind) {
            (NodeKind::Map(entries), NodeKind::Map(others)) => {
                self.at = other.at;
                for (key, node) in others {
                    match entries.iter_mut().find(|(name, _)| *name == key) {
                        Some((_, existing)) => existing.overlay(node),
                        None => entries.push((key, node)),
                    }
                }
            }
            (_, kind) => *self = Node { at: other.at, kind },
        }
    }

    /// Whether this is the root of a file whose only key is `scenarios`. Such a file is no part of the playbook.
    pub fn is_scenario_file(&self) -> bool {
        matches!(&self.kind, NodeKind::Map(entries) if entries.len() == 1 && entries[0].0 == "scenarios")
    }

    /// Describes the value's type, for diagnostics.
    pub fn type_description(&self) -> &'static str {
        match self.kind {
            NodeKind::Null => "nothing",
            NodeKind::Bool(_) => "true or false",
            NodeKind::Int(_) => "a whole number",
            NodeKind::Number(number) if !number.is_finite() => "out of range",
            NodeKind::Number(_) => "a number",
            NodeKind::Text(_) => "text",
            NodeKind::List(_) => "a list",
            NodeKind::Map(_) => "a map",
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
    /// The names of the columns that are registered like files, by index.
    columns: BTreeMap<u32, String>,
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
const DIAGNOSTICS_MAX: usize = 1000;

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
            self.error(at, message, fix);
        }
    }

    /// Adds an error for a new playbook, or a warning for a stored one.
    pub(crate) fn error_unless_stored(&mut self, at: FilePosition, what: String, fix: String) {
        self.push(self.unknown_name_severity, at, what, fix);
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

    /// Like [`Self::add_file`], for positions in one column of a table.
    pub(crate) fn add_column(&mut self, file: &str, column: &str) -> u32 {
        let index = self.add_file(file);
        self.columns.insert(index, column.to_owned());
        index
    }

    /// Adds an error.
    pub fn error(&mut self, at: FilePosition, message: impl Into<String>, fix: impl Into<String>) {
        self.push(Severity::Error, at, message.into(), fix.into());
    }

    /// Adds an error that reveals whether a tag exists, or which values it has.
    pub fn tag_error(&mut self, at: FilePosition, tag: &str, message: String, fix: String) {
        let diagnostic = self.diagnostic(Severity::Error, at, message, fix);
        self.record(Diagnostic { tag: Some(tag.to_owned()), ..diagnostic });
    }

    /// Reports a duplicate, with the other position if it is in another file.
    pub fn report_duplicate(&mut self, subject: &str, at: FilePosition, other: FilePosition) {
        let elsewhere = match self.files.get(other.file as usize).filter(|_| other.file != at.file) {
            Some(file) => format!(", also in {file}:{}", other.line),
            None => String::new(),
        };
        self.error(at, format!("{subject} is defined twice{elsewhere}"), "rename or remove one of them");
    }

    /// Adds a warning.
    pub fn warning(&mut self, at: FilePosition, message: impl Into<String>, fix: impl Into<String>) {
        self.push(Severity::Warning, at, message.into(), fix.into());
    }

    /// Adds a suggestion.
    pub fn advise(&mut self, at: FilePosition, message: impl Into<String>, fix: impl Into<String>) {
        let advice = self.diagnostic(Severity::Warning, at, message.into(), fix.into());
        if !self.is_advice_limit_reached() {
            self.advice.push(advice);
        }
    }

    /// Reports an unknown name, which keeps its rule or offer from working as intended.
    pub fn report_unknown_name(
        &mut self,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        let diagnostic = self.diagnostic(self.unknown_name_severity, at, message.into(), fix.into());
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
            columns: self.columns.clone(),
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

    fn push(&mut self, severity: Severity, at: FilePosition, message: String, fix: String) {
        let diagnostic = self.diagnostic(severity, at, message, fix);
        self.record(diagnostic);
    }

    fn diagnostic(&self, severity: Severity, at: FilePosition, message: String, fix: String) -> Diagnostic {
        let file = self.files.get(at.file as usize).cloned().unwrap_or_default();
        let message = match self.columns.get(&at.file) {
            Some(column) => format!("column {column}: {message}"),
            None => message,
        };
        Diagnostic {
            severity,
            file,
            line: at.line as usize,
            message: escape_invisible(message),
            fix: escape_invisible(fix),
            tag: None,
        }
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

/// Parses files given as (name, text). Nodes and diagnostics are in file order, even when parsed in parallel. A malformed file
/// does not stop the others. Tables are skipped.
pub fn read_all(files: &[(String, String)], diagnostics: &mut DiagnosticSink) -> Vec<Node> {
    let files: Vec<(u32, &str)> = files
        .iter()
        .filter(|(name, _)| !is_table_file(name))
        .map(|(name, text)| (diagnostics.add_file(name), text.as_str()))
        .collect();
    let empty_sink = diagnostics.fork();
    let halves = map_split_at(split_index(&files), &files, |files| {
        let mut sink = empty_sink.clone();
        let nodes: Vec<Node> =
            files.iter().filter_map(|(number, text)| read(*number, text, &mut sink)).collect();
        (nodes, sink.reported)
    });
    let mut all_nodes = Vec::new();
    for (nodes, reported) in halves {
        all_nodes.extend(nodes);
        diagnostics.merge(reported);
    }
    all_nodes
}

/// The index of the file that contains the midpoint of a large input, or `files.len()` for a small one.
fn split_index(files: &[(u32, &str)]) -> usize {
    let bytes: usize = files.iter().map(|(_, text)| text.len()).sum();
    let mut offset = 0;
    let passes_midpoint = |(_, text): &(u32, &str)| {
        offset += text.len();
        offset > bytes / 2
    };
    if bytes > LARGE_BYTES {
        files.iter().position(passes_midpoint).unwrap_or(files.len())
    } else {
        files.len()
    }
}

/// Parses the file with the given index.
fn read(file: u32, text: &str, diagnostics: &mut DiagnosticSink) -> Option<Node> {
    let bounds = check_limits(text);
    if let Err((line, message, fix)) = bounds {
        diagnostics.error(FilePosition { file, line }, message, fix);
        return None;
    }
    if let Some(EditorArtifact { line, message, fix }) = find_editor_artifacts(text) {
        // Only a warning for a stored playbook, which was once accepted and must still load.
        diagnostics.report_unknown_name(
            FilePosition { file, line: u32::try_from(line).unwrap_or(u32::MAX) },
            message,
            fix,
        );
        if diagnostics.unknown_name_severity == Severity::Error {
            return None;
        }
    }
    yaml::document(file, text.trim_start_matches(BOM), diagnostics)
}

/// Rejects input that must not reach the parser. The error is `(line, message, fix)`.
fn check_limits(text: &str) -> Result<(), (u32, String, &'static str)> {
    if text.len() > FILE_BYTES_MAX {
        let message = format!("the file has {} MB", text.len() >> 20);
        return Err((1, message, "split it into files of at most 32 MB"));
    }
    for (line, line_text) in (1u32..).zip(text.lines()) {
        let indent = line_text.len() - line_text.trim_start_matches([' ', '\t', '-', '?', ':']).len();
        let is_separator = line_text.trim_start().starts_with("---");
        if indent > INDENT_MAX && !is_separator {
            return Err((line, "the line is indented too deep".into(), "indent by at most 256"));
        }
    }
    match find_alias(text) {
        Some((line, name)) => {
            Err((line, format!("*{name} repeats an anchor"), "write it out: YAML anchors are not supported"))
        }
        None => Ok(()),
    }
}

/// The first `*name` that has a matching `&name`, with its line. An unmatched `*` or `&` is ordinary text. Only the first
/// `ANCHOR_PREFIX_BYTES` of a name are compared.
fn find_alias(text: &str) -> Option<(u32, &str)> {
    let names_after = |sigil: char| {
        let offsets = text.match_indices(sigil).map(|(index, _)| index);
        // Filter before scanning for the name, since a long word may be full of sigils.
        let offsets = offsets.filter(|index| !text[..*index].ends_with(char::is_alphanumeric));
        let names = offsets.map(|index| {
            let rest = &text[index + 1..];
            let rest = &rest[..rest.floor_char_boundary(ANCHOR_PREFIX_BYTES)];
            let end = rest.find(|c: char| c.is_whitespace() || ",[]{}".contains(c)).unwrap_or(rest.len());
            (index, &rest[..end])
        });
        names.filter(|(_, name)| !name.is_empty())
    };
    let anchors: HashSet<&str> = names_after('&').map(|(_, name)| name).collect();
    let is_anchored = |name: &str| anchors.contains(name) || anchors.contains(name.trim_end_matches(':'));
    let (index, name) = names_after('*').find(|(_, name)| is_anchored(name))?;
    let line = 1 + text[..index].matches('\n').count();
    Some((u32::try_from(line).unwrap_or(u32::MAX), name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(text: &str) -> Vec<String> {
        let mut diagnostics = DiagnosticSink::default();
        read_all(&[("f".into(), text.to_owned())], &mut diagnostics);
        diagnostics
            .reported
            .iter()
            .map(|diagnostic| format!("{}: {}", diagnostic.line, diagnostic.message))
            .collect()
    }

    #[test]
    fn hostile_files_are_rejected_cheaply() {
        let nested = |open: &str, count: usize| open.repeat(count);
        for (text, expected_prefix) in [
            (nested("[", 100_000), "1: "),
            (nested("- ", 100_000), "1: the line is indented too deep"),
            (nested("? ", 100_000), "1: the line is indented too deep"),
            (format!("a:\n{}b", nested(" ", 5000)), "2: the line is indented too deep"),
            (format!("{}1{}", nested("[", 100), nested("]", 100)), "1: more than 64 levels"),
            ("a: &x [1, 2]\nb: [*x, *x]\n".to_owned(), "2: *x repeats an anchor"),
            ("a: 1\n---\nb: 2\n".to_owned(), "2: a second YAML document begins"),
            ("a: [1\n".to_owned(), ""),
            ("[1]: 2\n".to_owned(), "1: a key is not text"),
            ("a: 1\nb: 2\na: 3\n'b': 4\n".to_owned(), "3: the key a is given twice"),
        ] {
            let found = messages(&text);
            let start: String = text.chars().take(30).collect();
            assert!(
                found.first().is_some_and(|line| line.starts_with(expected_prefix)),
                "{start}: {found:?}"
            );
        }
        assert_eq!(messages("a: 1\nb: 2\na: 3\n'b': 4\n").len(), 2, "every duplicate key is reported");
    }

    #[test]
    fn rule_operators_are_not_anchors() {
        let text = "a: \"t.a * t.b && t.c\"\nb: >-\n  t.a\n  && t.b *2\nc: t.a && t.b\nd: \"x &amp; y * z\"\n# ----\n";
        assert_eq!(messages(text), Vec::<String>::new());
        // Scanning to the end of the name at each `&` would take minutes.
        assert_eq!(messages(&"a&".repeat(200_000)), Vec::<String>::new());
        assert_eq!(messages(&format!("a: b {}", "&".repeat(400_000))), Vec::<String>::new());
    }

    #[test]
    fn nodes_have_line_numbers() {
        let mut diagnostics = DiagnosticSink::default();
        let file = diagnostics.add_file("f");
        let node = read(file, "a: 1\nb:\n  - x\n  - {c: 2.5,\n     d: null}\n", &mut diagnostics).unwrap();
        let NodeKind::Map(entries) = &node.kind else { panic!("a map") };
        let NodeKind::List(items) = &entries[1].1.kind else { panic!("a list") };
        let NodeKind::Map(inner) = &items[1].kind else { panic!("a map") };
        let lines =
            [entries[0].1.at, entries[1].1.at, items[0].at, items[1].at, inner[0].1.at, inner[1].1.at];
        assert_eq!(lines.map(|at| at.line), [1, 2, 3, 4, 4, 5]);
    }

    #[test]
    fn parallel_parsing_keeps_the_file_order() {
        let lines = "- {a: 1, b: [x, y], c: \"t.a && t.b\"}\n".repeat(8_000);
        let files: Vec<(String, String)> = (0..7)
            .map(|n| (format!("f{n}"), format!("{lines}- {n}\n- [{n}: 1, {n}: 2]\n- {{k: 1, k: {n}}}\n")))
            .collect();
        assert!(files.iter().map(|(_, text)| text.len()).sum::<usize>() > LARGE_BYTES);
        let mut diagnostics = DiagnosticSink::default();
        let nodes = read_all(&files, &mut diagnostics);
        let last: Vec<String> = nodes
            .iter()
            .map(|node| match &node.kind {
                NodeKind::List(items) => format!("{} {:?}", node.at.file, items[8_000].kind),
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(last, (0..7).map(|n| format!("{n} Int({n})")).collect::<Vec<_>>());
        let found: Vec<String> = diagnostics
            .reported
            .iter()
            .map(|diagnostic| format!("{} {}", diagnostic.file, diagnostic.line))
            .collect();
        assert_eq!(found, (0..7).map(|n| format!("f{n} 8003")).collect::<Vec<_>>());
    }
}
