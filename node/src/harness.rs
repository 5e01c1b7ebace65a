//! Whole nodes in one process, with their routes and jobs: one store, one peer network without sockets, and a clock that the caller sets.
//!
//! The [`TestClock`] is the wall clock, which drives caps, schedules, timers and expiry. Leases, deadlines and pauses use real time, and
//! clients reach each node over HTTP on loopback.

mod reply;
mod site;

pub use reply::Reply;
pub use site::Site;

use crate::{BackgroundNode, Environment, NodeError, NodeOptions, TestClock};
use node_runtime::peer::in_process::InProcessNetwork;
use playbook::base::version::ClusterVersion;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Faulty};
use storage::{Store, StoreError};

/// How long [`TestCluster::catch_up`] waits for each node.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);
/// One node can cause work on another, so [`TestCluster::settle`] makes up to this many passes over them.
const SETTLE_PASSES_MAX: usize = 1_000;

/// Starts a node under the cluster version that is in effect: the latest, unless an isolated test has activated another.
///
/// The first node of a process would otherwise lower the version while it starts, for all other tests too.
pub fn start_node(options: NodeOptions, environment: Environment) -> Result<BackgroundNode, NodeError> {
    ClusterVersion::active().activate();
    BackgroundNode::start_in(options, environment)
}

/// Nodes `n0`, `n1`, … that share a store. Two or more form a cluster.
pub struct TestCluster {
    /// The nodes, by number.
    pub nodes: Vec<BackgroundNode>,
    /// The peer network, in which each node has its [`TestCluster::peer_address`].
    pub network: InProcessNetwork,
    /// Each node needs its own handle of the store, because a handle has only one change listener. `None` while the node is killed.
    pub handles: Vec<Option<Arc<Faulty>>>,
}

impl TestCluster {
    /// Starts `count` nodes with these options, and with data directories below `dir`.
    pub fn start(
        count: usize,
        dir: &Path,
        options: &NodeOptions,
        store: &Arc<dyn Store>,
        clock: &TestClock,
    ) -> Result<TestCluster, NodeError> {
        let network = InProcessNetwork::default();
        let handles = Vec::from_iter((0..count).map(|_| Arc::new(Faulty::new(Arc::clone(store)))));
        let start = |number: usize| {
            let options = TestCluster::node_options(number, count, dir, options);
            TestCluster::start_node(options, &handles[number], clock, &network)
        };
        let nodes = (0..count).map(start).collect::<Result<_, _>>()?;
        Ok(TestCluster { nodes, network, handles: handles.into_iter().map(Some).collect() })
    }

    /// Cuts a node off from its peers and the store, so that it saves and hands over nothing more. [`TestCluster::restart`] replaces it.
    pub fn kill(&mut self, number: usize) {
        self.network.isolate(&TestCluster::peer_address(number));
        if let Some(handle) = self.handles[number].take() {
            handle.set_fault_policy(|_| {
                Fault::FailBefore(StoreError::Unavailable("the node was killed".into()))
            });
        }
    }

    /// Stops one node and starts it again, on another HTTP port. The other arguments are those of [`TestCluster::start`].
    pub fn restart(
        &mut self,
        number: usize,
        dir: &Path,
        options: &NodeOptions,
        store: &Arc<dyn Store>,
        clock: &TestClock,
    ) -> Result<(), NodeError> {
        let options = TestCluster::node_options(number, self.nodes.len(), dir, options);
        let stopped = self.nodes.remove(number).stop();
        let handle = Arc::new(Faulty::new(Arc::clone(store)));
        match self.handles[number].replace(Arc::clone(&handle)) {
            Some(_) => stopped?,
            None => self.network.reconnect(&TestCluster::peer_address(number)),
        }
        self.nodes.insert(number, TestCluster::start_node(options, &handle, clock, &self.network)?);
        Ok(())
    }

    /// A node's address in the peer network.
    pub fn peer_address(number: usize) -> String {
        format!("n{number}:7080")
    }

    /// Waits until the jobs of all nodes have caught up with what happened before this call.
    pub fn catch_up(&self) -> Result<(), String> {
        // A job may wait for one on another node.
        let _expedited = Vec::from_iter(self.nodes.iter().map(|node| node.jobs.expedite()));
        self.nodes.iter().try_for_each(|node| node.catch_up(CATCH_UP_TIMEOUT))
    }

    /// Fires all timers that are due by the test clock, and waits until every delivery attempt has its result.
    pub fn settle(&self) -> Result<(), String> {
        // A message may be relayed to a node that the pass has already visited, so a cluster must be idle twice.
        let mut was_idle = false;
        for _ in 0..SETTLE_PASSES_MAX {
            let mut was_busy = false;
            for node in &self.nodes {
                was_busy |= node.send_due(CATCH_UP_TIMEOUT)?;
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

    fn node_options(number: usize, count: usize, dir: &Path, common: &NodeOptions) -> NodeOptions {
        NodeOptions {
            node_id: format!("n{number}"),
            data_dir: dir.join(format!("n{number}")),
            http: "127.0.0.1:0".to_owned(),
            peer: (count > 1).then(|| TestCluster::peer_address(number)),
            join: if number > 0 { TestCluster::peer_address(0) } else { String::new() },
            ..common.clone()
        }
    }

    fn start_node(
        options: NodeOptions,
        handle: &Arc<Faulty>,
        clock: &TestClock,
        network: &InProcessNetwork,
    ) -> Result<BackgroundNode, NodeError> {
        let store = Some(Arc::clone(handle) as Arc<dyn Store>);
        let clock = clock.clock();
        let network = Some(network.clone());
        start_node(options, Environment { clock, store, network, ..Environment::system() })
    }
}
