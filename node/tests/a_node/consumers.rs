//! Parallel feeds and the lag of consumers, on one node under a test clock.

use super::{Json, PLAYBOOK, RawClient, json};
use crate::fixture::{Setup, start};
use std::time::Duration;
use tests::harness::wait_until;

fn activate_feed(client: &RawClient, feed: &str) {
    let files = json!([
        {"name": "all.yaml", "text": PLAYBOOK},
        {"name": "feeds.yaml", "text": format!("feeds: [{{id: dwh, kind: file, {feed}}}]")},
    ]);
    let reply = client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true}));
    assert!(reply.status < 300, "{}", reply.json());
}

fn consent(client: &RawClient, customer: &str, state: &str) {
    let consent = json!([{"purpose": "marketing", "channel": "any", "state": state}]);
    assert_eq!(client.json("PUT", &format!("/v1/customers/{customer}/consents"), &consent).status, 200);
}

#[test]
fn feed_made_parallel_continues_in_a_per_node_file_with_revisions() {
    let Setup { cluster, clients, site } = start(1);
    let client = &clients[0];
    let written = |file: &str| -> Vec<(Json, Json)> {
        (0..2).for_each(|_| cluster.catch_up().unwrap());
        let text = std::fs::read_to_string(site.dir.path().join("n0").join(file)).unwrap_or_default();
        let facts = text.lines().map(|line| serde_json::from_str::<Json>(line).unwrap());
        facts.map(|fact| (fact["subject"].clone(), fact["revision"].clone())).collect()
    };
    activate_feed(client, "path: facts.ndjson, types: [consent]");
    consent(client, "ann", "granted");
    assert_eq!(written("facts.ndjson"), [(json!("ann"), Json::Null)]);

    activate_feed(client, "path: facts.ndjson, types: [consent], parallel: true");
    cluster.catch_up().unwrap();
    site.clock.advance(Duration::from_secs(1));
    consent(client, "ann", "withdrawn");
    consent(client, "bob", "granted");
    let ann = |revision: u64| (json!("ann"), json!(revision));
    let bob = (json!("bob"), json!(1));
    assert_eq!(written("facts.n0.ndjson"), [ann(2), bob.clone()]);
    assert_eq!(client.get("/v1/feeds").json()["feeds"][0]["behind_seconds"], 0.0);

    assert_eq!(client.json("POST", "/v1/feeds/dwh/replay", &json!({"after": null})).status, 200);
    assert_eq!(written("facts.n0.ndjson")[2..], [ann(1), ann(2), bob]);

    assert_eq!(client.send("DELETE", "/v1/customers/ann", &[], b"").status, 200);
    for file in ["facts.ndjson", "facts.n0.ndjson"] {
        assert!(written(file).iter().all(|(subject, _)| *subject != "ann"), "{file}");
    }
    cluster.stop().unwrap();
}

#[test]
fn the_lag_of_a_consumer_is_the_age_of_its_oldest_waiting_fact() {
    tests::isolate!();
    let Setup { cluster, clients, site } = start(1);
    let client = &clients[0];
    consent(client, "ann", "granted");
    site.clock.advance(Duration::from_secs(600));
    // A directory takes no lines.
    let obstacle = site.dir.path().join("n0/facts.ndjson");
    std::fs::create_dir_all(&obstacle).unwrap();
    activate_feed(client, "path: facts.ndjson, retry_most: 1s");
    let lag_ms = |path: &str, list: &str, field: &str| {
        let answer = client.get(path).json();
        answer[list]
            .as_array()
            .unwrap()
            .iter()
            .find(|it| it["key"] == "feed:dwh")
            .and_then(|it| it[field].as_u64())
    };
    wait_until("the job shows its lag", || lag_ms("/v1/jobs", "jobs", "consumer_lag_ms") >= Some(600_000));
    assert!(lag_ms("/v1/cluster", "consumers", "lag_ms") >= Some(600_000));
    let metrics = client.metrics();
    assert!(metrics.contains("node_consumer_lag_seconds{name=\"feeds\"} "), "{metrics}");

    std::fs::remove_dir(&obstacle).unwrap();
    assert_eq!(client.json("POST", "/v1/feeds/dwh/replay", &json!({"after": null})).status, 200);
    wait_until("it has caught up", || {
        lag_ms("/v1/jobs", "jobs", "consumer_lag_ms").is_some_and(|ms| ms < 600_000)
    });
    cluster.stop().unwrap();
}
