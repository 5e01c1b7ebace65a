//! The single-machine store: SQLite in its own directory. Acknowledged writes are durable but not replicated.
//!
//! Async callers submit calls to bounded queues. One thread writes with group commit (`writer`), a few read (`readers`), and one
//! checkpoints the write-ahead log (`checkpoint`). Busy customers are written as deltas (`changes`, `latest`). Only one process
//! may open the directory.
//!
//! SQLite's `secure_delete` zeroes deleted data, but not the stale copies that rebuilding a page leaves in its unused space.
//! Erased data can remain there until the page is rebuilt or the file is rewritten, online by [`Embedded::rewrite`] or offline by
//! [`Embedded::compact`]. [`Embedded::may_hold_traces`] tracks this.

mod directory;
mod disk;
mod schema;
mod queue;
mod writer;
mod prepared;
mod statements;
mod changes;
mod latest;
mod facts;
mod delete_expired;
mod erasure_marker;
mod readers;
mod checkpoint;
mod calls;

use crate::key_value::ChangeListener;
use crate::retention::Horizon;
use crate::{EmbeddedOptions, StoreError};
use checkpoint::Checkpoints;
use directory::Directory;
use disk::Disk;
use erasure_marker::ErasureMarker;
use latest::LatestStates;
use parking_lot::Mutex;
use queue::{Queue, Urgency};
use readers::{QueuedRead, Reader};
use rusqlite::Connection;
use statements::WriterStatements;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use writer::{QueuedWrite, Write};

/// The SQLite store. Dropping it finishes queued writes and closes it.
pub struct Embedded {
    /// The priority of calls through this handle.
    urgency: Urgency,
    writes: Arc<Queue<QueuedWrite>>,
    reads: Arc<Queue<QueuedRead>>,
    checkpoints: Arc<Checkpoints>,
    horizon: Arc<Horizon>,
    listener: ChangeListener,
    marker: Arc<ErasureMarker>,
    disk: Arc<Disk>,
    /// The main file.
    file: PathBuf,
    /// Only the handle that opened the store has them, and closes it.
    threads: Mutex<Option<StoreThreads>>,
}

/// What compacting did to the store's main file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Compacted {
    pub before_bytes: u64,
    pub after_bytes: u64,
}

/// The page cache size during compaction.
const COMPACTING_CACHE_BYTES: usize = 64 << 20;

/// Moves everything from the write-ahead log into the file.
fn empty_log(conn: &Connection, file: &Path) -> Result<(), StoreError> {
    let is_busy = conn.query_row("pragma wal_checkpoint(truncate)", [], |row| row.get::<_, bool>(0));
    match is_busy.map_err(|error| schema::not_applied(&error))? {
        false => Ok(()),
        true => Err(StoreError::Unavailable(format!(
            "{}: another program is reading it; stop it first",
            file.display()
        ))),
    }
}

struct StoreThreads {
    writer: JoinHandle<()>,
    readers: Vec<JoinHandle<()>>,
    checkpoint: JoinHandle<Result<(), StoreError>>,
    /// Outlives the connections: to close a file ends all locks that the process has on it.
    _main_file: Arc<File>,
    /// Dropped last.
    _directory: Directory,
}

impl Embedded {
    /// Opens the store in `dir`, creating it if need be.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when the directory cannot be used or another process has
    /// it open; [`Corrupt`](StoreError::Corrupt) when what is there is no store of ours or comes from a newer
    /// program. Both name the directory.
    pub fn open(dir: &Path, options: EmbeddedOptions) -> Result<Embedded, StoreError> {
        options.check()?;
        let directory = Directory::hold(dir)?;
        let file = directory.file();
        let writer = schema::connect_writer(&file, options.cache_bytes)?;
        sweep(&writer).map_err(|error| schema::not_applied(&error))?;
        let readers = (0..options.reader_count).map(|_| reader(&file)).collect::<Result<Vec<_>, _>>()?;
        let checkpointer = schema::connect_checkpointer(&file)?;
        Embedded::start(directory, writer, readers, checkpointer, &options)
    }

