//! Typed access to the nodes of a scenario file. Every error has a position and a fix.

use compiler::text::{FilePosition, Node, NodeKind};
use node_api::strict;
use node_api::value::to_json;
use playbook::base::nearest::suggest;
use playbook::{Name, Value};
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

/// An error lists at most this many valid names.
const NAMES_LISTED_MAX: usize = 20;

pub struct ParseError {
    pub at: FilePosition,
    pub message: String,
    pub fix: String,
}

pub type Parsed<T> = Result<T, ParseError>;

/// A node, and the key by which errors name it.
#[derive(Clone, Copy)]
pub struct Field<'a> {
    pub key: &'a str,
    pub node: &'a Node,
}

impl<'a> Field<'a> {
    pub fn error(self, message: String, fix: &str) -> ParseError {
        ParseError { at: self.node.at, message, fix: fix.to_owned() }
    }

    pub fn wrong_value(self, fix: &str) -> ParseError {
        let value = match self.node.kind {
            NodeKind::Null | NodeKind::List(_) | NodeKind::Map(_) => self.node.type_description().to_owned(),
            _ => self.json().to_string(),
        };
        self.error(format!("{} is {value}", self.key), fix)
    }

    /// Converts an error of the API, which has its fix after a semicolon.
    pub fn api_error(self, detail: &str) -> ParseError {
        let (message, fix) = detail.split_once("; ").unwrap_or((detail, "correct the entry"));
        self.error(message.to_owned(), fix)
    }

    pub fn entries(self) -> Parsed<Vec<Field<'a>>> {
        match &self.node.kind {
            NodeKind::Map(entries) => Ok(entries.iter().map(|(key, node)| Field { key, node }).collect()),
            NodeKind::Null => Ok(Vec::new()),
            _ => Err(self.wrong_value("write a map: {key: value}")),
        }
    }

    pub fn items(self) -> Parsed<Vec<Field<'a>>> {
        match &self.node.kind {
            NodeKind::List(items) => Ok(items.iter().map(|node| Field { key: self.key, node }).collect()),
            _ => Err(self.wrong_value("write a list: [a, b]")),
        }
    }

    pub fn get(self, key: &str) -> Option<Field<'a>> {
        self.entries().ok()?.into_iter().find(|field| field.key == key)
    }

    pub fn require(self, key: &str) -> Parsed<Field<'a>> {
        self.get(key)
            .ok_or_else(|| self.error(format!("an entry of {} lacks {key}", self.key), &format!("add {key}")))
    }

    /// The items of an optional list.
    pub fn list(self, key: &str) -> Parsed<Vec<Field<'a>>> {
        self.get(key).map_or(Ok(Vec::new()), Field::items)
    }

    pub fn optional_text(self, key: &str) -> Parsed<Option<&'a str>> {
        self.get(key).map(Field::text).transpose()
    }

    /// Rejects all other keys.
    pub fn allow_keys(self, keys: &[&str]) -> Parsed<()> {
        self.entries()?.into_iter().try_for_each(|field| field.check_name(field.key, "key", keys).map(drop))
    }

    /// The field with the first of these keys that the map has.
    pub fn kind(self, kinds: &[&str]) -> Parsed<Field<'a>> {
        self.entries()?;
        kinds.iter().find_map(|kind| self.get(kind)).ok_or_else(|| {
            self.error(
                format!("an entry of {} has no kind", self.key),
                &format!("add one of {}", kinds.join(", ")),
            )
        })
    }

    pub fn text(self) -> Parsed<&'a str> {
        self.node.as_text().ok_or_else(|| self.wrong_value("write text, in quotes"))
    }

    pub fn flag(self) -> Parsed<bool> {
        self.json().as_bool().ok_or_else(|| self.wrong_value("write true or false"))
    }

    pub fn count(self) -> Parsed<usize> {
        match self.node.kind {
            NodeKind::Int(count @ 1..=1_000) => Ok(count as usize),
            _ => Err(self.wrong_value("write a whole number from 1 to 1000")),
        }
    }

    /// The text, which must be one of `names`.
    pub fn name(self, noun: &str, names: &[&str]) -> Parsed<Name> {
        self.check_name(self.text()?, noun, names)
    }

    pub fn optional_name(self, key: &str, names: &[&str]) -> Parsed<Option<Name>> {
        self.get(key).map(|field| field.name(key, names)).transpose()
    }

    pub fn check_name(self, name: &str, noun: &str, names: &[&str]) -> Parsed<Name> {
        if names.contains(&name) {
            return Ok(name.into());
        }
        let otherwise = match names.len() {
            1..=NAMES_LISTED_MAX => format!("use one of {}", names.join(", ")),
            _ => "declare it, or correct the name".to_owned(),
        };
        Err(self.error(format!("unknown {noun} {name}"), &suggest(name, names.iter().copied(), &otherwise)))
    }

    pub fn value(self) -> Value {
        let convert = |node| Field { key: self.key, node }.value();
        match &self.node.kind {
            NodeKind::Null => Value::Null,
            NodeKind::Bool(value) => Value::Bool(*value),
            NodeKind::Int(value) => Value::Int(*value),
            NodeKind::Number(value) => Value::Number(*value),
            NodeKind::Text(value) => Value::Text(value.clone()),
            NodeKind::List(items) => Value::List(items.iter().map(convert).collect()),
            NodeKind::Map(entries) => {
                Value::Map(entries.iter().map(|(key, node)| (key.clone(), convert(node))).collect())
            }
        }
    }

    pub fn json(self) -> Json {
        to_json(&self.value())
    }

    /// The map's entries on one line, except those with these keys.
    pub fn describe(self, omitted: &[&str]) -> String {
        let fields =
            self.entries().unwrap_or_default().into_iter().filter(|field| !omitted.contains(&field.key));
        let describe =
            |field: Field<'_>| format!("{}: {}", field.key, node_api::value::plain_text(&field.json()));
        fields.map(describe).collect::<Vec<_>>().join(", ")
    }

    /// Parses a request of the API: `body`, plus the map's entries except those with these keys.
    pub fn request<T: DeserializeOwned>(self, mut body: Json, omitted: &[&str]) -> Parsed<T> {
        for field in self.entries()?.into_iter().filter(|field| !omitted.contains(&field.key)) {
            body[field.key] = field.json();
        }
        strict::object(body.to_string().as_bytes(), "").map_err(|error| {
            // The position refers to the generated JSON.
            let detail = error.detail.split(" at line ").next().unwrap_or_default();
            self.api_error(&detail.replacen(", expected ", "; use ", 1))
        })
    }
}
