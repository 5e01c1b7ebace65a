//! Edits a YAML file, rewriting only the changed values so that comments, order and quoting are preserved.
//!
//! Independent of playbooks. Every result is parsed again and compared with the intended value.

use compiler::text::{NodeKind, plain_scalar};
use granit_parser::{Event, Marker, Parser, ScalarStyle};
use playbook::base::typed_text::BOM;
use serde_json::{Map, Value as Json};
use std::collections::HashMap;
use std::ops::Range;

/// A collection of scalars is written on one line up to this many bytes.
const LINE_BYTES_MAX: usize = 100;

/// A parsed file.
pub(crate) struct YamlFile<'a> {
    text: &'a str,
    root: Node,
}

struct Node {
    /// The byte range, including quotes and brackets.
    span: Range<usize>,
    shape: Shape,
    is_flow: bool,
    children: Vec<Child>,
}

enum Shape {
    Scalar(Json),
    List,
    Map,
}

/// An item of a list or an entry of a map.
struct Child {
    key: Option<Key>,
    value: Node,
}

/// A key's name and byte range.
type Key = (String, Range<usize>);
type Replacements = Vec<(Range<usize>, String)>;

impl<'a> YamlFile<'a> {
    /// `None` if the text is empty or not YAML.
    pub(crate) fn parse(text: &'a str) -> Option<Self> {
        let body = text.trim_start_matches(BOM);
        let skipped = text.len() - body.len();
        let byte_offset = |marker: Marker| Some(skipped + marker.byte_offset()?.min(body.len()));
        let mut stack: Vec<(Node, Option<Key>)> = Vec::new();
        for event in Parser::new_from_str(body) {
            let (event, span) = event.ok()?;
            let start = byte_offset(span.start)?;
            let end = byte_offset(span.end)?;
            let new_node = |span, shape, is_flow| Node { span, shape, is_flow, children: Vec::new() };
            let node = match event {
                Event::SequenceStart { .. } | Event::MappingStart { .. } => {
                    let (shape, bracket) = match event {
                        Event::SequenceStart { .. } => (Shape::List, '['),
                        _ => (Shape::Map, '{'),
                    };
                    stack.push((
                        new_node(start..start, shape, end > start && text[start..].starts_with(bracket)),
                        None,
                    ));
                    continue;
                }
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                    let (mut node, _) = stack.pop()?;
                    node.span = if node.is_flow {
                        node.span.start..start + 1
                    } else {
                        node.children.first()?.start()..node.children.last()?.value.span.end
                    };
                    node
                }
                Event::Scalar { value, style, .. } => {
                    let key_end = stack.last().and_then(|(_, key)| Some(key.as_ref()?.1.end));
                    let json = match style {
                        ScalarStyle::Plain { .. } => parse_plain_scalar(&value),
                        _ => Json::from(&*value),
                    };
                    let is_implicit_null =
                        json.is_null() && (value.is_empty() || !text[start..].starts_with(&*value));
                    let span = match key_end.filter(|_| is_implicit_null) {
                        Some(key_end) => key_end..key_end + usize::from(text[key_end..].starts_with(':')),
                        None => start..scalar_end(text, start..end.max(start), style),
                    };
                    let is_flow = !is_implicit_null
                        && !matches!(style, ScalarStyle::Literal { .. } | ScalarStyle::Folded { .. });
                    new_node(span, Shape::Scalar(json), is_flow)
                }
                _ => continue,
            };
            let Some((parent, key)) = stack.last_mut() else { return Some(YamlFile { text, root: node }) };
            if matches!(parent.shape, Shape::Map) && key.is_none() {
                *key = Some((node_api::value::plain_text(&node.to_json()), node.span));
            } else {
                parent.children.push(Child { key: key.take(), value: node });
            }
        }
        None
    }

    pub(crate) fn to_json(&self) -> Json {
        self.root.to_json()
    }

    /// Returns the text edited to parse as `target`; `None` if the file can't be edited in place.
    pub(crate) fn rewrite(&self, target: &Json) -> Option<String> {
        let mut replacements = Vec::new();
        if !self.patch(&self.root, target, &mut replacements) {
            return None;
        }
        replacements.sort_by_key(|(span, _)| (span.start, span.end));
        let mut text = String::with_capacity(self.text.len());
        let mut copied = 0;
        let newline = if self.text.contains("\r\n") { "\r\n" } else { "\n" };
        for (span, new) in replacements {
            text += self.text.get(copied..span.start)?;
            text += &new.replace('\n', newline);
            copied = span.end;
        }
        text += self.text.get(copied..)?;
        YamlFile::parse(&text)?.root.equals(target).then_some(text)
    }

    /// Edits a collection member by member. Returns false, leaving `out` unchanged, if it has to be replaced as a whole.
    fn patch(&self, node: &Node, target: &Json, out: &mut Replacements) -> bool {
        let children = &node.children;
        // New items of a list that is matched by id, each with the number of members before it.
        let mut inserted = Vec::new();
        let indices = target.as_array().and_then(|items| node.match_by_id(items));
        // The new value of each existing member (`None` removes it), and the members to append.
        let (new_values, added): (Vec<Option<&Json>>, Vec<_>) = match (&node.shape, target) {
            (Shape::Map, Json::Object(fields)) => {
                let is_new = |(key, _): &(&str, &Json)| !children.iter().any(|child| child.name() == *key);
                let added =
                    sorted_fields(fields).into_iter().filter(is_new).map(|(key, value)| (Some(key), value));
                (children.iter().map(|child| fields.get(child.name())).collect(), added.collect())
            }
            (Shape::List, Json::Array(items)) if indices.is_some() => {
                let mut new_values = vec![None; children.len()];
                let mut before = 0;
                for (item, matched) in items.iter().zip(indices.into_iter().flatten()) {
                    match matched {
                        Some(index) => (new_values[index], before) = (Some(item), index + 1),
                        None => inserted.push((before, item)),
                    }
                }
                (new_values, Vec::new())
            }
            (Shape::List, Json::Array(items)) => {
                let common_prefix =
                    children.iter().zip(items).take_while(|(child, item)| child.value.equals(item)).count();
                let removed = std::iter::repeat_n(None, children.len().saturating_sub(items.len()));
                let aligned = items[..common_prefix]
                    .iter()
                    .map(Some)
                    .chain(removed)
                    .chain(items[common_prefix..].iter().map(Some));
                let added = items.iter().skip(children.len()).map(|item| (None, item));
                (aligned.take(children.len()).collect(), added.collect())
            }
            _ => return false,
        };
        let Some(last_kept) = new_values.iter().rposition(Option::is_some) else { return false };

        // Existing members are patched or removed. A removal takes its separator or its line break with it.
        let indent = self.indent_of(node);
        let first_kept = new_values.iter().take_while(|value| value.is_none()).count();
        let line_prefix = &self.text[self.line_start(node.span.start)..node.span.start];
        let follows_dash = matches!(node.shape, Shape::Map) && line_prefix.contains('-');
        for (index, (child, target)) in children.iter().zip(new_values).enumerate() {
            let start = child.start();
            let end = child.value.span.end;
            let shares_line = node.is_flow || follows_dash && index < first_kept;
            let removed = match target {
                Some(target) => {
                    self.patch_child(node, child, target, out);
                    continue;
                }
                None if shares_line && index < last_kept => start..children[index + 1].start(),
                None if node.is_flow => children[index - 1].value.span.end..end,
                None => {
                    let before = &self.text[..self.line_start(start)];
                    let before = before.strip_suffix('\n').unwrap_or(before);
                    before.strip_suffix('\r').unwrap_or(before).len()..self.line_end(end)
                }
            };
            out.push((removed, String::new()));
        }

        for (before, item) in inserted {
            let offset = match before.checked_sub(1) {
                Some(previous) => self.line_end(children[previous].value.span.end),
                None => self.end_of_content_before(node.span.start),
            };
            out.push((offset..offset, block_member(None, item, indent)));
        }

        let end = children[children.len() - 1].value.span.end;
        for (key, value) in added {
            out.push(match (node.is_flow, key) {
                (true, Some(key)) => {
                    (end..end, format!(", {}: {}", self.flow(&key.into()), self.flow(value)))
                }
                (true, None) => (end..end, format!(", {}", self.flow(value))),
                (false, _) => (self.line_end(end)..self.line_end(end), block_member(key, value, indent)),
            });
        }
        true
    }

    fn patch_child(&self, parent: &Node, child: &Child, target: &Json, out: &mut Replacements) {
        let node = &child.value;
        if node.equals(target) || self.patch(node, target, out) {
            return;
        }
        out.push(match &child.key {
            Some((_, key)) if !parent.is_flow && (!node.is_flow || !fits_line(target)) => {
                (key.end..node.span.end, format!(":{}", block_value(target, self.indent_of(parent))))
            }
            Some((_, key)) if !node.is_flow => (key.end..node.span.end, format!(": {}", self.flow(target))),
            _ => (node.span.clone(), self.flow(target)),
        });
    }

    /// Formats a value in flow style, or as JSON if the file is JSON.
    fn flow(&self, value: &Json) -> String {
        if self.root.is_flow { value.to_string() } else { flow(value) }
    }

    /// The column of a block map's keys, or of a block list's dashes.
    fn indent_of(&self, node: &Node) -> usize {
        let before = &self.text[..node.span.start];
        let start = match node.shape {
            Shape::List => before.rfind('-').unwrap_or_default(),
            _ => before.len(),
        };
        self.text[self.line_start(start)..start].trim_start_matches(BOM).len()
    }

    /// The end of the last line above `offset` that is neither blank nor a comment.
    fn end_of_content_before(&self, offset: usize) -> usize {
        let above = &self.text[..self.line_start(offset)];
        let skipped = above
            .split_inclusive('\n')
            .rev()
            .take_while(|line| line.trim().is_empty() || line.trim().starts_with('#'));
        above[..above.len() - skipped.map(str::len).sum::<usize>()].trim_end_matches(['\r', '\n']).len()
    }

    fn line_start(&self, offset: usize) -> usize {
        self.text[..offset].rfind('\n').map_or(0, |end| end + 1)
    }

    fn line_end(&self, offset: usize) -> usize {
        self.text[offset..].find(['\r', '\n']).map_or(self.text.len(), |length| offset + length)
    }
}

