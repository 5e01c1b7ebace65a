//! One node and a server of its own, which asks for a password, has a clock two days ahead, forbids, stands still, and dies.
//!
//! One story, because a server takes long to start: each part leaves the node ready for the next.

use super::server::{Cql, OwnServer};
use crate::harness::binary::command;
use crate::harness::client::counts;
use crate::harness::node::playbook_dir;
use crate::harness::wait::until;
use crate::harness::{Client, Home, Node, event};
use serde_json::json;

const KEYSPACE: &str = "guarded";
const OF_A_CLUSTER: &str = "guarded_together";
const OF_BULK_WORK: &str = "guarded_bulk";
const AHEAD_S: &str = "172800";

#[test]
#[ignore = "long"]
fn a_server_that_denies_hangs_or_dies_is_reported_and_loses_nothing() {
    tests::needs!("cassandra");
    let settings = [
        ("RAPPORT_TEST_CQL_PASSWORDS", "1"),
        ("RAPPORT_TEST_CQL_AHEAD_S", AHEAD_S),
        ("RAPPORT_TEST_CQL_HEAP", "400m"),
    ];
    let server = OwnServer::start("own", &settings);
    let root = Cql::logged_in(&server.address, "cassandra", "cassandra");
    nobody_gets_in_without_a_password_or_rights(&server, &root);

    bulk_work_and_scans_use_their_own_role(&server, &root);

    let home = home_of(&server, KEYSPACE, &[]);
    let node = home.start();
    the_wrong_clock_is_reported(&node);
    let mut outages = Outages { client: node.client(), count: 0 };
    outages.outage("without rights", || forbid(&root, KEYSPACE), || allow(&root, KEYSPACE));
    assert!(node.log().contains("grant the role"), "the log says what to do");
    outages.outage("a server that stands still", || server.signal("-STOP"), || server.signal("-CONT"));
    outages.outage("a server that was killed", || server.kill(), || server.start_again());

    let before = customer_histories(node.client());
    node.kill();
    assert_eq!(
        customer_histories(home.start().client()),
        before,
        "as the server has it, whatever its clock says"
    );

    // Our own session ended with the kill. A member of a cluster renews nothing at the server: it has to notice all the same.
    let root = Cql::logged_in(&server.address, "cassandra", "cassandra");
    let home = home_of(&server, OF_A_CLUSTER, &[("RAPPORT_PEER", "127.0.0.1:0")]);
    let node = home.start();
    let mut outages = Outages { client: node.client(), count: 0 };
    outages.outage("without rights", || forbid(&root, OF_A_CLUSTER), || allow(&root, OF_A_CLUSTER));
}

fn forbid(root: &Cql, keyspace: &str) {
    root.run(&format!("REVOKE MODIFY ON KEYSPACE {keyspace} FROM rapport"));
}

fn allow(root: &Cql, keyspace: &str) {
    root.run(&format!("GRANT MODIFY ON KEYSPACE {keyspace} TO rapport"));
}

