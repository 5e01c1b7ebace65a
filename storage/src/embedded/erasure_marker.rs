//! An empty marker file that records, across restarts, that erased data may remain in the database file.
//!
//! It is created before an erasure is acknowledged, and removed after the next wipe or compaction.

use super::flush::Flushes;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

const FILE: &str = "erased";

/// The marker file, with a cached flag for whether it exists.
pub(super) struct ErasureMarker {
    dir: PathBuf,
    exists: AtomicBool,
    erasure_count: AtomicU64,
}

impl ErasureMarker {
    pub fn new(dir: &Path) -> ErasureMarker {
        ErasureMarker {
            dir: dir.to_owned(),
            exists: AtomicBool::new(dir.join(FILE).exists()),
            erasure_count: AtomicU64::new(0),
        }
    }

    /// Durably creates the marker after an erasure.
    pub fn set(&self, flushes: &Flushes) -> std::io::Result<()> {
        self.erasure_count.fetch_add(1, Ordering::AcqRel);
        if !self.exists.load(Ordering::Acquire) {
            flushes.observe(File::create(self.dir.join(FILE))?.sync_all())?;
            flushes.sync_directory()?;
            self.exists.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Changes with every erasure.
    pub fn erasure_count(&self) -> u64 {
        self.erasure_count.load(Ordering::Acquire)
    }

    /// Removes the marker once no erased data remains.
    pub fn clear(&self) -> std::io::Result<()> {
        match std::fs::remove_file(self.dir.join(FILE)) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
            _ => {
                self.exists.store(false, Ordering::Release);
                Ok(())
            }
        }
    }

    /// Whether erased data may remain in the database file.
    pub fn is_set(&self) -> bool {
        self.exists.load(Ordering::Acquire)
    }
}
