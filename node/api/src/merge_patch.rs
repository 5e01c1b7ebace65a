//! JSON merge patches (RFC 7396), by which the TM Forum's resources are changed.

use serde_json::{Map, Value as Json, json};

/// A resource with the changes of a JSON merge patch. Its id and address stay.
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
        Json::Object(inner) => inner.iter().for_each(|(below, value)| merge(&mut target[name], below, value)),
        other => target[name] = other.clone(),
    }
}
