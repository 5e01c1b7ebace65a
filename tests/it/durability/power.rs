//! The same when the power fails: the store's files forget what was not flushed (`flushed.c`).

use super::crashes_lose_nothing;
use crate::harness::Home;
use std::process::Command;

#[test]
fn losses_of_power_lose_nothing_that_was_acknowledged() {
    let disk = tempfile::tempdir().expect("a temporary directory");
    let library = disk.path().join("flushed.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/it/durability/flushed.c");
    let built =
        Command::new("cc").args(["-shared", "-fPIC", "-pthread", source, "-o"]).arg(&library).status();
    assert!(built.expect("a C compiler").success());
    let home = Home::with(&[
        ("LD_PRELOAD", &library.to_string_lossy()),
        ("FLUSHED_TO", &disk.path().to_string_lossy()),
    ]);
    let data = home.path().join("data");
    crashes_lose_nothing(&home, || {
        std::fs::remove_file(data.join("store.db-shm")).expect("the log's index");
        for name in ["store.db", "store.db-wal"] {
            std::fs::copy(disk.path().join(name), data.join(name)).expect("what was flushed");
        }
    });
}
