//! The stored state of tasks and of the alias scan, across nodes and restarts.

use super::{Json, PLAYBOOK, RawClient, json, start_with, start_with_playbook};
use crate::fixture::{self, Setup};
use std::time::Duration;
use tests::harness::wait_until;

const PREFLIGHT: &str = "/v1/playbooks/preflight";

fn add_customer(client: &RawClient, id: &str) {
    let path = format!("/v1/customers/{id}/tags");
    let tags = json!({"source": "crm", "set": {"age": 31}});
    wait_until("the customer is stored", || client.json("PATCH", &path, &tags).status == 200);
}

/// Returns its path.
fn start_what_if(client: &RawClient) -> String {
    add_customer(client, "ann");
    let item = json!({"purpose": "service", "value": {"clv": "1"}, "channels": ["desk"]});
    let edit = json!({"section": "offers", "id": "data-xl", "action": "replace", "item": item});
    let started = client.json("POST", "/v1/what-ifs", &json!({"edits": [edit]})).json();
    assert_eq!(started["state"], "running", "{started}");
    format!("/v1/what-ifs/{}", started["what_if"].as_str().unwrap())
}

/// Returns the HTTP status. At one customer per second, the preflight pauses for a minute after its first page.
fn start_preflight(client: &RawClient, per_second: u32) -> u16 {
    let files = json!([{"name": "all.yaml", "text": PLAYBOOK}]);
    client.json("POST", PREFLIGHT, &json!({"files": files, "customers_per_second": per_second})).status
}

fn results(client: &RawClient, path: &str) -> Json {
    wait_until("the task is done", || client.get(path).json()["state"] == "done");
    client.get(path).json()
}

#[test]
fn another_node_reads_a_what_if_until_it_expires() {
    let Setup { cluster, clients, site } = fixture::start(2);
    let path = start_what_if(&clients[0]);
    assert_eq!(results(&clients[1], &path)["sample"]["customers"], 1);
    site.clock.advance(Duration::from_secs(8 * 86_400));
    assert_eq!(clients[1].get(&path).status, 404);
    cluster.stop().unwrap();
}

#[test]
fn a_what_if_names_the_changes_that_it_cannot_evaluate() {
    let Setup { cluster, clients, site: _site } = fixture::start(1);
    let offer = json!({"purpose": "service", "value": {"clv": "1"}, "channels": ["desk"], "cost": 3});
    let journey = json!({"entry": {"when": "t.age > 17"}, "steps": [{"id": "done", "exit": "done"}]});
    let edits = json!([
        {"section": "offers", "id": "data-xl", "action": "replace", "item": offer},
        {"section": "journeys", "id": "welcome", "action": "create", "item": journey},
    ]);
    let started = clients[0].json("POST", "/v1/what-ifs", &json!({"edits": edits})).json();
    assert_eq!(
        started["not_evaluated"],
        json!(["journeys: welcome", "cost of offers: data-xl", "content of offers: data-xl"])
    );

    let id = started["what_if"].as_str().unwrap();
    results(&clients[0], &format!("/v1/what-ifs/{id}"));
    let page = clients[0].get(&format!("/console/what-ifs/{id}")).to_string();
    assert!(page.contains("journeys: welcome") && page.contains("rapport playbook rehearse"), "{page}");
    cluster.stop().unwrap();
}

#[test]
fn results_survive_a_restart_and_a_failed_or_stopped_task_does_not_block_the_next() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let path = start_what_if(&client);
    let before = results(&client, &path);
    (0..70).for_each(|number| add_customer(&client, &format!("c{number}")));
    assert_eq!([start_preflight(&client, 1), start_preflight(&client, 1)], [200, 409]);
    node.stop().unwrap();

    let (node, client) = start_with_playbook(dir.path());
    assert_eq!(client.get(&path).json(), before);
    wait_until("the interrupted preflight has failed", || client.get(PREFLIGHT).json()["state"] == "failed");
    assert_eq!(start_preflight(&client, 1), 200);
    assert_eq!(client.send("DELETE", PREFLIGHT, &[], b"").json()["state"], "stopped");
    assert_eq!(start_preflight(&client, 100_000), 200);
    assert_eq!(results(&client, PREFLIGHT)["customers"], 71);
    node.stop().unwrap();
}

#[test]
fn the_alias_scan_runs_when_the_kinds_change_and_not_at_a_restart() {
    let scans = |client: &RawClient| -> Vec<Json> {
        let jobs = client.get("/v1/jobs").json();
        jobs["scans"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|scan| scan["kind"] == "alias_spellings")
            .cloned()
            .collect()
    };
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    add_customer(&client, "Ann@Example.com");
    let text = format!("{PLAYBOOK}aliases: [{{kind: email}}]\n");
    let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
    assert_eq!(client.json("POST", "/v1/playbooks", &upload).json()["active"], true);
    wait_until(
        "the scan is complete",
        || matches!(&scans(&client)[..], [scan] if scan["state"] == "complete"),
    );
    assert_eq!(client.get("/v1/customers/ann@example.com").json()["customer"], "Ann@Example.com");
    let before = scans(&client);
    node.stop().unwrap();

    let (node, client) = start_with(dir.path(), &text);
    wait_until("the node is ready", || client.get("/readyz").status == 200);
    node.catch_up(Duration::from_secs(60)).unwrap();
    assert_eq!(scans(&client), before);
    node.stop().unwrap();
}
