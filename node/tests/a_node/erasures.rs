//! What an erasure removes outside the customer: lines in other members' files, and test recipients.

use crate::client::RawClient;
use crate::fixture::{Setup, start};
use crate::json;
use node::harness::test_options;
use node_api::url::encode;
use node_recovery::offline::block_on;
use std::fs;
use std::time::Duration;
use storage::{Row, RowRange, RowStore};
use tests::harness::wait_until;

const PLAYBOOK: &str = "
tags: [{id: phone, type: string}]
offers: [{id: a, channels: [app]}]
channels:
  app: {kind: inbound}
  sms: {kind: file, path: sms.ndjson, to: t.phone}
  calls: {kind: file, path: calls.csv}
";

#[test]
fn a_member_whose_file_fails_stays_pending_until_it_has_erased_every_kind_of_line() {
    let Setup { mut cluster, clients, site } = crate::fixture::start_with_failover(2);
    publish(&clients[0]);
    let active = |client: &RawClient| client.get("/v1/cluster").json()["playbook"].clone();
    wait_until("both have the playbook", || active(&clients[0]) == active(&clients[1]));
    let id = "=Doe, \"Ann\"";
    let [calls, sms] = ["n1/calls.csv", "n1/sms.ndjson"].map(|name| site.dir.path().join(name));
    fs::write(&calls, "customer,contact_id\n\"'=Doe, \"\"Ann\"\"\",1\nbob,2\n").unwrap();
    fs::create_dir(&sms).unwrap();
    let receipt = clients[0].json("DELETE", &format!("/v1/customers/{}", encode(id)), &json!(null)).json();
    assert_eq!(receipt["pending_nodes"], json!(["n1"]), "{receipt}");
    assert!(cluster.catch_up().unwrap_err().contains("sms.ndjson"));
    let rows = fs::read_to_string(calls).unwrap();
    assert_eq!(Vec::from_iter(rows.split_whitespace()), ["customer,contact_id", "bob,2"]);

    cluster.kill(1);
    fs::remove_dir(&sms).unwrap();
    fs::write(&sms, format!("{{\"customer\":\"bob\"}}\n{{\"customer\":{},\"cut o", json!(id))).unwrap();
    let options = test_options();
    site.restart_with(&mut cluster, 1, &options, &site.clock);
    wait_until("the torn line is erased", || !fs::read_to_string(&sms).unwrap().contains("Doe"));
    assert!(fs::read_to_string(&sms).unwrap().contains("bob"));
    cluster.stop().unwrap();
}

#[test]
fn each_of_many_concurrent_erasures_has_left_the_file_when_it_is_confirmed() {
    let Setup { cluster, clients, site } = start(1);
    publish(&clients[0]);
    let sms = site.dir.path().join("n0/sms.ndjson");
    let line = |number: usize| json!({"customer": format!("c{}", number % 100)}).to_string() + "\n";
    fs::write(&sms, String::from_iter((0..2_000).map(line))).unwrap();

    let erase = &|number| {
        clients[0].json("DELETE", &format!("/v1/customers/c{number}"), &json!(null)).ok();
        assert!(!fs::read_to_string(&sms).unwrap().contains(&line(number)));
    };
    std::thread::scope(|scope| (0..32).for_each(|number| drop(scope.spawn(move || erase(number)))));

    assert_eq!(fs::read_to_string(&sms).unwrap().matches("customer").count(), 68 * 20);
    cluster.stop().unwrap();
}

#[test]
fn the_pending_erasures_of_a_former_member_wait_an_hour_for_it_to_rejoin() {
    let Setup { cluster, clients, site } = start(2);
    // As in a restored store, whose new cluster has no node of this name.
    let row = |partition: &str, key: &str| Row {
        partition: partition.into(),
        key: key.into(),
        version: 1,
        value: vec![1],
        expires_at_ms: None,
    };
    let rows = vec![row("pending-erasures", "gone"), row("pending-erasures/gone", "erasure")];
    block_on(site.store.write_rows(rows, 0)).unwrap().unwrap();
    for (minutes, is_pending) in [(0, true), (59, true), (2, false)] {
        site.clock.advance(Duration::from_secs(minutes * 60));
        cluster.catch_up().unwrap();
        let warnings = clients[0].get("/v1/cluster").json()["configuration_warnings"].to_string();
        assert_eq!(warnings.contains("the files of gone"), is_pending, "{warnings}");
    }
    assert_eq!(block_on(site.store.rows(RowRange::all("pending-erasures/gone"), 0)).unwrap().unwrap(), []);
    cluster.stop().unwrap();
}

#[test]
fn an_erasure_removes_the_test_recipients_with_an_address_of_the_customer() {
    const LIST: &str = "/v1/test-recipients";
    let Setup { cluster, clients, site: _site } = start(1);
    let client = &clients[0];
    publish(client);
    for (id, phone) in [("ann", "+49 170 5550123"), ("bob", "+49 170 5550124")] {
        let tags = json!({"source": "crm", "set": {"phone": phone}});
        assert_eq!(client.json("PATCH", &format!("/v1/customers/{id}/tags"), &tags).status, 200);
    }
    for recipient in [
        json!({"name": "Ann", "to": "+491705550123"}),
        json!({"name": "Ann as Bob", "to": "+491705550123", "customer": "bob"}),
        json!({"name": "Bob", "to": "+491705550124"}),
    ] {
        assert_eq!(client.json("POST", LIST, &recipient).status, 200);
    }
    assert_eq!(client.json("DELETE", "/v1/customers/ann", &json!(null)).status, 200);
    let list = client.get(LIST).json();
    let names = list["recipients"].as_object().unwrap().values().map(|recipient| recipient["name"].as_str());
    assert_eq!(Vec::from_iter(names), [Some("Bob")]);
    cluster.stop().unwrap();
}

fn publish(client: &RawClient) {
    let upload = json!({"files": [{"name": "all.yaml", "text": PLAYBOOK}], "activate": true});
    let reply = client.json("POST", "/v1/playbooks", &upload);
    assert_eq!(reply.status, 200, "{}", reply.json());
}
