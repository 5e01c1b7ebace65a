//! Dynamically typed values: event data, request contexts and offer content.
//!
//! The data model is JSON's, but wire formats are handled by the node.

use crate::base::value_map::ValueMap;
use serde::{Deserialize, Serialize, Serializer};
use std::sync::Arc;

/// The name of something the playbook declares: a channel, a purpose, an offer, a family.
pub type Name = Arc<str>;

/// A value of any shape.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub enum Value {
    #[default]
    Null,
    Bool(bool),
    Int(i64),
    /// Any other number; always finite.
    Number(f64),
    Text(String),
    List(Vec<Value>),
    Map(ValueMap),
}

/// Tagged in binary formats, so that numbers keep their type; untagged in human-readable ones.
impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        #[serde(rename = "Value")]
        enum Tagged<'a> {
            Null,
            Bool(bool),
            Int(i64),
            Number(f64),
            Text(&'a str),
            List(&'a [Value]),
            Map(&'a ValueMap),
        }
        let plain = serializer.is_human_readable();
        match self {
            Value::Null if plain => serializer.serialize_unit(),
            Value::Bool(value) if plain => value.serialize(serializer),
            Value::Int(value) if plain => value.serialize(serializer),
            Value::Number(value) if plain => value.serialize(serializer),
            Value::Text(value) if plain => value.serialize(serializer),
            Value::List(value) if plain => value.serialize(serializer),
            Value::Map(value) if plain => value.serialize(serializer),
            Value::Null => Tagged::Null.serialize(serializer),
            Value::Bool(value) => Tagged::Bool(*value).serialize(serializer),
            Value::Int(value) => Tagged::Int(*value).serialize(serializer),
            Value::Number(value) => Tagged::Number(*value).serialize(serializer),
            Value::Text(value) => Tagged::Text(value).serialize(serializer),
            Value::List(value) => Tagged::List(value).serialize(serializer),
            Value::Map(value) => Tagged::Map(value).serialize(serializer),
        }
    }
}

impl Value {
    /// Follows a dotted path through maps: `place.lat`.
    #[inline]
    pub fn at(&self, path: &str) -> Option<&Value> {
        let mut value = self;
        let mut rest = path;
        loop {
            let Value::Map(fields) = value else { return None };
            // Paths are short, so a byte loop is faster than `str::find`.
            let Some(dot) = rest.bytes().position(|byte| byte == b'.') else { return fields.get(rest) };
            (value, rest) = (fields.get(&rest[..dot])?, &rest[dot + 1..]);
        }
    }

    pub fn as_text(&self) -> Option<&str> {
        match self {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Whether the value contains only nulls and whitespace.
    #[inline]
    pub fn is_blank(&self) -> bool {
        match self {
            Value::Null => true,
            Value::Bool(_) | Value::Int(_) | Value::Number(_) => false,
            Value::Text(text) => text.trim().is_empty(),
            Value::List(values) => values.iter().all(Value::is_blank),
            Value::Map(map) => map.values().all(Value::is_blank),
        }
    }

    /// Recursively removes blank entries from lists and maps.
    pub fn without_blanks(self) -> Value {
        match self {
            Value::List(values) => {
                let non_blank = values.into_iter().filter(|value| !value.is_blank());
                Value::List(non_blank.map(Value::without_blanks).collect())
            }
            Value::Map(map) => {
                let non_blank = map.into_entries().filter(|(_, value)| !value.is_blank());
                Value::Map(non_blank.map(|(name, value)| (name, value.without_blanks())).collect())
            }
            other => other,
        }
    }

    /// Maps every string through `transform`, which takes the field name and the string. `field` is this value's name.
    pub fn map_strings(&self, field: &str, transform: &mut impl FnMut(&str, &str) -> String) -> Value {
        match self {
            Value::Text(text) => Value::Text(transform(field, text)),
            Value::List(values) => {
                Value::List(values.iter().map(|value| value.map_strings(field, transform)).collect())
            }
            Value::Map(map) => Value::Map(
                map.iter().map(|(name, value)| (name, value.map_strings(name, transform))).collect(),
            ),
            other => other.clone(),
        }
    }

    /// The type's name, for error messages.
    pub fn kind(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Bool(_) => "bool",
            Value::Int(_) => "int",
            Value::Number(_) => "number",
            Value::Text(_) => "string",
            Value::List(_) => "list",
            Value::Map(_) => "object",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_reads_back_with_its_kind() {
        let kinds = [
            Value::Null,
            Value::Bool(true),
            Value::Int(7),
            Value::Number(7.0),
            Value::Text("7".into()),
            Value::List(vec![Value::Int(7), Value::Number(7.0)]),
            Value::Map([("seven".to_owned(), Value::Text("7".into()))].into()),
        ];
        for value in kinds {
            let bytes = rmp_serde::to_vec(&value).expect("serialisable");
            assert_eq!(rmp_serde::from_slice::<Value>(&bytes).expect("readable"), value);
        }
    }
}
