//! Reads a map key by key. Missing, mistyped and undeclared keys produce diagnostics, and reading continues.

use super::declare::{FromFields, FromKey};
use super::http_channel::TextMap;
use super::keys::PLAYBOOK;
use super::shape::{Key, Keys, Presence, Shape};
use super::{Located, Text};
use crate::text::{DiagnosticSink, FilePosition, Node, NodeKind};
use playbook::base::nearest::suggest;
use playbook::base::value::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// One map of a file, and the keys that are declared for it.
pub(super) struct Fields<'a> {
    label: String,
    at: FilePosition,
    entries: &'a [(String, Node)],
    declared: &'static Keys,
    /// Whether undeclared keys are accepted.
    allows_undeclared: bool,
    /// Filled in debug builds only, which assert that the reader and the declaration agree.
    requested: Vec<&'static str>,
    diagnostics: &'a RefCell<DiagnosticSink>,
}

impl<'a> Fields<'a> {
    /// Opens a map; `label` names it in diagnostics, unless it has an id.
    pub fn open(
        node: &'a Node,
        label: &str,
        declared: &'static Keys,
        diagnostics: &'a RefCell<DiagnosticSink>,
    ) -> Option<Self> {
        let NodeKind::Map(entries) = &node.kind else {
            report_wrong_type(label, node, "write a map: {key: value}", diagnostics);
            return None;
        };
        let noun_and_id = declared
            .noun
            .and_then(|noun| Some((noun, node.get(declared.supported().next()?.name)?.as_text()?)));
        let label = noun_and_id.map_or_else(|| label.to_owned(), |(noun, id)| format!("{noun} {id}"));
        let at = node.at;
        Some(Fields {
            label,
            at,
            entries,
            declared,
            allows_undeclared: false,
            requested: Vec::new(),
            diagnostics,
        })
    }

    /// Opens a section that is a map.
    pub fn section(node: &'a Node, name: &str, diagnostics: &'a RefCell<DiagnosticSink>) -> Option<Self> {
        Fields::open(node, name, PLAYBOOK.inner(name), diagnostics)
    }

    /// Reads the whole map.
    pub fn read<T: FromFields>(mut self) -> Option<T> {
        let map = T::from_fields(&mut self);
        self.close();
        map
    }

    /// Sets a field from its key. Returns false if the key is required, and missing or invalid.
    pub fn read_into<T: FromKey>(&mut self, name: &str, field: &mut T) -> bool {
        let Some(key) = self.declared.get(name) else { return true };
        match self.find(name).and_then(|_| T::from_key(self, key)) {
            Some(value) => *field = value,
            None => return key.presence != Presence::Required,
        }
        true
    }

    /// Reads the keys of an included table; `None` if the map has none of them.
    pub fn included<T: FromFields>(&mut self) -> Option<T> {
        if self.count_written(T::KEYS) == 0 { None } else { T::from_fields(self) }
    }

    /// Those of these keys that are present, as texts.
    pub fn texts_of(&mut self, keys: &Keys) -> BTreeMap<String, Text> {
        keys.supported().filter_map(|key| Some((key.name.to_owned(), self.as_text(key)?))).collect()
    }

    /// Reads the whole map as texts.
    pub fn into_texts(mut self) -> TextMap {
        let texts = Located { value: self.texts_of(self.declared), at: self.at };
        self.close();
        texts
    }

    /// The texts of the map below a key, in the order in which its keys are declared.
    pub fn flatten<const N: usize>(&mut self, key: &'static str) -> [Option<Text>; N] {
        let Some(mut inner) = self.inner(key) else { return [const { None }; N] };
        let mut keys = inner.declared.supported();
        let texts = std::array::from_fn(|_| inner.as_text(keys.next()?));
        inner.close();
        texts
    }

    /// Checks a value by its declared shape, and returns it as one text. A map has none.
    pub fn as_text(&mut self, key: &Key) -> Option<Text> {
        match key.shape {
            Shape::Expression => self.expression(key.name),
            Shape::Int => self.int(key.name).map(|int| Text { value: int.value.to_string(), at: int.at }),
            Shape::List(_) => {
                let items = self.texts(key.name).into_iter();
                items.reduce(|all, next| Text { value: format!("{}, {}", all.value, next.value), at: all.at })
            }
            Shape::Map(_) => None,
            _ => self.text(key.name),
        }
    }

