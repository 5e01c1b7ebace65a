//! Reads the tables of trained models, which the learner writes and decisions name.

use actors::serving::tables;
use learning::InteractionTable;
use learning::tiers::TierFault;
use storage::{Store, StoreError};

/// A table by its id, or what is wrong with it.
pub async fn find_table(
    store: &dyn Store,
    id: &str,
) -> Result<Result<InteractionTable, (TierFault, StoreError)>, StoreError> {
    let Some(bytes) = tables::read(store, id).await? else {
        let error = StoreError::Corrupt(format!("interaction model {id} is missing"));
        return Ok(Err((TierFault::Missing, error)));
    };
    let read = InteractionTable::read(id, &bytes);
    Ok(read.map_err(|error| (TierFault::Broken, StoreError::Corrupt(error.to_string()))))
}

/// A table that a decision names.
///
/// # Errors
/// Those of the store; [`StoreError::Corrupt`] when it is not there or can't be read.
pub async fn read_table(store: &dyn Store, id: &str) -> Result<InteractionTable, StoreError> {
    find_table(store, id).await?.map_err(|(_, error)| error)
}