/// The text of a new file.
pub fn new_file(key: &str, value: &Json) -> String {
    format!("{}\n", block_member(Some(key), value, 0).trim_start())
}

/// An item of a top-level list, starting with a line break.
pub fn list_item(value: &Json) -> String {
    block_member(None, value, 2)
}

/// Compares two values, treating `1` and `1.0` as equal.
pub(crate) fn json_equals(left: &Json, right: &Json) -> bool {
    match (left, right) {
        (Json::Number(left), Json::Number(right)) if left.is_f64() || right.is_f64() => {
            left.as_f64() == right.as_f64()
        }
        (Json::Array(left), Json::Array(right)) => {
            left.len() == right.len() && left.iter().zip(right).all(|(left, right)| json_equals(left, right))
        }
        (Json::Object(left), Json::Object(right)) => {
            left.len() == right.len()
                && left.iter().all(|(key, left)| right.get(key).is_some_and(|right| json_equals(left, right)))
        }
        _ => left == right,
    }
}

impl Node {
    fn to_json(&self) -> Json {
        let children = self.children.iter();
        match &self.shape {
            Shape::Scalar(value) => value.clone(),
            Shape::List => children.map(|child| child.value.to_json()).collect(),
            Shape::Map => children.map(|child| (child.name(), child.value.to_json())).collect(),
        }
    }

