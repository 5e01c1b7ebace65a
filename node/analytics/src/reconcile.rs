//! Lets counting and learning go on after their records, rows and tables were restored from different times.

use crate::counting::merger::skip_rounds;
use crate::learner::shared::LearnerState;
use actors::serving::evidence::CURRENT_TABLE;
use actors::serving::tables;
use storage::{Store, StoreError};

/// Lost tables are no longer named. The merger and the learner then publish new ones.
pub(crate) async fn reconcile(store: &dyn Store) -> Result<(), StoreError> {
    if let Some(id) = store.value(CURRENT_TABLE).await?
        && is_lost(store, &id).await?
    {
        store.compare_and_delete(CURRENT_TABLE, &id).await?;
    }
    if let Some(id) = LearnerState::document(store).get_or_default().await?.table
        && is_lost(store, &id).await?
    {
        LearnerState::document(store).update(|state| state.table = None).await?;
    }
    skip_rounds(store).await
}

/// Deletes a delta whose base is lost, because a table of that id would never be stored again.
async fn is_lost(store: &dyn Store, id: &str) -> Result<bool, StoreError> {
    match tables::read(store, id).await {
        Err(StoreError::Corrupt(_)) => store.delete_evidence_table(id).await.map(|()| true),
        read => Ok(read?.is_none()),
    }
}
