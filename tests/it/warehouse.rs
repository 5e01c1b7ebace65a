//! Parquet feeds and the export of customers, read by DuckDB through the views that we ship.

use crate::durability::{all_facts, decision_body};
use crate::feeds::{feed, playbook};
use crate::harness::binary::command;
use crate::harness::{Client, Home, Node, event, rapport, until};
use crate::scylla::server::workspace;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const COUNTS: [&str; 9] =
    ["decisions", "offered", "sent", "delivered", "opened", "clicked", "accepted", "rejected", "cost"];
const RESULTS: &str = "
outcomes: [{id: step, on: test.step, amount: data.n}]
segments: [{id: young, match: t.age < 30}, {id: adult, match: t.age >= 18}]
experiments:
  - {id: push, salt: p-1, share: 0.6, kpi: step, arms: [{id: a, share: 0.5}, {id: b, share: 0.5, levers: [{group: growth, lever: 2}]}]}
";

/// The tests' playbook with a Parquet feed, costs, segments, an experiment, and days that differ from those of UTC half of the time.
pub fn lake_playbook(dir: &Path, more: &str) -> PathBuf {
    let dir = playbook(dir, &format!("kind: parquet, path: lake, every: 1s, retry_most: 1s{more}"));
    fs::write(dir.join("results.yaml"), RESULTS).unwrap();
    let replace = |file: &str, old: &str, new: &str| {
        let text = fs::read_to_string(dir.join(file)).unwrap();
        assert!(text.contains(old), "{file} has {old}");
        fs::write(dir.join(file), text.replace(old, new)).unwrap();
    };
    replace("tags.yaml", "zone: UTC", "zone: Pacific/Kiritimati");
    replace(
        "rules.yaml",
        r#"kind: webhook, url: "http://127.0.0.1:9/sms""#,
        "kind: file, path: sms.ndjson, cost: 0.25",
    );
    dir
}

/// Runs SQL in `dir`, after these files of `deploy/warehouse`. Returns the rows of its last statement.
fn duckdb(dir: &Path, files: &[&str], sql: &str) -> Vec<Json> {
    let mut duckdb = Command::new("duckdb");
    duckdb.current_dir(dir).args(["-bail", "-json", "-init", "/dev/null"]);
    for file in files {
        duckdb.arg("-f").arg(workspace().join("deploy/warehouse").join(file));
    }
    let output = duckdb.args(["-c", sql]).output().expect("duckdb runs");
    assert!(output.status.success(), "{sql}: {}", String::from_utf8_lossy(&output.stderr));
    let results = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Vec<Json>>();
    results.map(Result::unwrap).last().unwrap_or_default()
}

/// One customer's decisions, receipts, responses and outcomes, which vary with its number.
pub fn simulate_customer(client: &Client, number: i64) {
    let customer = format!("c{number}");
    client.grant(&customer);
    client.tag(&customer, &json!({"age": 16 + number % 5 * 5})).ok();
    let shown = client.decide(&customer, &json!({"channel": "app", "limit": 2})).ok();
    let response = ["accepted", "rejected", "clicked"][number as usize % 3];
    let offer = &shown["items"][0]["offer"];
    client
        .respond(
            &customer,
            &json!({"response": response, "offer": offer, "decision_id": shown["decision_id"]}),
        )
        .ok();
    let sent = client.decide(&customer, &decision_body("r1")).ok();
    if let Some(contact) = sent["items"][0]["contact_id"].as_str() {
        let response = ["sent", "delivered", "seen", "accepted"][number as usize % 4];
        client.respond(&customer, &json!({"response": response, "contact_id": contact})).ok();
    }
    client.send_event(&event("e1", &customer, number));
    client.decide(&format!("stranger{number}"), &decision_body("r1")).ok();
}

/// The Parquet files below `dir/lake`, in the order of their first facts.
pub fn files(dir: &Path) -> Vec<PathBuf> {
    let entries = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> = entries(dir.join("lake")).flat_map(entries).collect();
    files.sort();
    files
}

