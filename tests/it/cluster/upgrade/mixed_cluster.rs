//! A cluster with one node of the previous release, and one of this build.

use super::Build;
use crate::cluster::fleet::Fleet;
use crate::harness::FAILOVER;
use crate::scylla::no_keyspace_yet;
use std::process::Command;

pub const OLD: usize = 0;
pub const NEW: usize = 1;

/// Starts one node of each release, with these offsets of their clocks.
pub fn start_mixed_cluster(old_offset: &str, new_offset: &str) -> Fleet {
    let old = Build::previous();
    let new = Build::this();
    let (server, keyspace) = no_keyspace_yet();

    let preload = Command::new("faketime").args(["-f", "+0", "printenv", "LD_PRELOAD"]).output().unwrap();
    let preload = String::from_utf8(preload.stdout).unwrap();
    let settings = [
        FAILOVER,
        ("RAPPORT_BIN", old.program.as_str()),
        ("RAPPORT_SCYLLA_TIMEOUT_MS", "15000"),
        ("LD_PRELOAD", preload.trim()),
        ("FAKETIME", old_offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    old.migrate(&server, &keyspace);
    let mut fleet = Fleet::on_keyspace((server.clone(), keyspace.clone()), &["n1", "n2"], &settings);

    new.migrate(&server, &keyspace);
    assert!(fleet.take(NEW).terminate().success());
    fleet.start_with(NEW, &[("RAPPORT_BIN", &new.program), ("FAKETIME", new_offset)]);
    fleet.settle();
    fleet
}
