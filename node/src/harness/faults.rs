//! How tests start nodes: with deadlines that a slow machine keeps, and a handle of the store that can inject faults.

use super::TestCluster;
use crate::{BackgroundNode, Environment, NodeError, NodeOptions};
use playbook::base::version::ClusterVersion;
use storage::StoreError;
use storage::faulty::Fault;

/// The options of a small node on any free port, whose deadline only a hang reaches.
pub fn test_options() -> NodeOptions {
    NodeOptions {
        http: "127.0.0.1:0".into(),
        shard_count: 16,
        log: "error".into(),
        deadline_ms: 30_000,
        ..NodeOptions::default()
    }
}

/// Starts a node under the cluster version that is in effect: the latest, unless an isolated test has activated another.
///
/// The first node of a process would otherwise lower the version while it starts, for all other tests too.
pub fn start_node(options: NodeOptions, environment: Environment) -> Result<BackgroundNode, NodeError> {
    ClusterVersion::active().activate();
    BackgroundNode::start_in(options, environment)
}

impl TestCluster {
    /// Makes a node's calls of the store fail, if it has a handle.
    pub(super) fn cut_off_from_store(&mut self, number: usize) {
        if let Some(handle) = self.handles.get_mut(number).and_then(Option::take) {
            handle.set_fault_policy(|_| {
                Fault::FailBefore(StoreError::Unavailable("the node was killed".into()))
            });
        }
    }
}
