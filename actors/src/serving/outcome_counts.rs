//! Reads the immutable tables of outcome counts that decisions use.
//!
//! A turn saves its count deltas with its facts. The node's analytics aggregates them and publishes the tables.

use crate::serving::tables::{self, DeltaChain};
use learning::{OutcomeCounts, OutcomeCountsTable};
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use std::sync::Arc;
use storage::learned_table_store::{LEGACY_PARTS, legacy_counts};
use storage::{Store, StoreError};

/// The key of the record that holds the id of the latest table.
pub const CURRENT_TABLE: &str = "outcome-table";

/// Loads the table that a node uses at startup. Returns `None` if no outcomes have been counted.
///
/// # Errors
/// Store errors, including [`StoreError::Corrupt`] for unreadable counts.
pub async fn load_initial_outcome_counts(
    store: &dyn Store,
    now: Timestamp,
) -> Result<Option<Arc<OutcomeCountsTable>>, StoreError> {
    let mut legacy_counts = OutcomeCounts::default();
    if store.value(CURRENT_TABLE).await?.is_none() {
        legacy_counts = sum_legacy_counts(store).await?;
    }
    // Read again: legacy counts are deleted once the record exists, so the sum may be incomplete.
    if let Some(id) = store.value(CURRENT_TABLE).await? {
        return Ok(Some(Arc::new(load_outcome_counts(store, &id).await?)));
    }
    if legacy_counts.is_empty() {
        return Ok(None);
    }
    let table = OutcomeCountsTable::freeze(legacy_counts);
    DeltaChain::default().put(store, table.id(), table.bytes(), now).await?;
    Ok(Some(Arc::new(table)))
}

/// Loads a table by the id recorded in a decision.
///
/// # Errors
/// Store errors, including [`StoreError::Corrupt`] if the table is missing or unreadable.
pub async fn load_outcome_counts(store: &dyn Store, id: &str) -> Result<OutcomeCountsTable, StoreError> {
    load_outcome_counts_with_base(store, id, None).await
}

/// Loads a table, reusing an earlier table `base` to read less.
pub async fn load_outcome_counts_with_base(
    store: &dyn Store,
    id: &str,
    base: Option<&OutcomeCountsTable>,
) -> Result<OutcomeCountsTable, StoreError> {
    let bytes = tables::read_with_base(store, id, base.map(|table| (&**table.id(), table.bytes()))).await?;
    let bytes = bytes.ok_or_else(|| StoreError::Corrupt(format!("evidence table {id} is missing")))?;
    OutcomeCountsTable::read(id, &bytes).map_err(|error| corrupt(&error))
}

/// The sum of the counts that an earlier release stored for each shard.
pub async fn sum_legacy_counts(store: &dyn Store) -> Result<OutcomeCounts, StoreError> {
    let mut total = OutcomeCounts::default();
    for part in 0..LEGACY_PARTS {
        for counts in legacy_counts(store, part).await? {
            total.merge(&OutcomeCounts::decode(&counts).map_err(|error| corrupt(&error))?);
        }
    }
    Ok(total)
}

fn corrupt(error: &Unreadable) -> StoreError {
    StoreError::Corrupt(error.to_string())
}