    /// Rewrites the closed store in `dir`, reclaiming space and removing all traces of erased customers. Needs free disk equal to
    /// the store's size, time in proportion, and constant memory. Safe to interrupt.
    ///
    /// Errors: as [`open`](Self::open); also [`Unavailable`](StoreError::Unavailable) if there is no store or the disk is full.
    pub fn compact(dir: &Path) -> Result<Compacted, StoreError> {
        let nothing = || StoreError::Unavailable(format!("{}: there is no store", dir.display()));
        if !dir.join(directory::FILE).is_file() {
            return Err(nothing());
        }
        let directory = Directory::hold(dir)?;
        let file = directory.file();
        let size = || std::fs::metadata(&file).map(|found| found.len()).map_err(|_| nothing());
        let before_bytes = size()?;
        let conn = schema::connect_writer(&file, COMPACTING_CACHE_BYTES)?;
        // What the log holds would be written over the new file.
        empty_log(&conn, &file)?;
        let copy = directory.copy();
        let Some(name) = copy.to_str() else {
            return Err(StoreError::Unavailable(format!("{}: the path must be UTF-8", copy.display())));
        };
        let copied = conn.execute("vacuum into ?1", [name]);
        copied.map_err(|error| {
            // The next open would remove it, but a full disk needs the space now.
            let _ = std::fs::remove_file(&copy);
            schema::not_applied(&error)
        })?;
        conn.close().map_err(|(_, error)| schema::not_applied(&error))?;
        directory.replace_by_copy()?;
        let cleared = ErasureMarker::of(dir).clear();
        cleared.map_err(|error| StoreError::Unavailable(format!("{}: {error}", dir.display())))?;
        Ok(Compacted { before_bytes, after_bytes: size()? })
    }

    /// Copies the store in `dir`, open in another process or not, into the directory `to`: all of one moment, without unused space.
    /// Writes go on meanwhile, and the write-ahead log grows until the copy is done.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when there is no store, or the copy can't be written.
    pub fn back_up(dir: &Path, to: &Path) -> Result<(), StoreError> {
        let file = dir.join(directory::FILE);
        if !file.is_file() {
            return Err(StoreError::Unavailable(format!("{}: there is no store", dir.display())));
        }
        let target = Directory::hold(to)?;
        let copy = target.copy();
        let Some(name) = copy.to_str() else {
            return Err(StoreError::Unavailable(format!("{}: the path must be UTF-8", copy.display())));
        };
        let copied =
            Connection::open_with_flags(&file, rusqlite::OpenFlags::SQLITE_OPEN_READ_ONLY).and_then(|conn| {
                conn.busy_timeout(schema::BUSY_TIMEOUT)?;
                conn.execute("vacuum into ?1", [name])
            });
        copied.map_err(|error| schema::unusable(&file, &error))?;
        target.replace_by_copy()
    }

    /// Whether bytes of an erased customer may be left in the file. The answer outlives a restart.
    pub fn may_hold_traces(&self) -> bool {
        self.marker.is_set()
    }

    /// The size of the main file, bytes.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when the disk does not say.
    pub fn file_bytes(&self) -> Result<u64, StoreError> {
        let found = std::fs::metadata(&self.file).map(|found| found.len());
        found.map_err(|error| StoreError::Unavailable(format!("{}: {error}", self.file.display())))
    }

    /// Rewrites the open store's file, removing all traces of erased customers. Blocks other writes for about a second per 150
    /// MB, and needs memory equal to the file's size. Safe to interrupt.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) if nothing was done; [`MaybeApplied`](StoreError::MaybeApplied) if old
    /// copies may remain in the write-ahead log.
    pub async fn rewrite(&self) -> Result<(), StoreError> {
        self.write(Write::Rewrite).await.map(drop)
    }

    /// Whether the store takes writes now: asks the disk, and tries it after a write that failed.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), with the directory and what to do.
    pub async fn check_writes(&self) -> Result<(), StoreError> {
        self.write(Write::Probe).await.map(drop)
    }

    /// Another handle on this store.
    fn with_urgency(&self, urgency: Urgency) -> Embedded {
        Embedded {
            urgency,
            writes: self.writes.clone(),
            reads: self.reads.clone(),
            checkpoints: self.checkpoints.clone(),
            horizon: self.horizon.clone(),
            listener: self.listener.clone(),
            marker: self.marker.clone(),
            disk: self.disk.clone(),
            file: self.file.clone(),
            threads: Mutex::new(None),
        }
    }

    fn start(
        directory: Directory,
        writer: Connection,
        readers: Vec<Connection>,
        checkpointer: Connection,
        options: &EmbeddedOptions,
    ) -> Result<Embedded, StoreError> {
        let store = Embedded {
            urgency: Urgency::Awaited,
            writes: Arc::new(Queue::new(options.waiting_writes_max)),
            reads: Arc::new(Queue::new(options.waiting_reads_max)),
            checkpoints: Arc::new(Checkpoints::new(options)),
            horizon: Arc::default(),
            listener: ChangeListener::default(),
            marker: Arc::new(ErasureMarker::of(directory.path())),
            disk: Arc::new(Disk::of(directory.path(), options.free_bytes_min)),
            file: directory.file(),
            threads: Mutex::new(None),
        };
        // If a thread fails to start, stop those already started.
        let threads = store.spawn_all(directory, writer, readers, checkpointer, options);
        let threads = threads.inspect_err(|_| store.end_threads())?;
        *store.threads.lock() = Some(threads);
        Ok(store)
    }

