//! State shared between the learner and all nodes: the tables, and the document that points to the active one.

use super::accumulation::Checkpoint;
use actors::serving::tables::{self, DeltaChain};
use learning::InteractionTable;
use node_runtime::store::kv::Document;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use storage::{Store, StoreError};

/// The name of the learner's job and of its record.
pub const LEARNER: &str = "learner";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LearnerState {
    /// The active table.
    pub table: Option<Name>,
    /// The checkpoint of the models' sufficient statistics.
    #[serde(rename = "sums")]
    pub stats: Option<Checkpoint>,
}

impl LearnerState {
    pub fn document(store: &dyn Store) -> Document<'_, LearnerState> {
        Document::new(store, LEARNER)
    }
}

/// Stores a table. This must precede its first use, so that a replay can find it.
pub async fn store_table(
    store: &dyn Store,
    table: &InteractionTable,
    now: Timestamp,
) -> Result<(), StoreError> {
    retain_history(store, table, now).await?;
    DeltaChain::default().put(store, table.id(), table.bytes(), now).await
}

/// Retains the history table that a table names for another day.
pub async fn retain_history(
    store: &dyn Store,
    table: &InteractionTable,
    now: Timestamp,
) -> Result<(), StoreError> {
    let Some(id) = table.history_id() else { return Ok(()) };
    tables::record_used(store, std::slice::from_ref(id), now).await
}
