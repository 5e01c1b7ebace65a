//! Reads the immutable tables of outcome counts that decisions use.
//!
//! A turn saves its count deltas with its facts. The node's analytics aggregates them and publishes the tables.

use crate::serving::tables::{self, Chain};
use learning::{EvidenceTable, OutcomeCounts};
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use std::sync::Arc;
use storage::evidence_store::{RELEASED_PARTS, released_counts};
use storage::{Store, StoreError};

/// The key of the record that holds the id of the latest table.
pub const CURRENT_TABLE: &str = "outcome-table";

/// The table that a starting node decides by; `None`: nothing was counted.
///
/// # Errors
/// Those of the store; [`StoreError::Corrupt`] when counts can't be read.
pub async fn evidence_before(
    store: &dyn Store,
    now: Timestamp,
) -> Result<Option<Arc<EvidenceTable>>, StoreError> {
    let mut released = OutcomeCounts::default();
    if store.value(CURRENT_TABLE).await?.is_none() {
        released = released_total(store).await?;
    }
    // Read again: released counts are deleted once the record exists, so the sum may lack some.
    if let Some(id) = store.value(CURRENT_TABLE).await? {
        return Ok(Some(Arc::new(evidence_table(store, &id).await?)));
    }
    if released.is_empty() {
        return Ok(None);
    }
    let table = EvidenceTable::freeze(released);
    Chain::default().put(store, table.id(), table.bytes(), now).await?;
    Ok(Some(Arc::new(table)))
}

/// A table that a decision names.
///
/// # Errors
/// Those of the store; [`StoreError::Corrupt`] when it is not there or can't be read.
pub async fn evidence_table(store: &dyn Store, id: &str) -> Result<EvidenceTable, StoreError> {
    evidence_table_after(store, id, None).await
}

/// The same for a reader that has an earlier table.
pub async fn evidence_table_after(
    store: &dyn Store,
    id: &str,
    known: Option<&EvidenceTable>,
) -> Result<EvidenceTable, StoreError> {
    let bytes = tables::read_after(store, id, known.map(|table| (&**table.id(), table.bytes()))).await?;
    let bytes = bytes.ok_or_else(|| StoreError::Corrupt(format!("evidence table {id} is missing")))?;
    EvidenceTable::read(id, &bytes).map_err(|error| corrupt(&error))
}

/// The sum of the counts that an earlier release stored for each shard.
pub async fn released_total(store: &dyn Store) -> Result<OutcomeCounts, StoreError> {
    let mut total = OutcomeCounts::default();
    for part in 0..RELEASED_PARTS {
        for counts in released_counts(store, part).await? {
            total.merge(&OutcomeCounts::decode(&counts).map_err(|error| corrupt(&error))?);
        }
    }
    Ok(total)
}

fn corrupt(error: &Unreadable) -> StoreError {
    StoreError::Corrupt(error.to_string())
}
