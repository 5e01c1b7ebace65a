//! Holds answers against `/openapi.json`: what a generated client would read of them.

use node::ROUTES;
use serde_json::Value as Json;

/// Panics when an answer in JSON is not what the description says of its route.
pub fn check_response(method: &str, path: &str, status: u16, kind: &str, body: &[u8]) {
    let is_problem = kind == "application/problem+json";
    // The TM Forum describes its own APIs.
    let is_ours = path != "/openapi.json" && !path.starts_with("/tmf-api/");
    if !is_problem && kind != "application/json" || !is_ours {
        return;
    }
    let body: Json = serde_json::from_slice(body).unwrap_or_else(|error| panic!("{method} {path}: {error}"));
    let problem = &ROUTES.description()["components"]["schemas"]["ProblemAnswer"];
    let path = path.split('?').next().unwrap();
    let routes = ROUTES.iter().filter(|route| route.method.as_str() == method && fits(route.path, path));
    let route = routes.min_by_key(|route| route.path != path);
    let schema = match route {
        Some(route) if !is_problem => {
            let answers = &ROUTES.description()["paths"][route.path][&method.to_lowercase()]["responses"];
            &answers[status.to_string()]["content"]["application/json"]["schema"]
        }
        _ => problem,
    };
    assert!(schema.is_object(), "{method} {path}: {status} is not described");
    let mut faults = Vec::new();
    compare(schema, &body, "", &mut faults);
    assert!(faults.is_empty(), "{method} {path} answers what /openapi.json does not say: {faults:?}");
}

fn fits(pattern: &str, path: &str) -> bool {
    let pattern = pattern.split('/');
    let path = path.split('/');
    pattern.clone().count() == path.clone().count()
        && pattern.zip(path).all(|(expected, found)| expected.starts_with('{') || expected == found)
}

fn compare(schema: &Json, value: &Json, at: &str, faults: &mut Vec<String>) {
    if let Some(reference) = schema["$ref"].as_str() {
        let named = ROUTES.description().pointer(reference.trim_start_matches('#')).expect("a schema");
        return compare(named, value, at, faults);
    }
    let (kind, may_be_null) = match (&schema["type"], &schema["anyOf"]) {
        (Json::Array(kinds), _) => (&kinds[0], kinds[1] == "null"),
        (Json::Null, Json::Array(ways)) if !value.is_null() => return compare(&ways[0], value, at, faults),
        (kind, _) => (kind, kind.is_null()),
    };
    if value.is_null() && may_be_null {
        return;
    }
    let fits = match kind.as_str() {
        None => true,
        Some("string") => value.is_string(),
        Some("integer") => value.is_i64() || value.is_u64(),
        Some("number") => value.is_number(),
        Some("boolean") => value.is_boolean(),
        Some("array") => value.is_array(),
        Some("object") => value.is_object(),
        Some(other) => panic!("a schema names the type {other}"),
    };
    if !fits || schema["enum"].as_array().is_some_and(|words| !words.contains(value)) {
        faults.push(format!("{at} is {value}"));
        return;
    }
    for (place, item) in value.as_array().into_iter().flatten().enumerate() {
        compare(&schema["items"], item, &format!("{at}[{place}]"), faults);
    }
    for name in schema["required"].as_array().into_iter().flatten().filter_map(Json::as_str) {
        if value.get(name).is_none() {
            faults.push(format!("{at} lacks {name}"));
        }
    }
    let Some(known) = schema["properties"].as_object() else {
        let others = &schema["additionalProperties"];
        let named = value.as_object().into_iter().flatten().filter(|_| others.is_object());
        return named.for_each(|(name, inner)| compare(others, inner, &format!("{at}.{name}"), faults));
    };
    for (name, inner) in value.as_object().into_iter().flatten() {
        match known.get(name) {
            Some(schema) => compare(schema, inner, &format!("{at}.{name}"), faults),
            None => faults.push(format!("{at} has {name}")),
        }
    }
}