    /// How many of these keys the map has, even with an empty value.
    pub fn count_written(&self, keys: &Keys) -> usize {
        self.entries.iter().filter(|(name, _)| keys.get(name).is_some()).count()
    }

    pub fn declares(&self, key: &str) -> bool {
        self.declared.get(key).is_some()
    }

    pub fn is_map(&self, key: &str) -> bool {
        self.find(key).is_some_and(|node| matches!(node.kind, NodeKind::Map(_)))
    }

    /// The map's source position.
    pub fn position(&self) -> FilePosition {
        self.at
    }

    /// Reports required keys that are missing, and keys that are not declared.
    pub fn close(self) {
        for key in self.declared.supported() {
            debug_assert!(
                self.find(key.name).is_none() || self.requested.contains(&key.name),
                "{} of {} is declared and not read",
                key.name,
                self.label
            );
            if key.presence == Presence::Required && self.find(key.name).is_none_or(is_null) {
                self.report_missing(key.name);
            }
        }
        for (key, node) in self.entries {
            if let Some(declared) = self.declared.get(key) {
                declared.check_version(node, self.diagnostics);
            } else if !self.allows_undeclared {
                let valid_keys = self.declared.names();
                let fix = suggest(
                    key,
                    valid_keys.iter().copied(),
                    &format!("known keys are {}", valid_keys.join(", ")),
                );
                let message = format!("{} has an unknown key {key}", self.label);
                self.diagnostics.borrow_mut().error_with("unknown_key", node.at, message, fix);
            }
        }
    }

