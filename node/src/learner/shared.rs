//! What learners and nodes share: the document that names the table in force and where to read on, and the tables themselves.

use crate::facts::consumer::Checkpoint;
use crate::store::kv::Document;
use actors::learning::InteractionTable;
use actors::learning::rungs::RungFault;
use actors::serving::tables::{self, Chain};
use actors::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use storage::{Store, StoreError};

/// Under which name the learner keeps how far it has come; its owner learns.
pub const LEARNER: &str = "learner";

/// The state of the learner.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LearnerState {
    /// The table in force.
    pub table: Option<Name>,
    /// Before the first fact that the next learner needs.
    pub from: Option<Checkpoint>,
}

impl LearnerState {
    /// Where it is stored.
    #[must_use]
    pub fn document(store: &dyn Store) -> Document<'_, LearnerState> {
        Document::new(store, LEARNER)
    }
}

/// Stores a table before anybody decides by it: a replay has to find it.
///
/// # Errors
/// Those of the store.
pub async fn store_table(
    store: &dyn Store,
    table: &InteractionTable,
    now: Timestamp,
) -> Result<(), StoreError> {
    Chain::default().put(store, table.id(), table.bytes(), now).await
}

/// A table by its id, or what is wrong with it.
///
/// # Errors
/// Those of the store.
pub async fn find_table(
    store: &dyn Store,
    id: &str,
) -> Result<Result<InteractionTable, (RungFault, StoreError)>, StoreError> {
    let Some(bytes) = tables::read(store, id).await? else {
        let error = StoreError::Corrupt(format!("table of interactions {id} is not there"));
        return Ok(Err((RungFault::Missing, error)));
    };
    let read = InteractionTable::read(id, &bytes);
    Ok(read.map_err(|error| (RungFault::Broken, StoreError::Corrupt(error.to_string()))))
}

/// A table that a decision names.
///
/// # Errors
/// Those of the store; [`StoreError::Corrupt`] when it is not there or can't be read.
pub async fn read_table(store: &dyn Store, id: &str) -> Result<InteractionTable, StoreError> {
    find_table(store, id).await?.map_err(|(_, error)| error)
}
