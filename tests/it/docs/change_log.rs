//! The change log's queries for harmed customers list all of them and nobody else, under their own ids.

use crate::durability::all_facts;
use crate::harness::manual::shell;
use crate::harness::{Client, Home, Node, event};
use crate::warehouse::lake_playbook;
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;
use tests::root;

/// More than the 40 rows that DuckDB prints in a table.
const HARMED: u32 = 45;
/// What 0.7.0 exported after it had harmed some customers, and the operator's own files. See `make.py` beside it.
const SAMPLE: &str = "tests/data/harm-0.7.0/sample";
/// How every id of the sample ends.
const SAMPLE_SUFFIX: &str = "-0000-4000-8000-000000000000";

#[test]
fn the_queries_for_harm_by_0_7_0_list_exactly_the_harmed_customers() {
    tests::needs!("duckdb");
    let dir = tempfile::tempdir().unwrap();
    multiply_sample(dir.path());
    let customers = fs::read_to_string(dir.path().join("customers.ndjson")).unwrap();

    for (step, query) in (1..).zip(commands("0.8.0", "duckdb ")) {
        let prefix = format!("BAD{step:03}");
        let ids = customers.split('"').filter(|text| text.starts_with(&prefix));
        let harmed = BTreeSet::from_iter(ids.map(str::to_owned));
        assert!(harmed.len() >= HARMED as usize, "the sample has no case for step {step}");
        assert_eq!(listed(dir.path(), &query), harmed, "{query}");
    }
}

#[test]
fn the_exports_for_harm_by_0_7_0_work_on_this_release() {
    tests::needs!("duckdb");
    let home = home();
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    client.decide("ann", &json!({"channel": "app"})).ok();
    export(&home, &node, "0.8.0");

    for file in fs::read_dir(root().join(SAMPLE)).unwrap().map(Result::unwrap) {
        let copy = home.path().join(file.file_name());
        if copy.extension().unwrap() == "csv" {
            fs::copy(file.path(), &copy).unwrap();
        }
        assert!(copy.exists(), "no command exports {}", copy.display());
    }
    for file in ["customers.ndjson", "decisions.ndjson"] {
        assert!(fs::read_to_string(home.path().join(file)).unwrap().contains(r#""ann""#), "{file}");
    }
    // An operator without orders or journeys has empty files, which the queries must read too.
    for query in commands("0.8.0", "duckdb ") {
        assert_eq!(listed(home.path(), &query), BTreeSet::new(), "{query}");
    }
}

#[test]
fn the_queries_for_harm_by_0_6_0_list_exactly_the_harmed_customers() {
    tests::needs!("duckdb");
    let home = home();
    let node = home.start();
    let id = |number: u32| format!("ABCDEF00-0000-4000-8000-{number:012}");
    let harmed = BTreeSet::from_iter((0..HARMED).map(id));
    harmed.iter().for_each(|customer| harm(node.client(), customer));
    node.client().grant(&id(HARMED));
    node.client().send_event(&event("first", &id(HARMED), 5));
    let register = String::from_iter(harmed.iter().map(|customer| format!("{customer}\n")));
    fs::write(home.path().join("erased.csv"), format!("customer\n{register}")).unwrap();

    export(&home, &node, "0.7.0");
    repeat_grants(&home.path().join("consents.ndjson"), &harmed);

    for query in commands("0.7.0", "duckdb ") {
        assert_eq!(listed(home.path(), &query), harmed, "{query}");
    }
}

#[test]
fn the_change_log_has_no_query_that_these_tests_miss() {
    let counts = ["0.8.0", "0.7.0"].map(|release| commands(release, "duckdb ").len());
    assert_eq!(counts, [8, 4]);
    assert_eq!(change_log().matches("duckdb ").count(), counts.iter().sum::<usize>());
}

fn change_log() -> String {
    fs::read_to_string(root().join("CHANGELOG.md")).unwrap()
}

/// The paragraphs of a release's section that are commands beginning with these words.
fn commands(release: &str, beginning: &str) -> Vec<String> {
    let text = change_log();
    let section = text.split("\n## ").find(|section| section.starts_with(release)).unwrap();
    let indented = section.split("\n\n").filter(|paragraph| paragraph.starts_with("    "));
    indented.map(str::trim).filter(|command| command.starts_with(beginning)).map(str::to_owned).collect()
}

fn home() -> Home {
    let home = Home::with(&[]);
    let playbook = lake_playbook(home.path(), "");
    home.with_playbook(playbook)
}

/// Runs a release's export commands, once the node serves all its facts.
fn export(home: &Home, node: &Node, release: &str) {
    all_facts(node.client());
    for command in commands(release, "rapport export ") {
        let output = shell(home.path(), &command).env("RAPPORT_SERVER", node.server()).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
    }
}

/// The first column of a query's result.
fn listed(dir: &Path, query: &str) -> BTreeSet<String> {
    let output = shell(dir, query).output().unwrap();
    assert!(output.status.success(), "{query}: {output:?}");
    let printed = String::from_utf8(output.stdout).unwrap();
    printed.lines().skip(1).map(|row| row.split(',').next().unwrap().to_owned()).collect()
}

/// Copies the sample to `dir`, with each line about a customer repeated under [`HARMED`] ids.
fn multiply_sample(dir: &Path) {
    for file in fs::read_dir(root().join(SAMPLE)).unwrap().map(Result::unwrap) {
        let mut lines = Vec::new();
        for line in fs::read_to_string(file.path()).unwrap().lines() {
            let copies = if line.contains(SAMPLE_SUFFIX) { HARMED } else { 1 };
            let renamed = |number| line.replace(SAMPLE_SUFFIX, &format!("-0000-4000-8000-{number:012}"));
            lines.extend((0..copies).map(renamed));
        }
        fs::write(dir.join(file.file_name()), lines.join("\n")).unwrap();
    }
}

fn consent(state: &str, at: &str) -> Json {
    json!([{"purpose": "marketing", "channel": "any", "state": state, "basis": "consent", "source": "test", "at": at}])
}

/// Leaves the traces that the queries look for: a late opt-out, and an outcome that counts twice.
fn harm(client: &Client, customer: &str) {
    let path = format!("/v1/customers/{customer}/consents");
    client.json("PUT", &path, &consent("granted", "2026-02-02T00:00:00Z")).ok();
    client.json("PUT", &path, &consent("withdrawn", "2026-02-01T00:00:00Z")).ok();

    let time = Timestamp::from_ms(UNIX_EPOCH.elapsed().unwrap().as_millis() as i64);
    for id in ["first", "again"] {
        let mut step = event(id, customer, 5);
        step["time"] = json!(time.to_string());
        client.send_event(&step);
    }
}

/// Adds the facts that 0.6.0 wrote for a nightly import of the same grant, until the history was full.
fn repeat_grants(export: &Path, customers: &BTreeSet<String>) {
    let facts = fs::read_to_string(export).unwrap();
    let is_their_grant = |line: &&str| {
        let fact: Json = serde_json::from_str(line).unwrap();
        fact["data"]["state"] == "granted" && customers.contains(fact["subject"].as_str().unwrap())
    };
    let night = String::from_iter(facts.lines().filter(is_their_grant).map(|line| format!("{line}\n")));
    fs::write(export, facts + &night.repeat(510)).unwrap();
}