/// Waits until the feed has written everything, and returns the ids of the facts before that.
pub fn all_written(node: &Node) -> Vec<Json> {
    let ids = all_facts(node.client()).iter().map(|fact| fact["id"].clone()).collect();
    until_caught_up(node);
    ids
}

fn until_caught_up(node: &Node) {
    until("the feed to catch up", || (feed(node)["behind_seconds"] == 0.0).then_some(()));
}

/// Checks that the files in `dir/lake` hold no fact twice and all of these, and that the views count what the node reports.
pub fn assert_views_equal_report(dir: &Path, node: &Node, ids: &[Json]) {
    let written = duckdb(dir, &["facts.sql"], "SELECT id, count(*) AS copies FROM fact_files GROUP BY id");
    assert!(written.iter().all(|row| row["copies"] == 1), "{written:?}");
    assert!(ids.iter().all(|id| written.iter().any(|row| row["id"] == *id)), "a fact is missing");
    assert_kpis(dir, node);
}

fn assert_kpis(dir: &Path, node: &Node) {
    let sums = COUNTS.map(|name| format!("sum({name})::DOUBLE AS {name}")).join(", ");
    let sql = format!(
        "SELECT dimension || ' ' || id || ' ' || name AS name, value
         FROM (UNPIVOT (SELECT dimension, id, {sums} FROM kpis GROUP BY ALL) ON COLUMNS(* EXCLUDE (dimension, id)))
         UNION ALL SELECT concat_ws(' ', dimension, id, outcome, 'events'), sum(events) FROM kpi_outcomes GROUP BY ALL
         UNION ALL SELECT concat_ws(' ', dimension, id, outcome, 'amount'), sum(amount) FROM kpi_outcomes GROUP BY ALL
         UNION ALL SELECT 'withheld ' || reason, sum(decisions) FROM kpi_withheld GROUP BY ALL"
    );
    let rows = duckdb(dir, &["facts.sql"], &sql);
    let counted =
        figures(rows.iter().map(|row| (row["name"].as_str().unwrap().to_owned(), row["value"].clone())));
    for name in COUNTS.iter().chain(&["events", "withheld", "segment young", "arm push/"]) {
        assert!(
            counted.keys().any(|known| known.contains(name)),
            "nothing was counted for {name}: {counted:?}"
        );
    }
    until(&format!("the report to be {counted:?}"), || {
        let reported = reported(node);
        let differing =
            Vec::from_iter(reported.iter().filter(|(name, value)| counted.get(*name) != Some(*value)));
        println!("reported otherwise: {differing:?}");
        (reported == counted).then_some(())
    });
}

/// Every figure of `rapport report kpis` that is not a rate, by all dimensions.
fn reported(node: &Node) -> BTreeMap<String, f64> {
    let mut all = Vec::new();
    for by in ["day", "offer", "channel", "segment", "arm"] {
        let report = rapport(&["report", "kpis", "--by", by, "--json", "--server", node.server()])
            .assert_success()
            .json();
        for item in report["items"].as_array().unwrap() {
            let row = format!("{by} {}", item["id"].as_str().unwrap());
            all.extend(COUNTS.map(|name| (format!("{row} {name}"), item[name].clone())));
            for (id, outcome) in item["outcomes"].as_object().into_iter().flatten() {
                all.extend(
                    ["events", "amount"].map(|name| (format!("{row} {id} {name}"), outcome[name].clone())),
                );
            }
        }
        let withheld = report["withheld"].as_object().unwrap().iter();
        all.extend(withheld.map(|(reason, count)| (format!("withheld {reason}"), count.clone())));
    }
    figures(all.into_iter())
}

fn figures(all: impl Iterator<Item = (String, Json)>) -> BTreeMap<String, f64> {
    all.filter_map(|(name, value)| Some((name, value.as_f64().filter(|value| *value != 0.0)?))).collect()
}

