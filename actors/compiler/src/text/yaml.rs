//! Builds nodes from YAML parser events in one pass. For input limits, see [`super::read`].

use super::{DEPTH_MAX, DiagnosticSink, FilePosition, Node, NodeKind};
use granit_parser::{Event, Parser, ScalarStyle, Span};
use std::collections::{BTreeSet, HashSet};

/// Maps up to this size are checked for duplicate keys without a hash set.
const SMALL_MAP_KEYS_MAX: usize = 16;

/// Parses a single YAML document and reports its errors. Returns `None` if it is unreadable.
pub(super) fn document(file: u32, text: &str, diagnostics: &mut DiagnosticSink) -> Option<Node> {
    let mut tree = TreeBuilder { file, diagnostics, stack: Vec::new(), root: None, documents: 0 };
    for event in Parser::new_from_str(text) {
        match event {
            Ok((event, span)) => tree.on_event(event, span)?,
            Err(error) => {
                let at = FilePosition::line(file, line(error.marker().line()));
                let message = format!("the file can't be read: {}", error.info());
                tree.diagnostics.error_with("syntax", at, message, "correct the YAML");
                return None;
            }
        }
    }
    tree.root
}

/// Builds a node tree with a stack of open collections.
struct TreeBuilder<'a> {
    file: u32,
    diagnostics: &'a mut DiagnosticSink,
    stack: Vec<OpenNode>,
    root: Option<Node>,
    documents: usize,
}

/// A list or map that is still being parsed.
struct OpenNode {
    at: FilePosition,
    children: Children,
}

enum Children {
    List(Vec<Node>),
    Map { entries: Vec<(String, Node)>, key: MapKey },
}

/// The state of a map's current key.
enum MapKey {
    /// A key is expected next.
    Expected,
    /// This key has been read, and its value is expected next.
    Parsed(String, FilePosition),
    /// The key was invalid, so its value is skipped.
    Invalid,
}

impl TreeBuilder<'_> {
    /// Returns `None` after a fatal error.
    fn on_event(&mut self, event: Event<'_>, span: Span) -> Option<()> {
        let at = FilePosition {
            file: self.file,
            line: line(span.start.line()),
            column: line(span.start.col() + 1),
        };
        match event {
            Event::DocumentStart { .. } => {
                self.documents += 1;
                if self.documents > 1 {
                    self.diagnostics.error_with(
                        "syntax",
                        at,
                        "a second YAML document begins",
                        "put it into a file of its own",
                    );
                    return None;
                }
            }
            Event::Scalar { value: text, style, tag, .. } => {
                if tag.is_some() {
                    self.diagnostics.error_with("syntax", at, "a value begins with !", "quote it: \"!t.x\"");
                    return self.close(at, NodeKind::Null);
                }
                let kind = match style {
                    ScalarStyle::Plain { .. } => resolve_plain_scalar(&text),
                    _ => NodeKind::Text(text.into_owned()),
                };
                self.close(at, kind)?;
            }
            Event::SequenceStart { .. } => self.open(at, Children::List(Vec::new()))?,
            Event::MappingStart { .. } => {
                self.open(at, Children::Map { entries: Vec::new(), key: MapKey::Expected })?;
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                let OpenNode { at, children } = self.stack.pop()?;
                let kind = match children {
                    Children::List(items) => NodeKind::List(items),
                    Children::Map { entries, .. } => NodeKind::Map(self.dedup_keys(entries)),
                };
                self.close(at, kind)?;
            }
            Event::Alias { .. } => {
                self.diagnostics.error_with(
                    "syntax",
                    at,
                    "an anchor is repeated",
                    "write it out: YAML anchors are not supported",
                );
                self.close(at, NodeKind::Null)?;
            }
            _ => {}
        }
        Some(())
    }

    fn open(&mut self, at: FilePosition, children: Children) -> Option<()> {
        if self.stack.len() >= DEPTH_MAX {
            self.diagnostics.error_with(
                "syntax",
                at,
                format!("more than {DEPTH_MAX} levels of nesting"),
                "flatten it",
            );
            return None;
        }
        self.stack.push(OpenNode { at, children });
        Some(())
    }

    /// Adds a completed node as a key, a value, a list item or the root.
    fn close(&mut self, at: FilePosition, kind: NodeKind) -> Option<()> {
        match self.stack.last_mut().map(|open| &mut open.children) {
            None => self.root = Some(Node { at, kind }),
            Some(Children::List(items)) => items.push(Node { at, kind }),
            Some(Children::Map { entries, key }) => match std::mem::replace(key, MapKey::Expected) {
                MapKey::Expected => match key_name(kind) {
                    Some(name) => *key = MapKey::Parsed(name, at),
                    None => {
                        *key = MapKey::Invalid;
                        self.diagnostics.error_with("syntax", at, "a key is not text", "quote it");
                    }
                },
                MapKey::Parsed(name, key_at) => {
                    let at = match kind {
                        NodeKind::List(_) | NodeKind::Map(_) | NodeKind::Null => key_at,
                        _ => at.max(key_at),
                    };
                    entries.push((name, Node { at, kind }));
                }
                MapKey::Invalid => {}
            },
        }
        Some(())
    }

    /// Reports duplicate keys and keeps the first of each.
    fn dedup_keys(&mut self, entries: Vec<(String, Node)>) -> Vec<(String, Node)> {
        let duplicates = duplicate_indices(&entries);
        if duplicates.is_empty() {
            return entries;
        }
        for (name, node) in duplicates.iter().map(|ix| &entries[*ix]) {
            self.diagnostics.error_with(
                "syntax",
                node.at,
                format!("the key {name} is given twice"),
                "keep one of them",
            );
        }
        let keep_first = |(ix, entry)| (!duplicates.contains(&ix)).then_some(entry);
        entries.into_iter().enumerate().filter_map(keep_first).collect()
    }
}

