//! The mark of a staging copy. Its playbook has production's addresses, so a node that has lost the option `staging` must not serve it.

use super::kv::Document;
use crate::error::NodeError;
use crate::options::NodeOptions;
use crate::store::NodeStore;
use storage::{Store, StoreError};
use tracing::info;

const KEY: &str = "staging";

/// Refuses a node without `staging` if the store is marked.
pub async fn check(store: &NodeStore, options: &NodeOptions) -> Result<(), NodeError> {
    if options.staging {
        return Ok(());
    }
    let shared = store.as_dyn();
    if !document(&*shared).peek_or_default().await.map_err(|error| store.error(error))? {
        return Ok(());
    }
    let flags = match store {
        NodeStore::Scylla { .. } => format!("--scylla {} --keyspace {}", options.scylla, options.keyspace),
        NodeStore::Embedded(_) | NodeStore::Provided(_) => {
            format!("--data-dir {}", options.data_dir.display())
        }
    };
    Err(NodeError::Options(format!(
        "this store is a staging copy, and without the option staging this node would contact production's gateways and customers. \
         Set staging: true, or make the store production with `rapport store clear-staging {flags}`"
    )))
}

/// Marks the store if this node is in staging. The caller has ensured that no node serves the store as production.
pub async fn mark(store: &dyn Store, options: &NodeOptions) -> Result<(), StoreError> {
    if options.staging && !document(store).peek_or_default().await? {
        document(store).update(|is_marked| *is_marked = true).await?;
        info!("marked the store as a staging copy: it now refuses nodes without the option staging");
    }
    Ok(())
}

/// Removes the mark, and returns whether there was one.
pub async fn clear(store: &dyn Store) -> Result<bool, StoreError> {
    document(store).update(std::mem::take).await
}

fn document(store: &dyn Store) -> Document<'_, bool> {
    Document::new(store, KEY)
}
