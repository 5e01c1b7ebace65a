//! Tracks whether the disk accepts writes, and reports when it does not.
//!
//! Some space is reserved. Below it, writes are rejected up front, so that their outcome is certain and a checkpoint always fits.
//! Writes that free space or repair a node may use the reserve. Every write checks again. Only a failed flush is final: see `flush`.

use super::flush::Flushes;
use crate::{StoreError, metrics};
use parking_lot::{Mutex, MutexGuard};
use rustix::fs::statvfs;
use std::path::{Path, PathBuf};
use tracing::{error, info};

const MB: u64 = 1_000_000;
/// Advice for the operator.
const REMEDY: &str = "Free disk space, repair the disk, or stop the program that writes to store.db; the \
    node then recovers automatically";

/// The file system that holds the store's directory.
pub(super) struct Disk {
    dir: PathBuf,
    free_bytes_min: u64,
    /// The error of the last write, if it failed.
    failure: Mutex<Option<String>>,
    pub flushes: Flushes,
}

impl Disk {
    pub fn new(dir: &Path, free_bytes_min: u64) -> Disk {
        Disk { dir: dir.to_owned(), free_bytes_min, failure: Mutex::default(), flushes: Flushes::new(dir) }
    }

    /// Checks that there is space for another write, plus the main file's pending growth of `growth_bytes`. After a failure, the reserve is
    /// 25% larger, so that a nearly full disk does not flap.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), with the directory and a remedy.
    pub fn check_space(&self, growth_bytes: u64) -> Result<(), StoreError> {
        // If the free space is unknown, let the write itself fail.
        let Some(free_bytes) = self.free_bytes() else { return Ok(()) };
        let hysteresis_bytes = if self.failure().is_some() { self.free_bytes_min / 4 } else { 0 };
        let needed_bytes = self.free_bytes_min.saturating_add(growth_bytes).saturating_add(hysteresis_bytes);
        if free_bytes >= needed_bytes {
            Ok(())
        } else {
            Err(self.record_failure(&format!(
                "only {} MB of its disk are free, and {} MB are needed",
                free_bytes / MB,
                needed_bytes.div_ceil(MB)
            )))
        }
    }

    /// Whether the disk is healthy and has space for `bytes`. Callers pass an upper bound to avoid computing the exact growth.
    pub fn has_space_for(&self, bytes: u64) -> bool {
        let needed_bytes = self.free_bytes_min.saturating_add(bytes);
        !self.is_failing() && self.free_bytes().is_some_and(|free_bytes| free_bytes >= needed_bytes)
    }

    fn free_bytes(&self) -> Option<u64> {
        let stats = statvfs(&self.dir).ok()?;
        let free_bytes = stats.f_bavail.saturating_mul(stats.f_frsize);
        metrics::set_free_bytes(free_bytes);
        Some(free_bytes)
    }

    /// Records a write failure, and returns the caller's error for the case that nothing was applied.
    pub fn record_failure(&self, reason: &str) -> StoreError {
        let dir = self.dir.display();
        let text = format!("{dir} is not accepting writes: {reason}. {REMEDY}");
        let previous = self.failure().replace(text.clone());
        if previous.is_none() {
            error!(dir = %dir, why = reason, remedy = REMEDY, "the disk is not accepting writes");
        }
        StoreError::Unavailable(text)
    }

    pub fn record_success(&self) {
        if self.failure().take().is_some() {
            info!(dir = %self.dir.display(), "the disk is accepting writes again");
        }
    }

    /// Whether the last write or any flush failed.
    pub fn is_failing(&self) -> bool {
        self.failure().is_some() || self.flushes.failure().is_some()
    }

    fn failure(&self) -> MutexGuard<'_, Option<String>> {
        self.failure.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn space_below_the_reserve_fails_with_the_path() {
        let dir = tempfile::tempdir().unwrap();
        let check = |free_bytes_min, growth_bytes, expected: bool| {
            let result = Disk::new(dir.path(), free_bytes_min).check_space(growth_bytes);
            assert_eq!(result.is_ok(), expected, "{result:?}");
            let mentions_path =
                |error: StoreError| error.to_string().contains(&*dir.path().to_string_lossy());
            assert!(result.map_or_else(mentions_path, |()| true));
        };
        check(0, 0, true);
        check(u64::MAX, 0, false);
        check(0, u64::MAX, false);
    }
}
