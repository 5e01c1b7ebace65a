//! Reads the tables of trained models, which the learner writes and decisions reference.

use crate::blocking::spawn_blocking;
use actors::serving::tables;
use learning::InteractionTable;
use learning::history::HistoryTable;
use learning::tiers::TierFault;
use std::sync::Arc;
use storage::{Store, StoreError};

/// The inner error means that the table is missing or corrupt; the outer one is a store failure.
pub type Lookup<T> = Result<Result<T, (TierFault, StoreError)>, StoreError>;

/// Loads a table by id, with the history table that it names. That is not read again if it is `cached_history`.
pub async fn find_table(
    store: &dyn Store,
    id: &str,
    cached_history: Option<&Arc<HistoryTable>>,
) -> Lookup<InteractionTable> {
    let Some(bytes) = tables::read(store, id).await? else { return Ok(Err(missing("interaction", id))) };
    let mut table = match InteractionTable::read(id, &bytes) {
        Ok(table) => table,
        Err(error) => return Ok(Err(broken(&error))),
    };
    let Some(history_id) = table.history_id() else { return Ok(Ok(table)) };

    let history = match cached_history.filter(|history| history.id() == history_id) {
        Some(history) => Ok(Arc::clone(history)),
        None => find_history(store, history_id).await?,
    };
    Ok(history.map(|history| {
        table.attach_history(history);
        table
    }))
}

/// Loads a table that a decision references.
///
/// # Errors
/// [`StoreError::Corrupt`] if the table is missing or unreadable, or any other store error.
pub async fn read_table(
    store: &dyn Store,
    id: &str,
    cached_history: Option<&Arc<HistoryTable>>,
) -> Result<InteractionTable, StoreError> {
    find_table(store, id, cached_history).await?.map_err(|(_, error)| error)
}

/// Loads a history table. It may have megabytes, so it is decoded on the blocking pool.
pub async fn find_history(store: &dyn Store, id: &str) -> Lookup<Arc<HistoryTable>> {
    let Some(bytes) = store.learned_table(id).await? else { return Ok(Err(missing("history", id))) };
    let id = id.to_owned();
    let decode = move || HistoryTable::read(&id, &bytes).map(Arc::new).map_err(|error| broken(&error));
    spawn_blocking(decode).await.map_err(|error| StoreError::Unavailable(error.to_string()))
}

fn missing(kind: &str, id: &str) -> (TierFault, StoreError) {
    (TierFault::Missing, StoreError::Corrupt(format!("{kind} model {id} is missing")))
}

fn broken(error: &dyn std::fmt::Display) -> (TierFault, StoreError) {
    (TierFault::Broken, StoreError::Corrupt(error.to_string()))
}