    /// For each item, the member of this block list that has its id, so that comments stay with their items. `None` if items have
    /// no ids, none is kept, or their order changes.
    fn match_by_id(&self, items: &[Json]) -> Option<Vec<Option<usize>>> {
        let id = |(index, child): (usize, &Child)| {
            Some((
                child.value.children.iter().find(|field| field.name() == "id")?.value.to_json().to_string(),
                index,
            ))
        };
        let index_by_id: HashMap<_, _> = self.children.iter().enumerate().map(id).collect::<Option<_>>()?;
        let indices = items.iter().map(|item| Some(index_by_id.get(&item.get("id")?.to_string()).copied()));
        let indices: Vec<_> = indices.collect::<Option<_>>()?;
        let is_in_order = indices.iter().flatten().is_sorted_by(|previous, next| previous < next);
        (!self.is_flow && is_in_order && indices.iter().any(Option::is_some)).then_some(indices)
    }

    fn equals(&self, target: &Json) -> bool {
        let count = self.children.len();
        let mut children = self.children.iter();
        match (&self.shape, target) {
            (Shape::Scalar(value), _) => json_equals(value, target),
            (Shape::List, Json::Array(items)) => {
                count == items.len() && children.zip(items).all(|(child, item)| child.value.equals(item))
            }
            (Shape::Map, Json::Object(fields)) => {
                count == fields.len()
                    && children
                        .all(|child| fields.get(child.name()).is_some_and(|field| child.value.equals(field)))
            }
            _ => false,
        }
    }
}

