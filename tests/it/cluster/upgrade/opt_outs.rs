//! Undated opt-outs in a cluster of two releases, through a node whose clock is slow.

use super::mixed_cluster::{NEW, OLD, start_mixed_cluster};
use crate::harness::client::Client;
use serde_json::json;

/// The offset of the slow clock in seconds. It is large enough for the slowest machine.
const SLOW: &str = "-120";
const EXACT: &str = "+0";
/// Enough for both nodes to own some.
const CUSTOMERS: usize = 24;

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
