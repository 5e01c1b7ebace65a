//! The contract for the immutable tables that decisions reference.
//!
//! A table is opaque, content-addressed bytes, kept while replays need it. Earlier releases also stored outcome counts per shard,
//! which the upgrade reads once.

use crate::{RowRange, Store, StoreError};
use async_trait::async_trait;
use std::sync::Arc;

/// The counts of an earlier release are read in this many parts: shard `n` is in part `n % RELEASED_PARTS`.
pub const RELEASED_PARTS: u32 = 64;

/// Stores frozen tables.
#[async_trait]
pub trait EvidenceStore: Send + Sync {
    /// The encoded outcome counts that an earlier release stored for the shards of one part. Use [`released_counts`].
    async fn shard_evidence(&self, _part: u32) -> Result<Vec<Vec<u8>>, StoreError> {
        Ok(Vec::new())
    }

    /// Deletes those counts, of all parts.
    async fn delete_shard_evidence(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Stores a table. Storing the same id again changes nothing.
    async fn put_evidence_table(&self, id: &str, body: Arc<[u8]>) -> Result<(), StoreError>;

    /// The ids of all tables, in no order. Not for serving.
    async fn evidence_tables(&self) -> Result<Vec<String>, StoreError>;

    /// Deletes a table that no decision names any more. One that is not there is no error.
    async fn delete_evidence_table(&self, id: &str) -> Result<(), StoreError>;

    async fn evidence_table(&self, id: &str) -> Result<Option<Arc<[u8]>>, StoreError>;
}

/// The partition that holds one part of an earlier release's counts after a transfer between stores.
pub fn released_partition(part: u32) -> String {
    format!("outcomes/released/{part}")
}

/// One part of an earlier release's outcome counts, written into this store or transferred to it.
pub async fn released_counts(store: &dyn Store, part: u32) -> Result<Vec<Vec<u8>>, StoreError> {
    let mut counts = store.shard_evidence(part).await?;
    let transferred = store.rows(RowRange::all(&released_partition(part)), 0).await?;
    counts.extend(transferred.into_iter().map(|row| row.value));
    Ok(counts)
}

/// Deletes what [`released_counts`] reads.
pub async fn delete_released_counts(store: &dyn Store) -> Result<(), StoreError> {
    for part in 0..RELEASED_PARTS {
        store.delete_partition(&released_partition(part), 1).await?;
    }
    store.delete_shard_evidence().await
}