impl Child {
    fn name(&self) -> &str {
        self.key.as_ref().map_or("", |(name, _)| name)
    }

    fn start(&self) -> usize {
        self.key.as_ref().map_or(self.value.span.start, |(_, span)| span.start)
    }
}

/// The end of a scalar. The parser's span may include trailing whitespace and a comment.
fn scalar_end(text: &str, span: Range<usize>, style: ScalarStyle) -> usize {
    let (quote, escape) = match style {
        ScalarStyle::DoubleQuoted { .. } => (b'"', b'\\'),
        ScalarStyle::SingleQuoted { .. } => (b'\'', b'\''),
        _ => return text[..span.end].trim_end().len().max(span.start),
    };
    let bytes = text.as_bytes();
    let mut offset = span.start + 1;
    while offset < span.end {
        if bytes[offset] == escape && (escape != quote || bytes.get(offset + 1) == Some(&quote)) {
            offset += 1;
        } else if bytes[offset] == quote {
            return offset + 1;
        }
        offset += 1;
    }
    span.end
}

pub(crate) fn parse_plain_scalar(text: &str) -> Json {
    match plain_scalar(text) {
        NodeKind::Bool(boolean) => boolean.into(),
        NodeKind::Int(integer) => integer.into(),
        NodeKind::Number(number) => number.into(),
        NodeKind::Text(text) => text.into(),
        _ => Json::Null,
    }
}

/// Sorts fields in the conventional order: identifiers first, collections last.
fn sorted_fields(fields: &Map<String, Json>) -> Vec<(&str, &Json)> {
    let mut fields: Vec<(&str, &Json)> = fields.iter().map(|(key, value)| (key.as_str(), value)).collect();
    fields.sort_by_key(|(key, value)| {
        (!matches!(*key, "id" | "language" | "tag"), *key != "title", !is_scalar(value), !fits_line(value))
    });
    fields
}

fn is_scalar(value: &Json) -> bool {
    !value.is_array() && !value.is_object()
}

fn fits_line(value: &Json) -> bool {
    let is_flat = match value {
        Json::Array(items) => items.iter().all(is_scalar),
        Json::Object(fields) => fields.values().all(is_scalar),
        _ => return true,
    };
    is_flat && flow(value).len() <= LINE_BYTES_MAX
}

