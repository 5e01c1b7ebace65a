//! The store's directory and its exclusive lock.
//!
//! The lock guarantees that no former owner is still writing, so tombstones can be short-lived.

use crate::StoreError;
use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The database's file name.
pub(super) const FILE: &str = "store.db";
/// An in-progress copy of the database. A leftover one is deleted when the directory is next locked.
const COPY: &str = "store.db.new";

pub(super) struct Directory {
    path: PathBuf,
    /// Holds the lock while open. The operating system releases it even if the process is killed.
    lock: File,
}

impl Directory {
    /// Creates the directory if need be and locks it.
    pub(super) fn lock(path: &Path) -> Result<Directory, StoreError> {
        let io_error = |action: &str, error: &dyn std::fmt::Display| {
            StoreError::Unavailable(format!("{}: cannot {action}: {error}", path.display()))
        };
        std::fs::create_dir_all(path).map_err(|error| io_error("create the directory", &error))?;
        let lock = File::options().create(true).truncate(false).write(true).open(path.join("lock"));
        let lock = lock.map_err(|error| io_error("create the lock file in it", &error))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(StoreError::Unavailable(format!(
                    "{}: already open in another process",
                    path.display()
                )));
            }
            Err(TryLockError::Error(error)) => return Err(io_error("lock it", &error)),
        }
        match std::fs::remove_file(path.join(COPY)) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(io_error("remove an unfinished copy from it", &error));
            }
            _ => {}
        }
        sync_entry(path).map_err(|error| io_error("flush it", &error))?;
        Ok(Directory { path: path.to_owned(), lock })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn file(&self) -> PathBuf {
        self.path.join(FILE)
    }

    pub(super) fn copy_path(&self) -> PathBuf {
        self.path.join(COPY)
    }

    /// Replaces the database with the copy. The database must be closed and its log empty.
    pub(super) fn replace_with_copy(&self) -> Result<(), StoreError> {
        let replaced = File::open(self.copy_path())
            .and_then(|copy| copy.sync_all())
            .and_then(|()| std::fs::rename(self.copy_path(), self.file()))
            .and_then(|()| File::open(&self.path)?.sync_all());
        replaced.map_err(|error| {
            StoreError::Unavailable(format!("{}: cannot be replaced: {error}", self.file().display()))
        })
    }
}

impl Drop for Directory {
    /// Closing the file is not enough while another thread spawns a process, which briefly shares the lock.
    fn drop(&mut self) {
        let _ = self.lock.unlock();
    }
}

/// A new directory survives the loss of power only when its parent is flushed too.
fn sync_entry(path: &Path) -> std::io::Result<()> {
    File::open(path)?.sync_all()?;
    match path.canonicalize()?.parent() {
        Some(parent) => File::open(parent)?.sync_all(),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_lock_is_exclusive_until_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("new").join("store");
        let first = Directory::lock(&path).unwrap();
        let Err(StoreError::Unavailable(text)) = Directory::lock(&path) else { panic!("opened twice") };
        assert!(text.contains("already open") && text.contains("store"), "{text}");
        drop(first);
        Directory::lock(&path).unwrap();
    }

    #[test]
    fn creation_error_includes_the_path() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        std::fs::write(&path, "in the way").unwrap();
        let Err(StoreError::Unavailable(text)) = Directory::lock(&path) else { panic!("opened a file") };
        assert!(text.contains("cannot create the directory"), "{text}");
    }
}
