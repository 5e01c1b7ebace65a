//! The fixture from which tests start a cluster. Its functions panic on failure.

use super::{TestCluster, start_node};
use crate::{Environment, NodeOptions, StoreKind, TestClock};
use cluster::options::Timings;
use node_runtime::environment::patient_timings;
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
    timings: Timings,
}

impl Site {
    /// Creates a site with an empty in-memory store, no playbook, and leases that outlast a busy machine's stalls.
    pub fn new(now: Timestamp, options: NodeOptions) -> Site {
        Site {
            dir: tempfile::tempdir().expect("a temporary directory"),
            options,
            clock: TestClock::at(now),
            store: Arc::new(Faulty::new(Arc::new(Memory::default()))),
            timings: patient_timings(),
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

    /// Gives the nodes the leases of production, for a test that waits for one to expire.
    pub fn with_failover(self) -> Site {
        Site { timings: Timings::default(), ..self }
    }

    /// The store without its fault injection methods.
    pub fn shared_store(&self) -> Arc<dyn Store> {
        Arc::clone(&self.store) as _
    }

    /// Starts `count` nodes, without waiting until they are ready.
    pub fn start(&self, count: usize) -> TestCluster {
        let mut cluster = TestCluster { handles: vec![None; count], ..TestCluster::default() };
        for number in 0..count {
            self.insert(&mut cluster, number, &self.options, &self.clock);
        }
        cluster
    }

    /// Starts all nodes of a stopped cluster at once, since each waits for a quorum.
    pub fn start_again(&self, count: usize) -> TestCluster {
        let mut cluster = TestCluster { handles: vec![None; count], ..TestCluster::default() };
        let starts = Vec::from_iter((0..count).map(|number| {
            let (options, environment) = self.prepare(&mut cluster, number, &self.options, &self.clock);
            std::thread::spawn(|| start_node(options, environment).expect("the node starts"))
        }));

        cluster.nodes = starts.into_iter().map(|start| start.join().expect("the node starts")).collect();
        cluster
    }

    /// Starts one more node of a cluster.
    pub fn add(&self, cluster: &mut TestCluster) {
        cluster.handles.push(None);
        self.insert(cluster, cluster.nodes.len(), &self.options, &self.clock);
    }

    /// Stops one node unless it was killed, and starts it again on another HTTP port.
    pub fn restart(&self, cluster: &mut TestCluster, number: usize) {
        self.restart_with(cluster, number, &self.options, &self.clock);
    }

    /// Like [`Site::restart`], with the node's own options and clock.
    pub fn restart_with(
        &self,
        cluster: &mut TestCluster,
        number: usize,
        options: &NodeOptions,
        clock: &TestClock,
    ) {
        cluster.nodes.remove(number).stop().expect("the node stops");
        self.insert(cluster, number, options, clock);
    }

    fn insert(&self, cluster: &mut TestCluster, number: usize, options: &NodeOptions, clock: &TestClock) {
        let (options, environment) = self.prepare(cluster, number, options, clock);
        cluster.nodes.insert(number, start_node(options, environment).expect("the node starts"));
    }

    fn prepare(
        &self,
        cluster: &mut TestCluster,
        number: usize,
        options: &NodeOptions,
        clock: &TestClock,
    ) -> (NodeOptions, Environment) {
        let mut options = TestCluster::node_options(number, cluster.handles.len(), self.dir.path(), options);
        if options.peer.is_some() {
            // The store of a cluster stands in for a keyspace.
            options.store = StoreKind::Scylla;
        }

        let handle = Arc::new(Faulty::new(self.shared_store()));
        cluster.handles[number] = Some(Arc::clone(&handle));

        let environment = Environment {
            clock: clock.clock(),
            store: Some(handle),
            timings: self.timings,
            ..Environment::system()
        };
        (options, cluster.connect(environment))
    }
}
