//! Reads a map key by key. Missing, mistyped and undeclared keys produce diagnostics, and reading continues.

use super::keys::PLAYBOOK;
use super::shape::{Keys, Presence, Shape};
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
    /// The number of requested keys that were present.
    found_count: usize,
    /// Filled in debug builds only, which assert that the reader and the declaration agree.
    requested: Vec<&'static str>,
    diagnostics: &'a RefCell<DiagnosticSink>,
}

impl<'a> Fields<'a> {
    /// Opens a map; `label` names it in diagnostics.
    pub fn open(
        node: &'a Node,
        label: &str,
        declared: &'static Keys,
        diagnostics: &'a RefCell<DiagnosticSink>,
    ) -> Option<Self> {
        let NodeKind::Map(entries) = &node.kind else {
            let message = format!("{label} is {}", node.type_description());
            diagnostics.borrow_mut().error(node.at, message, "write a map: {key: value}");
            return None;
        };
        let label = label.to_owned();
        let at = node.at;
        Some(Fields {
            label,
            at,
            entries,
            declared,
            allows_undeclared: false,
            found_count: 0,
            requested: Vec::new(),
            diagnostics,
        })
    }

    /// Opens a section that is a map.
    pub fn section(node: &'a Node, name: &str, diagnostics: &'a RefCell<DiagnosticSink>) -> Option<Self> {
        Fields::open(node, name, PLAYBOOK.inner(name), diagnostics)
    }

    /// Reads the map's id. Later diagnostics call the map `{kind} {id}`.
    pub fn id(&mut self, key: &'static str, kind: &str) -> Option<Text> {
        let id = self.text(key)?;
        self.label = format!("{kind} {}", id.value);
        Some(id)
    }

    /// The map's source position.
    pub fn position(&self) -> FilePosition {
        self.at
    }

    /// Reports required keys that are missing, and keys that are not declared.
    pub fn close(self) {
        for key in self.declared.keys {
            debug_assert!(
                self.requested.contains(&key.name),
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
                self.diagnostics.borrow_mut().error(node.at, message, fix);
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
        self.found_count += 1;
        (!is_null(node)).then_some(node)
    }

    fn find(&self, key: &str) -> Option<&'a Node> {
        self.entries.iter().find(|(name, _)| name == key).map(|(_, node)| node)
    }

    /// The number of requested keys that were present, even with an empty value.
    pub fn found_count(&self) -> usize {
        self.found_count
    }

    pub fn report_missing(&self, key: &str) {
        self.diagnostics.borrow_mut().error(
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

    /// A map of texts, or one text, which gets the key `default`.
    pub fn text_or_map(&mut self, key: &'static str) -> BTreeMap<String, Text> {
        match self.node(key).map(|node| &node.kind) {
            Some(NodeKind::Map(_)) => self.expressions(key),
            _ => self.text(key).map(|text| ("default".to_owned(), text)).into_iter().collect(),
        }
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
        Fields::open(node, &format!("{key} of {}", self.label), self.declared.inner(key), self.diagnostics)
    }

    /// Opens each value of a map with arbitrary keys.
    pub fn maps(&mut self, key: &'static str) -> Vec<(String, Fields<'a>)> {
        let entries = self.map(key);
        let open = |(name, node): &'a (String, Node)| {
            let label = format!("{name} in {key} of {}", self.label);
            Some((name.clone(), Fields::open(node, &label, self.declared.inner(key), self.diagnostics)?))
        };
        entries.iter().filter_map(open).collect()
    }

    /// Reads each item of a list of maps; `item_label` names an item in diagnostics.
    pub fn nested<T>(
        &mut self,
        key: &'static str,
        item_label: &str,
        read: impl Fn(&mut Fields<'a>) -> Option<T>,
    ) -> Vec<T> {
        let label = format!("{item_label} of {}", self.label);
        let read_one = |node: &'a Node| {
            let mut fields = Fields::open(node, &label, self.declared.inner(key), self.diagnostics)?;
            let result = read(&mut fields);
            fields.close();
            result
        };
        let items = self.list(key);
        items.iter().filter_map(read_one).collect()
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
        let message = format!("{key} of {} is {}", self.label, node.type_description());
        self.diagnostics.borrow_mut().error(node.at, message, format!("give {expected}"));
        None
    }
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
