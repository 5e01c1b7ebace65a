//! An empty marker file that records, across restarts, that erased data may remain in the database file.
//!
//! It is created before an erasure is acknowledged, and removed after the next rewrite.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

const FILE: &str = "erased";

/// The note, as it is in the directory.
pub(super) struct ErasureMarker {
    dir: PathBuf,
    noted: AtomicBool,
}

impl ErasureMarker {
    /// As the directory says.
    pub fn of(dir: &Path) -> ErasureMarker {
        ErasureMarker { dir: dir.to_owned(), noted: AtomicBool::new(dir.join(FILE).exists()) }
    }

    /// Something was erased.
    pub fn set(&self) -> std::io::Result<()> {
        if !self.noted.load(Ordering::Acquire) {
            File::create(self.dir.join(FILE))?.sync_all()?;
            File::open(&self.dir)?.sync_all()?;
            self.noted.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Nothing of what was erased is left.
    pub fn clear(&self) -> std::io::Result<()> {
        match std::fs::remove_file(self.dir.join(FILE)) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
            _ => {
                self.noted.store(false, Ordering::Release);
                Ok(())
            }
        }
    }

    /// Whether traces may be left.
    pub fn is_set(&self) -> bool {
        self.noted.load(Ordering::Acquire)
    }
}
