//! The keys of [`NodeOptions`], found in the struct itself: its fields in their order, its types, its words.
//!
//! Nothing here names a field, so a new option cannot be forgotten in the file, the environment or the
//! sample.

use super::{NodeOptions, file};
use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};
use std::fmt;

/// All keys, in the order of the fields.
pub(super) fn known() -> Vec<String> {
    let written = serde_json::to_string(&NodeOptions::default()).unwrap_or_default();
    serde_json::from_str::<KeysInOrder>(&written).map(|keys| keys.0).unwrap_or_default()
}

/// `options` with one key set; else what is wrong with the key or the value.
pub(super) fn set(options: &NodeOptions, key: &str, value: Value) -> Result<NodeOptions, String> {
    let mut fields = fields_of(options);
    if !fields.contains_key(key) {
        return Err(match nearest(key) {
            Some(near) => format!("unknown key {key}; did you mean {near}?"),
            None => format!("unknown key {key}; valid keys are {}", known().join(", ")),
        });
    }
    fields.insert(key.to_string(), value);
    serde_json::from_value(Value::Object(fields)).map_err(|error| format!("{key}: {error}"))
}

/// As [`set`], from a text that does not say whether it is a word, a number, a flag or a map.
pub(super) fn set_text(options: &NodeOptions, key: &str, text: &str) -> Result<NodeOptions, String> {
    if fields_of(options).get(key).is_some_and(Value::is_object) {
        return set(options, key, file::object(file::read(text).map_err(|error| error.what)?));
    }
    set(options, key, Value::from(text)).or_else(|as_word| match text.parse::<u64>() {
        Ok(number) => set(options, key, Value::from(number)),
        Err(_) => text.parse().map_or(Err(as_word), |flag| set(options, key, Value::Bool(flag))),
    })
}

/// The sample config file: each key with its words above it, at its default, commented out.
pub(super) fn sample() -> String {
    let schema = schemars::schema_for!(NodeOptions);
    let defaults = fields_of(&NodeOptions::default());
    let head = "# Rapport node configuration. Every key is also an environment variable (RAPPORT_NODE_ID), \
        and the most\n# common ones are flags (--node-id). Flags override variables, and variables \
        override this file. Remove\n# the # to change a value.\n";
    known().iter().fold(head.to_string(), |mut text, key| {
        let property = schema.pointer(&format!("/properties/{key}/description"));
        text.push('\n');
        for line in property.and_then(Value::as_str).unwrap_or_default().lines() {
            text.push_str(&format!("# {line}\n"));
        }
        let value = match &defaults[key] {
            Value::String(word) if word.is_empty() => "''".to_string(),
            Value::String(word) => word.clone(),
            Value::Null => "null".to_string(),
            Value::Object(_) => "{}".to_string(),
            other => other.to_string(),
        };
        text + &format!("#{key}: {value}\n")
    })
}

pub(super) fn fields_of(options: &NodeOptions) -> Map<String, Value> {
    match serde_json::to_value(options) {
        Ok(Value::Object(fields)) => fields,
        _ => Map::new(),
    }
}

/// The known key that differs in the fewest letters, if it is at most two.
fn nearest(key: &str) -> Option<String> {
    let by_distance = known().into_iter().map(|near| (distance(key, &near), near)).min()?;
    (by_distance.0 <= 2).then_some(by_distance.1)
}

/// Letters to change, add or take away to get from one word to the other.
fn distance(from: &str, to: &str) -> usize {
    let to: Vec<char> = to.chars().collect();
    let mut row: Vec<usize> = (0..=to.len()).collect();
    for (i, letter) in from.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for j in 0..to.len() {
            let changed = diagonal + usize::from(letter != to[j]);
            diagonal = row[j + 1];
            row[j + 1] = changed.min(diagonal + 1).min(row[j] + 1);
        }
    }
    row[to.len()]
}

/// The keys of a JSON object in the order they are written in.
struct KeysInOrder(Vec<String>);

impl<'de> Deserialize<'de> for KeysInOrder {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct KeysVisitor;
        impl<'de> Visitor<'de> for KeysVisitor {
            type Value = KeysInOrder;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<KeysInOrder, A::Error> {
                let mut keys = Vec::new();
                while let Some((key, IgnoredAny)) = map.next_entry()? {
                    keys.push(key);
                }
                Ok(KeysInOrder(keys))
            }
        }
        deserializer.deserialize_map(KeysVisitor)
    }
}
