//! Tracks whether the disk accepts writes, and reports when it does not.
//!
//! Some space is reserved. Below it, writes are rejected up front, so that their outcome is certain and a checkpoint always fits.
//! Writes that free space or repair a node may use the reserve. Every write checks again.

use crate::{StoreError, metrics};
use parking_lot::{Mutex, MutexGuard};
use rustix::fs::statvfs;
use std::path::{Path, PathBuf};
use tracing::{error, info};

const MB: u64 = 1_000_000;
/// What an operator can do.
const REMEDY: &str = "Free disk space, repair the disk, or stop the program that writes to store.db; the \
    node then recovers automatically";

/// The disk below the store's directory.
pub(super) struct Disk {
    dir: PathBuf,
    free_bytes_min: u64,
    /// Why the last write was not taken.
    failure: Mutex<Option<String>>,
}

impl Disk {
    pub fn of(dir: &Path, free_bytes_min: u64) -> Disk {
        Disk { dir: dir.to_owned(), free_bytes_min, failure: Mutex::default() }
    }

    /// Whether there is room for another write, beside `growth_bytes` by which the main file will grow. After a refusal a
    /// quarter more has to be free: a disk at the edge is either full or not.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), with the directory and what to do.
    pub fn check_space(&self, growth_bytes: u64) -> Result<(), StoreError> {
        // A system that does not say is found out about by writing.
        let Some(free_bytes) = self.free_bytes() else { return Ok(()) };
        let spare = if self.failure().is_some() { self.free_bytes_min / 4 } else { 0 };
        let needed_bytes = self.free_bytes_min.saturating_add(growth_bytes).saturating_add(spare);
        match free_bytes >= needed_bytes {
            true => Ok(()),
            false => Err(self.record_failure(&format!(
                "only {} MB of its disk are free, and {} MB are needed",
                free_bytes / MB,
                needed_bytes.div_ceil(MB)
            ))),
        }
    }

    /// Whether all is well even if so many bytes are added, so that nobody has to work out how many will be.
    pub fn has_space_for(&self, bytes: u64) -> bool {
        let needed_bytes = self.free_bytes_min.saturating_add(bytes);
        !self.is_failing() && self.free_bytes().is_some_and(|free_bytes| free_bytes >= needed_bytes)
    }

    fn free_bytes(&self) -> Option<u64> {
        let found = statvfs(&self.dir).ok()?;
        let free_bytes = found.f_bavail.saturating_mul(found.f_frsize);
        metrics::set_free(free_bytes);
        Some(free_bytes)
    }

    /// Records a write failure, and returns the caller's error for the case that nothing was applied.
    pub fn record_failure(&self, why: &str) -> StoreError {
        let dir = self.dir.display();
        let text = format!("{dir} is not accepting writes: {why}. {REMEDY}");
        let before = self.failure().replace(text.clone());
        if before.is_none() {
            error!(dir = %dir, why, remedy = REMEDY, "the disk is not accepting writes");
        }
        StoreError::Unavailable(text)
    }

    /// The disk took a write.
    pub fn record_success(&self) {
        if self.failure().take().is_some() {
            info!(dir = %self.dir.display(), "the disk is accepting writes again");
        }
    }

    /// Whether the last write was not taken.
    pub fn is_failing(&self) -> bool {
        self.failure().is_some()
    }

    /// Nothing that can panic runs under the lock, so a poisoned state is still whole.
    fn failure(&self) -> MutexGuard<'_, Option<String>> {
        self.failure.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_with_less_than_is_kept_free_is_refused_by_name() {
        let dir = tempfile::tempdir().unwrap();
        let check = |free_bytes_min, growth_bytes, expected: bool| {
            let checked = Disk::of(dir.path(), free_bytes_min).check_space(growth_bytes);
            assert_eq!(checked.is_ok(), expected, "{checked:?}");
            let names_it = |error: StoreError| error.to_string().contains(&*dir.path().to_string_lossy());
            assert!(checked.map_or_else(names_it, |()| true));
        };
        check(0, 0, true);
        check(u64::MAX, 0, false);
        check(0, u64::MAX, false);
    }
}
