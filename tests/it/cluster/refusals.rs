//! Who may not join, or may not begin, ends and says why and what to do.

use super::fleet::{Fleet, SHARDS, cluster_state, member};
use crate::harness::wait::until;
use crate::harness::{Home, rapport};
use cluster::NodeId;
use node_runtime::peer::frame::{Frame, Hello, PROTOCOL, encode};
use std::io::{Read, Write};
use std::net::TcpListener;

/// A node that would like in, with an empty directory.
fn stranger(name: &'static str, fleet: &Fleet, keyspace: &str, join: &str) -> Home {
    let (server, _) = fleet.store();
    Home::named(
        name,
        &[
            ("RAPPORT_STORE", "scylla"),
            ("RAPPORT_SCYLLA", server),
            ("RAPPORT_KEYSPACE", keyspace),
            ("RAPPORT_SHARD_COUNT", &SHARDS.to_string()),
            ("RAPPORT_PEER", "127.0.0.1:0"),
            ("RAPPORT_JOIN", join),
        ],
    )
}

fn assert_start_fails(home: &Home, expected: &[&str]) {
    let (code, output) = home.start_expecting_exit();
    assert!(
        code.is_some_and(|code| code != 0) && expected.iter().all(|reason| output.contains(reason)),
        "{expected:?}: {code:?} {output}"
    );
}

/// Greets as a node does that speaks the next protocol; where.
fn a_newer_node() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    let hello = Hello {
        protocol: PROTOCOL + 1,
        node: NodeId::new("m9").expect("a name"),
        cluster: None,
        time_zones: None,
        endpoints: None,
    };
    let hello = encode(&Frame::Hello(hello));
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            // Who hangs up is not greeted.
            let length = u32::try_from(hello.len()).expect("short").to_be_bytes();
            let _ = stream.write_all(&[&length[..], &hello].concat());
            let _ = stream.read(&mut [0; 1_024]);
        }
    });
    address
}

#[test]
#[ignore = "long"]
fn a_refused_join_reports_the_reason_and_remedy() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1"]);
    let mut other = Fleet::with_failover(&["m1"]);
    let server = fleet.node(0).server().to_owned();
    let refused = |words: &[&str], expected_error: &str| {
        let output = rapport(&[words, &["--server", &server]].concat());
        assert!(output.exit_code == 1 && output.stderr.contains(expected_error), "{words:?}: {output:?}");
    };
    refused(&["node", "remove", "n1"], "Start two more nodes with --join");
    refused(&["node", "drain", "n1"], "start another node with --join");

    let keyspace = fleet.store().1.to_owned();
    let founder = fleet.peer_address(0).to_owned();
    fleet.add("n2");
    fleet.settle();
    assert_start_fails(
        &stranger("n2", &fleet, &keyspace, &founder),
        &["n2 is a running member", "--node-id"],
    );
    assert_start_fails(
        &stranger("n3", &fleet, other.store().1, &founder),
        &["the nodes of --join belong to cluster", "give it the --keyspace"],
    );
    assert_eq!(
        member(&cluster_state(fleet.node(0)), "n3"),
        &serde_json::Value::Null,
        "nobody counts on its vote"
    );
    assert_start_fails(
        &stranger("n3", &fleet, &keyspace, &a_newer_node()),
        &[
            &format!("speaks protocol {PROTOCOL}, the cluster {}", PROTOCOL + 1),
            "install the cluster's version",
        ],
    );
    let taken = stranger("n3", &fleet, &keyspace, &founder).with_settings(&[("RAPPORT_PEER", &founder)]);
    assert_start_fails(&taken, &["can't listen on", "choose another address with --peer"]);
    assert_start_fails(
        &stranger("n3", &fleet, &keyspace, ""),
        &["the keyspace belongs to a cluster", "--join"],
    );

    // A member of another cluster, sent to this one's customers.
    other.take(0).kill();
    let strayed = other.home(0).with_settings(&[("RAPPORT_KEYSPACE", &keyspace), ("RAPPORT_JOIN", &founder)]);
    assert_start_fails(&strayed, &["its data directory", "empty --data-dir"]);

    // A member that comes back without what it had promised.
    fleet.take(1).kill();
    until("the member to be lost", || {
        (member(&cluster_state(fleet.node(0)), "n2")["phase"] == "lost").then_some(())
    });
    let wiped = stranger("n2", &fleet, &keyspace, &founder);
    assert_start_fails(&wiped, &["rapport node remove n2", "--join"]);
    rapport(&["node", "remove", "n2", "--server", &server]).assert_success();
    assert_start_fails(fleet.home(1), &["n2 was removed", "empty its data directory"]);
    let node = wiped.start();
    until("it to have its share", || {
        (cluster_state(&node)["members"][1]["owned_count"].as_u64() > Some(0)).then_some(())
    });

    // A member that can't persist its Raft state exits, so that its supervisor notices. A joining node forces a write.
    std::fs::remove_dir_all(fleet.home(0).path().join("data/cluster")).unwrap();
    let home = stranger("n4", &fleet, &keyspace, &founder);
    let newcomer = home.spawn();
    let (code, output) = fleet.take(0).wait_for_exit();
    assert!(code.is_some_and(|code| code != 0) && output.contains("check the disk"), "{code:?} {output}");
    newcomer.kill();

    // A founder that has forgotten its cluster must not found another one on the same customers.
    assert_start_fails(fleet.home(0), &["was created from this data directory", "rapport node remove"]);
}
