//! Generates `playbooks/schema.json` from the declared keys, and checks that the reader reads all of them.

use super::keys::PLAYBOOK;
use super::shape::{Key, Keys, Presence, Shape};
use crate::text::{DiagnosticSink, FilePosition, Node, NodeKind};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use std::cell::RefCell;

/// Set to write the file instead of comparing it.
const WRITE_VARIABLE: &str = "RAPPORT_WRITE_SCHEMA";

#[test]
fn schema_file_matches_the_declared_keys() {
    let mut schema = vec![
        entry("$schema", json!("https://json-schema.org/draft/2020-12/schema")),
        entry("$comment", json!("Generated from actors/compiler/src/source/keys.rs. Do not edit.")),
        entry("title", json!("Rapport playbook")),
    ];
    schema.extend(schema_of(Shape::Object(&PLAYBOOK)));
    let generated = serde_json::to_string_pretty(&Json::Object(schema)).unwrap() + "\n";
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../playbooks/schema.json");
    if std::env::var_os(WRITE_VARIABLE).is_some() {
        std::fs::write(path, &generated).unwrap();
    }
    let is_current = std::fs::read_to_string(path).unwrap() == generated;
    assert!(
        is_current,
        "playbooks/schema.json is stale; run `{WRITE_VARIABLE}=1 cargo test -p compiler schema`"
    );
}

/// The reader asserts that it reads each declared key with its declared shape. The generated file exercises every map.
#[test]
fn a_file_with_every_declared_key_is_read_without_a_diagnostic() {
    for use_first_alternative in [true, false] {
        let mut diagnostics = DiagnosticSink::default();
        diagnostics.add_file("all.yaml");
        let diagnostics = RefCell::new(diagnostics);
        let source = super::read(&[example(Shape::Object(&PLAYBOOK), use_first_alternative)], &diagnostics);
        assert_eq!(diagnostics.into_inner().reported, []);
        assert_eq!((source.offers.len(), source.journeys[0].path.len()), (1, 1));
    }
}

/// JSON whose objects keep their order: the manual lists keys as the schema does.
enum Json {
    Plain(Value),
    List(Vec<Json>),
    Object(Entries),
}

type Entries = Vec<(&'static str, Json)>;

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Json::Plain(value) => value.serialize(serializer),
            Json::List(items) => items.serialize(serializer),
            Json::Object(entries) => {
                serializer.collect_map(entries.iter().map(|(name, value)| (name, value)))
            }
        }
    }
}

fn entry(name: &'static str, value: Value) -> (&'static str, Json) {
    (name, Json::Plain(value))
}

fn description(comment: &str) -> Option<(&'static str, Json)> {
    // The version is for the test of formats.
    let comment = comment.split("Since `ClusterVersion").next()?.trim();
    (!comment.is_empty()).then(|| entry("description", json!(comment)))
}

fn schema_of(shape: Shape) -> Entries {
    let kind = |name: &str| entry("type", json!(name));
    let inner = |shape: &Shape| Json::Object(schema_of(*shape));
    match shape {
        Shape::Text => vec![kind("string")],
        Shape::OneOf(variants) => vec![kind("string"), entry("enum", json!(variants))],
        Shape::Expression => vec![entry("type", json!(["string", "number", "boolean"]))],
        Shape::Number => vec![kind("number")],
        Shape::Int => vec![kind("integer")],
        Shape::Flag => vec![kind("boolean")],
        Shape::Range => vec![
            kind("array"),
            ("items", inner(&Shape::Number)),
            entry("minItems", json!(2)),
            entry("maxItems", json!(2)),
        ],
        Shape::Any => Vec::new(),
        Shape::List(item) => vec![kind("array"), ("items", inner(item))],
        Shape::Map(value) => vec![kind("object"), ("additionalProperties", inner(value))],
        Shape::Object(keys) => schema_of_object(keys, json!(false)),
        Shape::OpenObject(keys) => schema_of_object(keys, json!({})),
        Shape::Either(first, second) => vec![("anyOf", Json::List(vec![inner(first), inner(second)]))],
    }
}

fn schema_of_object(keys: &Keys, additional_properties: Value) -> Entries {
    let properties = keys.supported().map(|key| (key.name, Json::Object(schema_of_key(key))));
    let required = keys.supported().filter(|key| key.presence != Presence::Optional);
    let required: Vec<&str> = required.map(|key| key.name).collect();
    let mut schema = Entries::from_iter(description(keys.description));
    schema.push(entry("type", json!("object")));
    schema.push(("properties", Json::Object(properties.collect())));
    schema.push(entry("additionalProperties", additional_properties));
    schema.extend((!required.is_empty()).then(|| entry("required", json!(required))));
    schema
}

fn schema_of_key(key: &Key) -> Entries {
    let mut schema = Entries::from_iter(key.title.map(|title| entry("title", json!(title))));
    schema.extend(description(key.description));
    schema.extend(schema_of(key.shape));
    schema.extend(key.default.map(|default| entry("default", serde_json::from_str(default).unwrap())));
    schema.extend(key.min.map(|min| entry("minimum", json!(min))));
    schema.extend(key.max.map(|max| entry("maximum", json!(max))));
    schema
}

/// Builds an example value with every declared key, choosing the first or the second alternative of each `Either`.
fn example(shape: Shape, use_first_alternative: bool) -> Node {
    let example_of = |shape: &Shape| example(*shape, use_first_alternative);
    let entries = |keys: &Keys| {
        keys.supported().map(|key| (key.name.to_owned(), example_of(&key.shape))).collect::<Vec<_>>()
    };
    let kind = match shape {
        Shape::Text | Shape::Any => NodeKind::Text("a".to_owned()),
        Shape::OneOf(variants) => NodeKind::Text(variants[0].to_owned()),
        Shape::Expression | Shape::Flag => NodeKind::Bool(true),
        Shape::Number => NodeKind::Number(0.5),
        Shape::Int => NodeKind::Int(3),
        Shape::Range => NodeKind::List(vec![example_of(&Shape::Number), example_of(&Shape::Int)]),
        Shape::List(item) => NodeKind::List(vec![example_of(item)]),
        Shape::Map(value) => NodeKind::Map(vec![("a".to_owned(), example_of(value))]),
        Shape::Object(keys) => NodeKind::Map(entries(keys)),
        Shape::OpenObject(keys) => {
            NodeKind::Map([entries(keys), vec![("a".to_owned(), example_of(&Shape::Any))]].concat())
        }
        Shape::Either(first, second) => {
            return example_of(if use_first_alternative { first } else { second });
        }
    };
    Node { at: FilePosition::START, kind }
}
