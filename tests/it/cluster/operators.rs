//! Operator commands and their error messages.

use super::fleet::{Fleet, cluster_state};
use super::traffic::Traffic;
use crate::harness::binary::CommandOutput;
use crate::harness::rapport;
use crate::harness::wait::until;
use serde_json::Value as Json;

#[test]
fn operators_join_drain_and_remove_and_are_refused_with_the_right_command() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let server = fleet.node(0).server().to_owned();
    let ask = |words: &[&str]| rapport(&[words, &["--server", &server]].concat());
    let refused = |words: &[&str], expected_error: &str| {
        let output = ask(words);
        assert!(output.exit_code == 1 && output.stderr.contains(expected_error), "{words:?}: {output:?}");
    };
    refused(&["node", "remove", "n2"], "rapport node drain n2");
    refused(&["node", "drain", "n9"], "rapport node list");
    refused(&["shard", "move", "99", "--to", "n2"], "numbered 0 to 63");
    ask(&["cluster", "freeze"]).assert_success();
    refused(&["shard", "move", "0", "--to", "n9"], "n9");
    refused(&["node", "drain", "n3"], "rapport cluster thaw");
    ask(&["cluster", "thaw"]).assert_success();
    two_operators_at_once(&fleet);

    let crowd = Traffic::begin(fleet.running());
    crowd.wait_for_responses(50);
    check_shard_move(&fleet, &ask);

    let drained = ask(&["node", "drain", "n3", "--json"]).assert_success();
    assert_eq!(drained.json()["node"], "n3", "{drained:?}");
    assert!(drained.stderr.contains("to n1 (") && drained.stderr.contains("to n2 ("), "{drained:?}");
    let listed = ask(&["node", "list", "--json"]).assert_success().json();
    let has_none = |member: &Json| member["node"] == "n3" && member["owned_count"] == 0;
    assert!(listed.as_array().unwrap().iter().any(has_none), "{listed}");
    until("nothing to be left to move", || {
        let plan = ask(&["cluster", "plan", "--json"]).assert_success().json();
        plan["moves"].as_array().is_some_and(Vec::is_empty).then_some(())
    });
    // Nobody is left who would take the shards.
    ask(&["node", "cordon", "n2"]).assert_success();
    refused(&["node", "drain", "n1"], "rapport node uncordon");
    ask(&["node", "uncordon", "n2"]).assert_success();

    crowd.leave_node(2);
    crowd.wait_for_responses(50);
    ask(&["node", "remove", "n3"]).assert_success();
    let observations = crowd.end();
    assert!(observations.failures_of_the_cluster().is_empty(), "{:?}", observations.failures);
    fleet.take(2).kill();
    fleet.running().for_each(|node| observations.audit(node.client()));
}

/// Both read the same state, so the second change is rejected as stale and has no effect.
fn two_operators_at_once(fleet: &Fleet) {
    let first = fleet.node(0).client();
    let second = fleet.node(1).client();
    let seen = cluster_state(fleet.node(0))["state_version"].clone();
    until("both to see the same", || (cluster_state(fleet.node(1))["state_version"] == seen).then_some(()));
    let post = |client: &crate::harness::Client, path: String| client.json("POST", &path, &Json::Null);
    post(first, format!("/v1/cluster/nodes/n2/cordon?seen={seen}")).ok();
    for wish in ["nodes/n3/drain?", "shards/0/move?to=n3&", "freeze?"] {
        let refused = post(second, format!("/v1/cluster/{wish}seen={seen}"));
        let problem = refused.json();
        assert_eq!((refused.status, &problem["code"]), (409, &Json::from("outdated")), "{wish}: {problem}");
        assert!(problem["detail"].as_str().unwrap_or_default().contains("rapport cluster plan"), "{problem}");
    }
    post(first, "/v1/cluster/nodes/n2/uncordon".to_owned()).ok();
    assert_eq!(cluster_state(fleet.node(0))["frozen"], false);
    fleet.settle();
}

fn check_shard_move(fleet: &Fleet, run_cli: &dyn Fn(&[&str]) -> CommandOutput) {
    let shard_0 = || run_cli(&["shard", "list", "--json"]).assert_success().json()["shards"][0].clone();
    let before = shard_0();
    let to = if before["node"] == "n3" { "n2" } else { "n3" };
    run_cli(&["shard", "pause", "0"]).assert_success();
    let refused = run_cli(&["shard", "move", "0", "--to", to]);
    assert!(refused.exit_code == 1 && refused.stderr.contains("rapport shard unpause 0"), "{refused:?}");
    run_cli(&["shard", "unpause", "0"]).assert_success();
    fleet.node(1).client().json("POST", &format!("/v1/cluster/shards/0/move?to={to}"), &Json::Null).ok();
    // Loads may be evened out again at once: what says that it went is its epoch.
    until("the shard to have had another owner", || {
        (shard_0()["epoch"].as_u64() > before["epoch"].as_u64()).then_some(())
    });
    fleet.settle();
}