/// Formats a map entry or list item on a new line, at column `indent`.
fn block_member(key: Option<&str>, value: &Json, indent: usize) -> String {
    match key {
        Some(key) => format!("\n{:indent$}{}:{}", "", flow(&key.into()), block_value(value, indent)),
        None => format!("\n{:indent$}- {}", "", block_value(value, indent).trim_start()),
    }
}

/// Formats the value that follows the colon of a key at column `indent`.
fn block_value(value: &Json, indent: usize) -> String {
    match value {
        Json::Array(items) if !fits_line(value) => {
            items.iter().map(|item| block_member(None, item, indent + 2)).collect()
        }
        Json::Object(fields) if !fits_line(value) => {
            let entries = sorted_fields(fields).into_iter();
            entries.map(|(key, value)| block_member(Some(key), value, indent + 2)).collect()
        }
        _ => format!(" {}", flow(value)),
    }
}

fn flow(value: &Json) -> String {
    let is_plain = |text: &str| {
        text.starts_with(|first: char| first.is_ascii_lowercase())
            && text.chars().all(|ch| ch.is_ascii_alphanumeric() || "_-.".contains(ch))
            && parse_plain_scalar(text).is_string()
    };
    match value {
        Json::String(text) if is_plain(text) => text.clone(),
        Json::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(flow)).join(", ")),
        Json::Object(fields) => {
            let entry = |(key, value): (&str, &Json)| format!("{}: {}", flow(&key.into()), flow(value));
            format!("{{{}}}", Vec::from_iter(sorted_fields(fields).into_iter().map(entry)).join(", "))
        }
        // A JSON string is also a valid YAML string.
        _ => value.to_string(),
    }
}

