//! The row of a stored playbook. That of a large playbook only refers to the [chunks](crate::versions::chunks) of its canonical form, which versions
//! share, so a small change stores little.

use crate::PlaybookError;
use crate::versions::uploaded_files;
use storage::{PlaybookRow, Store, StoreError};

/// A smaller playbook is stored whole, and is read with one request.
const INLINE_BYTES_MAX: usize = 256 << 10;
/// The body of a row that refers to chunks. No canonical form looks like it.
const IN_CHUNKS: &[u8] = b"chunks";

/// Stores a playbook whose [files](uploaded_files) are stored already.
pub(crate) async fn write(store: &dyn Store, mut row: PlaybookRow) -> Result<(), StoreError> {
    if row.body.len() > INLINE_BYTES_MAX {
        row.body = IN_CHUNKS.into();
    }
    store.put_playbook(row).await
}

/// A stored playbook, with its canonical form as the body.
///
/// # Errors
/// A store error, or [`PlaybookError::Unreadable`] if chunks are missing, as after a restore. Uploading the files again repairs that.
pub(crate) async fn read(store: &dyn Store, id: &str) -> Result<Option<PlaybookRow>, PlaybookError> {
    let row = store.playbook(id).await?;
    if row.as_ref().is_none_or(|row| *row.body != *IN_CHUNKS) {
        return Ok(row);
    }
    match Box::pin(uploaded_files::chunked_row(store, id)).await {
        Err(PlaybookError::Unknown(_) | PlaybookError::Store(StoreError::Corrupt(_))) => {
            Err(PlaybookError::Unreadable(format!("parts of {id} are missing; upload its files again")))
        }
        result => result.map(Some),
    }
}

/// Like [`read`], but treats a playbook with missing chunks as lost.
pub(crate) async fn read_if_intact(
    store: &dyn Store,
    id: &str,
) -> Result<Option<PlaybookRow>, PlaybookError> {
    match read(store, id).await {
        Err(PlaybookError::Unreadable(_)) => Ok(None),
        result => result,
    }
}
