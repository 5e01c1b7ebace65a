//! The types in which [`super::keys`] declares a playbook's keys.

#![cfg_attr(
    not(test),
    allow(dead_code, reason = "descriptions, defaults and bounds are read by the schema generator, a test")
)]

use crate::text::{DiagnosticSink, Node, NodeKind};
use playbook::base::case_folding::is_same_name;
use playbook::base::version::{ClusterVersion, VersionedNames};
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The type of a key's value.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    Text,
    /// One of a fixed set of strings, which the compiler checks.
    OneOf(&'static [&'static str]),
    /// Text, or a number or boolean that is read as text.
    Expression,
    Number,
    Int,
    Flag,
    /// Two numbers.
    Range,
    Any,
    List(&'static Shape),
    /// A map whose keys the author chooses.
    Map(&'static Shape),
    /// A map with these keys and no others.
    Object(&'static Keys),
    /// A map with these keys, and others of any shape.
    OpenObject(&'static Keys),
    Either(&'static Shape, &'static Shape),
}

impl Shape {
    /// The keys of this object, or of the object nested in it.
    pub(super) fn keys(self) -> Option<&'static Keys> {
        match self {
            Shape::Object(keys) | Shape::OpenObject(keys) => Some(keys),
            Shape::List(inner) | Shape::Map(inner) | Shape::Either(_, inner) => inner.keys(),
            _ => None,
        }
    }

    /// The enumerated values that this is, or holds.
    fn values(self) -> Vec<&'static str> {
        match self {
            Shape::OneOf(values) => values.to_vec(),
            Shape::List(inner) | Shape::Map(inner) => inner.values(),
            Shape::Either(first, second) => [first.values(), second.values()].concat(),
            _ => Vec::new(),
        }
    }

    /// Whether a value of this shape may be read as `expected`, ignoring the element types of lists and maps.
    pub(super) fn is_read_as(self, expected: Shape) -> bool {
        match (self, expected) {
            (_, Shape::Any) | (Shape::OneOf(_), Shape::Text) => true,
            (Shape::Either(left, right), _) => left.is_read_as(expected) || right.is_read_as(expected),
            _ => std::mem::discriminant(&self) == std::mem::discriminant(&expected),
        }
    }
}

/// The keys of one kind of map.
pub(crate) struct Keys {
    pub(super) description: &'static str,
    /// What diagnostics call such a map in a list.
    pub(super) label: &'static str,
    /// If the first key is an id, the noun that precedes it in diagnostics.
    pub(super) noun: Option<&'static str>,
    entries: &'static [Key],
    included: &'static [&'static Keys],
}

impl Keys {
    pub(super) const fn new(description: &'static str, entries: &'static [Key]) -> Keys {
        Keys { description, label: "", noun: None, entries, included: &[] }
    }

    pub(super) const fn named(self, noun: &'static str) -> Keys {
        Keys { label: noun, noun: Some(noun), ..self }
    }

    pub(super) const fn label(self, label: &'static str) -> Keys {
        Keys { label, ..self }
    }

    /// Adds the keys of other tables, which are written in the same map.
    pub(super) const fn including(self, included: &'static [&'static Keys]) -> Keys {
        Keys { included, ..self }
    }

    fn all(&self) -> impl Iterator<Item = &'static Key> {
        let included = self.included.iter().flat_map(|keys| keys.entries);
        self.entries.iter().chain(included).filter(|entry| entry.is_key)
    }

    /// See [`super::declarations`]. Nothing is older than its parent.
    pub(super) fn declarations(&self, prefix: &str, parent: ClusterVersion) -> Vec<(String, ClusterVersion)> {
        let mut declarations = Vec::new();
        for key in self.all() {
            let path = format!("{prefix}{}", key.name);
            let since = key.since.max(parent);
            let mut values = BTreeMap::from_iter(key.shape.values().into_iter().map(|value| (value, since)));
            values.extend(key.values_since.iter().copied());
            declarations.push((path.clone(), since));
            declarations
                .extend(values.into_iter().map(|(value, since)| (format!("{path} = {value}"), since)));
            if let Some(inner) = key.shape.keys() {
                declarations.extend(inner.declarations(&format!("{path}."), since));
            }
        }
        declarations
    }

    pub(super) fn supported(&self) -> impl Iterator<Item = &'static Key> {
        self.all().filter(|key| key.since.is_supported())
    }

    pub(super) fn get(&self, name: &str) -> Option<&'static Key> {
        self.all().find(|key| key.name == name && key.since.is_supported())
    }

    /// The keys of the map or maps under the key `name`.
    pub(super) fn inner(&self, name: &str) -> &'static Keys {
        self.get(name).and_then(|key| key.shape.keys()).expect("the reader opens only declared maps")
    }

    pub(crate) fn names(&self) -> Vec<&'static str> {
        self.supported().map(|key| key.name).collect()
    }
}

/// Whether a key may be left out.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    Optional,
    Required,
    /// Required, but reported by a later check with a more specific message.
    RequiredLater,
}

