//! Playbooks, activations and the tag dictionary: few, sometimes large, and written by compare-and-set.
//!
//! A body is written as content-addressed chunks, then committed by an LWT row. A crash in between leaves unreferenced chunks,
//! which a retry overwrites.

use super::Scylla;
use crate::compare_and_set::{validate_activation, validate_next_version};
use crate::{Activation, PlaybookRow, PlaybookStore, StoreError, StoredDictionary};
use async_trait::async_trait;

/// The chunk size: far below a server's request limit, and a 128 MB playbook needs only 512 chunks.
const CHUNK_BYTES: usize = 256 << 10;
/// The key of the only row in the `dictionary` table.
const DICTIONARY: &str = "all";

pub(super) fn dictionary_id(version: u64, body: &[u8]) -> String {
    format!("dictionary-{version}-{:032x}", xxhash_rust::xxh3::xxh3_128(body))
}

impl Scylla {
    pub(super) async fn put_body(&self, id: &str, body: &[u8]) -> Result<i32, StoreError> {
        let mut count = 0;
        for chunk in body.chunks(CHUNK_BYTES) {
            self.client.write(&self.statements.put_chunk, (id, count, chunk)).await?;
            count += 1;
        }
        Ok(count)
    }

    pub(super) async fn read_body(&self, id: &str, chunk_count: i32) -> Result<Vec<u8>, StoreError> {
        let mut body = Vec::new();
        for chunk in 0..chunk_count {
            let response = self.client.read(&self.statements.chunk, (id, chunk)).await?;
            let row = response.maybe_first_row::<(Vec<u8>,)>()?;
            let missing =
                || StoreError::Corrupt(format!("piece {chunk} of {chunk_count} of {id} is missing"));
            body.extend(row.ok_or_else(missing)?.0);
        }
        Ok(body)
    }

    async fn playbook_head(&self, id: &str) -> Result<Option<(i64, i32)>, StoreError> {
        let response = self.client.read(&self.statements.playbook, (id,)).await?;
        response.maybe_first_row::<(i64, i32)>()
    }

    async fn append_activation(
        &self,
        activation: &Activation,
        expected_count: u64,
    ) -> Result<(), StoreError> {
        if self.playbook_head(&activation.playbook_id).await?.is_none() {
            return Err(StoreError::Unavailable("only a stored playbook can become active".into()));
        }
        // Numbers are consecutive, so the insert succeeds only if no other activation was appended meanwhile.
        let stored_count = async || Ok(self.all_activations().await?.len() as u64);
        validate_activation(stored_count().await?, expected_count)?;
        let values = (expected_count as i64 + 1, &*activation.playbook_id, activation.at_ms);
        if self.client.compare_and_set(&self.statements.put_activation, values).await? {
            Ok(())
        } else {
            Err(StoreError::Conflict { stored: stored_count().await?, expected: expected_count })
        }
    }

    async fn all_activations(&self) -> Result<Vec<Activation>, StoreError> {
        let response = self.client.read(&self.statements.activations, ()).await?;
        response.decode_with(|(_, playbook_id, at_ms): (i64, String, i64)| Activation { playbook_id, at_ms })
    }

    pub(super) async fn dictionary_head(&self) -> Result<Option<(i64, String, i32)>, StoreError> {
        let response = self.client.read(&self.statements.dictionary, (DICTIONARY,)).await?;
        response.maybe_first_row::<(i64, String, i32)>()
    }
}

#[async_trait]
impl PlaybookStore for Scylla {
    async fn put_playbook(&self, row: PlaybookRow) -> Result<(), StoreError> {
        if self.playbook_head(&row.id).await?.is_some() {
            return Ok(());
        }
        let chunk_count = self.put_body(&row.id, &row.body).await?;
        let values = (&*row.id, row.stored_at_ms, chunk_count);
        self.client.compare_and_set(&self.statements.put_playbook, values).await.map(drop)
    }

    async fn playbook(&self, id: &str) -> Result<Option<PlaybookRow>, StoreError> {
        let Some((stored_at_ms, chunk_count)) = self.playbook_head(id).await? else { return Ok(None) };
        let body = self.read_body(id, chunk_count).await?.into();
        Ok(Some(PlaybookRow { id: id.to_owned(), stored_at_ms, body }))
    }

    async fn playbooks(&self) -> Result<Vec<(String, i64)>, StoreError> {
        let response = self.client.read(&self.statements.playbooks, ()).await?;
        let mut playbooks = response.decode_all::<(String, i64)>()?;
        playbooks.sort_by(|a, b| (a.1, &a.0).cmp(&(b.1, &b.0)));
        Ok(playbooks)
    }

    async fn activate(&self, activation: Activation, expected_count: u64) -> Result<(), StoreError> {
        self.append_activation(&activation, expected_count).await
    }

    async fn activations(&self) -> Result<Vec<Activation>, StoreError> {
        self.all_activations().await
    }

    async fn put_dictionary(&self, dictionary: StoredDictionary) -> Result<(), StoreError> {
        let StoredDictionary { version, body } = dictionary;
        let stored = self.dictionary_head().await?.map_or(0, |(version, ..)| version as u64);
        validate_next_version(stored, version)?;
        let body_id = dictionary_id(version, &body);
        let chunk_count = self.put_body(&body_id, &body).await?;
        let next = version as i64;
        let applied = match stored {
            0 => {
                let values = (DICTIONARY, next, &*body_id, chunk_count);
                self.client.compare_and_set(&self.statements.put_first_dictionary, values).await?
            }
            stored => {
                let values = (next, &*body_id, chunk_count, DICTIONARY, stored as i64);
                self.client.compare_and_set(&self.statements.put_dictionary, values).await?
            }
        };
        if applied {
            Ok(())
        } else {
            let stored = self.dictionary_head().await?.map_or(0, |(version, ..)| version as u64);
            Err(StoreError::Conflict { stored, expected: version - 1 })
        }
    }

    async fn dictionary(&self) -> Result<Option<StoredDictionary>, StoreError> {
        let Some((version, body_id, chunk_count)) = self.dictionary_head().await? else { return Ok(None) };
        Ok(Some(StoredDictionary {
            version: version as u64,
            body: self.read_body(&body_id, chunk_count).await?.into(),
        }))
    }
}
