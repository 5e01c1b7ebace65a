//! Stops the store after a failed flush, and prepares its files for the next open.
//!
//! After a failed `fsync`, Linux marks the pages as clean without having written them. A second `fsync` then succeeds, and reads return
//! the new or the old contents, depending on whether a page is still cached. So the first failure is final: the store fails all calls,
//! and starts no checkpoint, because the write-ahead log has the only durable copy of those pages.

use super::schema;
use crate::StoreError;
use rusqlite::ffi;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use tokio::sync::SetOnce;
use tracing::{error, info};

/// An empty file that exists from a failed flush until the next open. It is not flushed itself, because the state that it warns of is
/// in memory, and ends with a reboot.
const MARKER: &str = "store.db-failed";
const LOG: &str = "store.db-wal";
/// The log is rewritten in parts of this size.
const CHUNK_BYTES: usize = 1 << 20;

/// Records whether any flush of the open store has failed.
pub(super) struct Flushes {
    dir: PathBuf,
    /// The message for the first failure.
    failure: SetOnce<String>,
}

impl Flushes {
    pub fn new(dir: &Path) -> Flushes {
        Flushes { dir: dir.to_owned(), failure: SetOnce::new() }
    }

    /// Errors: [`Unavailable`](StoreError::Unavailable) once a flush has failed, with the directory and a remedy.
    pub fn check(&self) -> Result<(), StoreError> {
        self.failure().map_or(Ok(()), |message| Err(StoreError::Unavailable(message.to_owned())))
    }

    pub fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    pub async fn wait_for_failure(&self) {
        self.failure.wait().await;
    }

    /// Takes the result of one of our own flushes.
    pub fn observe(&self, result: io::Result<()>) -> io::Result<()> {
        result.inspect_err(|error| self.record_failure(error))
    }

    /// Takes an error of a statement that may flush: a write or a checkpoint.
    pub fn observe_sqlite(&self, error: &rusqlite::Error) {
        let code = error.sqlite_error().map(|error| error.extended_code.get());
        if matches!(code, Some(ffi::SQLITE_IOERR_FSYNC | ffi::SQLITE_IOERR_DIR_FSYNC)) {
            self.record_failure(error);
        }
    }

    /// Makes the directory's entries durable.
    pub fn sync_directory(&self) -> io::Result<()> {
        self.observe(File::open(&self.dir)?.sync_all())
    }

    fn record_failure(&self, reason: &dyn Display) {
        let message = format!(
            "{}: a flush to disk failed ({reason}), so the store has stopped. Check the disk and the kernel log, then \
             start again: acknowledged writes are recovered from {LOG}, which must not be deleted",
            self.dir.display()
        );
        if self.failure.set(message).is_err() {
            return;
        }

        let marked = File::create(self.dir.join(MARKER));
        error!(dir = %self.dir.display(), %reason, "a flush to disk failed; the store has stopped");
        if let Err(error) = marked {
            error!(%error, "the failure could not be recorded: stop all programs that read the store before the next start");
        }
    }
}

/// Whether a flush has failed since the store in `dir` was last opened.
pub(super) fn has_failed(dir: &Path) -> bool {
    dir.join(MARKER).exists()
}

/// Makes it safe for SQLite to recover `file` from its log. The caller holds the directory's lock, and has no connection yet.
///
/// SQLite then copies every page of the log to the main file again, including those that a failed flush has dropped there.
pub(super) fn prepare_recovery(dir: &Path, file: &Path) -> Result<(), StoreError> {
    let io_error = |name: &str, error: io::Error| {
        let path = dir.join(name);
        StoreError::Unavailable(format!("{}: {error}; check the disk, then start again", path.display()))
    };
    rewrite_log(&dir.join(LOG)).map_err(|error| io_error(LOG, error))?;
    if !has_failed(dir) {
        return Ok(());
    }

    // SQLite's shared memory counts the dropped pages as checkpointed, and is only rebuilt once no process has it open.
    if schema::is_open_elsewhere(file)? {
        return Err(StoreError::Unavailable(format!(
            "{}: another program is reading it, which prevents the recovery from a failed flush; find it with `fuser -v`, \
             stop it, then start again",
            file.display()
        )));
    }
    info!(dir = %dir.display(), "recovering from a failed flush");
    std::fs::remove_file(dir.join(MARKER)).map_err(|error| io_error(MARKER, error))
}

/// Writes the log over itself, and flushes it. Its last transaction may exist only in the page cache, and a checkpoint of that would
/// corrupt the main file if the power failed halfway. A process can be killed before it notices a failure, so every open does this.
fn rewrite_log(path: &Path) -> io::Result<()> {
    let log = match File::options().read(true).write(true).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        result => result?,
    };

    let length = log.metadata()?.len();
    let mut buffer = vec![0; CHUNK_BYTES];
    for offset in (0..length).step_by(CHUNK_BYTES) {
        let chunk = &mut buffer[..(length - offset).min(CHUNK_BYTES as u64) as usize];
        log.read_exact_at(chunk, offset)?;
        log.write_all_at(chunk, offset)?;
    }
    log.sync_data()
}
