//! Tests of the stores that need no server.
#![allow(clippy::unwrap_used, reason = "a test")]

mod contract;
mod histories;
mod embedded;
mod changes;

use storage::{Embedded, EmbeddedOptions, StoreError};

/// An embedded store in a temporary directory. Keep the directory's guard while using the store.
fn temp_store(options: EmbeddedOptions) -> Result<(tempfile::TempDir, Embedded), StoreError> {
    let dir = tempfile::tempdir()
        .map_err(|error| StoreError::Unavailable(format!("can't create a temporary directory: {error}")))?;
    let store = Embedded::open(dir.path(), options)?;
    Ok((dir, store))
}