fn home(settings: &[(&'static str, &str)], more: &str) -> Home {
    let home = Home::with(settings);
    let dir = lake_playbook(home.path(), more);
    home.with_playbook(dir)
}

/// Replaces the embedded store's files in `to` by those in `from`.
fn copy_store(from: &Path, to: &Path) {
    for name in ["store.db", "store.db-wal", "store.db-shm"] {
        let _ = fs::remove_file(to.join(name));
        if from.join(name).exists() {
            fs::copy(from.join(name), to.join(name)).unwrap();
        }
    }
}

#[test]
fn the_views_count_what_the_report_counts_though_the_node_is_killed_while_it_writes() {
    tests::needs!("duckdb");
    let home = home(&[], "");
    let saved = tempfile::tempdir().unwrap();
    let dir = &home.path().join("data");
    let lake = home.path().join("data/lake");
    fs::create_dir(dir).unwrap();
    // A file that was begun, and more facts behind it.
    fs::write(&lake, "not a directory").unwrap();
    let node = home.start();
    node.client().grant("ann");
    let failing =
        until("the feed to fail", || Some(feed(&node)).filter(|feed| feed["last_error"].is_string()));
    assert!(
        failing["kind"] == "parquet" && failing["last_error"].as_str().unwrap().starts_with("lake: "),
        "{failing}"
    );
    node.client().grant("bob");
    node.kill();
    copy_store(dir, saved.path());
    fs::remove_file(&lake).unwrap();
    let node = home.start();
    until("both files", || (files(dir).len() >= 2).then_some(()));
    node.kill();
    // As after a kill between the first file's rename and its checkpoint, with half of another file beside it.
    files(dir)[1..].iter().for_each(|file| fs::remove_file(file).unwrap());
    fs::write(lake.join(".n1.tmp"), "PAR1").unwrap();
    copy_store(saved.path(), dir);

    for round in 0..3 {
        let node = home.start();
        (round * 8..round * 8 + 8).for_each(|number| simulate_customer(node.client(), number));
        let count = files(dir).len();
        node.client().grant(&format!("last{round}"));
        until("one more file", || (files(dir).len() > count).then_some(()));
        node.kill();
    }
    let node = home.start();
    let ids = all_written(&node);
    assert_views_equal_report(dir, &node, &ids);
    assert!(!lake.join(".n1.tmp").exists());

    // A replay writes facts again, into other files.
    let count = files(dir).len();
    rapport(&["feed", "replay", "dwh", "--from-start", "--server", node.server()]).assert_success();
    until("the replayed file", || (files(dir).len() > count).then_some(()));
    assert_kpis(dir, &node);
}

#[test]
fn the_warehouse_forgets_an_erased_customer_and_keeps_its_counts() {
    tests::needs!("duckdb");
    let home = home(&[], ", parallel: true, types: [decision, contact, response, outcome]");
    let dir = &home.path().join("data");
    let node = home.start();
    (0..12).for_each(|number| simulate_customer(node.client(), number));
    node.client().tag("c1", &json!({"plan": "prepaid", "used_mb": 1.5, "seen_at": "2026-01-02T03:04:05Z", "city": "Köln, \"Süd\""})).ok();
    fs::create_dir(dir.join("customers")).unwrap();
    for part in ["0", "1"] {
        let out = dir.join(format!("customers/{part}.parquet"));
        let words = ["export", "customers", "--part", part, "--parts", "2", "--out", out.to_str().unwrap()];
        rapport(&[&words[..], &["--server", node.server()]].concat()).assert_success();
    }
    until_caught_up(&node);
    let query = |sql: &str| duckdb(dir, &["facts.sql", "customers.sql"], sql);
    let tags = "SELECT tags.age, tags.plan, tags.used_mb, epoch(tags.seen_at)::INT AS seen, tags.city, tags.ledger FROM customers WHERE customer = 'c1'";
    let expected = json!({"age": 21, "plan": "prepaid", "used_mb": 1.5, "seen": 1_767_323_045, "city": "Köln, \"Süd\"", "ledger": null});
    assert_eq!(query(tags), [expected]);
    assert_eq!(query("SELECT count(*) AS n FROM customers WHERE customer LIKE 'c%'"), [json!({"n": 12})]);
    let traces = |id: &str| {
        query(&format!(
            "SELECT (SELECT count(*) > 0 FROM facts WHERE subject = '{id}') AS facts, (SELECT count(*) FROM consents WHERE customer = '{id}') AS consents"
        ))
    };
    assert_eq!(traces("c2"), [json!({"facts": true, "consents": 2})]);

    node.client().send("DELETE", "/v1/customers/c2", &[], b"").ok();
    until_caught_up(&node);
    assert_eq!(traces("c2"), [json!({"facts": false, "consents": 0})]);
    assert_eq!(traces("c3"), [json!({"facts": true, "consents": 2})]);
    assert_kpis(dir, &node);

    duckdb(dir, &["facts.sql", "customers.sql", "examples.sql", "purge.sql"], "SELECT 1");
    let audience = fs::read_to_string(dir.join("undecided.csv")).unwrap();
    let members: Vec<&str> = audience.lines().collect();
    assert!(
        members[0] == "customer"
            && members.contains(&"c1")
            && !members.contains(&"c0")
            && !members.contains(&"c2"),
        "{audience}"
    );
    fs::remove_dir_all(dir.join("lake")).unwrap();
    fs::rename(dir.join("purged"), dir.join("lake")).unwrap();
    assert_eq!(query("SELECT count(*) AS n FROM fact_files WHERE subject = 'c2'"), [json!({"n": 0})]);
    assert_eq!(traces("c2"), [json!({"facts": false, "consents": 0})]);
    assert_kpis(dir, &node);
}

#[test]
fn export_hides_private_tags_by_role_and_leaves_no_partial_file() {
    let home = Home::new();
    let node = home.start();
    node.client().grant("+491701");
    node.client().tag("+491701", &json!({"age": 30, "city": "Köln, Süd"})).ok();
    assert_eq!(node.terminate().code(), Some(0));
    let token_file = home.path().join("admin-token");
    let home = home.with_settings(&[
        ("RAPPORT_ACCESS", "tokens"),
        ("RAPPORT_ADMIN_TOKEN_FILE", token_file.to_str().unwrap()),
    ]);
    let node = home.start();
    let run = |token: &str, words: &[&str]| {
        let mut command = command();
        let output = command
            .args(words)
            .args(["--server", node.server()])
            .env("RAPPORT_TOKEN", token.trim())
            .current_dir(home.path())
            .output()
            .unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8(output.stdout).unwrap(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    let admin = fs::read_to_string(&token_file).unwrap();
    let token = |role: &str| run(&admin, &["access", "token", "create", "--name", role, "--role", role]).1;

    let reader = token("reader");
    let (_, line, stderr) = run(&reader, &["export", "customers"]);
    let row: Json = serde_json::from_str(&line).unwrap();
    assert_eq!(
        (&row["customer"], &row["tags"], &row["consents"][0]["state"]),
        (&json!("+491701"), &json!({"age": 30}), &json!("granted"))
    );
    assert!(stderr.contains("left out: city"), "{stderr}");

    let only_city = |token: &str| {
        let authorization = format!("Bearer {}", token.trim());
        let path = "/v1/export/customers?tags=unknown,%20city";
        node.client().send("GET", path, &[("authorization", &authorization)], b"").ok()["customers"][0]["tags"].clone()
    };
    assert_eq!([only_city(&admin), only_city(&reader)], [json!({"city": "Köln, Süd"}), json!({})]);

    assert_eq!(run(&admin, &["export", "customers", "--out", "all.csv"]).0, 0);
    let csv = fs::read_to_string(home.path().join("all.csv")).unwrap();
    assert!(
        csv.starts_with("customer,subject_hash,exported_at,aliases,consents,tags.age,tags.city,"),
        "{csv}"
    );
    assert!(csv.contains("\n+491701,") && csv.contains(",30,\"Köln, Süd\","), "{csv}");

    let (code, _, stderr) = run(&token("publisher"), &["export", "customers", "--out", "all.csv"]);
    assert!(code == 1 && stderr.contains("facts"), "{stderr}");
    assert_eq!(fs::read_to_string(home.path().join("all.csv")).unwrap(), csv);
    assert!(!home.path().join("all.csv.part").exists());
    let (code, _, stderr) = run(&admin, &["export", "customers", "--out", "all.xlsx"]);
    assert!(code == 2 && stderr.contains("name a .parquet"), "{stderr}");
}
