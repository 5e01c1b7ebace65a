//! `rapport cluster check` and `rapport cluster bundle` against real processes.

use super::fleet::{Fleet, signal};
use crate::harness::cql_proxy::CqlProxy;
use crate::harness::{CommandOutput, Home, Node, rapport, until};
use serde_json::{Value as Json, json};

#[test]
fn check_exits_with_1_for_a_problem_while_status_and_bundle_succeed() {
    let healthy = Home::new();
    until_check(&healthy.start(), 0, &["no problems"]);

    let home = Home::with(&[("RAPPORT_JOURNAL_KEY", "a-planted-secret-of-the-journal")]).without_playbook();
    let node = home.spawn().until_listening();
    until_check(&node, 1, &["PROBLEM not_ready", "`rapport playbook apply DIR`", "1 problem"]);
    rapport(&["cluster", "status", "--server", node.server()]).assert_success();

    let bundle = bundle(&home, &node);
    assert_eq!(bundle["members"][0]["problems"], json!(["not_ready"]));
    let text = bundle.to_string();
    assert!(text.contains("no playbook is active") && !text.contains("planted-secret"), "{text}");
}

#[test]
#[ignore = "long"]
fn a_frozen_member_is_named_and_holds_up_neither_command() {
    tests::needs!("cql");
    let fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    until_check(fleet.node(0), 0, &["no problems"]);

    signal(fleet.node(2), "-STOP");
    for survivor in 0..2 {
        until_check(fleet.node(survivor), 1, &["PROBLEM unreachable: n3", "`rapport node remove n3`"]);
    }
    let missing = bundle(fleet.home(0), fleet.node(0))["missing"].take();
    signal(fleet.node(2), "-CONT");
    assert!(
        missing.as_array().unwrap().contains(&json!({"node": "n3", "reason": "unreachable"})),
        "{missing}"
    );

    until_check(fleet.node(2), 0, &["no problems"]);
}

#[test]
#[ignore = "long"]
fn a_member_with_a_slow_store_is_named() {
    tests::needs!("cql");
    let mut fleet = Fleet::new(&["n1", "n2"]);
    let proxy = CqlProxy::start(fleet.store().0);
    assert!(fleet.take(1).terminate().success());
    fleet.start_with(1, &[("RAPPORT_SCYLLA", &proxy.address)]);
    fleet.settle();

    // In each direction.
    proxy.slow(450);
    until_check(fleet.node(0), 1, &["PROBLEM slow_store: n2"]);
    proxy.slow(0);
    until_check(fleet.node(0), 0, &["no problems"]);
}

fn check(node: &Node) -> CommandOutput {
    rapport(&["cluster", "check", "--server", node.server()])
}

pub fn until_check(node: &Node, exit_code: i32, fragments: &[&str]) {
    until(&format!("the check to exit with {exit_code} and print {fragments:?}"), || {
        let output = check(node);
        let is_expected = fragments.iter().all(|fragment| output.stdout.contains(fragment));
        (output.exit_code == exit_code && is_expected).then_some(())
    });
}

pub fn bundle(home: &Home, node: &Node) -> Json {
    let file = home.path().join("bundle.json");
    until("the node's own report", || {
        rapport(&["cluster", "bundle", file.to_str().unwrap(), "--server", node.server()]).assert_success();
        let bundle: Json = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        bundle["members"][0].is_object().then_some(bundle)
    })
}
