//! A modelled disk for node processes (`flushed.c`): it keeps only what was flushed, and its flushes can fail.

use crate::harness::Home;
use std::fs;
use std::process::Command;
use tempfile::TempDir;

/// The disk, and a home whose nodes use it.
pub struct ModelledDisk {
    pub home: Home,
    dir: TempDir,
}

impl ModelledDisk {
    pub fn new() -> ModelledDisk {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let library = dir.path().join("flushed.so");
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/it/durability/flushed.c");
        let built =
            Command::new("cc").args(["-shared", "-fPIC", "-pthread", source, "-o"]).arg(&library).status();
        assert!(built.expect("a C compiler").success());

        let home = Home::with(&[
            ("LD_PRELOAD", &library.to_string_lossy()),
            ("FLUSHED_TO", &dir.path().to_string_lossy()),
        ]);
        ModelledDisk { home, dir }
    }

    /// Fails one flush of the file or directory with this name.
    pub fn fail_next_flush(&self, name: &str) {
        fs::write(self.dir.path().join(format!("{name}.fail")), "").expect("the disk's directory");
    }

    /// Whether the failure of [`Self::fail_next_flush`] has happened.
    pub fn has_failed(&self, name: &str) -> bool {
        !self.dir.path().join(format!("{name}.fail")).exists()
    }

    /// What a file would contain after a loss of power.
    pub fn durable(&self, name: &str) -> Vec<u8> {
        fs::read(self.dir.path().join(name)).unwrap_or_default()
    }

    /// Replaces the store's files with what was flushed. No node may be running.
    pub fn lose_power(&self) {
        let data = self.home.path().join("data");
        fs::remove_file(data.join("store.db-shm")).expect("the log's index");
        for name in ["store.db", "store.db-wal"] {
            fs::copy(self.dir.path().join(name), data.join(name)).expect("what was flushed");
        }
    }
}
