//! The contract for the immutable tables that decisions reference.
//!
//! A table is opaque, content-addressed bytes, kept while replays need it. Earlier releases also stored outcome counts per shard,
//! which the upgrade reads once.

use crate::{RowRange, Store, StoreError};
use async_trait::async_trait;
use std::sync::Arc;

/// Legacy outcome counts are read in this many parts. Shard `n` is in part `n % LEGACY_PARTS`.
pub const LEGACY_PARTS: u32 = 64;

/// Stores immutable learned tables.
#[async_trait]
pub trait LearnedTableStore: Send + Sync {
    /// The encoded outcome counts that an earlier release stored for the shards of one part. Use [`legacy_counts`].
    async fn legacy_shard_counts(&self, _part: u32) -> Result<Vec<Vec<u8>>, StoreError> {
        Ok(Vec::new())
    }

    /// Deletes the legacy outcome counts of all parts.
    async fn delete_legacy_shard_counts(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Stores a table. Storing the same id again changes nothing.
    async fn put_learned_table(&self, id: &str, body: Arc<[u8]>) -> Result<(), StoreError>;

    /// Lists all table ids, unordered. Not for the request path.
    async fn learned_table_ids(&self) -> Result<Vec<String>, StoreError>;

    /// Deletes a table that no decision references any more. Succeeds if it is absent.
    async fn delete_learned_table(&self, id: &str) -> Result<(), StoreError>;

    async fn learned_table(&self, id: &str) -> Result<Option<Arc<[u8]>>, StoreError>;
}

/// The partition that holds one part of an earlier release's counts after a transfer between stores.
pub fn legacy_counts_partition(part: u32) -> String {
    format!("outcomes/released/{part}")
}

/// One part of an earlier release's outcome counts, written into this store or transferred to it.
pub async fn legacy_counts(store: &dyn Store, part: u32) -> Result<Vec<Vec<u8>>, StoreError> {
    let mut counts = store.legacy_shard_counts(part).await?;
    let transferred = store.rows(RowRange::all(&legacy_counts_partition(part)), 0).await?;
    counts.extend(transferred.into_iter().map(|row| row.value));
    Ok(counts)
}

/// Deletes what [`legacy_counts`] reads.
pub async fn delete_legacy_counts(store: &dyn Store) -> Result<(), StoreError> {
    for part in 0..LEGACY_PARTS {
        store.delete_partition(&legacy_counts_partition(part), 1).await?;
    }
    store.delete_legacy_shard_counts().await
}
