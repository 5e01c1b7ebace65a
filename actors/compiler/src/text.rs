//! Parses YAML and JSON into nodes with source positions.
//!
//! Input is untrusted, so size, depth and repetition are bounded. YAML aliases are rejected before the parser can expand them.

mod yaml;

pub use playbook::base::nearest::{nearest, suggestion_suffix, typo_of};
pub use yaml::plain as plain_scalar;

use crate::parallel::map_split_at;
use playbook::base::typed_text::{BOM, Damage, find_damage, is_invisible};
use playbook::base::version::ClusterVersion;
use playbook::diagnostic::{Diagnostic, Severity};
use playbook::rules::RuleError;
use std::collections::HashSet;
use std::sync::Arc;

/// About 14,000 offers with thirty affinities each. A larger catalogue is spread over files.
pub const FILE_BYTES_MAX: usize = 32 << 20;
/// No playbook needs more than ten levels.
pub const DEPTH_MAX: usize = 64;
/// Files of more text than this are read by two threads: for less, starting one costs more than it saves.
const LARGE_BYTES: usize = 1 << 20;
/// Indentation opens levels that the parser keeps on its stack.
const INDENT_MAX: usize = 256;
/// Only this prefix of an anchor's name is compared, which bounds the work on text full of `&` and `*`.
const ANCHOR_BYTES_SEEN: usize = 64;

/// A place in the files of a playbook.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilePosition {
    /// Index of the file.
    pub file: u32,
    /// Line, counted from 1.
    pub line: u32,
}

/// A value of a file and its place.
#[derive(Clone, Debug)]
pub struct Node {
    /// Where it begins.
    pub at: FilePosition,
    /// What it is.
    pub kind: NodeKind,
}

/// What a node is.
#[derive(Clone, Debug)]
pub enum NodeKind {
    /// Nothing.
    Null,
    /// Yes or no.
    Bool(bool),
    /// A whole number.
    Int(i64),
    /// Another number; may be infinite or not a number.
    Number(f64),
    /// Text.
    Text(String),
    /// Values in order.
    List(Vec<Node>),
    /// Values by key, in the order of the file.
    Map(Vec<(String, Node)>),
}

impl Node {
    /// The kind of value in words, for messages.
    pub fn word(&self) -> &'static str {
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

/// Spells out the characters that a reader could not see, or that would steer a terminal.
fn reveal(text: String) -> String {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text;
    }
    let mut revealed = String::with_capacity(text.len());
    for letter in text.chars() {
        // Joiners, fillers and variation selectors are valid in prose, so no check rejects them.
        let is_format =
            matches!(letter, '\u{61c}' | '\u{200c}' | '\u{200d}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}');
        let is_blank = letter.is_control() || letter.is_whitespace() && letter != ' ';
        match is_invisible(letter) || is_format || is_blank && letter != '\n' {
            true => revealed += &format!("<U+{:04X}>", u32::from(letter)),
            false => revealed.push(letter),
        }
    }
    revealed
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
pub struct Findings {
    files: Vec<String>,
    /// Errors and warnings in the order they were found.
    pub diagnostics: Vec<Diagnostic>,
    /// The severity of unknown names.
    unknown_words: Severity,
    /// Unknown names that were reported as warnings.
    pub tolerated: Vec<Diagnostic>,
    error_count: usize,
    version_limit: VersionLimit,
    /// Whether to keep all errors and skip advice.
    is_errors_only: bool,
    /// Suggestions, reported only if there are no errors.
    pub advice: Vec<Diagnostic>,
}

/// Errors beyond this number are not listed, nor are warnings: they rarely are independent.
const DIAGNOSTICS_MAX: usize = 1000;

impl Findings {
    /// For a stored playbook, which must still load: unknown names are only warnings.
    pub fn of_stored() -> Findings {
        Findings {
            unknown_words: Severity::Warning,
            version_limit: VersionLimit::Supported,
            ..Findings::default()
        }
    }

    pub(crate) fn with_limit(self, version_limit: VersionLimit) -> Findings {
        Findings { version_limit, ..self }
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
        self.push(self.unknown_words, at, what, fix);
    }

    /// For callers that filter out invalid items: keeps all errors and skips advice.
    #[must_use]
    pub fn errors_only(self, files: &[&str]) -> Findings {
        Findings {
            files: files.iter().map(|name| (*name).to_owned()).collect(),
            is_errors_only: true,
            ..self
        }
    }

    /// Whether only errors are of interest.
    pub fn is_errors_only(&self) -> bool {
        self.is_errors_only
    }

    /// Names the next file; nodes read from it carry the index given back.
    pub fn file(&mut self, name: &str) -> u32 {
        self.files.push(name.to_owned());
        u32::try_from(self.files.len() - 1).unwrap_or(u32::MAX)
    }

