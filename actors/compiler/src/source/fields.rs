//! Reads a map key by key. Missing, mistyped and undeclared keys produce diagnostics, and reading continues.

use super::keys::PLAYBOOK;
use super::shape::{Keys, Presence, Shape};
use super::{Located, Text};
use crate::text::{FilePosition, Findings, Node, NodeKind};
use playbook::base::nearest::suggest;
use playbook::base::value::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// One map of a file, and the keys that are declared for it.
pub(super) struct Fields<'a> {
    about: String,
    at: FilePosition,
    entries: &'a [(String, Node)],
    declared: &'static Keys,
    /// Whether keys that are not declared were read too.
    is_open: bool,
    /// How often a key that was asked for was there.
    found_count: usize,
    /// Filled in debug builds only, which assert that the reader and the declaration agree.
    asked: Vec<&'static str>,
    findings: &'a RefCell<Findings>,
}

impl<'a> Fields<'a> {
    /// Opens a map; `about` names it in findings.
    pub fn open(
        node: &'a Node,
        about: &str,
        declared: &'static Keys,
        findings: &'a RefCell<Findings>,
    ) -> Option<Self> {
        let NodeKind::Map(entries) = &node.kind else {
            let what = format!("{about} is {}", node.word());
            findings.borrow_mut().error(node.at, what, "write a map: {key: value}");
            return None;
        };
        let (about, at) = (about.to_owned(), node.at);
        Some(Fields {
            about,
            at,
            entries,
            declared,
            is_open: false,
            found_count: 0,
            asked: Vec::new(),
            findings,
        })
    }

    /// Opens a section that is a map.
    pub fn section(node: &'a Node, name: &str, findings: &'a RefCell<Findings>) -> Option<Self> {
        Fields::open(node, name, PLAYBOOK.inner(name), findings)
    }

    /// Reads the text that identifies the map, and names the map `{word} {id}` from here on.
    pub fn id(&mut self, key: &'static str, word: &str) -> Option<Text> {
        let id = self.text(key)?;
        self.about = format!("{word} {}", id.value);
        Some(id)
    }

    /// Where the map begins.
    pub fn at(&self) -> FilePosition {
        self.at
    }

    /// Reports required keys that are missing, and keys that are not declared.
    pub fn close(self) {
        for key in self.declared.keys {
            debug_assert!(
                self.asked.contains(&key.name),
                "{} of {} is declared and not read",
                key.name,
                self.about
            );
            if key.presence == Presence::Required && self.find(key.name).is_none_or(is_null) {
                self.missing(key.name);
            }
        }
        for (key, node) in self.entries {
            if let Some(declared) = self.declared.get(key) {
                declared.check_version(node, self.findings);
            } else if !self.is_open {
                let known = self.declared.names();
                let fix =
                    suggest(key, known.iter().copied(), &format!("known keys are {}", known.join(", ")));
                let what = format!("{} has an unknown key {key}", self.about);
                self.findings.borrow_mut().error(node.at, what, fix);
            }
        }
    }

    /// The node of a key; an empty value counts as absent.
    pub fn node(&mut self, key: &'static str) -> Option<&'a Node> {
        self.node_as(key, Shape::Any)
    }

    fn node_as(&mut self, key: &'static str, wanted: Shape) -> Option<&'a Node> {
        if cfg!(debug_assertions) {
            let is_declared = self.declared.get(key).is_some_and(|key| key.shape.is_read_as(wanted));
            assert!(is_declared, "{key} of {} is not declared as it is read", self.about);
            self.asked.push(key);
        }
        let node = self.find(key)?;
        self.found_count += 1;
        (!is_null(node)).then_some(node)
    }

    fn find(&self, key: &str) -> Option<&'a Node> {
        self.entries.iter().find(|(name, _)| name == key).map(|(_, node)| node)
    }

    /// Grows whenever a key that is asked for is there, even with an empty value.
    pub fn found_count(&self) -> usize {
        self.found_count
    }

    /// Reports a key that is not there.
    pub fn missing(&self, key: &str) {
        self.findings.borrow_mut().error(
            self.at,
            format!("{} lacks {key}", self.about),
            format!("add {key}"),
        );
    }

    /// Text.
    pub fn text(&mut self, key: &'static str) -> Option<Text> {
        let node = self.node_as(key, Shape::Text)?;
        self.text_of(key, node)
    }

    /// A rule or formula: text, or a plain number or truth value.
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
        let ends = match &node.kind {
            NodeKind::List(items) => items.iter().map(finite).collect::<Option<Vec<f64>>>(),
            _ => None,
        };
        match ends.as_deref() {
            Some(&[from, to]) if from <= to => Some(Located { value: [from, to], at: node.at }),
            _ => self.wrong(key, node, "its smallest and its largest value, such as [0, 130]"),
        }
    }

    /// A whole number.
    pub fn int(&mut self, key: &'static str) -> Option<Located<i64>> {
        let node = self.node_as(key, Shape::Int)?;
        match node.kind {
            NodeKind::Int(value) => Some(Located { value, at: node.at }),
            _ => self.wrong(key, node, "a whole number"),
        }
    }

    /// `true` or `false`.
    pub fn flag(&mut self, key: &'static str) -> Option<Located<bool>> {
        let node = self.node_as(key, Shape::Flag)?;
        match node.kind {
            NodeKind::Bool(value) => Some(Located { value, at: node.at }),
            _ => self.wrong(key, node, "true or false"),
        }
    }

