//! The single-machine store: SQLite in its own directory. Acknowledged writes are durable but not replicated.
//!
//! Async callers submit calls to bounded queues. One thread writes with group commit (`writer`), a few read (`readers`), and one
//! checkpoints the write-ahead log (`checkpoint`). Busy customers are written as deltas (`changes`, `latest`). Only one process
//! may open the directory. A failed flush stops the store until it is opened again (`flush`).
//!
//! SQLite's `secure_delete` zeroes deleted data, but not the stale copies that rebuilding a page leaves in its unused space.
//! Erased data can remain there until [`Embedded::wipe`] has zeroed that space, or [`Embedded::compact`] has rewritten the closed file.
//! [`Embedded::may_contain_erased_data`] tracks this.

mod directory;
mod disk;
mod flush;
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
mod wipe;
mod readers;
mod checkpoint;
mod calls;

use crate::key_value::ChangeListener;
use crate::retention::RetentionState;
use crate::{EmbeddedOptions, StoreError};
use checkpoint::Checkpoints;
use directory::Directory;
use disk::Disk;
use erasure_marker::ErasureMarker;
use flush::Flushes;
use latest::LatestStates;
use parking_lot::Mutex;
use queue::{CallPriority, Queue};
use readers::{QueuedRead, Reader};
use rusqlite::Connection;
use statements::WriterStatements;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use tokio::time::Instant;
use writer::{QueuedWrite, WipeStep, Write, WriteOutcome};

/// The SQLite store. Dropping it finishes queued writes and closes it.
pub struct Embedded {
    /// The priority of calls through this handle.
    priority: CallPriority,
    writes: Arc<Queue<QueuedWrite>>,
    reads: Arc<Queue<QueuedRead>>,
    checkpoints: Arc<Checkpoints>,
    retention: Arc<RetentionState>,
    listener: ChangeListener,
    marker: Arc<ErasureMarker>,
    disk: Arc<Disk>,
    /// The main database file.
    file: PathBuf,
    /// Set only in the handle that opened the store, which also closes it.
    threads: Mutex<Option<StoreThreads>>,
}

/// The size of the database file before and after compaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionStats {
    pub before_bytes: u64,
    pub after_bytes: u64,
}

/// The page cache size during compaction.
const COMPACTING_CACHE_BYTES: usize = 64 << 20;

/// Checkpoints and truncates the write-ahead log.
fn truncate_wal(conn: &Connection, file: &Path) -> Result<(), StoreError> {
    let is_busy = conn.query_row("pragma wal_checkpoint(truncate)", [], |row| row.get::<_, bool>(0));
    if is_busy.map_err(|error| schema::to_store_error(&error))? {
        Err(StoreError::Unavailable(format!(
            "{}: another program is reading it; stop it first",
            file.display()
        )))
    } else {
        Ok(())
    }
}

struct StoreThreads {
    writer: JoinHandle<()>,
    readers: Vec<JoinHandle<()>>,
    checkpoint: JoinHandle<Result<(), StoreError>>,
    /// Must outlive the connections: closing any descriptor of a file releases all of the process's POSIX locks on it.
    _main_file: Arc<File>,
    /// Dropped last.
    _directory: Directory,
}

impl Embedded {
    /// Opens the store in `dir`, creating it if need be.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) if the directory is unusable or open in another process;
    /// [`Corrupt`](StoreError::Corrupt) if it holds another application's database or one from a newer release. Both include the path.
    pub fn open(dir: &Path, options: EmbeddedOptions) -> Result<Embedded, StoreError> {
        options.check()?;
        let directory = Directory::lock(dir)?;
        let file = directory.file();
        let disk = Disk::new(dir, options.free_bytes_min);

        flush::prepare_recovery(dir, &file)?;
        let writer = schema::connect_writer(&file, options.cache_bytes)?;
        finish_opening(&writer, &disk.flushes)?;

        let readers = (0..options.reader_count).map(|_| open_reader(&file)).collect::<Result<Vec<_>, _>>()?;
        let checkpointer = schema::connect_checkpointer(&file)?;
        if !options.is_durable {
            for conn in [&writer, &checkpointer] {
                conn.pragma_update(None, "synchronous", "off")
                    .map_err(|error| schema::open_error(&file, &error))?;
            }
        }
        Embedded::start(directory, disk, writer, readers, checkpointer, &options)
    }