    /// Adds an error.
    pub fn error(&mut self, at: FilePosition, what: impl Into<String>, fix: impl Into<String>) {
        self.push(Severity::Error, at, what.into(), fix.into());
    }

    /// Reports a duplicate, with the other position if it is in another file.
    pub fn twice(&mut self, what: &str, at: FilePosition, other: FilePosition) {
        let elsewhere = match self.files.get(other.file as usize).filter(|_| other.file != at.file) {
            Some(file) => format!(", also in {file}:{}", other.line),
            None => String::new(),
        };
        self.error(at, format!("{what} is defined twice{elsewhere}"), "rename or remove one of them");
    }

    /// Adds a warning.
    pub fn warning(&mut self, at: FilePosition, what: impl Into<String>, fix: impl Into<String>) {
        self.push(Severity::Warning, at, what.into(), fix.into());
    }

    /// Adds a suggestion.
    pub fn advise(&mut self, at: FilePosition, what: impl Into<String>, fix: impl Into<String>) {
        let advice = self.diagnostic(Severity::Warning, at, what.into(), fix.into());
        if !self.has_advised_enough() {
            self.advice.push(advice);
        }
    }

    /// Reports an unknown name, which keeps its rule or offer from working as intended.
    pub fn unknown_word(&mut self, at: FilePosition, what: impl Into<String>, fix: impl Into<String>) {
        let found = self.diagnostic(self.unknown_words, at, what.into(), fix.into());
        if found.severity == Severity::Warning && self.tolerated.len() < DIAGNOSTICS_MAX {
            self.tolerated.push(found.clone());
        }
        self.keep(found);
    }

    /// An empty collector for the same files, to check a part of them separately.
    pub fn apart(&self) -> Findings {
        let (is_errors_only, unknown_words) = (self.is_errors_only, self.unknown_words);
        Findings { files: self.files.clone(), is_errors_only, unknown_words, ..Findings::default() }
            .with_limit(self.version_limit.clone())
    }

