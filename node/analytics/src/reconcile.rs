//! Repairs the state of counting and learning after their records, rows and tables were restored from different points in time.

use crate::counting::merger::skip_rounds;
use crate::learner::shared::LearnerState;
use actors::serving::outcome_counts::CURRENT_TABLE;
use actors::serving::tables;
use learning::tiers::TierFault;
use node_runtime::store::model_tables::find_table;
use storage::{Store, StoreError};

/// Clears references to lost tables. The merger and the learner then publish new ones.
pub(crate) async fn reconcile(store: &dyn Store) -> Result<(), StoreError> {
    if let Some(id) = store.value(CURRENT_TABLE).await?
        && discard_if_missing(store, &id).await?
    {
        store.compare_and_delete(CURRENT_TABLE, &id).await?;
    }
    if let Some(id) = LearnerState::document(store).get_or_default().await?.table
        && (discard_if_missing(store, &id).await? || lacks_history(store, &id).await?)
    {
        LearnerState::document(store).update(|state| state.table = None).await?;
    }
    skip_rounds(store).await
}

async fn lacks_history(store: &dyn Store, id: &str) -> Result<bool, StoreError> {
    Ok(matches!(find_table(store, id, None).await?, Err((TierFault::Missing, _))))
}

/// Returns whether a table is missing. A delta whose base is missing is deleted, because it would prevent that id from being stored again.
async fn discard_if_missing(store: &dyn Store, id: &str) -> Result<bool, StoreError> {
    match tables::read(store, id).await {
        Err(StoreError::Corrupt(_)) => store.delete_learned_table(id).await.map(|()| true),
        result => Ok(result?.is_none()),
    }
}