    /// Rewrites the closed store in `dir`, reclaiming space and removing all traces of erased customers. Needs free disk equal to
    /// the store's size, time in proportion, and constant memory. Safe to interrupt.
    ///
    /// Errors: as [`open`](Self::open); also [`Unavailable`](StoreError::Unavailable) if there is no store or the disk is full.
    pub fn compact(dir: &Path) -> Result<CompactionStats, StoreError> {
        let no_store = || StoreError::Unavailable(format!("{}: there is no store", dir.display()));
        if !dir.join(directory::FILE).is_file() {
            return Err(no_store());
        }
        let directory = Directory::lock(dir)?;
        let file = directory.file();
        let size = || std::fs::metadata(&file).map(|metadata| metadata.len()).map_err(|_| no_store());
        let before_bytes = size()?;
        flush::prepare_recovery(dir, &file)?;
        let conn = schema::connect_writer(&file, COMPACTING_CACHE_BYTES)?;
        // Otherwise the old log would be replayed onto the new file.
        truncate_wal(&conn, &file)?;
        schema::delete_log_on_close(&conn)?;
        let copy = directory.copy_path();
        let Some(name) = copy.to_str() else {
            return Err(StoreError::Unavailable(format!("{}: the path must be UTF-8", copy.display())));
        };
        let copied = conn.execute("vacuum into ?1", [name]);
        copied.map_err(|error| {
            // The next open would remove it, but a full disk needs the space now.
            let _ = std::fs::remove_file(&copy);
            schema::to_store_error(&error)
        })?;
        conn.close().map_err(|(_, error)| schema::to_store_error(&error))?;
        directory.replace_with_copy()?;
        let cleared = ErasureMarker::new(dir).clear();
        cleared.map_err(|error| StoreError::Unavailable(format!("{}: {error}", dir.display())))?;
        Ok(CompactionStats { before_bytes, after_bytes: size()? })
    }

    /// Writes a consistent, compacted copy of the store in `dir` to the directory `to`. The store may be open in another process: writes
    /// continue, and the write-ahead log grows until the copy is done.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when there is no store, the copy can't be written, or a flush of the store fails meanwhile.
    pub fn back_up(dir: &Path, to: &Path) -> Result<(), StoreError> {
        let file = dir.join(directory::FILE);
        if !file.is_file() {
            return Err(StoreError::Unavailable(format!("{}: there is no store", dir.display())));
        }
        let target = Directory::lock(to)?;
        let copy = target.copy_path();
        let Some(name) = copy.to_str() else {
            return Err(StoreError::Unavailable(format!("{}: the path must be UTF-8", copy.display())));
        };

        let had_failed = flush::has_failed(dir);
        let open_error = |error| schema::open_error(&file, &error);
        let conn = Connection::open_with_flags(&file, rusqlite::OpenFlags::SQLITE_OPEN_READ_ONLY)
            .map_err(open_error)?;
        conn.busy_timeout(schema::BUSY_TIMEOUT).map_err(open_error)?;
        conn.execute("vacuum into ?1", [name]).map_err(open_error)?;
        // The copy may have outdated pages. The open connection keeps a restarted node from removing the evidence.
        if flush::has_failed(dir) && !had_failed {
            return Err(StoreError::Unavailable(format!(
                "{}: a flush to disk failed during the backup; repeat it once the node has exited",
                dir.display()
            )));
        }
        drop(conn);

        target.replace_with_copy()
    }

    /// Whether an erased customer's bytes may remain in the file. Persists across restarts.
    pub fn may_contain_erased_data(&self) -> bool {
        self.marker.is_set()
    }

    /// Removes all traces of the customers who were erased before the call. It works in short steps, and leaves the writer to others four
    /// fifths of the time. Safe to interrupt.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) if it did not finish; [`MaybeApplied`](StoreError::MaybeApplied) if old
    /// copies may remain in the write-ahead log.
    pub async fn wipe(&self) -> Result<(), StoreError> {
        let erasure_count = self.marker.erasure_count();
        // A split renumbers pages, and can move one behind the first pass.
        for _ in 0..2 {
            let mut page = 1;
            loop {
                let started = Instant::now();
                let WriteOutcome::WipedUntil(next) = self.write(Write::Wipe(WipeStep::From(page))).await?
                else {
                    break;
                };
                page = next;
                tokio::time::sleep(4 * started.elapsed()).await;
            }
        }
        self.write(Write::Wipe(WipeStep::Finish { erasure_count })).await.map(drop)
    }

    /// Checks that the store accepts writes: tests the free space, and makes a probe write if the last write failed.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), with the directory and a remedy.
    pub async fn check_writes(&self) -> Result<(), StoreError> {
        self.write(Write::Probe).await.map(drop)
    }

    /// Returns once a flush has failed. From then on every call fails, and [`close`](Self::close) returns the cause.
    pub async fn wait_for_flush_failure(&self) {
        self.disk.flushes.wait_for_failure().await;
    }

    /// Returns another handle to this store.
    fn with_priority(&self, priority: CallPriority) -> Embedded {
        Embedded {
            priority,
            writes: self.writes.clone(),
            reads: self.reads.clone(),
            checkpoints: self.checkpoints.clone(),
            retention: self.retention.clone(),
            listener: self.listener.clone(),
            marker: self.marker.clone(),
            disk: self.disk.clone(),
            file: self.file.clone(),
            threads: Mutex::new(None),
        }
    }

