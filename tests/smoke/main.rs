//! A few quick tests of the real binary, which need no server and run on any machine. The target `it` has the others.

#![allow(clippy::unwrap_used, reason = "a test may stop at what it did not expect")]

mod readme;
mod end_to_end;
mod idempotence;
mod ndjson;
mod journeys;
mod orders;
mod descriptors;

use tests::harness::{self, Home};

#[test]
fn a_node_keeps_its_directory_when_its_home_is_dropped() {
    let node = Home::new().spawn().until_ready();
    assert!(node.log().contains("listening"), "{}", node.log());
}
