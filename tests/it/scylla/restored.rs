//! `rapport store check --data` and `rapport store recover`, on a keyspace that is damaged as a restore damages it.

use super::server::Cql;
use super::{home, keyspace};
use crate::harness::{Client, CommandOutput, playbook_dir, rapport, until};
use serde_json::{Value as Json, json};
use std::fs;

#[test]
fn damage_is_reported_and_then_repaired() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let store = |words: &[&str]| store_command(&server, &keyspace, words);
    let home = home(&server, &keyspace).with_settings(&[("RAPPORT_SHARD_COUNT", "4")]);
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    let base = decide(client, "ann");
    let delta = decide(client, "ann");
    publish(client, &playbook_with_tag("lost"));
    client.tag("bob", &json!({"age": 30, "lost": 7})).ok();
    client.send_event(&journey_event("cy"));
    client.tag("dee", &json!({"city": "x".repeat(250)})).ok();
    (2..=4).for_each(|age| drop(client.tag("dee", &json!({"age": age})).ok()));
    assert!(store(&["recover", "--yes"]).stderr.contains("is running"));
    assert!(node.terminate().success());
    assert_eq!(store(&["check", "--data"]).assert_success().json()["data"]["customers"], 4);

    let cql = Cql::connect(&server);
    cql.use_keyspace(&keyspace);
    let text = |query: &str| cql.rows(query)[0].columns[0].clone().unwrap().into_string().unwrap();
    let playbook = text("SELECT playbook_id FROM activations WHERE one = 'all' AND number = 2");
    for body in [&playbook, &text("SELECT body_id FROM dictionary")] {
        cql.run(&format!("DELETE FROM bodies WHERE id = '{body}' AND piece = 0"));
    }
    let row = format!("id = 'ann' AND kind = 2 AND key = '{base}'");
    let end_of_epoch = (2_i64 << 30) - 1;
    let at = cql.number(&format!("SELECT at FROM decisions WHERE {row} ALLOW FILTERING"));
    cql.run(&format!("DELETE FROM decisions WHERE {row} AND at = {at}"));
    // Service timers, and bulk timers.
    for shards in ["0, 1, 2, 3", "65536, 65537, 65538, 65539"] {
        cql.run(&format!("DELETE FROM due_hours USING TIMESTAMP {end_of_epoch} WHERE shard IN ({shards})"));
    }
    cql.run(&format!("DELETE c3 FROM customers USING TIMESTAMP {end_of_epoch} WHERE id = 'dee'"));
    cql.run("UPDATE customers SET state = 0x00 WHERE id = 'eve'");
    cql.run("UPDATE ownership SET epoch = 0 WHERE one = 'all' IF EXISTS");
    cql.run(
        r#"UPDATE records SET value = '{"round":900}' WHERE part = 'counts-plan' AND key = 'counts-plan'"#,
    );
    cql.run("UPDATE records SET value = 'lost' WHERE part = 'outcome-table' AND key = 'outcome-table'");

    assert_eq!(store(&["recover"]).assert_success().json()["applied"], false);
    let checked = store(&["check", "--data"]);
    let found = &checked.json()["data"];
    let expected = json!({
        "customers": 4, "unreadable": 1, "unreadable_ids": ["eve"], "missing_changes": 1, "broken_chains": 1,
        "missing_timers": 1, "unknown_tags": 1, "epochs_too_high": 4, "highest_epoch": 1,
        "missing_playbooks": [playbook], "newest_write": found["newest_write"].as_str().unwrap(),
    });
    assert_eq!((checked.exit_code, found), (1, &expected));
    assert_eq!(store(&["recover", "--yes"]).assert_success().json()["data"], expected);
    cql.run("DELETE FROM customers WHERE id = 'eve'");
    store(&["check", "--data"]).assert_success();

    // As if a second recovery had been killed.
    cql.run("UPDATE ownership SET holder = 'rapport store recover' WHERE one = 'all' IF EXISTS");
    assert!(home.start_expecting_exit().1.contains("recovery has not finished"));
    store(&["recover", "--yes", "--skip-customers"]).assert_success();

    let node = home.start();
    let client = node.client();
    assert_eq!(client.get("/v1/holds").ok()["holds"][0]["by"], "recovery");
    assert_eq!(explain(client, "ann", &delta)["code"], "decision_unavailable");
    assert_eq!(explain(client, "ann", &decide(client, "ann"))["replay_matches"], true);
    assert_eq!(client.decisions("ann").len(), 1);
    assert_eq!(client.value("dee", "age"), 2);
    publish(client, &playbook_with_tag("other"));
    assert_eq!((client.value("bob", "age"), client.value("bob", "other")), (json!(30), Json::Null));
    until("reports to count on", || (counted_decisions(client) == 3).then_some(()));
}

pub fn store_command(server: &str, keyspace: &str, args: &[&str]) -> CommandOutput {
    rapport(&[&["store"], args, &["--scylla", server, "--keyspace", keyspace, "--json"]].concat())
}

/// The playbook of the tests with another tag, and a journey that waits for a day.
pub fn playbook_with_tag(tag: &str) -> String {
    let files =
        fs::read_dir(playbook_dir()).unwrap().map(|file| fs::read_to_string(file.unwrap().path()).unwrap());
    files.collect::<String>().replace("\ntags:\n", &format!("\ntags:\n  - {{id: {tag}, type: int}}\n"))
        + "journeys: [{id: rest, entry: {on: test.usage}, steps: [{id: day, wait: {for: 1d}, then: end}]}]\n"
}

/// Enters that journey, and so sets a timer.
pub fn journey_event(customer: &str) -> Json {
    json!({"specversion": "1.0", "id": "usage", "source": "/test", "type": "test.usage", "subject": customer, "data": {"mb": 1}})
}

pub fn publish(client: &Client, playbook: &str) {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("all.yaml"), playbook).unwrap();
    rapport(&[
        "playbook",
        "apply",
        dir.path().to_str().unwrap(),
        "--no-preflight",
        "--server",
        client.server(),
    ])
    .assert_success();
}

/// Returns the decision's id.
pub fn decide(client: &Client, customer: &str) -> String {
    client.decide(customer, &json!({"channel": "app"})).ok()["decision_id"].as_str().unwrap().to_owned()
}

pub fn explain(client: &Client, customer: &str, decision_id: &str) -> Json {
    client.get(&format!("/v1/customers/{customer}/decisions/{decision_id}")).json()
}

pub fn counted_decisions(client: &Client) -> u64 {
    client.get("/v1/kpis").ok()["total"]["decisions"].as_u64().unwrap()
}
