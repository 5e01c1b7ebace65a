//! Whole nodes with their jobs, in one process and under a test clock.

use super::{Json, PLAYBOOK, RawClient, json};
use crate::fixture::{Setup, start, start_with_failover};
use node::harness::TestCluster;
use std::cell::Cell;
use std::time::Duration;
use storage::KeyValueStore;
use tests::harness::wait_until;

const HOUR: Duration = Duration::from_secs(3_600);

fn job(client: &RawClient, name: &str) -> Json {
    let jobs = client.get("/v1/jobs").json();
    jobs["jobs"].as_array().unwrap().iter().find(|job| job["name"] == name).unwrap().clone()
}

#[test]
fn a_scheduled_playbook_is_activated_when_the_test_clock_reaches_its_time() {
    let Setup { cluster, clients, site } = start(1);
    let files = json!([{"name": "all.yaml", "text": PLAYBOOK.replace("More data", "Much more data")}]);
    let upload = json!({"files": files, "activate": true, "at": "2031-03-10T14:00:00Z"});
    let scheduled = clients[0].json("POST", "/v1/playbooks", &upload).json()["id"].clone();
    let active_after = |time: Duration| {
        site.clock.advance(time);
        cluster.catch_up().unwrap();
        clients[0].get("/v1/cluster").json()["playbook"].clone()
    };
    assert_ne!(active_after(HOUR), scheduled);
    assert_eq!(active_after(HOUR), scheduled);
    cluster.stop().unwrap();
}

#[test]
fn an_unreadable_record_fails_its_job_and_leaves_the_node_ready() {
    tests::isolate!();
    let Setup { cluster, clients, site } = start(1);
    let client = &clients[0];
    cluster.catch_up().unwrap();
    assert_eq!(
        client.get("/readyz").json(),
        json!({"status": "ready", "jobs": {"healthy": true, "failing": []}})
    );

    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let replace = |from, to| {
        assert!(runtime.block_on(site.store.compare_and_set("scheduled playbooks", from, to)).unwrap());
    };
    replace(None, "{broken");
    assert!(cluster.catch_up().unwrap_err().starts_with("playbook_schedule: "));
    let ready = client.get("/readyz");
    assert_eq!((ready.status, &ready.json()["jobs"]["failing"]), (200, &json!(["playbook_schedule"])));
    assert_eq!(job(client, "playbook_schedule")["state"], "failing");
    let metrics = client.metrics();
    assert!(
        metrics.contains(r#"node_job_failures_total{name="playbook_schedule",kind="error"}"#),
        "{metrics}"
    );

    replace(Some("{broken"), "[]");
    cluster.catch_up().unwrap();
    assert_eq!(client.get("/readyz").json()["jobs"]["healthy"], true);
    cluster.stop().unwrap();
}

#[test]
fn a_singleton_runs_on_one_of_three_nodes_and_moves_when_that_node_is_cut_off() {
    let Setup { cluster, clients, site: _site } = start_with_failover(3);
    let running = || -> Vec<usize> {
        (0..clients.len()).filter(|number| job(&clients[*number], "counts")["state"] != "standby").collect()
    };
    wait_until("all three vote and own shards", || {
        clients.iter().all(|client| client.get("/v1/cluster").json()["owned_shards"].as_u64() >= Some(5))
    });
    let first = Cell::new(0);
    wait_until("all nodes name the one that counts", || {
        let [only] = running()[..] else { return false };
        first.set(only);
        clients.iter().all(|client| job(client, "counts")["owner"] == format!("n{only}"))
    });
    let first = first.get();

    cluster.network.isolate(&TestCluster::peer_address(first));
    wait_until("another node counts instead", || matches!(running()[..], [other] if other != first));
    cluster.network.reconnect(&TestCluster::peer_address(first));
    wait_until("the node is back", || clients[first].get("/readyz").status == 200);
    cluster.stop().unwrap();
}

#[test]
fn a_hold_and_a_revocation_reach_a_node_that_is_cut_off_from_its_peers() {
    let Setup { cluster, clients, site: _site } = start_with_failover(3);
    let made =
        clients[0].json("POST", "/v1/access/tokens", &json!({"name": "ops", "role": "operator"})).json();
    let with_token = || {
        super::access::call_with_token(
            &clients[2],
            made["token"].as_str().unwrap(),
            "GET",
            "/v1/jobs",
            &Json::Null,
        )
        .status
    };
    wait_until("the token is known", || with_token() == 200);

    cluster.network.isolate(&TestCluster::peer_address(2));
    assert_eq!(
        clients[0].json("POST", "/v1/holds", &json!({"scope": "all", "reason": "a test"})).status,
        200
    );
    let revoke = format!("/v1/access/tokens/{}", made["id"].as_str().unwrap());
    assert_eq!(clients[0].send("DELETE", &revoke, &[], b"").status, 200);
    wait_until("the hold is known", || {
        clients[2].get("/v1/cluster").json()["holds"][0]["reason"] == "a test"
    });
    wait_until("the token is refused", || with_token() == 401);
    cluster.network.reconnect(&TestCluster::peer_address(2));
    wait_until("the node is back", || clients[2].get("/readyz").status == 200);
    cluster.stop().unwrap();
}
