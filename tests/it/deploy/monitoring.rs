//! Alert rules and the dashboard reference existing metrics and runbook pages. promtool checks that the alerts fire.

use super::{arguments_in_file, deploy, run_tool, text};
use crate::harness::manual::link_resolves;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;

const ALERTS: &str = "monitoring/alerts.yaml";
const DASHBOARD: &str = "monitoring/dashboard.json";

/// Names of metrics, as our crates begin them.
fn metrics(text: &str) -> BTreeSet<String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let ours = words.filter(|word| ["node_", "actors_", "storage_"].iter().any(|of| word.starts_with(of)));
    ours.map(|word| word.trim_end_matches("_bucket").to_owned()).collect()
}

#[test]
fn alerts_and_dashboard_ask_for_metrics_that_exist() {
    let known = metrics(&text("../docs/reference/metrics.md"));
    for file in [ALERTS, "monitoring/alerts.test.yaml", DASHBOARD] {
        let asked = metrics(&text(file));
        assert!(asked.len() > 10, "{file}");
        assert_eq!(asked.difference(&known).collect::<Vec<_>>(), Vec::<&String>::new(), "{file}");
    }
}

#[test]
fn every_alert_has_a_description_and_an_existing_runbook() {
    let count = arguments_in_file(ALERTS, "alert").len();
    for key in ["summary", "description", "severity", "runbook_url"] {
        assert_eq!(arguments_in_file(ALERTS, key).len(), count, "{key}");
    }
    for severity in arguments_in_file(ALERTS, "severity").concat() {
        assert!(["page", "ticket"].contains(&severity.as_str()), "{severity}");
    }
    for page in arguments_in_file(ALERTS, "runbook_url").concat() {
        assert!(link_resolves(&deploy("../README.md"), &page), "{page}");
    }
}

#[test]
fn every_alert_has_a_test() {
    let tests = text("monitoring/alerts.test.yaml") + &text("monitoring/slow-alerts.test.yaml");
    for alert in arguments_in_file(ALERTS, "alert").concat() {
        assert!(tests.contains(&format!("alertname=\"{alert}\"")), "{alert}");
    }
}

#[test]
fn alerts_fire_as_expected_and_dashboard_queries_are_valid() {
    tests::needs!("promtool");
    run_tool("promtool", &["check", "rules", ALERTS]);
    run_tool(
        "promtool",
        &["test", "rules", "monitoring/alerts.test.yaml", "monitoring/slow-alerts.test.yaml"],
    );

    let dashboard: Value = serde_json::from_str(&text(DASHBOARD)).unwrap();
    let panels = dashboard["panels"].as_array().expect("panels");
    let targets = panels.iter().filter_map(|panel| panel["targets"].as_array()).flatten();
    let rules: Vec<Value> = targets
        .enumerate()
        .map(|(ix, target)| {
            let asked = target["expr"].as_str().expect("a question").replace("$__rate_interval", "5m");
            json!({"record": format!("panel:{ix}"), "expr": asked})
        })
        .collect();
    assert!(rules.len() > 20);
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), json!({"groups": [{"name": "dashboard", "rules": rules}]}).to_string()).unwrap();
    run_tool("promtool", &["check", "rules", file.path().to_str().unwrap()]);
}
