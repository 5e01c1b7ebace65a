//! The contract for playbooks: all accepted versions, their activation history, and the tag dictionary.
//!
//! A playbook is opaque bytes under an id that the caller computes. Old versions are retained for replaying decisions.

use crate::StoreError;
use async_trait::async_trait;
use std::sync::Arc;

/// One accepted playbook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlaybookRow {
    /// SHA-256 of the canonical form, hexadecimal.
    pub id: String,
    /// When it was first stored, milliseconds since 1970 in UTC.
    pub stored_at_ms: i64,
    /// The canonical form.
    pub body: Arc<[u8]>,
}

/// From `at_ms` on, `playbook_id` was the active playbook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Activation {
    pub playbook_id: String,
    /// The activation time, in Unix milliseconds.
    pub at_ms: i64,
}

/// The append-only mapping of tags to numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredDictionary {
    /// Starts at 1 and increases with each change.
    pub version: u64,
    /// The encoded dictionary.
    pub body: Arc<[u8]>,
}

/// Stores playbooks and the tag dictionary.
#[async_trait]
pub trait PlaybookStore: Send + Sync {
    /// Stores a playbook. Storing the same id again changes nothing.
    async fn put_playbook(&self, row: PlaybookRow) -> Result<(), StoreError>;

    async fn playbook(&self, id: &str) -> Result<Option<PlaybookRow>, StoreError>;

    /// All playbooks as (id, stored_at_ms), oldest first.
    async fn playbooks(&self) -> Result<Vec<(String, i64)>, StoreError>;

    /// Appends an activation. Fails with [`Conflict`](crate::StoreError::Conflict) unless exactly `expected_count` are stored, so
    /// that a stale one is never recorded.
    async fn activate(&self, activation: Activation, expected_count: u64) -> Result<(), StoreError>;

    /// All activations, in insertion order.
    async fn activations(&self) -> Result<Vec<Activation>, StoreError>;

    /// Replaces the dictionary of version `dictionary.version - 1`;
    /// [`Conflict`](crate::StoreError::Conflict) when another version is stored.
    async fn put_dictionary(&self, dictionary: StoredDictionary) -> Result<(), StoreError>;

    /// Returns the dictionary, or `None` if none has been stored.
    async fn dictionary(&self) -> Result<Option<StoredDictionary>, StoreError>;
}