/// One key. Defaults and bounds are for editors and the manual; the compiler applies them.
pub(super) struct Key {
    pub(super) name: &'static str,
    pub(super) shape: Shape,
    pub(super) presence: Presence,
    pub(super) description: &'static str,
    /// The type's name in the manual, such as `duration`.
    pub(super) title: Option<&'static str>,
    /// The default value, as JSON.
    pub(super) default: Option<&'static str>,
    pub(super) min: Option<i64>,
    pub(super) max: Option<i64>,
    /// False for the entry of a field that no key of its own sets.
    is_key: bool,
    /// The section whose ids the value holds.
    names: Option<&'static str>,
    /// The section whose ids the keys of its map are.
    keyed_by: Option<&'static str>,
    /// The key of its map for which a plain text stands.
    pub(super) shorthand_for: Option<&'static str>,
    since: ClusterVersion,
    /// The enumerated values that are newer than the key.
    values_since: &'static VersionedNames,
}

impl Key {
    pub(super) const fn new(name: &'static str, description: &'static str) -> Key {
        Key {
            name,
            shape: Shape::Any,
            is_key: false,
            names: None,
            keyed_by: None,
            shorthand_for: None,
            presence: Presence::Optional,
            description,
            title: None,
            default: None,
            min: None,
            max: None,
            since: ClusterVersion::V1,
            values_since: &[],
        }
    }

    /// Reports a key that nodes of the previous release would ignore, or a value that they would reject.
    pub(super) fn check_version(&self, node: &Node, diagnostics: &RefCell<DiagnosticSink>) {
        let mut findings = diagnostics.borrow_mut();
        findings.require_version(node.at, self.name, self.since);
        for (value, since) in self.values_since {
            if since.is_supported() && contains_value(node, value) {
                findings.require_version(node.at, &format!("{}: {value}", self.name), *since);
            }
        }
    }

    pub(super) const fn shape(self, shape: Shape) -> Key {
        Key { shape, is_key: true, ..self }
    }

    pub(super) const fn names(self, section: &'static str) -> Key {
        Key { names: Some(section), ..self }
    }

    pub(super) const fn keyed_by(self, section: &'static str) -> Key {
        Key { keyed_by: Some(section), ..self }
    }

    pub(super) const fn shorthand_for(self, key: &'static str) -> Key {
        Key { shorthand_for: Some(key), ..self }
    }

    pub(super) const fn values_since(self, values_since: &'static VersionedNames) -> Key {
        Key { values_since, ..self }
    }

    pub(super) const fn since(self, since: ClusterVersion) -> Key {
        Key { since, ..self }
    }

    pub(super) const fn required(self) -> Key {
        Key { presence: Presence::Required, ..self }
    }

    pub(super) const fn required_later(self) -> Key {
        Key { presence: Presence::RequiredLater, ..self }
    }

    pub(super) const fn title(self, title: &'static str) -> Key {
        Key { title: Some(title), ..self }
    }

    pub(super) const fn default(self, json: &'static str) -> Key {
        Key { default: Some(json), ..self }
    }

    pub(super) const fn min(self, min: i64) -> Key {
        Key { min: Some(min), ..self }
    }

    pub(super) const fn max(self, max: i64) -> Key {
        Key { max: Some(max), ..self }
    }
}

/// A place in a playbook's document, as the table of keys describes it. A list has the place of its items.
#[derive(Clone, Copy)]
pub struct KeyPath {
    shape: Shape,
    /// The section whose ids are written here.
    pub names: Option<&'static str>,
    /// The section whose ids are the keys of the map here.
    pub keyed_by: Option<&'static str>,
}

impl KeyPath {
    /// A whole file.
    pub const ROOT: KeyPath = KeyPath::new(Shape::Object(&super::keys::PLAYBOOK));

    const fn new(shape: Shape) -> KeyPath {
        KeyPath { shape, names: None, keyed_by: None }
    }

    /// The place below a key; `None` if there is no such key.
    pub fn join(self, name: &str) -> Option<KeyPath> {
        match self.shape {
            Shape::List(inner) | Shape::Either(_, inner) => KeyPath::new(*inner).join(name),
            Shape::Map(inner) => Some(KeyPath::new(*inner)),
            Shape::Any | Shape::OpenObject(_) => Some(KeyPath::new(Shape::Any)),
            Shape::Object(keys) => keys.get(name).map(|key| KeyPath {
                shape: key.shape,
                names: key.names,
                keyed_by: key.keyed_by,
            }),
            _ => None,
        }
    }
}

fn contains_value(node: &Node, value: &str) -> bool {
    match &node.kind {
        NodeKind::Text(text) => is_same_name(text, value),
        NodeKind::List(items) => items.iter().any(|item| contains_value(item, value)),
        NodeKind::Map(entries) => entries.iter().any(|(_, item)| contains_value(item, value)),
        _ => false,
    }
}
