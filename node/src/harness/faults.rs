//! How tests start nodes: on a [`TestClock`], and each with a handle of the store that can inject faults.

use super::TestCluster;
use crate::{BackgroundNode, Environment, NodeError, NodeOptions, StoreKind, TestClock};
use playbook::base::version::ClusterVersion;
use std::path::Path;
use std::sync::Arc;
use storage::faulty::{Fault, Faulty};
use storage::{Store, StoreError};

/// Starts a node under the cluster version that is in effect: the latest, unless an isolated test has activated another.
///
/// The first node of a process would otherwise lower the version while it starts, for all other tests too.
pub fn start_node(options: NodeOptions, environment: Environment) -> Result<BackgroundNode, NodeError> {
    ClusterVersion::active().activate();
    BackgroundNode::start_in(options, environment)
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
        let mut cluster = TestCluster { handles: vec![None; count], ..TestCluster::default() };
        for number in 0..count {
            cluster.insert(number, TestCluster::node_options(number, count, dir, options), store, clock)?;
        }
        Ok(cluster)
    }

    /// Stops one node unless it was killed, and starts it again on another HTTP port. The other arguments are those of
    /// [`TestCluster::start`].
    pub fn restart(
        &mut self,
        number: usize,
        dir: &Path,
        options: &NodeOptions,
        store: &Arc<dyn Store>,
        clock: &TestClock,
    ) -> Result<(), NodeError> {
        let options = TestCluster::node_options(number, self.nodes.len(), dir, options);
        self.nodes.remove(number).stop()?;
        self.insert(number, options, store, clock)
    }

    /// Makes a node's calls of the store fail, if it has a handle.
    pub(super) fn cut_off_from_store(&mut self, number: usize) {
        if let Some(handle) = self.handles.get_mut(number).and_then(Option::take) {
            handle.set_fault_policy(|_| {
                Fault::FailBefore(StoreError::Unavailable("the node was killed".into()))
            });
        }
    }

    fn insert(
        &mut self,
        number: usize,
        options: NodeOptions,
        store: &Arc<dyn Store>,
        clock: &TestClock,
    ) -> Result<(), NodeError> {
        let handle = Arc::new(Faulty::new(Arc::clone(store)));
        self.handles[number] = Some(Arc::clone(&handle));

        let environment = Environment { clock: clock.clock(), store: Some(handle), ..Environment::system() };
        // The store of a cluster stands in for a keyspace.
        let store = if options.peer.is_some() { StoreKind::Scylla } else { options.store };
        let node = start_node(NodeOptions { store, ..options }, self.connect(environment))?;
        self.nodes.insert(number, node);
        Ok(())
    }
}
