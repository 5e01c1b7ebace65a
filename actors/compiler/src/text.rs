//! Parses YAML and JSON into nodes with source positions.
//!
//! Input is untrusted, so size, depth and repetition are bounded. YAML aliases are rejected before the parser can expand them.

mod sink;
mod yaml;
pub mod offer_list;
pub(crate) mod paths;

pub use playbook::base::nearest::{nearest, suggestion_suffix, typo_correction};
pub(crate) use sink::VersionLimit;
pub use sink::{DIAGNOSTICS_MAX, DiagnosticSink};
pub use yaml::resolve_plain_scalar as plain_scalar;

use crate::parallel::map_split_at;
use crate::table::is_table_file;
use playbook::base::typed_text::{BOM, EditorArtifact, find_editor_artifacts};
use playbook::base::value::Value;
use std::collections::HashSet;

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

/// The code of the only error that keeps a new file from being read, but not a stored one.
pub(crate) const EDITOR_ARTIFACT: &str = "editor_artifact";

/// A source position in a playbook's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilePosition {
    /// Index of the file.
    pub file: u32,
    /// Line, counted from 1.
    pub line: u32,
    /// See [`playbook::Diagnostic::column`].
    pub column: u32,
}

impl FilePosition {
    /// For what concerns the whole playbook.
    pub(crate) const START: FilePosition = FilePosition::line(0, 1);

    pub(crate) const fn line(file: u32, line: u32) -> FilePosition {
        FilePosition { file, line, column: 0 }
    }
}

/// The index of each file in positions. Tables have a range of their own, so that a file added at the end moves no other.
pub(crate) fn file_indexes(files: &[(String, String)]) -> impl Iterator<Item = u32> {
    let mut counters = [0.., 1 << 31..];
    files.iter().filter_map(move |(name, _)| counters[usize::from(is_table_file(name))].next())
}

/// A parsed value with its source position.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    /// The start position.
    pub at: FilePosition,
    /// The value.
    pub kind: NodeKind,
}

/// A node's type and value.
#[derive(Clone, Debug, PartialEq)]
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
        diagnostics.error_with("syntax", FilePosition::line(file, line), message, fix);
        return None;
    }
    if let Some(EditorArtifact { line, message, fix }) = find_editor_artifacts(text) {
        // Only a warning for a stored playbook, which was once accepted and must still load.
        diagnostics.report_tolerated(
            EDITOR_ARTIFACT,
            FilePosition::line(file, u32::try_from(line).unwrap_or(u32::MAX)),
            message,
            fix,
        );
        if diagnostics.is_strict() {
            return None;
        }
    }
    yaml::document(file, text.trim_start_matches(BOM), diagnostics)
}

/// Rejects input that must not reach the parser. The error is `(line, message, fix)`.
pub(crate) fn check_limits(text: &str) -> Result<(), (u32, String, &'static str)> {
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
    fn json_may_escape_an_emoji_as_a_surrogate_pair() {
        let parse = |text: &str| read(0, text, &mut DiagnosticSink::lenient());
        let escaped = parse(r#"{"a": "\u00e9 \ud83d\ude00\uD83C\uDF89!", "b": 1}"#).expect("valid JSON");
        assert_eq!(escaped.get("a").and_then(Node::as_text), Some("é 😀🎉!"));
        assert_eq!(escaped.get("b").map(|node| node.at.column), Some(48));

        let literal = parse(r"{a: '\ud83d\ude00'}").expect("valid YAML");
        assert_eq!(literal.get("a").and_then(Node::as_text), Some(r"\ud83d\ude00"));
        assert_eq!(parse(r#"{"a": "\ud83d"}"#), None);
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
