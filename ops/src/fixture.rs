//! Builds typed API responses for tests, which specify only the fields that they need.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// `fields` as a `T`. Required fields that are missing, at any depth, get an empty value of their type.
pub fn fixture<T: DeserializeOwned + JsonSchema>(mut fields: Value) -> T {
    let root = schemars::schema_for!(T).to_value();
    fill(&mut fields, &root, &root);
    serde_json::from_slice(fields.to_string().as_bytes()).expect("the fields fit the type")
}

fn fill(value: &mut Value, schema: &Value, root: &Value) {
    if let Some(name) = schema["$ref"].as_str() {
        return fill(value, root.pointer(&name[1..]).expect("a definition"), root);
    }
    if let Some(first) = schema["anyOf"].get(0).or(schema["oneOf"].get(0)) {
        return fill(value, first, root);
    }
    if value.is_null() {
        *value = match schema["type"].as_str() {
            Some("string") if schema["format"] == "date-time" => json!("2026-01-01T00:00:00Z"),
            Some("string") => json!(schema["const"].as_str().or(schema["enum"][0].as_str()).unwrap_or("")),
            Some("integer" | "number") => json!(0),
            Some("boolean") => json!(false),
            Some("array") => json!([]),
            Some("object") => json!({}),
            _ => Value::Null,
        };
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| fill(item, &schema["items"], root)),
        Value::Object(fields) => {
            for name in schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str) {
                fill(fields.entry(name).or_insert(Value::Null), &schema["properties"][name], root);
            }
            for (name, field) in fields.iter_mut().filter(|(_, field)| !field.is_null()) {
                fill(field, schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]), root);
            }
        }
        _ => {}
    }
}
