//! The OpenAPI document of all features.

use node::ROUTES;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeSet;

/// Calls `look` with every object in the document.
fn visit_objects<'a>(json: &'a Json, visit: &mut impl FnMut(&'a Map<String, Json>)) {
    match json {
        Json::Object(fields) => {
            visit(fields);
            fields.values().for_each(|value| visit_objects(value, visit));
        }
        Json::Array(items) => items.iter().for_each(|item| visit_objects(item, visit)),
        _ => {}
    }
}

#[test]
fn every_route_is_described_and_every_reference_resolves() {
    let document = ROUTES.description();
    let mut groups = BTreeSet::new();
    let routes: Vec<_> = ROUTES.described().collect();
    for route in &routes {
        let described = &document["paths"][route.path][route.method.as_str().to_ascii_lowercase()];
        assert_eq!(described["operationId"], route.operation);
        groups.insert(described["tags"][0].as_str().unwrap());
    }
    assert_eq!(
        groups,
        document["tags"].as_array().unwrap().iter().map(|tag| tag["name"].as_str().unwrap()).collect(),
        "each group has routes"
    );
    let mut count = 0;
    visit_objects(document, &mut |fields| {
        let Some(Json::String(path)) = fields.get("$ref") else { return };
        let pointer = path.strip_prefix('#').unwrap_or_else(|| panic!("{path} is outside"));
        assert!(document.pointer(pointer).is_some(), "{path} leads nowhere");
        count += 1;
    });
    assert!(count > routes.len());
    let names: BTreeSet<_> = routes.iter().map(|route| route.operation).collect();
    assert_eq!(names.len(), routes.len(), "each operation has its own name");
}

#[test]
fn document_uses_only_keywords_that_generators_support() {
    assert_eq!(ROUTES.description()["openapi"], "3.1.0");
    let is_or_null =
        |ways: &Json, null: Json| ways.as_array().is_some_and(|ways| ways.len() == 2 && ways[1] == null);
    visit_objects(ROUTES.description(), &mut |fields| {
        for key in ["const", "default", "oneOf", "allOf", "nullable", "$defs", "prefixItems"] {
            let is_schema = fields.contains_key("type") || key != "default";
            assert!(!fields.contains_key(key) || !is_schema, "{key} in {fields:?}");
        }
        let ways = fields.get("anyOf");
        assert!(ways.is_none_or(|ways| is_or_null(ways, json!({"type": "null"}))), "{fields:?}");
        let kinds = fields.get("type").filter(|kinds| kinds.is_array());
        assert!(kinds.is_none_or(|kinds| is_or_null(kinds, json!("null"))), "{fields:?}");
        assert!(
            !fields.get("schema").is_some_and(|schema| schema.as_object().is_some_and(Map::is_empty)),
            "{fields:?}"
        );
    });
}

#[test]
fn query_parameters_come_from_the_type_that_reads_them() {
    let check = |path: &str, method: &str, expected: &[(&str, bool)]| {
        let parameters = ROUTES.description()["paths"][path][method]["parameters"].as_array().unwrap();
        let named = parameters
            .iter()
            .map(|parameter| (parameter["name"].as_str().unwrap(), parameter["required"] == true));
        assert_eq!(named.collect::<BTreeSet<_>>(), expected.iter().copied().collect(), "{path}");
    };
    let page = [("cursor", false), ("from", false), ("id", true), ("limit", false), ("to", false)];
    check("/v1/customers/{id}/contacts", "get", &page);
    check("/v1/customers/{id}/overrides", "delete", &[("id", true), ("offer", true)]);
    check("/v1/journeys", "get", &[("cursor", false), ("journey", true), ("limit", false)]);
}

#[test]
fn optional_response_fields_are_not_required() {
    let schemas = &ROUTES.description()["components"]["schemas"];
    let check = |name: &str, field: &str, expected: bool| {
        let required = schemas[name]["required"].as_array().unwrap();
        assert!(schemas[name]["properties"][field].is_object(), "{name}.{field}");
        assert_eq!(required.contains(&json!(field)), expected, "{name}.{field}");
    };
    check("ProblemAnswer", "mistakes", false);
    check("ProblemAnswer", "code", true);
    check("ExplanationAnswer", "grounds", false);
    check("DecisionAnswer", "next_free_at", true);
    check("DecisionQuestion", "limit", false);
    check("DecisionQuestion", "channel", true);
}

#[test]
fn the_group_node_has_no_business_routes() {
    let paths = ROUTES.description()["paths"].as_object().unwrap();
    let is_in_node = |methods: &Json| {
        methods.as_object().unwrap().values().any(|operation| operation["tags"][0] == "node")
    };
    let in_node = paths.iter().filter(|(_, methods)| is_in_node(methods)).map(|(path, _)| path.as_str());

    assert_eq!(
        BTreeSet::from_iter(in_node),
        BTreeSet::from(["/healthz", "/metrics", "/openapi.json", "/readyz"])
    );
}

#[test]
fn the_prefilled_examples_work_with_the_starter_playbook() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) =
        crate::start_with(dir.path(), include_str!("../../../../playbooks/starter/playbook.yaml"));

    let try_out = |operation_id: &str, decision_id: &Json| {
        let route = ROUTES.described().find(|route| route.operation == operation_id).unwrap();
        let operation =
            &ROUTES.description()["paths"][route.path][route.method.as_str().to_ascii_lowercase()];
        let path =
            route.path.replace("{id}", operation["parameters"][0]["example"].as_str().unwrap_or_default());
        let (content_type, body) =
            operation["requestBody"]["content"].as_object().unwrap().iter().next().unwrap();

        let mut example = body["example"].clone();
        if let Some(placeholder) = example.get_mut("decision_id") {
            placeholder.clone_from(decision_id);
        }

        let headers = [("content-type", content_type.as_str())];
        let reply = client.send(route.method.as_str(), &path, &headers, example.to_string().as_bytes());
        assert_eq!(reply.status, 200, "{operation_id}: {}", reply.json());
        reply.json()
    };

    for operation_id in ["putConsents", "patchTags", "lookAhead"] {
        try_out(operation_id, &Json::Null);
    }
    assert_eq!(try_out("postEvents", &Json::Null)["accepted"], 1);
    let decision = try_out("decide", &Json::Null);
    assert_eq!(try_out("postResponse", &decision["decision_id"])["applied"], true, "{decision}");
    node.stop().unwrap();
}