fn home_of(server: &OwnServer, keyspace: &str, more: &[(&'static str, &str)]) -> Home {
    let settings = [
        ("RAPPORT_STORE", "scylla"),
        ("RAPPORT_SCYLLA", &server.address),
        ("RAPPORT_KEYSPACE", keyspace),
        ("RAPPORT_SCYLLA_USER", "rapport"),
        ("RAPPORT_SCYLLA_PASSWORD", "secret"),
    ];
    Home::with(&[&settings, more].concat())
}

fn nobody_gets_in_without_a_password_or_rights(server: &OwnServer, root: &Cql) {
    let migrate = |keyspace: &str, role: Option<(&str, &str)>| {
        let mut command = command();
        command.args([
            "store",
            "migrate",
            "--scylla",
            &server.address,
            "--keyspace",
            keyspace,
            "--replicas",
            "1",
        ]);
        if let Some((user, password)) = role {
            command.env("RAPPORT_SCYLLA_USER", user).env("RAPPORT_SCYLLA_PASSWORD", password);
        }
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    for role in [None, Some(("cassandra", "wrong")), Some(("nobody", "secret"))] {
        let (code, output) = migrate(KEYSPACE, role);
        assert!(code == Some(1) && output.contains("scylla_user"), "{role:?}: {output}");
    }
    for role in ["rapport", "reader", "stranger"] {
        root.run(&format!("CREATE ROLE {role} WITH PASSWORD = 'secret' AND LOGIN = true"));
    }
    let (code, output) = migrate(KEYSPACE, Some(("stranger", "secret")));
    assert!(code == Some(1) && output.contains("grant the role"), "{output}");
    for keyspace in [KEYSPACE, OF_A_CLUSTER, OF_BULK_WORK] {
        let (code, output) = migrate(keyspace, Some(("cassandra", "cassandra")));
        assert_eq!(code, Some(0), "{output}");
        root.run(&format!("GRANT SELECT ON KEYSPACE {keyspace} TO rapport"));
        allow(root, keyspace);
    }
    root.run(&format!("GRANT SELECT ON KEYSPACE {KEYSPACE} TO reader"));
    for role in ["stranger", "reader"] {
        let dir = tempfile::tempdir().unwrap();
        let started = command()
            .args(["node", "--http", "127.0.0.1:0", "--store", "scylla", "--scylla", &server.address])
            .args(["--keyspace", KEYSPACE, "--playbook"])
            .arg(playbook_dir())
            .arg("--data-dir")
            .arg(dir.path())
            .env("RAPPORT_SCYLLA_USER", role)
            .env("RAPPORT_SCYLLA_PASSWORD", "secret")
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&started.stderr);
        assert_eq!(started.status.code(), Some(1), "{role}: {stderr}");
        assert!(stderr.contains("grant the role SELECT and MODIFY"), "{role}: {stderr}");
        assert!(!stderr.contains("secret"), "a password is shown: {stderr}");
    }
}

/// The role `stranger` has no permissions, so its requests are the ones that fail.
fn bulk_work_and_scans_use_their_own_role(server: &OwnServer, root: &Cql) {
    let role = [("RAPPORT_SCYLLA_BULK_USER", "stranger"), ("RAPPORT_SCYLLA_BULK_PASSWORD", "secret")];
    let home = home_of(server, OF_BULK_WORK, &role);
    let node = home.start();
    let client = node.client();
    let import =
        || client.lines("/v1/imports/tags", r#"{"customer": "bob", "source": "crm", "set": {"step": 1}}"#);

    assert_eq!(client.send_event(&event("live", "ann", 1)).accepted, 1);
    assert_eq!((import().status, client.get("/v1/customers").status), (503, 503));

    for permission in ["SELECT", "MODIFY"] {
        root.run(&format!("GRANT {permission} ON KEYSPACE {OF_BULK_WORK} TO stranger"));
    }
    until("the import to succeed", || (import().status == 200).then_some(()));
    assert_eq!(client.get("/v1/customers").ok()["customers"].as_array().map(Vec::len), Some(2));
}

fn the_wrong_clock_is_reported(node: &Node) {
    let log = node.log();
    let line = log.lines().find(|line| line.contains("server_ahead_ms")).expect("a word about the clock");
    let line: serde_json::Value = serde_json::from_str(line).unwrap();
    let ahead_ms = line["server_ahead_ms"].as_i64().unwrap();
    assert!((172_700_000..172_900_000).contains(&ahead_ms), "{line}");
    assert!(line["message"].as_str().unwrap().contains("NTP"), "{line}");
}

/// Server outages. Each event is applied once, regardless of when it was acknowledged.
struct Outages<'a> {
    client: &'a Client,
    count: u32,
}

impl Outages<'_> {
    fn outage(&mut self, description: &str, begin: impl FnOnce(), end: impl FnOnce()) {
        self.count += 1;
        let client = self.client;
        let customer = format!("c{}", self.count);
        let before = event("before", &customer, 1);
        let during = event("during", &customer, 2);
        assert_eq!(client.send_event(&before).accepted, 1, "{description}");
        begin();
        let ready = |status| {
            until("readiness to change", || (client.get("/readyz").status == status).then_some(()));
        };
        ready(503);
        let refused = client.json("POST", "/v1/events", &during);
        assert_eq!(refused.status, 503, "{description}: {refused}");
        let code = refused.json()["code"].as_str().unwrap_or_default().to_owned();
        assert!(["unavailable", "not_owner", "maybe_applied"].contains(&&*code), "{description}: {refused}");
        end();
        ready(200);
        let taken = until("events to be taken again", || {
            let reply = client.json("POST", "/v1/events", &during);
            (reply.status == 200).then(|| counts(&reply.json()))
        });
        assert_eq!(taken.accepted + taken.duplicate, 1, "{description}");
        assert_eq!(client.send_event(&before).duplicate, 1, "{description}");
        assert_eq!(client.value(&customer, "heard"), json!(2), "{description}: each event once");
    }
}

fn customer_histories(client: &Client) -> Vec<serde_json::Value> {
    (1..=3)
        .map(|n| {
            let view = client.view(&format!("c{n}"));
            json!([view["revision"], view["tags"]["heard"]["value"], view["tags"]["step"]["value"]])
        })
        .collect()
}