    fn spawn_all(
        &self,
        directory: Directory,
        writer: Connection,
        readers: Vec<Connection>,
        checkpointer: Connection,
        options: &EmbeddedOptions,
    ) -> Result<StoreThreads, StoreError> {
        let unopened = |error| StoreError::Unavailable(format!("{}: {error}", self.file.display()));
        let main_file = Arc::new(File::open(&self.file).map_err(unopened)?);
        let latest = Arc::<LatestStates>::default();
        let writer = self.spawn_writer(writer, latest.clone(), *options)?;
        let (checkpoints, flushed) = (self.checkpoints.clone(), main_file.clone());
        let checkpoint =
            spawn("storage-checkpoint", move || checkpoint::run(&checkpointer, &flushed, &checkpoints))?;
        let serve = |conn: Connection| {
            let (reads, latest) = (self.reads.clone(), latest.clone());
            spawn("storage-reader", move || readers::run(&conn, &latest, &reads))
        };
        let readers = readers.into_iter().map(serve).collect::<Result<_, _>>()?;
        Ok(StoreThreads { writer, readers, checkpoint, _main_file: main_file, _directory: directory })
    }

    /// Returns when the writer has read the changes that a crash left: no reader is there before.
    fn spawn_writer(
        &self,
        conn: Connection,
        latest: Arc<LatestStates>,
        options: EmbeddedOptions,
    ) -> Result<JoinHandle<()>, StoreError> {
        let (writes, checkpoints) = (self.writes.clone(), self.checkpoints.clone());
        let (marker, disk) = (self.marker.clone(), self.disk.clone());
        let (tell, told) = mpsc::sync_channel(1);
        let writer = spawn("storage-writer", move || {
            let prepared = WriterStatements::prepare(&conn, &latest, options.changes_bytes_max);
            match prepared.and_then(|mut statements| statements.changes.make_certain().map(|()| statements)) {
                Ok(statements) => {
                    drop(tell.send(Ok(())));
                    writer::run(&conn, statements, &writes, &checkpoints, &marker, &disk, options.group_max);
                }
                Err(error) => drop(tell.send(Err(error))),
            }
        })?;
        let started =
            told.recv().map_err(|_| StoreError::Unavailable("the writer could not start".into()))?;
        started.map(|()| writer).map_err(|error| schema::unusable(&self.file, &error))
    }

    fn end_threads(&self) {
        self.writes.close();
        self.reads.close();
        self.checkpoints.close();
    }

    /// Finishes every waiting call, empties the write-ahead log, ends the threads and lets go of the directory.
    /// Later calls are answered as unavailable; closing again does nothing. Blocks: not for an async task.
    ///
    /// Errors: the log could not be emptied. Nothing acknowledged is lost, the next opening finishes the work.
    pub fn close(&self) -> Result<(), StoreError> {
        let Some(threads) = self.threads.lock().take() else {
            return Ok(());
        };
        let died = |_| StoreError::Unavailable("a thread of the store had panicked".into());
        self.writes.close();
        let writer = threads.writer.join().map_err(died);
        self.reads.close();
        let readers: Result<Vec<()>, _> =
            threads.readers.into_iter().map(|r| r.join().map_err(died)).collect();
        self.checkpoints.close();
        let checkpoint = threads.checkpoint.join().map_err(died);
        writer.and(readers.map(drop)).and(checkpoint?)
    }
}

impl Drop for Embedded {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            tracing::error!(%error, "closing the store");
        }
    }
}

/// Tombstones end here: the directory is ours alone, so no former owner is left to be refused. Emptying the log
/// finishes an erasure that a crash cut short.
fn sweep(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute("delete from tombstones", [])?;
    conn.query_row("pragma wal_checkpoint(truncate)", [], |_| Ok(()))
}

fn reader(file: &Path) -> Result<Connection, StoreError> {
    let conn = schema::connect_reader(file)?;
    Reader::prepare(&conn, &LatestStates::default()).map_err(|error| schema::not_applied(&error))?;
    Ok(conn)
}

fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<T>, StoreError> {
    let thread = std::thread::Builder::new().name(name.into()).spawn(work);
    thread.map_err(|error| StoreError::Unavailable(format!("cannot start thread {name}: {error}")))
}
