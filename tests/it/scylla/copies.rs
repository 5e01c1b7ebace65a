//! A keyspace that is copied is nobody's to serve meanwhile.

use super::server::Cql;
use super::{home, keyspace};
use crate::harness::binary::command;
use crate::harness::cql_proxy::CqlProxy;
use crate::harness::wait::until;
use crate::harness::{Home, event};
use std::process::Stdio;

/// Enough that a copy over a slow wire is not through before a node has tried to start.
const CUSTOMERS: i64 = 150;

#[test]
#[ignore = "long"]
fn no_node_starts_on_a_keyspace_while_it_is_copied() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let owner = home(&server, &keyspace);
    let node = owner.start();
    for n in 0..CUSTOMERS {
        assert_eq!(node.client().send_event(&event("e1", &format!("c{n}"), n)).accepted, 1);
    }
    assert!(node.terminate().success());

    // Before the copy begins: a session may take longer to open than the copy takes.
    let cql = Cql::connect(&server);
    let wire = CqlProxy::start(&server);
    wire.slow(10);
    let pilot = Home::new();
    let copying = command()
        .args(["store", "import", "--scylla", &wire.address, "--keyspace", &keyspace, "--json", "--data-dir"])
        .arg(pilot.path().join("data"))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let epoch = format!("SELECT epoch FROM {keyspace}.ownership");
    until("the copy to hold the keyspace", || (cql.number(&epoch) > 1).then_some(()));
    // It is not through before the node has tried to start, however slow the machine.
    wire.slow(300);
    let (code, output) = home(&server, &keyspace).start_expecting_exit();
    assert!(
        code == Some(1) && output.contains("rapport store import owns the shards and is running"),
        "{output}"
    );
    wire.slow(0);
    let copied = copying.wait_with_output().unwrap();
    assert!(copied.status.success(), "{}", String::from_utf8_lossy(&copied.stderr));

    // Given back at once, and as it was.
    for home in [&owner, &pilot] {
        let node = home.start();
        assert_eq!(node.client().send_event(&event("e1", "c7", 7)).duplicate, 1);
    }
}
