//! The JSON Schema of a playbook's files, generated from the keys that the compiler declares.
//!
//! It covers keys and their types. References and consistency between rules are checked only by the compiler.

/// JSON Schema (draft 2020-12) of one file of a playbook.
pub const PLAYBOOK: &str = include_str!("../../../playbooks/schema.json");

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::compile::compile;
    use compiler::text::{DiagnosticSink, Node, NodeKind, read_all};
    use playbook::Dictionary;
    use serde_json::{Map, Value as Json, json};
    use std::collections::BTreeSet;

    fn schema() -> Json {
        serde_json::from_str(PLAYBOOK).expect("the schema is JSON")
    }

    /// Extracts the accepted keys from the parser's diagnostic for an unknown key.
    fn keys_accepted_by_parser(text: &str) -> BTreeSet<String> {
        let files = [("p.yaml".to_owned(), text.to_owned())];
        let diagnostics = compile(&files, &Dictionary::default()).expect_err("an unknown key is an error");
        let unknown_key = diagnostics.iter().find(|diagnostic| diagnostic.message.contains("zzzzzzzzzzzz"));
        let unknown_key = unknown_key.unwrap_or_else(|| panic!("{text}: {diagnostics:?}"));
        let (_, keys) = unknown_key.fix.split_once(" are ").unwrap_or_else(|| panic!("{unknown_key}"));
        keys.split(", ").map(str::to_owned).collect()
    }

    #[test]
    fn schema_and_parser_accept_the_same_keys() {
        let schema = schema();
        let check = |pointer: &str, text: &str| {
            let subschema = schema.pointer(pointer).unwrap_or_else(|| panic!("the schema has no {pointer}"));
            let properties =
                subschema["properties"].as_object().unwrap_or_else(|| panic!("{pointer} has no keys"));
            let schema_keys: BTreeSet<String> = properties.keys().cloned().collect();
            assert_eq!(schema_keys, keys_accepted_by_parser(text), "{pointer}");
            assert_eq!(subschema["additionalProperties"], false, "{pointer}");
        };
        let bad_key = "zzzzzzzzzzzz: 1";
        check("", bad_key);
        let map = |section: &str| format!("{section}: {{{bad_key}}}");
        let list = |section: &str| format!("{section}: [{{{bad_key}}}]");
        let item = |section: &str| format!("/properties/{section}/items");
        for section in [
            "tenant",
            "kpi",
            "explore",
            "learning",
            "languages",
            "lifecycle",
            "preferred_channel",
            "off_limits",
            "best_hour",
            "billing",
        ] {
            check(&format!("/properties/{section}"), &map(section));
        }
        for section in [
            "models",
            "trained_models",
            "tags",
            "aliases",
            "events",
            "sources",
            "offers",
            "context_weights",
            "caps",
            "suppress",
            "quiet_hours",
            "calendar",
            "holdouts",
            "experiments",
            "journeys",
            "fit",
            "partners",
            "price_plans",
            "orders",
            "use_cases",
            "feeds",
            "pauses",
            "fences",
        ] {
            check(&item(section), &list(section));
        }
        check("/properties/channels/additionalProperties", &format!("channels: {{app: {{{bad_key}}}}}"));
        check("/properties/replies/additionalProperties", &format!("replies: {{en: {{{bad_key}}}}}"));
        let check_nested = |section: &str, path: &str, fields: &str| {
            check(
                &format!("{}/properties/{path}", item(section)),
                &format!("{section}: [{{id: a, {fields}}}]"),
            );
        };
        check_nested(
            "tags",
            "translations/additionalProperties",
            &format!("translations: {{de: {{{bad_key}}}}}"),
        );
        check(
            &format!("{}/properties/updates/items", item("events")),
            &format!("events: [{{updates: [{{{bad_key}}}]}}]"),
        );
        for key in ["valid", "rules", "place", "trigger"] {
            check_nested("offers", key, &format!("{key}: {{{bad_key}}}"));
        }
        for key in ["affinity", "hours", "variants"] {
            check_nested("offers", &format!("{key}/items"), &format!("{key}: [{{{bad_key}}}]"));
        }
        for key in ["volume", "price"] {
            check_nested("price_plans", key, &format!("{key}: {{{bad_key}}}"));
        }
        check_nested("sources", "mapping", &format!("mapping: {{{bad_key}}}"));
        check_nested("caps", "window", &format!("window: {{{bad_key}}}"));
        check_nested("experiments", "arms/items", &format!("arms: [{{{bad_key}}}]"));
        check_nested(
            "experiments",
            "arms/items/properties/levers/items",
            &format!("arms: [{{levers: [{{{bad_key}}}]}}]"),
        );
        check_nested("journeys", "entry", &format!("entry: {{{bad_key}}}"));
        check_nested("journeys", "steps/items", &format!("steps: [{{id: s, {bad_key}}}]"));
        for key in ["wait", "message"] {
            check_nested(
                "journeys",
                &format!("steps/items/properties/{key}"),
                &format!("steps: [{{{key}: {{{bad_key}}}}}]"),
            );
        }
        check_nested(
            "journeys",
            "steps/items/properties/on_ignore/anyOf/1",
            &format!("steps: [{{on_ignore: {{{bad_key}}}}}]"),
        );
        check_nested(
            "journeys",
            "steps/items/properties/branch/items",
            &format!("steps: [{{branch: [{{{bad_key}}}]}}]"),
        );
        check(
            "/properties/lifecycle/properties/moves/items",
            &format!("lifecycle: {{moves: [{{{bad_key}}}]}}"),
        );
        check(
            "/properties/languages/properties/words/additionalProperties",
            &format!("languages: {{words: {{de: {{{bad_key}}}}}}}"),
        );
    }

    /// Validates a value against the subset of JSON Schema that the playbook schema uses.
    fn collect_violations(schema: &Json, value: &Json, path: &str, violations: &mut Vec<String>) {
        if let Some(alternatives) = schema["anyOf"].as_array() {
            let is_valid = |alternative: &Json| {
                let mut nested_violations = Vec::new();
                collect_violations(alternative, value, path, &mut nested_violations);
                nested_violations.is_empty()
            };
            if !alternatives.iter().any(is_valid) {
                violations.push(format!("{path} fits none"));
            }
        }
        let has_type = |kind: &str| match kind {
            "object" => value.is_object(),
            "array" => value.is_array(),
            "string" => value.is_string(),
            "boolean" => value.is_boolean(),
            "integer" => value.is_i64() || value.is_u64(),
            "number" => value.is_number(),
            other => panic!("unsupported schema type {other}"),
        };
        let kinds = match &schema["type"] {
            Json::String(kind) => vec![kind.as_str()],
            Json::Array(kinds) => kinds.iter().filter_map(Json::as_str).collect(),
            _ => Vec::new(),
        };
        if !kinds.is_empty() && !kinds.into_iter().any(has_type) {
            violations.push(format!("{path} is {value}, not {}", schema["type"]));
        }
        if schema["enum"].as_array().is_some_and(|allowed| !allowed.contains(value)) {
            violations.push(format!("{path} is {value}, not one of {}", schema["enum"]));
        }
        for (index, item) in value.as_array().into_iter().flatten().enumerate() {
            collect_violations(&schema["items"], item, &format!("{path}[{index}]"), violations);
        }
        let Some(fields) = value.as_object() else { return };
        for key in schema["required"].as_array().into_iter().flatten().filter_map(Json::as_str) {
            if !fields.contains_key(key) {
                violations.push(format!("{path} lacks {key}"));
            }
        }
        for (key, field) in fields {
            match (&schema["properties"][key], &schema["additionalProperties"]) {
                (Json::Null, Json::Bool(false)) => {
                    violations.push(format!("{path} has an unknown key {key}"));
                }
                (Json::Null, additional_schema) => {
                    collect_violations(additional_schema, field, &format!("{path}.{key}"), violations);
                }
                (field_schema, _) => {
                    collect_violations(field_schema, field, &format!("{path}.{key}"), violations);
                }
            }
        }
    }

    fn as_json(node: &Node) -> Json {
        match &node.kind {
            NodeKind::Null => Json::Null,
            NodeKind::Bool(value) => json!(value),
            NodeKind::Int(value) => json!(value),
            NodeKind::Number(value) => json!(value),
            NodeKind::Text(value) => json!(value),
            NodeKind::List(items) => Json::Array(items.iter().map(as_json).collect()),
            NodeKind::Map(entries) => {
                let entries = entries.iter().map(|(key, node)| (key.to_string(), as_json(node)));
                Json::Object(entries.collect::<Map<String, Json>>())
            }
        }
    }

    fn schema_violations(name: &str, text: &str) -> Vec<String> {
        let mut diagnostics = DiagnosticSink::default();
        let nodes = read_all(&[(name.to_owned(), text.to_owned())], &mut diagnostics);
        let mut violations = Vec::new();
        collect_violations(&schema(), &as_json(nodes.first().expect("readable")), name, &mut violations);
        violations
    }

    #[test]
    fn sample_playbook_conforms_to_the_schema() {
        let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/../../playbooks/telco");
        let mut files = 0;
        for entry in std::fs::read_dir(dir).expect("the sample playbook") {
            let path = entry.expect("an entry").path();
            if path.extension().is_some_and(|extension| extension == "yaml") {
                let text = std::fs::read_to_string(&path).expect("a file");
                assert_eq!(schema_violations(&path.display().to_string(), &text), Vec::<String>::new());
                files += 1;
            }
        }
        assert!(files > 5, "{files} files");
    }

    #[test]
    fn schema_violations_are_detected() {
        let check =
            |text: &str, expected: &str| assert_eq!(schema_violations("p", text), [expected], "{text}");
        check("offers: [{id: a, rulez: 1}]", "p.offers[0] has an unknown key rulez");
        check("offers: [{title: a}]", "p.offers[0] lacks id");
        check("offers: [{id: a, price: cheap}]", "p.offers[0].price is \"cheap\", not \"number\"");
        check(
            "tags: [{id: a, type: integer}]",
            "p.tags[0].type is \"integer\", not one of [\"int\",\"number\",\"bool\",\"enum\",\"string\",\"time\"]",
        );
        check(
            "journeys: [{id: j, entry: {}, steps: [{id: s, on_accept: 3}]}]",
            "p.journeys[0].steps[0].on_accept fits none",
        );
    }
}
