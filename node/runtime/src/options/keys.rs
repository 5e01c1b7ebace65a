//! Derives the keys of [`NodeOptions`], with their order, types and descriptions, from the struct itself.
//!
//! Nothing here names a field, so a new option cannot be forgotten in the file, the environment or the
//! sample.

use super::{NodeOptions, file};
use playbook::base::nearest::nearest;
use serde_json::{Map, Value};

/// All keys, in the order of the fields.
pub(super) fn names() -> Vec<String> {
    let json = serde_json::to_string_pretty(&NodeOptions::default()).unwrap_or_default();
    file::read(&json).unwrap_or_default().into_iter().map(|entry| entry.key).collect()
}

/// Returns `options` with one key set, or an error message if the key or the value is invalid.
pub(super) fn set(options: &NodeOptions, key: &str, value: Value) -> Result<NodeOptions, String> {
    let mut fields = fields_of(options);
    if !fields.contains_key(key) {
        return Err(match nearest(key, fields.keys().map(String::as_str)) {
            Some(suggestion) => format!("unknown key {key}; did you mean {suggestion}?"),
            None => format!("unknown key {key}; valid keys are {}", names().join(", ")),
        });
    }
    fields.insert(key.to_string(), value);
    serde_json::from_value(Value::Object(fields)).map_err(|error| format!("{key}: {error}"))
}

/// Like [`set`], for untyped text that may be a string, a number, a boolean or a map.
pub(super) fn set_text(options: &NodeOptions, key: &str, text: &str) -> Result<NodeOptions, String> {
    if fields_of(options).get(key).is_some_and(Value::is_object) {
        return set(options, key, file::to_object(file::read(text).map_err(|error| error.message)?));
    }
    set(options, key, Value::from(text)).or_else(|string_error| match text.parse::<u64>() {
        Ok(number) => set(options, key, Value::from(number)),
        Err(_) => text.parse().map_or(Err(string_error), |flag| set(options, key, Value::Bool(flag))),
    })
}

pub(super) fn fields_of(options: &NodeOptions) -> Map<String, Value> {
    match serde_json::to_value(options) {
        Ok(Value::Object(fields)) => fields,
        _ => Map::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    /// Set to write the file instead of comparing it.
    const WRITE: &str = "RAPPORT_WRITE_SAMPLE";

    #[test]
    fn documented_sample_matches_the_options() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/rapport.sample.yaml");
        if std::env::var_os(WRITE).is_some() {
            std::fs::write(&path, sample()).unwrap();
        }
        let committed = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(committed == sample(), "docs/rapport.sample.yaml is old; write it anew with {WRITE}=1");
    }

    /// The sample config file: each key below its description, at its default, commented out.
    fn sample() -> String {
        let schema = schemars::schema_for!(NodeOptions);
        let defaults = fields_of(&NodeOptions::default());
        let header = "# Rapport node configuration. Every key is also an environment variable (RAPPORT_NODE_ID), \
        and the most\n# common ones are flags (--node-id). Flags override variables, and variables \
        override this file. Remove\n# the # to change a value.\n";
        names().iter().fold(header.to_string(), |mut text, key| {
            let property = schema.pointer(&format!("/properties/{key}/description"));
            text.push('\n');
            for line in property.and_then(Value::as_str).unwrap_or_default().lines() {
                text.push_str(&format!("# {line}\n"));
            }
            let value = match &defaults[key] {
                Value::String(string) if string.is_empty() => "''".to_string(),
                Value::String(string) => string.clone(),
                Value::Null => "null".to_string(),
                Value::Object(_) => "{}".to_string(),
                other => other.to_string(),
            };
            text + &format!("#{key}: {value}\n")
        })
    }
}
