//! Reads the tables of trained models, which the learner writes and decisions reference.

use actors::serving::tables;
use learning::InteractionTable;
use learning::tiers::TierFault;
use storage::{Store, StoreError};

/// Loads a table by id. The inner error means that it is missing or corrupt; the outer one is a store failure.
pub async fn find_table(
    store: &dyn Store,
    id: &str,
) -> Result<Result<InteractionTable, (TierFault, StoreError)>, StoreError> {
    let Some(bytes) = tables::read(store, id).await? else {
        let error = StoreError::Corrupt(format!("interaction model {id} is missing"));
        return Ok(Err((TierFault::Missing, error)));
    };
    let table = InteractionTable::read(id, &bytes);
    Ok(table.map_err(|error| (TierFault::Broken, StoreError::Corrupt(error.to_string()))))
}

/// Loads a table that a decision references.
///
/// # Errors
/// [`StoreError::Corrupt`] if the table is missing or unreadable, or any other store error.
pub async fn read_table(store: &dyn Store, id: &str) -> Result<InteractionTable, StoreError> {
    find_table(store, id).await?.map_err(|(_, error)| error)
}
