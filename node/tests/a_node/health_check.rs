//! `GET /v1/cluster/health`: every node names the problems of every member.

use super::{Json, RawClient, json};
use crate::fixture::{empty_site, start, start_with_failover};
use node::harness::{TestCluster, test_options};
use std::cell::RefCell;
use storage::StoreError;
use storage::faulty::{Fault, Gate};
use tests::harness::wait_until;

#[test]
fn a_healthy_cluster_has_no_problems_and_lists_a_shared_warning_once() {
    let setup = start(3);
    for client in &setup.clients {
        let health = wait_for_health(client, |health| health["healthy"] == true);
        assert_eq!(health["problems"], json!([]));
        let members = health["members"].as_array().unwrap();
        assert_eq!(
            Json::from_iter(members.iter().map(|member| member["node"].clone())),
            json!(["n0", "n1", "n2"])
        );
        assert!(
            members.iter().all(|member| member["ready"] == true && member["playbook"].is_string()),
            "{health}"
        );

        let no_journal = find(&health["warnings"], "configuration", "n0", "has no journal");
        assert_eq!(no_journal.unwrap()["nodes"], json!(["n0", "n1", "n2"]));
    }
    setup.cluster.stop().unwrap();
}

#[test]
fn a_node_without_its_store_is_named_everywhere_and_can_still_ask() {
    let setup = start(3);
    let store = setup.cluster.handles[1].clone().unwrap();
    store.set_fault_policy(|_| Fault::FailBefore(StoreError::Unavailable("no route".into())));
    for client in &setup.clients {
        wait_for_problem(client, "job_failing", "n1", "`rapport job list`");
    }

    // A store that never answers would hold up any request that used it.
    let gate = Gate::new();
    let policy_gate = gate.clone();
    store.set_fault_policy(move |_| Fault::HoldBefore(policy_gate.clone()));
    wait_for_all_reports(&setup.clients[1]);

    store.heal();
    gate.open();
    setup.cluster.stop().unwrap();
}

#[test]
fn a_cluster_that_can_lose_no_voter_is_warned_until_it_has_three_members() {
    let mut setup = start(2);
    let is_warned = |health: &Json| health["warnings"].to_string().contains("no_spare_voter");
    assert!(is_warned(&setup.client().get("/v1/cluster/health").ok()));

    setup.add_node();
    wait_for_health(setup.client(), |health| !is_warned(health));
    setup.cluster.stop().unwrap();
}

#[test]
fn both_sides_of_a_partition_name_it() {
    let setup = start_with_failover(3);
    let address = TestCluster::peer_address(2);
    setup.cluster.network.isolate(&address);

    let health = wait_for_problem(&setup.clients[0], "unreachable", "n2", "`rapport node remove n2`");
    assert_eq!(health["members"][2]["ready"], Json::Null);
    wait_for_problem(&setup.clients[2], "not_ready", "n2", "cut off from its cluster");
    wait_for_problem(&setup.clients[2], "unreachable", "n0", "the network is partitioned");
    wait_until("the bundle lists the missing member", || {
        setup.clients[0].get("/v1/cluster/bundle").ok()["missing"]
            == json!([{"node": "n2", "reason": "unreachable"}])
    });

    setup.cluster.network.reconnect(&address);
    wait_for_all_reports(&setup.clients[2]);
    setup.cluster.stop().unwrap();
}

#[test]
fn a_member_that_is_not_ready_still_reports() {
    let site = empty_site(test_options());
    let cluster = site.start(2);

    wait_for_problem(
        &RawClient(cluster.nodes[0].address()),
        "not_ready",
        "n1",
        "`rapport playbook apply DIR`",
    );
    cluster.stop().unwrap();
}

/// Returns the result that has the problem.
pub fn wait_for_problem(client: &RawClient, kind: &str, node: &str, fragment: &str) -> Json {
    let health = wait_for_health(client, |health| find(&health["problems"], kind, node, fragment).is_some());
    assert_eq!(health["healthy"], false);
    health
}

fn wait_for_all_reports(client: &RawClient) {
    wait_for_health(client, |health| {
        health["members"].as_array().unwrap().iter().all(|member| member["ready"].is_boolean())
    });
}

/// On a busy machine a lease or a deadline may lapse at any time, so no single result is judged.
fn wait_for_health(client: &RawClient, is_expected: impl Fn(&Json) -> bool) -> Json {
    let latest = RefCell::new(Json::Null);
    wait_until("the check has the expected result", || {
        let health = client.get("/v1/cluster/health").ok();
        if health != *latest.borrow() {
            println!("{health}");
        }
        latest.replace(health);
        is_expected(&latest.borrow())
    });
    latest.into_inner()
}

fn find<'a>(findings: &'a Json, kind: &str, node: &str, fragment: &str) -> Option<&'a Json> {
    findings.as_array().unwrap().iter().find(|finding| {
        finding["kind"] == kind
            && finding["nodes"].as_array().unwrap().contains(&json!(node))
            && finding["detail"].as_str().unwrap().contains(fragment)
    })
}
