//! JSON merge patches (RFC 7396), for updating TM Forum resources.

use serde_json::{Map, Value as Json, json};

/// Applies a merge patch to a resource. `id` and `href` are never changed.
pub fn merged(mut resource: Json, patch: &Map<String, Json>) -> Json {
    for (name, value) in patch.iter().filter(|(name, _)| !matches!(name.as_str(), "id" | "href")) {
        merge(&mut resource, name, value);
    }
    resource
}

fn merge(target: &mut Json, name: &str, value: &Json) {
    ensure_object(target);
    match value {
        Json::Null => drop(target.as_object_mut().and_then(|attributes| attributes.remove(name))),
        Json::Object(inner) => {
            let attribute = &mut target[name];
            ensure_object(attribute);
            for (child, value) in inner {
                merge(attribute, child, value);
            }
        }
        other => target[name] = other.clone(),
    }
}

fn ensure_object(value: &mut Json) {
    if !value.is_object() {
        *value = json!({});
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_object_replaces_anything_but_an_object() {
        let patch = json!({"a": {}});
        for (resource, expected) in [
            (json!({}), json!({"a": {}})),
            (json!({"a": 1}), json!({"a": {}})),
            (json!({"a": [1]}), json!({"a": {}})),
            (json!({"a": {"b": 1}}), json!({"a": {"b": 1}})),
        ] {
            assert_eq!(merged(resource, patch.as_object().unwrap()), expected);
        }
    }
}
