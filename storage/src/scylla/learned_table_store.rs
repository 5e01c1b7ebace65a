//! Immutable learned tables, and the outcome counts that earlier releases stored for each shard.

use super::Scylla;
use crate::learned_table_store::LEGACY_PARTS;
use crate::{LearnedTableStore, StoreError};
use async_trait::async_trait;
use std::sync::Arc;

impl Scylla {
    async fn table_chunk_count(&self, id: &str) -> Result<Option<i32>, StoreError> {
        let response = self.client.read(&self.statements.learned_table, (id,)).await?;
        let row = response.maybe_first_row::<(i32,)>()?;
        Ok(row.map(|(chunk_count,)| chunk_count))
    }
}

pub(super) fn body_id(table: &str) -> String {
    format!("evidence-{table}")
}

#[async_trait]
impl LearnedTableStore for Scylla {
    async fn legacy_shard_counts(&self, part: u32) -> Result<Vec<Vec<u8>>, StoreError> {
        let response = self.client.read(&self.statements.evidence, (part as i32,)).await?;
        response.decode_with(|(body,): (Vec<u8>,)| body)
    }

    async fn delete_legacy_shard_counts(&self) -> Result<(), StoreError> {
        for part in 0..LEGACY_PARTS {
            self.client.write(&self.statements.delete_shard_counts, (part as i32,)).await?;
        }
        Ok(())
    }

    async fn put_learned_table(&self, id: &str, body: Arc<[u8]>) -> Result<(), StoreError> {
        if self.table_chunk_count(id).await?.is_some() {
            return Ok(());
        }
        let chunk_count = self.put_body(&body_id(id), &body).await?;
        self.client.compare_and_set(&self.statements.put_learned_table, (id, chunk_count)).await.map(drop)
    }

    /// Deletes the index row first, so that chunks left by a failure are never read.
    async fn delete_learned_table(&self, id: &str) -> Result<(), StoreError> {
        let Some(chunk_count) = self.table_chunk_count(id).await? else { return Ok(()) };
        self.client.compare_and_set(&self.statements.delete_learned_table, (id,)).await?;
        for chunk in 0..chunk_count {
            self.client.write(&self.statements.delete_chunk, (body_id(id), chunk)).await?;
        }
        Ok(())
    }

    /// Scans a whole CQL table, which is small. Only transfers call this.
    async fn learned_table_ids(&self) -> Result<Vec<String>, StoreError> {
        let response = self.client.read(&self.statements.learned_table_ids, ()).await?;
        response.decode_with(|(id,): (String,)| id)
    }

    async fn learned_table(&self, id: &str) -> Result<Option<Arc<[u8]>>, StoreError> {
        match self.table_chunk_count(id).await? {
            Some(chunk_count) => Ok(Some(self.read_body(&body_id(id), chunk_count).await?.into())),
            None => Ok(None),
        }
    }
}
