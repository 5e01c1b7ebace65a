//! Undated opt-outs in a cluster of two releases, through a node whose clock is slow. `tests/upgrade` provides the older binary.

use super::fleet::Fleet;
use crate::harness::client::Client;
use crate::harness::{FAILOVER, binary, until};
use crate::scylla::no_keyspace_yet;
use serde_json::json;
use std::process::Command;

/// The offset of the slow clock in seconds. It is large enough for the slowest machine.
const SLOW: &str = "-120";
const EXACT: &str = "+0";
/// Enough for both nodes to own some.
const CUSTOMERS: usize = 24;
const OLD: usize = 0;
const NEW: usize = 1;

#[test]
#[ignore = "long"]
fn an_undated_opt_out_takes_effect_at_an_owner_from_the_previous_release() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let fleet = start_mixed_cluster(EXACT, SLOW);
    let exact = fleet.node(OLD).client();
    let slow = fleet.node(NEW).client();
    check_opt_outs(exact, slow);

    let list = "/v1/blocklists/suppression";
    exact.json("POST", list, &json!({"remove": ["+491701234567"]})).ok();
    slow.json("POST", list, &json!({"add": ["+491701234567"]})).ok();
    let lookup = exact.json("POST", &format!("{list}/lookup"), &json!({"address": "+491701234567"}));
    assert_eq!(lookup.ok()["listed"], true);
}

#[test]
#[ignore = "long"]
fn an_undated_opt_out_takes_effect_through_a_node_from_the_previous_release() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let fleet = start_mixed_cluster(SLOW, EXACT);
    check_opt_outs(fleet.node(NEW).client(), fleet.node(OLD).client());
}

/// Starts one node of each release, with these offsets of their clocks.
pub fn start_mixed_cluster(old_offset: &str, new_offset: &str) -> Fleet {
    let old = std::env::var("RAPPORT_TEST_OLDER_BIN").expect("the previous release's binary");
    let new = binary::path().display().to_string();
    let (server, keyspace) = no_keyspace_yet();
    let migrate = |program: &str| {
        // A busy server may time out.
        until("the migration", || {
            let mut command = binary::command_for(program.into());
            command.args([
                "store",
                "migrate",
                "--scylla",
                &server,
                "--keyspace",
                &keyspace,
                "--replicas",
                "1",
            ]);
            command.output().unwrap().status.success().then_some(())
        });
    };

    let preload = Command::new("faketime").args(["-f", EXACT, "printenv", "LD_PRELOAD"]).output().unwrap();
    let preload = String::from_utf8(preload.stdout).unwrap();
    let settings = [
        FAILOVER,
        ("RAPPORT_BIN", old.as_str()),
        ("RAPPORT_SCYLLA_TIMEOUT_MS", "15000"),
        ("LD_PRELOAD", preload.trim()),
        ("FAKETIME", old_offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    migrate(&old);
    let mut fleet = Fleet::on_keyspace((server.clone(), keyspace.clone()), &["n1", "n2"], &settings);

    migrate(&new);
    assert!(fleet.take(NEW).terminate().success());
    fleet.start_with(NEW, &[("RAPPORT_BIN", &new), ("FAKETIME", new_offset)]);
    fleet.settle();
    fleet
}

/// Grants consent through `exact`, and then withdraws it through `slow`, by the API or by an import.
fn check_opt_outs(exact: &Client, slow: &Client) {
    for number in 0..2 * CUSTOMERS {
        let customer = format!("c{number}");
        let path = format!("/v1/customers/{customer}/consents");
        let consent = |state: &str| json!({"purpose": "marketing", "channel": "sms", "state": state});
        exact.json("PUT", &path, &json!([consent("granted")])).ok();

        let mut withdrawal = consent("withdrawn");
        if number < CUSTOMERS {
            assert_eq!(slow.json("PUT", &path, &json!([withdrawal])).ok()["noted"], 1);
        } else {
            withdrawal["customer"] = json!(customer);
            assert_eq!(slow.lines("/v1/imports/consents", &withdrawal.to_string()).ok()["applied"], 1);
        }

        let consents = exact.get(&path).ok();
        let states = consents["history"].as_array().unwrap().iter().map(|record| &record["state"]);
        assert_eq!(Vec::from_iter(states), ["granted", "withdrawn"], "{customer}: {consents}");
        assert_eq!(consents["permitted"]["marketing"]["sms"], false, "{customer}: {consents}");
    }
}
