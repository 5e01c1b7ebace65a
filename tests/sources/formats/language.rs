//! The playbook's language: keys with their types and defaults, enumerated values, rule functions and text filters.

use super::openapi::{entries, items};
use super::{Inventory, RELEASED, assert_golden};
use playbook::base::version::{ClusterVersion, VersionedNames};
use playbook::placeholder::FILTERS;
use playbook::rules::parse::FUNCTIONS;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// The keywords of JSON Schema that say which values a key accepts.
const CONSTRAINTS: [&str; 5] = ["type", "default", "minimum", "maximum", "required"];

#[test]
fn the_language_changes_only_behind_a_cluster_version() {
    assert_golden("language.txt", &inventory(FUNCTIONS, FILTERS));
}

#[test]
fn only_an_ungated_function_or_filter_is_noticed() {
    let released = inventory(FUNCTIONS, FILTERS);
    for (since, is_noticed) in [(RELEASED, true), (ClusterVersion::TEST, false)] {
        let planted = [("planted", since)];
        assert_eq!(inventory(&[FUNCTIONS, &planted].concat(), FILTERS) != released, is_noticed);
        assert_eq!(inventory(FUNCTIONS, &[FILTERS, &planted].concat()) != released, is_noticed);
    }
}

fn inventory(functions: &VersionedNames, filters: &VersionedNames) -> Inventory {
    let mut lines = Vec::new();
    for (kind, names) in [("function", functions), ("filter", filters)] {
        lines.extend(
            names.iter().filter(|(_, since)| *since <= RELEASED).map(|(name, _)| format!("{kind} {name}")),
        );
    }
    // A test of the compiler keeps this file equal to the declared keys.
    let schema: Json = serde_json::from_str(include_str!("../../../playbooks/schema.json")).unwrap();
    let unreleased = compiler::source::declarations().into_iter().filter(|(_, since)| *since > RELEASED);
    let mut keys = Keys { unreleased: unreleased.map(|(name, _)| name).collect(), lines };
    keys.describe("", &schema);
    keys.lines.into_iter().map(|line| (line, String::new())).collect()
}

struct Keys {
    /// Such as `offers.kind` or `offers.kind = survey`.
    unreleased: BTreeSet<String>,
    lines: Vec<String>,
}

impl Keys {
    /// Describes the value at `path`, and adds a line for each key within it.
    fn describe(&mut self, path: &str, schema: &Json) -> String {
        for (name, value) in entries(&schema["properties"]) {
            let key = format!("{path}.{name}").trim_start_matches('.').to_owned();
            if !self.unreleased.contains(&key) {
                let line = format!("key {key}: {}", self.describe(&key, value));
                self.lines.push(line.trim_end().to_owned());
            }
        }
        let constraint = |keyword| Some(format!("{keyword}={}", schema.get(keyword)?));
        let mut parts = Vec::from_iter(CONSTRAINTS.into_iter().filter_map(constraint));
        let values = items(&schema["enum"]).filter_map(Json::as_str);
        let released = values.filter(|value| !self.unreleased.contains(&format!("{path} = {value}")));
        parts.extend(released.map(|value| format!("| {value}")));
        let nested = items(&schema["anyOf"]).chain([&schema["items"], &schema["additionalProperties"]]);
        parts.extend(
            nested.filter(|part| part.is_object()).map(|part| format!("({})", self.describe(path, part))),
        );
        parts.join(" ").replace('"', "")
    }
}
