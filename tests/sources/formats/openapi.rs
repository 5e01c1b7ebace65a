//! Generated clients name their classes after OpenAPI schemas, so a released name keeps its type. Additions are allowed.
//!
//! This also pins the ids of operations, which audit entries store.

use super::read_golden;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// The members of each schema and operation, such as `.items[]:ItemAnswer`.
type Members = BTreeMap<String, BTreeSet<String>>;

#[test]
fn schemas_keep_their_names_and_types() {
    let current = members(node::ROUTES.description());
    let lines = current
        .iter()
        .map(|(name, members)| members.iter().fold(name.clone(), |line, member| line + " " + member));
    let golden = read_golden("openapi.txt", lines);
    let released = golden.iter().filter_map(|line| {
        let mut words = line.split(' ').map(str::to_owned);
        Some((words.next()?, words.collect()))
    });
    let errors = incompatibilities(&released.collect(), &current);
    assert!(errors.is_empty(), "{}\nName a schema with #[schemars(rename = \"…\")].", errors.join("\n"));
}

#[test]
fn a_renamed_replaced_or_colliding_schema_is_noticed() {
    let size = json!({"properties": {"size": {"type": "integer"}}});
    let rule = json!({"properties": {"rule": {"type": "string"}}});
    let both = json!({"properties": {"size": {"type": "integer"}, "rule": {"type": "string"}}});
    let describe = |schemas: Json| members(&json!({"components": {"schemas": schemas}}));
    let released = describe(json!({"Audience": size}));
    for (schemas, expected) in [
        (json!({"Audience": both, "Rule": rule}), ""),
        (json!({"Segment": size}), "Audience is missing"),
        (json!({"Audience": rule}), "Audience lacks .size:integer"),
        (
            json!({"Audience": size, "Audience2": rule}),
            "Audience2 is numbered, because two types have the same name",
        ),
    ] {
        assert_eq!(incompatibilities(&released, &describe(schemas)).concat(), expected);
    }
}

fn incompatibilities(released: &Members, current: &Members) -> Vec<String> {
    let mut errors = Vec::new();
    for (name, expected) in released {
        match current.get(name) {
            Some(actual) => {
                errors.extend(expected.difference(actual).map(|member| format!("{name} lacks {member}")));
            }
            None => errors.push(format!("{name} is missing")),
        }
    }
    let added = current.keys().filter(|name| !released.contains_key(*name));
    for name in added.filter(|name| name.ends_with(|ch: char| ch.is_ascii_digit())) {
        errors.push(format!("{name} is numbered, because two types have the same name"));
    }
    errors
}

fn members(document: &Json) -> Members {
    let mut all = Members::new();
    for (name, schema) in entries(&document["components"]["schemas"]) {
        add_members(all.entry(name.clone()).or_default(), "", schema);
    }
    for (path, methods) in entries(&document["paths"]).chain(entries(&document["webhooks"])) {
        for (method, operation) in entries(methods) {
            let members = all.entry(format!("{}()", operation["operationId"].as_str().unwrap())).or_default();
            members.insert(format!("{method}:{path}"));
            for parameter in items(&operation["parameters"]).filter(|parameter| parameter["in"] == "query") {
                add_members(
                    members,
                    &format!("?{}", parameter["name"].as_str().unwrap()),
                    &parameter["schema"],
                );
            }
            for (place, body) in
                [("request", &operation["requestBody"]), ("response", &operation["responses"]["200"])]
            {
                for (_, content) in entries(&body["content"]).chain(entries(&body["x-also"])) {
                    add_members(members, place, &content["schema"]);
                }
            }
        }
    }
    all
}

fn add_members(members: &mut BTreeSet<String>, path: &str, schema: &Json) {
    if schema.as_object().is_some_and(|keywords| keywords.keys().all(|keyword| keyword == "description")) {
        members.insert(format!("{path}:any"));
    }
    for (keyword, value) in entries(schema) {
        match keyword.as_str() {
            "$ref" | "type" => {
                let names = items(value).chain([value]).filter_map(|name| name.as_str()?.rsplit('/').next());
                let names = names.filter(|name| !["null", "array", "object"].contains(name));
                members.extend(names.map(|name| format!("{path}:{name}")));
            }
            "enum" => {
                members.extend(items(value).filter_map(Json::as_str).map(|value| format!("{path}={value}")));
            }
            "properties" => entries(value)
                .for_each(|(name, field)| add_members(members, &format!("{path}.{name}"), field)),
            "items" | "x-line" => add_members(members, &format!("{path}[]"), value),
            "additionalProperties" if *value == true => {
                add_members(members, &format!("{path}.*"), &json!({}));
            }
            "additionalProperties" => add_members(members, &format!("{path}.*"), value),
            "anyOf" | "oneOf" | "allOf" | "prefixItems" => {
                items(value).for_each(|part| add_members(members, path, part));
            }
            _ => {}
        }
    }
}

pub fn entries(object: &Json) -> impl Iterator<Item = (&String, &Json)> {
    object.as_object().into_iter().flatten()
}

pub fn items(array: &Json) -> impl Iterator<Item = &Json> {
    array.as_array().into_iter().flatten()
}