    /// Merges separately collected diagnostics.
    pub fn join(&mut self, found: Vec<Diagnostic>) {
        found.into_iter().for_each(|diagnostic| self.keep(diagnostic));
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
    pub fn has_advised_enough(&self) -> bool {
        self.is_errors_only || self.has_errors() || self.advice.len() >= DIAGNOSTICS_MAX
    }

    fn push(&mut self, severity: Severity, at: FilePosition, what: String, fix: String) {
        let found = self.diagnostic(severity, at, what, fix);
        self.keep(found);
    }

    fn diagnostic(&self, severity: Severity, at: FilePosition, what: String, fix: String) -> Diagnostic {
        let file = self.files.get(at.file as usize).cloned().unwrap_or_default();
        Diagnostic { severity, file, line: at.line as usize, message: reveal(what), fix: reveal(fix) }
    }

    /// Warnings never displace errors.
    fn keep(&mut self, diagnostic: Diagnostic) {
        let is_error = diagnostic.severity == Severity::Error;
        let count = if is_error { self.error_count } else { self.diagnostics.len() - self.error_count };
        let has_room = count < DIAGNOSTICS_MAX || is_error && self.is_errors_only;
        if has_room {
            self.error_count += usize::from(is_error);
            self.diagnostics.push(diagnostic);
        }
    }
}

/// Parses files given as (name, text). Nodes and diagnostics are in file order, even when parsed in parallel. A malformed file
/// does not stop the others.
pub fn read_all(files: &[(String, String)], findings: &mut Findings) -> Vec<Node> {
    let files: Vec<(u32, &str)> =
        files.iter().map(|(name, text)| (findings.file(name), text.as_str())).collect();
    let apart = findings.apart();
    let read = map_split_at(halfway(&files), &files, |files| {
        let mut found = apart.clone();
        let nodes: Vec<Node> =
            files.iter().filter_map(|(number, text)| read(*number, text, &mut found)).collect();
        (nodes, found.diagnostics)
    });
    let mut all = Vec::new();
    for (nodes, found) in read {
        all.extend(nodes);
        findings.join(found);
    }
    all
}

/// The file in which the first half of a large text ends; behind the last file when there is little to read.
fn halfway(files: &[(u32, &str)]) -> usize {
    let bytes: usize = files.iter().map(|(_, text)| text.len()).sum();
    let mut before = 0;
    let ends_half = |(_, text): &(u32, &str)| {
        before += text.len();
        before > bytes / 2
    };
    match bytes > LARGE_BYTES {
        true => files.iter().position(ends_half).unwrap_or(files.len()),
        false => files.len(),
    }
}

/// Reads the file of this number.
fn read(file: u32, text: &str, findings: &mut Findings) -> Option<Node> {
    let bounds = within_bounds(text);
    if let Err((line, what, fix)) = bounds {
        findings.error(FilePosition { file, line }, what, fix);
        return None;
    }
    if let Some(Damage { line, message, fix }) = find_damage(text) {
        // A stored playbook was accepted as it is, and has to open.
        findings.unknown_word(
            FilePosition { file, line: u32::try_from(line).unwrap_or(u32::MAX) },
            message,
            fix,
        );
        if findings.unknown_words == Severity::Error {
            return None;
        }
    }
    yaml::document(file, text.trim_start_matches(BOM), findings)
}

/// Line, what and fix of a text that must not reach the parser.
fn within_bounds(text: &str) -> Result<(), (u32, String, &'static str)> {
    if text.len() > FILE_BYTES_MAX {
        let what = format!("the file has {} MB", text.len() >> 20);
        return Err((1, what, "split it into files of at most 32 MB"));
    }
    for (line, words) in (1u32..).zip(text.lines()) {
        let lead = words.len() - words.trim_start_matches([' ', '\t', '-', '?', ':']).len();
        let ruler = words.trim_start().starts_with("---");
        if lead > INDENT_MAX && !ruler {
            return Err((line, "the line is indented too deep".into(), "indent by at most 256"));
        }
    }
    match aliased(text) {
        Some((line, name)) => {
            Err((line, format!("*{name} repeats an anchor"), "write it out: YAML anchors are not supported"))
        }
        None => Ok(()),
    }
}

/// The first `*name` for which there is a `&name`, with its line. A `*` or `&` alone is part of some text. Names count as the same when
/// they begin alike for as long as they are looked at.
fn aliased(text: &str) -> Option<(u32, &str)> {
    let named = |mark: char| {
        let marks = text.match_indices(mark).map(|(index, _)| index);
        // Asked before the name is looked for: a long word may be full of marks.
        let marks = marks.filter(|index| !text[..*index].ends_with(char::is_alphanumeric));
        let names = marks.map(|index| {
            let rest = &text[index + 1..];
            let rest = &rest[..rest.floor_char_boundary(ANCHOR_BYTES_SEEN)];
            let end = rest.find(|c: char| c.is_whitespace() || ",[]{}".contains(c)).unwrap_or(rest.len());
            (index, &rest[..end])
        });
        names.filter(|(_, name)| !name.is_empty())
    };
    let anchors: HashSet<&str> = named('&').map(|(_, name)| name).collect();
    let is_anchored = |name: &str| anchors.contains(name) || anchors.contains(name.trim_end_matches(':'));
    let (index, name) = named('*').find(|(_, name)| is_anchored(name))?;
    let line = 1 + text[..index].matches('\n').count();
    Some((u32::try_from(line).unwrap_or(u32::MAX), name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Vec<String> {
        let mut findings = Findings::default();
        read_all(&[("f".into(), text.to_owned())], &mut findings);
        findings
            .diagnostics
            .iter()
            .map(|diagnostic| format!("{}: {}", diagnostic.line, diagnostic.message))
            .collect()
    }

    #[test]
    fn hostile_files_are_refused_before_they_cost_anything() {
        let nested = |open: &str, count: usize| open.repeat(count);
        for (text, begin) in [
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
            let found = found(&text);
            let start: String = text.chars().take(30).collect();
            assert!(found.first().is_some_and(|line| line.starts_with(begin)), "{start}: {found:?}");
        }
        assert_eq!(found("a: 1\nb: 2\na: 3\n'b': 4\n").len(), 2, "every key given twice is found");
    }

    #[test]
    fn signs_of_rules_are_no_anchors() {
        let text = "a: \"t.a * t.b && t.c\"\nb: >-\n  t.a\n  && t.b *2\nc: t.a && t.b\nd: \"x &amp; y * z\"\n# ----\n";
        assert_eq!(found(text), Vec::<String>::new());
        // Looking for the end of a name at each of these marks would take minutes.
        assert_eq!(found(&"a&".repeat(200_000)), Vec::<String>::new());
        assert_eq!(found(&format!("a: b {}", "&".repeat(400_000))), Vec::<String>::new());
    }

    #[test]
    fn nodes_know_their_lines() {
        let mut findings = Findings::default();
        let file = findings.file("f");
        let node = read(file, "a: 1\nb:\n  - x\n  - {c: 2.5,\n     d: null}\n", &mut findings).unwrap();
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
        let mut findings = Findings::default();
        let nodes = read_all(&files, &mut findings);
        let last: Vec<String> = nodes
            .iter()
            .map(|node| match &node.kind {
                NodeKind::List(items) => format!("{} {:?}", node.at.file, items[8_000].kind),
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(last, (0..7).map(|n| format!("{n} Int({n})")).collect::<Vec<_>>());
        let found: Vec<String> = findings
            .diagnostics
            .iter()
            .map(|diagnostic| format!("{} {}", diagnostic.file, diagnostic.line))
            .collect();
        assert_eq!(found, (0..7).map(|n| format!("f{n} 8003")).collect::<Vec<_>>());
    }
}