/// Indices of duplicate keys.
fn duplicate_indices(entries: &[(String, Node)]) -> BTreeSet<usize> {
    let names = || entries.iter().map(|(name, _)| name.as_str());
    if entries.len() <= SMALL_MAP_KEYS_MAX {
        let is_duplicate = |(ix, name): &(usize, &str)| names().take(*ix).any(|earlier| earlier == *name);
        return names().enumerate().filter(is_duplicate).map(|(ix, _)| ix).collect();
    }
    let mut seen = HashSet::with_capacity(entries.len());
    names().enumerate().filter(|(_, name)| !seen.insert(*name)).map(|(ix, _)| ix).collect()
}

/// Converts a string, integer or boolean node to a map key.
fn key_name(kind: NodeKind) -> Option<String> {
    match kind {
        NodeKind::Text(name) => Some(name),
        NodeKind::Int(name) => Some(name.to_string()),
        NodeKind::Bool(name) => Some(name.to_string()),
        _ => None,
    }
}

/// Resolves an unquoted scalar by the core schema of YAML 1.2.2, section 10.3.2.
pub fn resolve_plain_scalar(text: &str) -> NodeKind {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => return NodeKind::Null,
        "true" | "True" | "TRUE" => return NodeKind::Bool(true),
        "false" | "False" | "FALSE" => return NodeKind::Bool(false),
        _ => {}
    }
    if !text.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '+' | '-' | '.')) {
        return NodeKind::Text(text.to_owned());
    }
    let radix = |digits: &str, radix| i64::from_str_radix(digits, radix).ok();
    let int = match text.as_bytes() {
        [b'0', b'x', ..] => radix(&text[2..], 16),
        [b'0', b'o', ..] => radix(&text[2..], 8),
        _ => text.parse().ok(),
    };
    match int.map(NodeKind::Int).or_else(|| number(text).map(NodeKind::Number)) {
        Some(kind) => kind,
        None => NodeKind::Text(text.to_owned()),
    }
}

fn number(text: &str) -> Option<f64> {
    match text {
        ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => Some(f64::INFINITY),
        "-.inf" | "-.Inf" | "-.INF" => Some(f64::NEG_INFINITY),
        ".nan" | ".NaN" | ".NAN" => Some(f64::NAN),
        _ if text.bytes().any(|byte| byte.is_ascii_digit()) => text.parse().ok(),
        _ => None,
    }
}

fn line(line: usize) -> u32 {
    u32::try_from(line).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_scalars_follow_the_core_schema() {
        let check = |text: &str, expected: &str| {
            assert_eq!(format!("{:?}", resolve_plain_scalar(text)), expected, "{text}");
        };
        check("", "Null");
        check("~", "Null");
        check("True", "Bool(true)");
        check("yes", "Text(\"yes\")");
        check("18", "Int(18)");
        check("+18", "Int(18)");
        check("-0", "Int(0)");
        check("0x1f", "Int(31)");
        check("0o17", "Int(15)");
        check("9223372036854775808", "Number(9.223372036854776e18)");
        check("29.9", "Number(29.9)");
        check("1e3", "Number(1000.0)");
        check(".5", "Number(0.5)");
        check("-.inf", "Number(-inf)");
        check(".nan", "Number(NaN)");
        check("1.2.3", "Text(\"1.2.3\")");
        check("2026-01-01", "Text(\"2026-01-01\")");
        check("-", "Text(\"-\")");
        check("+", "Text(\"+\")");
        check("30d", "Text(\"30d\")");
        check("inf", "Text(\"inf\")");
    }
}
