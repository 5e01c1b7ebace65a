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
    if !target.is_object() {
        *target = json!({});
    }
    match value {
        Json::Null => drop(target.as_object_mut().and_then(|attributes| attributes.remove(name))),
        Json::Object(inner) => inner.iter().for_each(|(child, value)| merge(&mut target[name], child, value)),
        other => target[name] = other.clone(),
    }
}
