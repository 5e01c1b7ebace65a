//! The change log's queries for harmed customers list all of them, under their own ids.

use crate::durability::all_facts;
use crate::harness::manual::shell;
use crate::harness::{Client, Home, event};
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

/// The paragraphs of the change log that are commands beginning with these words.
fn commands(beginning: &str) -> Vec<String> {
    let text = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let indented = text.split("\n\n").filter(|paragraph| paragraph.starts_with("    "));
    indented.map(str::trim).filter(|command| command.starts_with(beginning)).map(str::to_owned).collect()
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

#[test]
fn the_queries_list_every_harmed_customer_under_their_own_id() {
    tests::needs!("duckdb");
    let home = Home::with(&[]);
    let playbook = lake_playbook(home.path(), "");
    let home = home.with_playbook(playbook);
    let node = home.start();
    let id = |number: u32| format!("ABCDEF00-0000-4000-8000-{number:012}");
    let harmed = BTreeSet::from_iter((0..HARMED).map(id));
    harmed.iter().for_each(|customer| harm(node.client(), customer));
    node.client().grant(&id(HARMED));
    node.client().send_event(&event("first", &id(HARMED), 5));
    let register = String::from_iter(harmed.iter().map(|customer| format!("{customer}\n")));
    fs::write(home.path().join("erased.csv"), format!("customer\n{register}")).unwrap();

    all_facts(node.client());
    let run = |command: &str| {
        let output = shell(home.path(), command).env("RAPPORT_SERVER", node.server()).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    for export in commands("rapport export ") {
        run(&export);
    }
    repeat_grants(&home.path().join("consents.ndjson"), &harmed);

    let queries = commands("duckdb ");
    assert_eq!(queries.len(), 4);
    for query in queries {
        let printed = run(&query);
        let listed = printed.lines().skip(1).map(|row| row.split(',').next().unwrap().to_owned());
        assert_eq!(BTreeSet::from_iter(listed), harmed, "{query}");
    }
}
