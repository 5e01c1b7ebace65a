//! Whole nodes in one process, with their routes and jobs: one store, one peer network without sockets, and a clock that the caller sets.
//!
//! That is the wall clock, which drives caps, schedules, timers and expiry. Nodes that share it agree on the time however it jumps. Leases,
//! deadlines and pauses use real time, and clients reach each node over HTTP on loopback.
//!
//! The demo runs such a cluster on the [`embedded`] store. What only tests need is in `faults` and `site`.

pub mod embedded;
#[cfg(feature = "test-util")]
mod faults;
#[cfg(feature = "test-util")]
mod site;

#[cfg(feature = "test-util")]
pub use {
    faults::{start_node, test_options},
    site::Site,
};

use crate::{BackgroundNode, Environment, NodeError, NodeOptions};
use node_runtime::peer::in_process::InProcessNetwork;
use node_runtime::store::abandoned::CLUSTER_DIR;
use std::path::Path;
use std::time::Duration;

/// How long [`TestCluster::catch_up`] and [`TestCluster::settle`] wait for each node.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);
/// One node can cause work on another, so [`TestCluster::settle`] makes up to this many passes over them.
const SETTLE_PASSES_MAX: usize = 1_000;

/// Nodes `n0`, `n1`, … that share a store. Two or more form a cluster.
#[derive(Default)]
pub struct TestCluster {
    /// The nodes, by number, including killed ones.
    pub nodes: Vec<BackgroundNode>,
    /// The peer network, in which each node has its [`TestCluster::peer_address`].
    pub network: InProcessNetwork,
    /// Each node's own handle of the store, for injecting faults. `None` while the node is killed.
    #[cfg(feature = "test-util")]
    pub handles: Vec<Option<std::sync::Arc<storage::Faulty>>>,
}

impl TestCluster {
    /// The options of node `number` of `count`, with its data directory below `dir` and any free HTTP port.
    pub fn node_options(number: usize, count: usize, dir: &Path, common: &NodeOptions) -> NodeOptions {
        // A new node joins through those before it, so the first founds the cluster.
        let seed_count = if TestCluster::was_member(number, dir) { count } else { number };
        let seeds = (0..seed_count).filter(|seed| *seed != number).map(TestCluster::peer_address);

        NodeOptions {
            node_id: TestCluster::node_id(number),
            data_dir: dir.join(TestCluster::node_id(number)),
            http: "127.0.0.1:0".to_owned(),
            peer: (count > 1).then(|| TestCluster::peer_address(number)),
            join: Vec::from_iter(seeds).join(","),
            ..common.clone()
        }
    }

    /// Whether a node has the files of a cluster member below `dir`.
    pub fn was_member(number: usize, dir: &Path) -> bool {
        dir.join(TestCluster::node_id(number)).join(CLUSTER_DIR).exists()
    }

    pub fn node_id(number: usize) -> String {
        format!("n{number}")
    }

    /// A node's address in the peer network.
    pub fn peer_address(number: usize) -> String {
        format!("n{number}:7080")
    }

    /// The environment of a node in this cluster's peer network.
    pub fn connect(&self, environment: Environment) -> Environment {
        Environment { network: Some(self.network.clone()), ..environment }
    }

    /// The nodes that have neither been killed nor exited.
    pub fn running(&self) -> impl Iterator<Item = &BackgroundNode> {
        self.nodes.iter().filter(|node| node.is_running())
    }

    /// Ends a node as a crash would: it hands over nothing, and its peers learn of it only from its silence.
    pub fn kill(&mut self, number: usize) {
        let address = TestCluster::peer_address(number);
        self.network.isolate(&address);
        #[cfg(feature = "test-util")]
        self.cut_off_from_store(number);
        self.nodes[number].kill();
        self.network.reconnect(&address);
    }

    /// Waits until the jobs of all nodes have caught up with what happened before this call.
    pub fn catch_up(&self) -> Result<(), String> {
        self.catch_up_within(CATCH_UP_TIMEOUT)
    }

    /// Like [`TestCluster::catch_up`], with this timeout for each node.
    pub fn catch_up_within(&self, timeout: Duration) -> Result<(), String> {
        // A job may wait for one on another node.
        let _expedited = Vec::from_iter(self.running().map(|node| node.jobs.expedite()));
        self.running().try_for_each(|node| node.catch_up(timeout))
    }

    /// Fires all timers that are due by the clock, and waits until every delivery attempt has its result.
    pub fn settle(&self) -> Result<(), String> {
        self.settle_within(CATCH_UP_TIMEOUT)
    }

    /// Like [`TestCluster::settle`], with this timeout for each node.
    pub fn settle_within(&self, timeout: Duration) -> Result<(), String> {
        // A message may be relayed to a node that the pass has already visited, so a cluster must be idle twice.
        let mut was_idle = false;
        for _ in 0..SETTLE_PASSES_MAX {
            let mut was_busy = false;
            for node in self.running() {
                was_busy |= node.send_due(timeout)?;
            }
            if !was_busy && (was_idle || self.nodes.len() == 1) {
                return Ok(());
            }
            was_idle = !was_busy;
        }
        Err("the nodes keep firing timers or sending messages".to_owned())
    }

    /// Cancels a job on all nodes, for a test that does not need its work.
    pub fn cancel_job(&self, name: &str) {
        self.nodes.iter().for_each(|node| node.jobs.cancel(name));
    }

    /// Stops all nodes together.
    pub fn stop(self) -> Result<(), NodeError> {
        std::thread::scope(|scope| {
            let stopping: Vec<_> = self.nodes.into_iter().map(|node| scope.spawn(|| node.stop())).collect();
            stopping
                .into_iter()
                .try_for_each(|stop| stop.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    }
}
