//! Frozen tables, and the outcome counts that earlier releases stored for each shard.

use super::{Scylla, outcome};
use crate::evidence_store::LEGACY_PARTS;
use crate::{EvidenceStore, StoreError};
use async_trait::async_trait;
use std::sync::Arc;

impl Scylla {
    async fn table_pieces(&self, id: &str) -> Result<Option<i32>, StoreError> {
        let answer = self.client.read(&self.statements.evidence_table, (id,)).await?;
        let row = answer.maybe_first_row::<(i32,)>().map_err(|error| outcome::of_shape(&error))?;
        Ok(row.map(|(pieces,)| pieces))
    }

    async fn put_table(&self, id: &str, body: &[u8]) -> Result<(), StoreError> {
        if self.table_pieces(id).await?.is_some() {
            return Ok(());
        }
        let pieces = self.put_body(&body_id(id), body).await?;
        self.client.compare_and_set(&self.statements.put_evidence_table, (id, pieces)).await.map(drop)
    }

    /// The name goes first: what is left of a table after a failure is never read.
    async fn delete_table(&self, id: &str) -> Result<(), StoreError> {
        let Some(pieces) = self.table_pieces(id).await? else { return Ok(()) };
        self.client.compare_and_set(&self.statements.delete_evidence_table, (id,)).await?;
        for piece in 0..pieces {
            self.client.write(&self.statements.delete_piece, (body_id(id), piece)).await?;
        }
        Ok(())
    }

    /// Reads a whole table, a small one: only a transfer asks for it.
    async fn table_ids(&self) -> Result<Vec<String>, StoreError> {
        let answer = self.client.read(&self.statements.evidence_tables, ()).await?;
        let rows = answer.rows::<(String,)>().map_err(|error| outcome::of_shape(&error))?;
        rows.map(|row| row.map(|(id,)| id).map_err(|error| outcome::of_shape(&error))).collect()
    }

    async fn table(&self, id: &str) -> Result<Option<Arc<[u8]>>, StoreError> {
        match self.table_pieces(id).await? {
            Some(pieces) => Ok(Some(self.body(&body_id(id), pieces).await?.into())),
            None => Ok(None),
        }
    }
}

pub(super) fn body_id(table: &str) -> String {
    format!("evidence-{table}")
}

#[async_trait]
impl EvidenceStore for Scylla {
    async fn shard_evidence(&self, part: u32) -> Result<Vec<Vec<u8>>, StoreError> {
        let answer = self.client.read(&self.statements.evidence, (part as i32,)).await?;
        let rows = answer.rows::<(Vec<u8>,)>().map_err(|error| outcome::of_shape(&error))?;
        rows.map(|row| row.map(|(body,)| body).map_err(|error| outcome::of_shape(&error))).collect()
    }

    async fn delete_shard_evidence(&self) -> Result<(), StoreError> {
        for part in 0..LEGACY_PARTS {
            self.client.write(&self.statements.delete_evidence, (part as i32,)).await?;
        }
        Ok(())
    }

    async fn put_evidence_table(&self, id: &str, body: Arc<[u8]>) -> Result<(), StoreError> {
        self.put_table(id, &body).await
    }

    async fn delete_evidence_table(&self, id: &str) -> Result<(), StoreError> {
        self.delete_table(id).await
    }

    async fn evidence_tables(&self) -> Result<Vec<String>, StoreError> {
        self.table_ids().await
    }

    async fn evidence_table(&self, id: &str) -> Result<Option<Arc<[u8]>>, StoreError> {
        self.table(id).await
    }
}