    fn start(
        directory: Directory,
        disk: Disk,
        writer: Connection,
        readers: Vec<Connection>,
        checkpointer: Connection,
        options: &EmbeddedOptions,
    ) -> Result<Embedded, StoreError> {
        let store = Embedded {
            priority: CallPriority::Interactive,
            writes: Arc::new(Queue::new(options.waiting_writes_max)),
            reads: Arc::new(Queue::new(options.waiting_reads_max)),
            checkpoints: Arc::new(Checkpoints::new(options)),
            retention: Arc::default(),
            listener: ChangeListener::default(),
            marker: Arc::new(ErasureMarker::new(directory.path())),
            disk: Arc::new(disk),
            file: directory.file(),
            threads: Mutex::new(None),
        };
        // If a thread fails to start, stop those already started.
        let threads = store.spawn_all(directory, writer, readers, checkpointer, options);
        let threads = threads.inspect_err(|_| store.stop_threads())?;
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
        let open_error = |error| StoreError::Unavailable(format!("{}: {error}", self.file.display()));
        let main_file = Arc::new(File::open(&self.file).map_err(open_error)?);
        let latest = Arc::<LatestStates>::default();
        let writer = self.spawn_writer(writer, latest.clone(), *options)?;
        let checkpoints = self.checkpoints.clone();
        let file_to_sync = main_file.clone();
        let disk = self.disk.clone();
        let checkpoint = spawn("storage-checkpoint", move || {
            checkpoint::run(&checkpointer, &file_to_sync, &checkpoints, &disk.flushes)
        })?;
        let spawn_reader = |conn: Connection| {
            let reads = self.reads.clone();
            let latest = latest.clone();
            spawn("storage-reader", move || readers::run(&conn, &latest, &reads))
        };
        let readers = readers.into_iter().map(spawn_reader).collect::<Result<_, _>>()?;
        Ok(StoreThreads { writer, readers, checkpoint, _main_file: main_file, _directory: directory })
    }

    /// Returns once the writer has replayed any deltas left by a crash. Readers must not start before that.
    fn spawn_writer(
        &self,
        conn: Connection,
        latest: Arc<LatestStates>,
        options: EmbeddedOptions,
    ) -> Result<JoinHandle<()>, StoreError> {
        let writes = self.writes.clone();
        let checkpoints = self.checkpoints.clone();
        let marker = self.marker.clone();
        let disk = self.disk.clone();
        let (ready_tx, ready_rx) = mpsc::sync_channel(1);
        let writer = spawn("storage-writer", move || {
            let prepared = WriterStatements::prepare(&conn, &latest, options.changes_bytes_max);
            match prepared.and_then(|mut statements| statements.changes.ensure_synced().map(|()| statements))
            {
                Ok(statements) => {
                    drop(ready_tx.send(Ok(())));
                    writer::run(&conn, statements, &writes, &checkpoints, &marker, &disk, options.group_max);
                }
                Err(error) => drop(ready_tx.send(Err(error))),
            }
        })?;
        let started =
            ready_rx.recv().map_err(|_| StoreError::Unavailable("the writer could not start".into()))?;
        started.map(|()| writer).map_err(|error| schema::open_error(&self.file, &error))
    }

    fn stop_threads(&self) {
        self.writes.close();
        self.reads.close();
        self.checkpoints.close();
    }

    /// Completes all queued calls, truncates the write-ahead log, joins the threads and unlocks the directory. Later calls fail as
    /// unavailable. Idempotent. Blocks, so do not call it from an async task.
    ///
    /// Errors: the log could not be truncated, or was left alone after a failed flush. No acknowledged write is lost, and the next open finishes the work.
    pub fn close(&self) -> Result<(), StoreError> {
        let Some(threads) = self.threads.lock().take() else {
            return Ok(());
        };
        let panic_error = |_| StoreError::Unavailable("a thread of the store had panicked".into());
        self.writes.close();
        let writer = threads.writer.join().map_err(panic_error);
        self.reads.close();
        let readers: Result<Vec<()>, _> =
            threads.readers.into_iter().map(|handle| handle.join().map_err(panic_error)).collect();
        self.checkpoints.close();
        let checkpoint = threads.checkpoint.join().map_err(panic_error);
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

/// Completes SQLite's recovery, and makes the entry of a new log durable: SQLite ignores the result of flushing the directory.
fn finish_opening(conn: &Connection, flushes: &Flushes) -> Result<(), StoreError> {
    let result = match flushes.sync_directory() {
        Ok(()) => clean_up_on_open(conn).map_err(|error| {
            flushes.observe_sqlite(&error);
            schema::to_store_error(&error)
        }),
        Err(error) => Err(StoreError::Unavailable(format!("cannot open the directory: {error}"))),
    };
    flushes.check().and(result)
}

/// Deletes tombstones, since the directory lock rules out former owners. Also truncates the log, which completes any erasure that a crash
/// interrupted.
fn clean_up_on_open(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute("delete from tombstones", [])?;
    conn.query_row("pragma wal_checkpoint(truncate)", [], |_| Ok(()))
}

fn open_reader(file: &Path) -> Result<Connection, StoreError> {
    let conn = schema::connect_reader(file)?;
    Reader::prepare(&conn, &LatestStates::default()).map_err(|error| schema::to_store_error(&error))?;
    Ok(conn)
}

fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<T>, StoreError> {
    let thread = std::thread::Builder::new().name(name.into()).spawn(work);
    thread.map_err(|error| StoreError::Unavailable(format!("cannot start thread {name}: {error}")))
}