/// Whether the file may have this top-level key. Much faster than parsing it: every offer has a key `channels`, too.
pub(crate) fn may_have_key(text: &str, key: &str) -> bool {
    let is_content = |line: &&str| !matches!(line.trim(), "" | "---") && !line.trim_start().starts_with('#');
    let first = text.lines().find(is_content).unwrap_or_default();
    if first.starts_with(|ch: char| ch.is_ascii_alphabetic()) {
        // A block mapping without indentation.
        text.lines().any(|line| !line.starts_with([' ', '-']) && line.contains(key))
    } else {
        text.contains(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const FILE: &str = "# Ours – always first
offers:
  - {id: a, price: 1, channels: [sms, app]} # cheap
  # The good one.
  - id: b
    title: \"Déjà vu\" # as on the poster
    price: 19.9   # since May
    note:
    rule: >-
      t.a
      && t.b
    content:
      sms: {text: 'Say it''s yes'}

caps: []
";

    fn check(change: impl Fn(&mut Json), from: &str, to: &str) {
        assert!(FILE.contains(from), "{from}");
        for variant in
            [|text: &str| text.to_owned(), |text: &str| format!("{BOM}{}", text.replace('\n', "\r\n"))]
        {
            let text = variant(FILE);
            let file = YamlFile::parse(&text).unwrap();
            let mut target = file.to_json();
            change(&mut target);
            assert_eq!(file.rewrite(&target), Some(variant(&FILE.replacen(from, to, 1))), "{to}");
        }
    }

    #[test]
    fn only_changed_values_are_rewritten() {
        let set = |pointer: &'static str, value: Json| {
            move |document: &mut Json| *document.pointer_mut(pointer).unwrap() = value.clone()
        };
        let remove = |index: usize, key: &'static str| {
            move |document: &mut Json| drop(document["offers"][index].as_object_mut().unwrap().remove(key))
        };
        check(set("/offers/0/price", json!(1.0)), "", "");
        check(set("/offers/1/price", json!(21.5)), "19.9", "21.5");
        check(set("/offers/1/title", json!("a: \"x\" # y\n")), "\"Déjà vu\"", r#""a: \"x\" # y\n""#);
        check(set("/offers/1/content/sms/text", json!("true")), "'Say it''s yes'", "\"true\"");
        check(set("/offers/1/note", json!("new")), "note:", "note: new");
        check(set("/offers/1/rule", json!("t.c")), ">-\n      t.a\n      && t.b", "t.c");
        check(set("/offers/0/channels", json!(["app"])), "[sms, app]", "[app]");
        check(set("/offers/0/channels", json!(["sms", "app", "web"])), "app]", "app, web]");
        check(set("/caps", json!([{"id": "c", "limit": 1}])), " []", "\n  - {id: c, limit: 1}");
        let insert = |index: usize| {
            move |document: &mut Json| {
                document["offers"].as_array_mut().unwrap().insert(index, json!({"id": "c"}));
            }
        };
        check(insert(0), "offers:\n", "offers:\n  - {id: c}\n");
        check(insert(1), "# cheap\n", "# cheap\n  - {id: c}\n");
        check(remove(0, "price"), "price: 1, ", "");
        check(remove(0, "channels"), ", channels: [sms, app]", "");
        check(remove(1, "price"), "    price: 19.9   # since May\n", "");
        check(remove(1, "content"), "    content:\n      sms: {text: 'Say it''s yes'}\n", "");
        check(
            |document| document["offers"][1]["content"]["app"] = json!({"body": "Hi"}),
            "yes'}",
            "yes'}\n      app: {body: \"Hi\"}",
        );
        check(
            |document| drop(document["offers"].as_array_mut().unwrap().remove(0)),
            "  - {id: a, price: 1, channels: [sms, app]} # cheap\n",
            "",
        );
        check(
            |document| {
                document["offers"].as_array_mut().unwrap().push(json!({"channels": ["sms"], "id": "c"}));
            },
            "yes'}",
            "yes'}\n  - id: c\n    channels: [sms]",
        );
    }

    #[test]
    fn every_item_of_the_sample_playbook_can_be_removed_or_replaced_by_its_neighbour() {
        for text in [
            include_str!("../../../../playbooks/telco/offers-moment.yaml"),
            include_str!("../../../../playbooks/telco/journeys.yaml"),
            "offers:\n- id: a\n  x:\n  - 1\n- id: b\n  y: 2",
        ] {
            let file = YamlFile::parse(text).unwrap();
            let document = file.to_json();
            let (section, items) = document.as_object().unwrap().iter().next().unwrap();
            let items = items.as_array().unwrap();
            for index in 0..items.len() {
                let mut target = document.clone();
                target[section][index] = items[(index + 1) % items.len()].clone();
                assert!(file.rewrite(&target).is_some(), "replacing {section} {index}");
                target[section].as_array_mut().unwrap().remove(index);
                assert!(file.rewrite(&target).is_some(), "removing {section} {index}");
            }
        }
    }

    #[test]
    fn a_file_in_json_stays_json() {
        let target = json!({"offers": [{"id": "a", "title": "x"}, {"id": "b"}], "caps": []});
        let text = YamlFile::parse(r#"{"offers": [{"id": "a"}]}"#).unwrap().rewrite(&target).unwrap();
        assert_eq!(serde_json::from_str::<Json>(&text).unwrap(), target);

        let escaped = YamlFile::parse(r#"{"a": "\ud83d\ude00", "b": 1}"#).unwrap();
        assert_eq!(escaped.rewrite(&json!({"a": "😀", "b": 2})).unwrap(), r#"{"a": "\ud83d\ude00", "b": 2}"#);
    }

    #[test]
    fn only_files_without_the_top_level_key_are_skipped() {
        for (text, expected) in [
            ("# All\n---\noffers:\n  - id: a\n    channels: [sms]\n", false),
            ("offers:\n- {id: a, channels: [sms]}\n", false),
            ("offers: []\r\n'channels': {}\r\n", true),
            ("  offers: []\n  channels: {}\n", true),
            ("{\n  \"channels\": {}\n}", true),
            ("--- {channels: {}}", true),
        ] {
            let has_key = YamlFile::parse(text).unwrap().to_json().get("channels").is_some();
            assert_eq!((may_have_key(text, "channels"), has_key), (expected, expected), "{text}");
        }
    }
}
