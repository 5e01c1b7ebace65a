//! Three servers that each hold everything: one may be gone, two may not, and what was acknowledged is in any two of them.
//!
//! Three Cassandras are much for a small machine, so this belongs to the long run.

use super::server::OwnServer;
use crate::harness::binary::rapport;
use crate::harness::client::counts;
use crate::harness::wait::until;
use crate::harness::{Client, Home, event};
use serde_json::{Value as Json, json};

pub const KEYSPACE: &str = "threefold";
const CUSTOMER: &str = "ann";
/// A third of the ring each; with a copy on every server it does not matter.
const TOKENS: [&str; 3] = ["-6148914691236517206", "0", "6148914691236517206"];
/// Answers in a row that show that it serves.
const STEADY: u32 = 20;

#[test]
#[ignore = "long"]
fn writes_succeed_with_one_of_three_replicas_down_but_not_with_two() {
    tests::needs!("cassandra");
    let servers = three("replica", &[]);
    let hosts = migrate(&servers);
    let home = Home::with(&[
        ("RAPPORT_STORE", "scylla"),
        ("RAPPORT_SCYLLA", &hosts),
        ("RAPPORT_KEYSPACE", KEYSPACE),
    ]);
    let node = home.start();
    let mut talk = EventSender { client: node.client(), received: 0 };
    talk.assert_writes_succeed("all three are there");

    servers[2].kill();
    talk.assert_writes_succeed("one is gone");
    servers[1].kill();
    talk.assert_writes_fail("two are gone");
    servers[1].start_again();
    talk.ready();
    talk.assert_writes_succeed("the second is back");

    // The third has slept through a good deal, and the first, which has not, goes: quorums still overlap.
    servers[2].start_again();
    until("the third to serve", || {
        let asked = ["store", "migrate", "--scylla", &servers[2].address, "--keyspace", KEYSPACE];
        (rapport(&asked).exit_code == 0).then_some(())
    });
    servers[0].kill();
    talk.ready();
    talk.assert_writes_succeed("the second and the third are left");
    let view = talk.view();
    node.kill();
    let node = home.start();
    assert_eq!(EventSender { client: node.client(), received: 0 }.view(), view);
}

/// Starts three servers on one port of 127.0.0.1 to 127.0.0.3.
pub fn three(name: &str, more: &[(&'static str, &str)]) -> Vec<OwnServer> {
    let common = [&[("RAPPORT_TEST_CQL_HEAP", "400m")], more].concat();
    let settings = [&common[..], &[("RAPPORT_TEST_CQL_TOKEN", TOKENS[0])]].concat();
    let first = OwnServer::start(&format!("{name}-1"), &settings);
    let port = first.address.rsplit(':').next().expect("host:port").to_owned();
    let mut servers = vec![first];
    for (number, token) in (2..=3).zip(&TOKENS[1..]) {
        let address = format!("127.0.0.{number}");
        let settings = [
            ("RAPPORT_TEST_CQL_ADDRESS", address.as_str()),
            ("RAPPORT_TEST_CQL_PORT", &port),
            ("RAPPORT_TEST_CQL_SEED", "127.0.0.1"),
            ("RAPPORT_TEST_CQL_TOKEN", token),
        ];
        servers.push(OwnServer::start(&format!("{name}-{number}"), &[&common[..], &settings[..]].concat()));
    }
    servers
}

/// Creates the keyspace with three replicas, and returns the servers' addresses.
pub fn migrate(servers: &[OwnServer]) -> String {
    let hosts = servers.iter().map(|server| server.address.as_str()).collect::<Vec<_>>().join(",");
    // Three replicas are unavailable until the servers have discovered each other by gossip.
    until("three servers that agree", || {
        let words = ["store", "migrate", "--scylla", &hosts, "--keyspace", KEYSPACE, "--replicas", "3"];
        (rapport(&words).exit_code == 0).then_some(())
    });
    hosts
}

/// A client that sends events sequentially, retrying each until it is accepted.
struct EventSender<'a> {
    client: &'a Client,
    received: u32,
}

impl EventSender<'_> {
    /// So many events, each taken at the first try: before that, tries may fail while servers are found to be gone.
    fn assert_writes_succeed(&mut self, when: &str) {
        let mut in_a_row = 0;
        until(&format!("{STEADY} answers in a row while {when}"), || {
            let before = self.received;
            in_a_row = if self.send_once() { in_a_row + 1 } else { 0 };
            assert!(self.received <= before + 1);
            (in_a_row == STEADY).then_some(())
        });
        assert_eq!(
            self.client.value(CUSTOMER, "heard"),
            json!(self.received),
            "each event once while {when}"
        );
    }

    /// Sends the next event, and returns whether it was accepted. If not, the next call resends it.
    fn send_once(&mut self) -> bool {
        let number = self.received + 1;
        let reply = self.client.json(
            "POST",
            "/v1/events",
            &event(&format!("e{number}"), CUSTOMER, i64::from(number)),
        );
        if reply.status == 200 {
            let counts = counts(&reply.json());
            assert_eq!(counts.accepted + counts.duplicate, 1, "{reply}");
            self.received = number;
        }
        reply.status == 200
    }

    /// Nothing is acknowledged while there is no quorum, and the node says that it is not ready.
    fn assert_writes_fail(&mut self, when: &str) {
        let client = self.client;
        until("readiness to go", || (client.get("/readyz").status == 503).then_some(()));
        for _ in 0..5 {
            assert!(!self.send_once(), "an acknowledgement while {when}");
        }
    }

    fn ready(&self) {
        until("readiness to be back", || (self.client.get("/readyz").status == 200).then_some(()));
    }

    fn view(&self) -> Json {
        let view = self.client.view(CUSTOMER);
        json!([view["revision"], view["tags"]["heard"]["value"], view["tags"]["step"]["value"]])
    }
}
