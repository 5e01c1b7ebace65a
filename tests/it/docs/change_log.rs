//! The change log's queries for harmed customers list all of them, under their own ids.

use crate::durability::all_facts;
use crate::harness::manual::shell;
use crate::harness::{Client, Home, event};
use crate::warehouse::lake_playbook;
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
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

fn consent(state: &str, minute: u32) -> Json {
    let at = format!("2026-02-01T{:02}:{:02}:00Z", minute / 60, minute % 60);
    json!({"purpose": "marketing", "channel": "any", "state": state, "basis": "consent", "source": "test", "at": at})
}

/// Leaves the traces that the queries look for: a long history of consents, a late opt-out, and an outcome that counts twice.
fn harm(client: &Client, customer: &str) {
    let path = format!("/v1/customers/{customer}/consents");
    let history = (0..512).map(|minute| consent(["withdrawn", "granted"][minute as usize % 2], 1 + minute));
    client.json("PUT", &path, &Json::from_iter(history)).ok();
    client.json("PUT", &path, &json!([consent("withdrawn", 0)])).ok();

    let time = Timestamp::from_ms(UNIX_EPOCH.elapsed().unwrap().as_millis() as i64);
    for id in ["first", "again"] {
        let mut step = event(id, customer, 5);
        step["time"] = json!(time.to_string());
        client.send_event(&step);
    }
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
    let queries = commands("duckdb ");
    assert_eq!(queries.len(), 4);
    for query in queries {
        let printed = run(&query);
        let listed = printed.lines().skip(1).map(|row| row.split(',').next().unwrap().to_owned());
        assert_eq!(BTreeSet::from_iter(listed), harmed, "{query}");
    }
}