    /// The node of a key; an empty value counts as absent.
    pub fn node(&mut self, key: &'static str) -> Option<&'a Node> {
        self.node_as(key, Shape::Any)
    }

    fn node_as(&mut self, key: &'static str, expected: Shape) -> Option<&'a Node> {
        if cfg!(debug_assertions) {
            let is_declared = self.declared.get(key).is_some_and(|key| key.shape.is_read_as(expected));
            assert!(is_declared, "{key} of {} is not declared as it is read", self.label);
            self.requested.push(key);
        }
        let node = self.find(key)?;
        (!is_null(node)).then_some(node)
    }

    fn find(&self, key: &str) -> Option<&'a Node> {
        self.entries.iter().find(|(name, _)| name == key).map(|(_, node)| node)
    }

    pub fn report_missing(&self, key: &str) {
        self.diagnostics.borrow_mut().error_with(
            "missing_key",
            self.at,
            format!("{} lacks {key}", self.label),
            format!("add {key}"),
        );
    }

    pub fn text(&mut self, key: &'static str) -> Option<Text> {
        let node = self.node_as(key, Shape::Text)?;
        self.text_of(key, node)
    }

    /// A rule or formula: a string, number or boolean.
    pub fn expression(&mut self, key: &'static str) -> Option<Text> {
        let node = self.node_as(key, Shape::Expression)?;
        self.expression_of(key, node)
    }

    /// A finite number.
    pub fn number(&mut self, key: &'static str) -> Option<Located<f64>> {
        let node = self.node_as(key, Shape::Number)?;
        self.number_of(key, node)
    }

    /// Two finite numbers, the second not below the first.
    pub fn range(&mut self, key: &'static str) -> Option<Located<[f64; 2]>> {
        let node = self.node_as(key, Shape::Range)?;
        let bounds = match &node.kind {
            NodeKind::List(items) => items.iter().map(finite).collect::<Option<Vec<f64>>>(),
            _ => None,
        };
        match bounds.as_deref() {
            Some(&[from, to]) if from <= to => Some(Located { value: [from, to], at: node.at }),
            _ => self.type_error(key, node, "its smallest and its largest value, such as [0, 130]"),
        }
    }

    pub fn int(&mut self, key: &'static str) -> Option<Located<i64>> {
        let node = self.node_as(key, Shape::Int)?;
        match node.kind {
            NodeKind::Int(value) => Some(Located { value, at: node.at }),
            _ => self.type_error(key, node, "a whole number"),
        }
    }

    /// `true` or `false`.
    pub fn flag(&mut self, key: &'static str) -> Option<Located<bool>> {
        let node = self.node_as(key, Shape::Flag)?;
        match node.kind {
            NodeKind::Bool(value) => Some(Located { value, at: node.at }),
            _ => self.type_error(key, node, "true or false"),
        }
    }

    /// The items of a list; none when it is absent.
    pub fn list(&mut self, key: &'static str) -> &'a [Node] {
        let Some(node) = self.node_as(key, Shape::List(&Shape::Any)) else { return &[] };
        match &node.kind {
            NodeKind::List(items) => items,
            _ => {
                self.type_error::<()>(key, node, "a list");
                &[]
            }
        }
    }

    /// A list of texts; numbers in it are taken as text.
    pub fn texts(&mut self, key: &'static str) -> Vec<Text> {
        let items = self.list(key);
        items.iter().filter_map(|item| self.expression_of(key, item)).collect()
    }

    pub fn number_list(&mut self, key: &'static str) -> Vec<Located<f64>> {
        let items = self.list(key);
        items.iter().filter_map(|item| self.number_of(key, item)).collect()
    }

    /// Lists of texts by language. A plain list has the empty language.
    pub fn texts_by_language(&mut self, key: &'static str) -> BTreeMap<String, Vec<Text>> {
        let Some(node) = self.node(key) else { return BTreeMap::new() };
        let read_list = |node: &Node| match &node.kind {
            NodeKind::List(items) if !items.is_empty() => {
                items.iter().filter_map(|item| self.expression_of(key, item)).collect()
            }
            _ => self.type_error(key, node, "a list with at least one text").unwrap_or_default(),
        };

        match &node.kind {
            NodeKind::Map(entries) if !entries.is_empty() => {
                entries.iter().map(|(language, list)| (language.clone(), read_list(list))).collect()
            }
            _ => BTreeMap::from([(String::new(), read_list(node))]),
        }
    }

    /// The entries of a map with arbitrary keys; empty if it is absent.
    pub fn map(&mut self, key: &'static str) -> &'a [(String, Node)] {
        let Some(node) = self.node_as(key, Shape::Map(&Shape::Any)) else { return &[] };
        match &node.kind {
            NodeKind::Map(entries) => entries,
            _ => {
                self.type_error::<()>(key, node, "a map");
                &[]
            }
        }
    }

    /// A map of rules or formulas with arbitrary keys.
    pub fn expressions(&mut self, key: &'static str) -> BTreeMap<String, Text> {
        let entries = self.map(key);
        entries
            .iter()
            .filter_map(|(name, node)| Some((name.clone(), self.expression_of(name, node)?)))
            .collect()
    }

    /// A map of finite numbers with arbitrary keys.
    pub fn numbers(&mut self, key: &'static str) -> BTreeMap<String, Located<f64>> {
        let entries = self.map(key);
        entries.iter().filter_map(|(name, node)| Some((name.clone(), self.number_of(name, node)?))).collect()
    }

    /// A value of any shape.
    pub fn value(&mut self, key: &'static str) -> Option<Located<Value>> {
        let node = self.node(key)?;
        Some(Located { value: self.to_value(node), at: node.at })
    }

    /// A map of values of any shape.
    pub fn values(&mut self, key: &'static str) -> BTreeMap<String, Located<Value>> {
        let entries = self.map(key);
        let located = |node: &Node| Located { value: self.to_value(node), at: node.at };
        entries.iter().map(|(name, node)| (name.clone(), located(node))).collect()
    }

    /// The values of all undeclared keys, which are then not reported as unknown.
    pub fn others(&mut self) -> BTreeMap<String, Located<Value>> {
        let entries = self.entries;
        let undeclared = entries.iter().filter(|(name, _)| self.declared.get(name).is_none());
        let located = |node: &Node| Located { value: self.to_value(node), at: node.at };
        let undeclared = undeclared.map(|(name, node)| (name.clone(), located(node))).collect();
        self.allows_undeclared = true;
        undeclared
    }

    /// Opens the map below a key.
    pub fn inner(&mut self, key: &'static str) -> Option<Fields<'a>> {
        let node = self.node(key)?;
        self.open_below(key, node, key)
    }

    /// Opens one of the maps that a key holds.
    pub fn open_below<'b>(&self, key: &str, node: &'b Node, label: &str) -> Option<Fields<'b>>
    where
        'a: 'b,
    {
        Fields::open(node, &format!("{label} of {}", self.label), self.declared.inner(key), self.diagnostics)
    }

    /// Converts a node to an untyped value.
    pub fn to_value(&self, node: &Node) -> Value {
        match &node.kind {
            NodeKind::Null => Value::Null,
            NodeKind::Bool(value) => Value::Bool(*value),
            NodeKind::Int(value) => Value::Int(*value),
            NodeKind::Number(value) if value.is_finite() => Value::Number(*value),
            NodeKind::Number(_) => {
                self.type_error::<()>("a value", node, "a finite number");
                Value::Null
            }
            NodeKind::Text(value) => Value::Text(value.clone()),
            NodeKind::List(items) => Value::List(items.iter().map(|item| self.to_value(item)).collect()),
            NodeKind::Map(entries) => {
                Value::Map(entries.iter().map(|(key, node)| (key.clone(), self.to_value(node))).collect())
            }
        }
    }

    fn text_of(&self, key: &str, node: &Node) -> Option<Text> {
        match &node.kind {
            NodeKind::Text(value) => Some(Located { value: value.clone(), at: node.at }),
            _ => self.type_error(key, node, "text, in quotes if need be"),
        }
    }

    fn expression_of(&self, key: &str, node: &Node) -> Option<Text> {
        let value = match &node.kind {
            NodeKind::Text(value) => value.clone(),
            NodeKind::Bool(value) => value.to_string(),
            NodeKind::Int(value) => value.to_string(),
            // Without an exponent, a large number would be parsed as an integer that overflows 64 bits.
            NodeKind::Number(value) if value.is_finite() && value.abs() >= 1e15 => format!("{value:e}"),
            NodeKind::Number(value) if value.is_finite() => value.to_string(),
            _ => return self.type_error(key, node, "text"),
        };
        Some(Located { value, at: node.at })
    }

    fn number_of(&self, key: &str, node: &Node) -> Option<Located<f64>> {
        match finite(node) {
            Some(value) => Some(Located { value, at: node.at }),
            None => self.type_error(key, node, "a finite number"),
        }
    }

    fn type_error<T>(&self, key: &str, node: &Node, expected: &str) -> Option<T> {
        let subject = format!("{key} of {}", self.label);
        report_wrong_type(&subject, node, &format!("give {expected}"), self.diagnostics);
        None
    }
}

pub(super) fn report_wrong_type(subject: &str, node: &Node, fix: &str, sink: &RefCell<DiagnosticSink>) {
    let message = format!("{subject} is {}", node.type_description());
    sink.borrow_mut().error_with("wrong_type", node.at, message, fix);
}

fn is_null(node: &Node) -> bool {
    matches!(node.kind, NodeKind::Null)
}

fn finite(node: &Node) -> Option<f64> {
    match node.kind {
        NodeKind::Int(value) => Some(value as f64),
        NodeKind::Number(value) if value.is_finite() => Some(value),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::text::{DiagnosticSink, VersionLimit, read_all};
    use playbook::base::version::ClusterVersion;
    use std::cell::RefCell;

    fn needs_newer_version(text: &str, version: ClusterVersion) -> bool {
        let limit = VersionLimit::PerLine { file: 0, versions: [version; 2].into() };
        let mut sink = DiagnosticSink::default().with_limit(limit);
        let nodes = read_all(&[("a.yaml".to_owned(), text.to_owned())], &mut sink);

        let sink = RefCell::new(sink);
        crate::source::read(&nodes, &sink);
        sink.into_inner().reported.iter().any(|diagnostic| diagnostic.code == "needs_version")
    }

    #[test]
    fn a_key_that_an_offering_can_have_keeps_its_version() {
        let text = "offers: [{id: plan, replaces: family}]";
        assert!(
            needs_newer_version(text, ClusterVersion::V5) && !needs_newer_version(text, ClusterVersion::V6)
        );
    }
}
