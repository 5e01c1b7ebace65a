//! With a full disk, calls fail as not applied and the node reports not ready. It recovers when space is freed.

use crate::harness::wait::until;
use crate::harness::{Home, Node, event};
use std::process::Command;

/// Bounds the size of files that the node writes: to its store that is a full disk. False when this machine can't.
fn limit_files(node: &Node, bytes: &str) -> bool {
    let limit = format!("--fsize={bytes}:unlimited");
    let limited = Command::new("prlimit").args(["--pid", &node.pid().to_string(), &limit]).status();
    limited.is_ok_and(|status| status.success())
}

#[test]
fn node_with_a_full_disk_applies_nothing_and_recovers() {
    tests::needs!("prlimit");
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    assert_eq!(client.send_event(&event("e1", "ann", 1)).accepted, 1);
    assert!(limit_files(&node, "4096"));
    let dir = home.path().join("data").to_string_lossy().into_owned();
    let refused = client.json("POST", "/v1/events", &event("e2", "ann", 2));
    assert_eq!(refused.status, 503, "{refused}");
    let problem = refused.json();
    let detail = problem["detail"].as_str().unwrap();
    assert_eq!(problem["code"], "unavailable", "{detail}");
    assert!(detail.contains(&dir) && detail.contains("not applied"), "{detail}");
    let not_ready =
        until("the node not to be ready", || Some(client.get("/readyz")).filter(|reply| reply.status == 503));
    assert!(not_ready.to_string().contains(&dir), "{not_ready}");

    assert!(limit_files(&node, "unlimited"));
    until("the node to be ready again", || (client.get("/readyz").status == 200).then_some(()));
    assert_eq!(client.value("ann", "step"), 1);
    assert_eq!(client.send_event(&event("e2", "ann", 2)).accepted, 1);
    assert_eq!(client.value("ann", "step"), 2);
}
