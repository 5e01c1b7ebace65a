//! The embedded store, shared by the nodes of one process.

use crate::{BackgroundNode, Environment, NodeError, NodeOptions};
use cluster::{ClusterOptions, Epoch, NodeId, ShardCount, ShardId, solo};
use std::sync::Arc;
use storage::{Embedded, EmbeddedOptions, KeyValueStore, Store};

/// A store that its nodes neither open nor close.
pub struct SharedEmbedded {
    store: Arc<Embedded>,
    first_epoch: Epoch,
}

impl SharedEmbedded {
    /// Opens the store of a standalone node with these options. That node can't serve it afterwards, because its epoch is outdated.
    pub fn open(options: &NodeOptions, defaults: EmbeddedOptions) -> Result<SharedEmbedded, NodeError> {
        let limits = EmbeddedOptions { free_bytes_min: options.free_disk_bytes_min, ..defaults };
        let store = Arc::new(Embedded::open(&options.data_dir, limits)?);

        let invalid = || NodeError::Options("node_id or shard_count is wrong".into());
        let node = NodeId::new(&options.node_id).ok_or_else(invalid)?;
        let shard_count = ShardCount::new(options.shard_count).ok_or_else(invalid)?;
        let standalone = solo::claim(&options.data_dir, &ClusterOptions { node, shard_count })?;
        let first_epoch = standalone.owned_epoch(ShardId(0)).ok_or_else(invalid)?;

        Ok(SharedEmbedded { store, first_epoch })
    }

    /// The environment of a node that uses this store.
    pub fn provide(&self, environment: Environment) -> Environment {
        let store = Some(Arc::clone(&self.store) as Arc<dyn Store>);
        Environment { store, first_epoch: self.first_epoch, ..environment }
    }

    /// Notifies the jobs of these nodes of changed records. Call it after every start: the store has one listener, which a starting node
    /// replaces with its own.
    pub fn notify_on_changes(&self, nodes: &[BackgroundNode]) {
        let all_jobs = Vec::from_iter(nodes.iter().map(|node| node.jobs.clone()));
        self.store.on_record_change(Box::new(move |key| {
            for jobs in &all_jobs {
                jobs.record_changed(key);
            }
        }));
    }

    /// Closes the store, once its nodes have stopped.
    pub fn close(&self) -> Result<(), NodeError> {
        Ok(self.store.close()?)
    }
}
