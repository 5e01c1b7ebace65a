//! The archive's stored format: one row per definition, and one per finished backfill task.

use crate::PlaybookError;
use crate::versions::chunks;
use actors::serving::options::Clock;
use compiler::compile::excerpt::Excerpt;
use learning::definitions::DefinitionKey;
use node_web::personal_rows::{decode, encode};
use playbook::base::customer_id::CustomerId;
use playbook::base::msgpack;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError};

const PROGRESS_PARTITION: &str = "playbook-archive/progress";
/// Partitions that hold definitions. Part of the stored format.
const PARTITIONS: u64 = 64;
/// A larger excerpt is stored in chunks, so that its row stays below [`storage::row_store::ATOMIC_BYTES_MAX`].
const INLINE_BYTES_MAX: usize = 32 << 10;
/// Rows per request to the store.
const ROWS_PER_WRITE: usize = 512;

/// The value of a definition's row, as JSON.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoredExcerpt {
    /// An offer that had no terms when it was removed. It supersedes the terms of an earlier removal.
    NoTerms,
    /// An [`Excerpt`], in gzip and base64.
    Inline(String),
    /// The hashes of the chunks of an [`Excerpt`].
    Chunks(Vec<String>),
}

impl StoredExcerpt {
    pub(super) fn pack(excerpt: Option<&[u8]>) -> Self {
        excerpt.map_or(StoredExcerpt::NoTerms, |bytes| StoredExcerpt::Inline(chunks::pack(bytes)))
    }

    pub(super) async fn unpack(&self, store: &dyn Store) -> Result<Option<Excerpt>, PlaybookError> {
        let bytes = match self {
            StoredExcerpt::NoTerms => return Ok(None),
            StoredExcerpt::Inline(packed) => chunks::unpack(packed).map_err(unreadable)?,
            StoredExcerpt::Chunks(hashes) => chunks::read(store, hashes).await?,
        };
        msgpack::from_slice(&bytes).map(Some).map_err(unreadable)
    }
}

/// A row's version. Declarations and terms can differ between playbooks, and the playbook that was active last wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Precedence(i64);

impl Precedence {
    /// From a playbook that may never have been active.
    pub const UPLOADED: Precedence = Precedence(1);
    pub const PUBLISHED: Precedence = Precedence(2);

    /// For a definition that was last active under this activation and catalogue version.
    pub fn for_removal(activation_index: usize, catalogue_version: u64) -> Self {
        Precedence(((activation_index as i64 + 1) << 32) + catalogue_version as i64)
    }
}

pub(super) struct ArchiveRows {
    store: Arc<dyn Store>,
    clock: Clock,
}

impl ArchiveRows {
    pub fn new(store: Arc<dyn Store>, clock: Clock) -> Self {
        ArchiveRows { store, clock }
    }

    pub async fn read(&self, key: &DefinitionKey) -> Result<Option<(Precedence, StoredExcerpt)>, StoreError> {
        let (partition, row_key) = locate(key);
        let Some(row) = self.read_range(RowRange::single(&partition, &row_key)).await?.pop() else {
            return Ok(None);
        };
        Ok(Some((Precedence(row.version), decode(&row)?)))
    }

    pub async fn write(
        &self,
        entries: Vec<(DefinitionKey, StoredExcerpt)>,
        precedence: Precedence,
    ) -> Result<(), PlaybookError> {
        let mut rows = Vec::with_capacity(entries.len());
        for (key, mut excerpt) in entries {
            if let StoredExcerpt::Inline(packed) = &excerpt
                && packed.len() > INLINE_BYTES_MAX
            {
                let bytes = chunks::unpack(packed).map_err(unreadable)?;
                excerpt = StoredExcerpt::Chunks(chunks::write(&*self.store, bytes.into()).await?);
            }
            let (partition, key) = locate(&key);
            rows.push(Row {
                partition,
                key,
                version: precedence.0,
                value: encode(&excerpt),
                expires_at_ms: None,
            });
        }
        for batch in rows.chunks(ROWS_PER_WRITE) {
            self.store.write_rows(batch.to_vec(), (self.clock)().ms()).await?;
        }
        Ok(())
    }

    pub async fn finished_tasks(&self) -> Result<HashSet<String>, StoreError> {
        Ok(self.read_range(RowRange::all(PROGRESS_PARTITION)).await?.into_iter().map(|row| row.key).collect())
    }

    pub async fn is_done(&self, task: &str) -> Result<bool, StoreError> {
        Ok(!self.read_range(RowRange::single(PROGRESS_PARTITION, task)).await?.is_empty())
    }

    pub async fn mark_done(&self, task: String) -> Result<(), StoreError> {
        let row = Row {
            partition: PROGRESS_PARTITION.to_owned(),
            key: task,
            version: progress_version(&self.clock),
            value: b"done".to_vec(),
            expires_at_ms: None,
        };
        self.store.write_rows(vec![row], (self.clock)().ms()).await
    }

    async fn read_range(&self, range: RowRange<'_>) -> Result<Vec<Row>, StoreError> {
        self.store.rows(range, (self.clock)().ms()).await
    }
}

/// Makes the backfill start again. After a restore, its progress may be newer than the definitions or their chunks.
pub(crate) async fn reset_progress(store: &dyn Store, clock: &Clock) -> Result<(), StoreError> {
    store.delete_partition(PROGRESS_PARTITION, progress_version(clock)).await
}

fn progress_version(clock: &Clock) -> i64 {
    clock().ms().saturating_mul(1_000).max(1)
}

/// The partition and the key of a definition's row.
fn locate(key: &DefinitionKey) -> (String, String) {
    let key = match key {
        DefinitionKey::Journey { id, version } => format!("journey/{id}/{version}"),
        DefinitionKey::Offer(id) => format!("offer/{id}"),
    };
    (format!("playbook-archive/{}", CustomerId::hash_of(&key) % PARTITIONS), key)
}

fn unreadable(error: impl std::fmt::Display) -> PlaybookError {
    PlaybookError::Unreadable(error.to_string())
}
