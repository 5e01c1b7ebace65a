//! The fixture from which tests start a cluster. Its functions panic on failure.

use super::TestCluster;
use crate::{NodeOptions, TestClock};
use playbook::Timestamp;
use std::sync::Arc;
use storage::{Faulty, Memory, Store};
use tempfile::TempDir;

/// The state of a test installation that survives a restart of its nodes. It must outlive them.
pub struct Site {
    pub dir: TempDir,
    pub options: NodeOptions,
    pub clock: TestClock,
    pub store: Arc<Faulty>,
}

impl Site {
    /// Creates a site with an empty in-memory store and no playbook.
    pub fn new(now: Timestamp, options: NodeOptions) -> Site {
        Site {
            dir: tempfile::tempdir().expect("a temporary directory"),
            options,
            clock: TestClock::at(now),
            store: Arc::new(Faulty::new(Arc::new(Memory::default()))),
        }
    }

    /// Writes a one-file playbook that the nodes load at startup.
    pub fn with_playbook(mut self, yaml: &str) -> Site {
        let playbook_dir = self.dir.path().join("playbook");
        std::fs::create_dir_all(&playbook_dir).expect("the playbook directory is created");
        std::fs::write(playbook_dir.join("all.yaml"), yaml).expect("the playbook is written");
        self.options.playbook_dir = Some(playbook_dir);
        self
    }

    pub fn with_store(mut self, store: Memory) -> Site {
        self.store = Arc::new(Faulty::new(Arc::new(store)));
        self
    }

    /// Starts `count` nodes, without waiting until they are ready.
    pub fn start(&self, count: usize) -> TestCluster {
        let store = Arc::clone(&self.store) as Arc<dyn Store>;
        TestCluster::start(count, self.dir.path(), &self.options, &store, &self.clock)
            .expect("the nodes start")
    }

    /// Restarts one node, on another HTTP port.
    pub fn restart(&self, cluster: &mut TestCluster, number: usize) {
        let store = Arc::clone(&self.store) as Arc<dyn Store>;
        cluster
            .restart(number, self.dir.path(), &self.options, &store, &self.clock)
            .expect("the node restarts");
    }
}