    /// The items of a list; none when it is absent.
    pub fn list(&mut self, key: &'static str) -> &'a [Node] {
        let Some(node) = self.node_as(key, Shape::List(&Shape::Any)) else { return &[] };
        match &node.kind {
            NodeKind::List(items) => items,
            _ => {
                self.wrong::<()>(key, node, "a list");
                &[]
            }
        }
    }

    /// A list of texts; numbers in it are taken as text.
    pub fn texts(&mut self, key: &'static str) -> Vec<Text> {
        let items = self.list(key);
        items.iter().filter_map(|item| self.expression_of(key, item)).collect()
    }

    /// The entries of a map with free keys; none when it is absent.
    pub fn map(&mut self, key: &'static str) -> &'a [(String, Node)] {
        let Some(node) = self.node_as(key, Shape::Map(&Shape::Any)) else { return &[] };
        match &node.kind {
            NodeKind::Map(entries) => entries,
            _ => {
                self.wrong::<()>(key, node, "a map");
                &[]
            }
        }
    }

    /// A map of rules or formulas with free keys.
    pub fn expressions(&mut self, key: &'static str) -> BTreeMap<String, Text> {
        let entries = self.map(key);
        entries
            .iter()
            .filter_map(|(name, node)| Some((name.clone(), self.expression_of(name, node)?)))
            .collect()
    }

    /// A map of finite numbers with free keys.
    pub fn numbers(&mut self, key: &'static str) -> BTreeMap<String, Located<f64>> {
        let entries = self.map(key);
        entries.iter().filter_map(|(name, node)| Some((name.clone(), self.number_of(name, node)?))).collect()
    }

    /// A value of any shape.
    pub fn value(&mut self, key: &'static str) -> Option<Located<Value>> {
        let node = self.node(key)?;
        Some(Located { value: self.loose(node), at: node.at })
    }

    /// A map of values of any shape.
    pub fn values(&mut self, key: &'static str) -> BTreeMap<String, Located<Value>> {
        let entries = self.map(key);
        let located = |node: &Node| Located { value: self.loose(node), at: node.at };
        entries.iter().map(|(name, node)| (name.clone(), located(node))).collect()
    }

    /// Values of any shape under all keys that are not declared: the author chooses them.
    pub fn others(&mut self) -> BTreeMap<String, Located<Value>> {
        let entries = self.entries;
        let others = entries.iter().filter(|(name, _)| self.declared.get(name).is_none());
        let located = |node: &Node| Located { value: self.loose(node), at: node.at };
        let others = others.map(|(name, node)| (name.clone(), located(node))).collect();
        self.is_open = true;
        others
    }

    /// Opens the map below a key.
    pub fn inner(&mut self, key: &'static str) -> Option<Fields<'a>> {
        let node = self.node(key)?;
        Fields::open(node, &format!("{key} of {}", self.about), self.declared.inner(key), self.findings)
    }

    /// The maps of a map with free keys.
    pub fn maps(&mut self, key: &'static str) -> Vec<(String, Fields<'a>)> {
        let entries = self.map(key);
        let open = |(name, node): &'a (String, Node)| {
            let about = format!("{name} in {key} of {}", self.about);
            Some((name.clone(), Fields::open(node, &about, self.declared.inner(key), self.findings)?))
        };
        entries.iter().filter_map(open).collect()
    }

    /// Reads each item of a list of maps; `item` names one in findings.
    pub fn nested<T>(
        &mut self,
        key: &'static str,
        item: &str,
        read: impl Fn(&mut Fields<'a>) -> Option<T>,
    ) -> Vec<T> {
        let about = format!("{item} of {}", self.about);
        let read_one = |node: &'a Node| {
            let mut fields = Fields::open(node, &about, self.declared.inner(key), self.findings)?;
            let result = read(&mut fields);
            fields.close();
            result
        };
        let items = self.list(key);
        items.iter().filter_map(read_one).collect()
    }

    /// A node as a loose value.
    pub fn loose(&self, node: &Node) -> Value {
        match &node.kind {
            NodeKind::Null => Value::Null,
            NodeKind::Bool(value) => Value::Bool(*value),
            NodeKind::Int(value) => Value::Int(*value),
            NodeKind::Number(value) if value.is_finite() => Value::Number(*value),
            NodeKind::Number(_) => {
                self.wrong::<()>("a value", node, "a finite number");
                Value::Null
            }
            NodeKind::Text(value) => Value::Text(value.clone()),
            NodeKind::List(items) => Value::List(items.iter().map(|item| self.loose(item)).collect()),
            NodeKind::Map(entries) => {
                Value::Map(entries.iter().map(|(key, node)| (key.clone(), self.loose(node))).collect())
            }
        }
    }

    fn text_of(&self, key: &str, node: &Node) -> Option<Text> {
        match &node.kind {
            NodeKind::Text(value) => Some(Located { value: value.clone(), at: node.at }),
            _ => self.wrong(key, node, "text, in quotes if need be"),
        }
    }

    fn expression_of(&self, key: &str, node: &Node) -> Option<Text> {
        let value = match &node.kind {
            NodeKind::Text(value) => value.clone(),
            NodeKind::Bool(value) => value.to_string(),
            NodeKind::Int(value) => value.to_string(),
            // Written out in full, a large number would read as a whole one beyond 64 bits.
            NodeKind::Number(value) if value.is_finite() && value.abs() >= 1e15 => format!("{value:e}"),
            NodeKind::Number(value) if value.is_finite() => value.to_string(),
            _ => return self.wrong(key, node, "text"),
        };
        Some(Located { value, at: node.at })
    }

    fn number_of(&self, key: &str, node: &Node) -> Option<Located<f64>> {
        match finite(node) {
            Some(value) => Some(Located { value, at: node.at }),
            None => self.wrong(key, node, "a finite number"),
        }
    }

    fn wrong<T>(&self, key: &str, node: &Node, wanted: &str) -> Option<T> {
        let what = format!("{key} of {} is {}", self.about, node.word());
        self.findings.borrow_mut().error(node.at, what, format!("give {wanted}"));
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
