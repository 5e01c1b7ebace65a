//! The thread that checkpoints the write-ahead log, off the commit path.
//!
//! It blocks the writer only to restart the log, after an erasure, when idle, and on close. An erasure is acknowledged here, once
//! the log that held the erased bytes is empty.
//!
//! Any reader, including an external tool, prevents truncation. The writer never waits for readers: the log grows until they
//! finish.
//!
//! A failed checkpoint is retried, unless a flush failed: that ends the thread, and leaves the log to the next open.

use super::flush::Flushes;
use super::schema::{BUSY_TIMEOUT, PAGE_BYTES, delete_log_on_close};
use super::writer::{WriteOutcome, WriteResult};
use crate::metrics::{self, Stopwatch};
use crate::{EmbeddedOptions, StoreError};
use parking_lot::{Condvar, Mutex, MutexGuard};
use rusqlite::{Connection, Row};
use std::fs::File;
use std::time::Duration;
use tokio::sync::oneshot;
use tracing::{error, warn};

/// The initial backoff after an incomplete checkpoint. Doubles with each consecutive failure.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
/// With this backoff, truncation is at most a second late, and retries block the writer 2% of the time.
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// How long an erasure waits for a reader before reporting that copies may remain.
const ERASURE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a reader may pin the log before a warning. Rapport's own statements finish much sooner.
const WARN_OF_READER_AFTER: Duration = Duration::from_secs(10);
/// The interval between repeated warnings.
const WARN_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// The log is restarted after this many commits, because syncing a growing file takes more than twice as long.
const CATCH_UP_AFTER_COMMITS: u64 = 256;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct WalUsage {
    /// Bytes in use, whether or not they are in the main file already.
    used_bytes: u64,
    /// Bytes in use that only the log holds.
    pending_bytes: u64,
}

/// Checkpoint modes, from least to most disruptive for the writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Checkpoint {
    /// Copies as much as possible without blocking the writer.
    Passive,
    /// Copies the rest while the writer is paused, without waiting for readers. If there are none, the next commit restarts the log.
    CatchUp,
    /// Copies everything while the writer waits; the log starts again from its beginning.
    Restart,
    /// Like `Restart`, and truncates the log file so that no old bytes remain.
    Truncate,
}

impl Checkpoint {
    fn sql(self) -> &'static str {
        match self {
            Checkpoint::Passive | Checkpoint::CatchUp => "pragma wal_checkpoint(passive)",
            Checkpoint::Restart => "pragma wal_checkpoint(restart)",
            Checkpoint::Truncate => "pragma wal_checkpoint(truncate)",
        }
    }
}

/// Chooses a checkpoint from the log's size. A log that grew because of a reader is truncated to reclaim disk space.
fn choose_checkpoint(log: WalUsage, pending_bytes_max: u64, used_bytes_max: u64) -> Option<Checkpoint> {
    if log.used_bytes >= used_bytes_max.saturating_mul(2) {
        Some(Checkpoint::Truncate)
    } else if log.used_bytes >= used_bytes_max {
        Some(Checkpoint::Restart)
    } else if log.pending_bytes >= pending_bytes_max {
        Some(Checkpoint::Passive)
    } else {
        None
    }
}

/// State shared by the writer and the checkpoint thread.
pub(super) struct Checkpoints {
    state: Mutex<CheckpointState>,
    changed: Condvar,
    pending_bytes_max: u64,
    used_bytes_max: u64,
    idle_after: Duration,
    is_durable: bool,
}

#[derive(Default)]
struct CheckpointState {
    requested: Option<Checkpoint>,
    erasure_waiters: Vec<(oneshot::Sender<WriteResult>, WriteOutcome)>,
    commits: u64,
    /// The value of `commits` when the log was last restarted, or a restart was requested.
    caught_up_at: u64,
    /// The log usage after the last commit.
    log: WalUsage,
    /// The writer is in a transaction.
    is_writing: bool,
    /// The checkpoint thread wants the writer to wait.
    is_exclusive: bool,
    closed: bool,
    ended: bool,
}

/// The work for one iteration of the checkpoint thread.
struct CheckpointRound {
    checkpoint: Checkpoint,
    /// Callers waiting for the log to be truncated.
    erasure_waiters: Vec<(oneshot::Sender<WriteResult>, WriteOutcome)>,
    /// The commit count at the start of the round.
    commits: u64,
    is_last: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum CheckpointError {
    #[error("a reader prevented truncating the write-ahead log")]
    BlockedByReader,
    #[error("checkpoint: {0}")]
    Failed(String),
}

/// Tracks consecutive failed checkpoints.
#[derive(Debug, Default)]
struct FailureStreak {
    /// The streak's duration, as the sum of its backoffs.
    elapsed: Duration,
    /// The delay before the next attempt. Zero after a success.
    backoff: Duration,
    warned_at: Option<Duration>,
}

impl FailureStreak {
    /// Records a failed attempt. Returns whether to log a warning.
    fn add(&mut self, failure: &CheckpointError) -> bool {
        self.elapsed += self.backoff;
        self.backoff = (self.backoff * 2).clamp(BACKOFF_MIN, BACKOFF_MAX);
        let should_warn = match self.warned_at {
            Some(warned_at) => self.elapsed >= warned_at + WARN_AGAIN_AFTER,
            None => *failure != CheckpointError::BlockedByReader || self.elapsed >= WARN_OF_READER_AFTER,
        };
        if should_warn {
            self.warned_at = Some(self.elapsed);
        }
        should_warn
    }
}

/// While held, no checkpoint makes the writer wait inside its transaction.
pub(super) struct WriteGuard<'a>(&'a Checkpoints);

impl Drop for WriteGuard<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.is_writing = false;
        if state.is_exclusive {
            self.0.changed.notify_all();
        }
    }
}

struct ExclusiveGuard<'a>(&'a Checkpoints);

impl Drop for ExclusiveGuard<'_> {
    fn drop(&mut self) {
        self.0.state().is_exclusive = false;
        self.0.changed.notify_all();
    }
}

impl Checkpoints {
    pub(super) fn new(options: &EmbeddedOptions) -> Checkpoints {
        Checkpoints {
            state: Mutex::default(),
            changed: Condvar::new(),
            pending_bytes_max: options.checkpoint_bytes,
            used_bytes_max: options.wal_bytes_max,
            idle_after: Duration::from_millis(options.idle_after_ms),
            is_durable: options.is_durable,
        }
    }

    /// Waits until no exclusive checkpoint is pending. With only SQLite's locks, a busy writer would starve the checkpoint.
    pub(super) fn begin_writing(&self) -> WriteGuard<'_> {
        let mut state = self.state();
        while state.is_exclusive {
            self.changed.wait(&mut state);
        }
        state.is_writing = true;
        WriteGuard(self)
    }

    /// Records a commit, and requests a checkpoint if the log has grown enough.
    pub(super) fn on_commit(&self, conn: &Connection) {
        let log = match read_wal_usage(conn) {
            Ok(log) => log,
            Err(error) => return error!(%error, "the log's size is unknown"),
        };
        metrics::set_wal_bytes(log.used_bytes);
        let mut requested = choose_checkpoint(log, self.pending_bytes_max, self.used_bytes_max);
        let mut state = self.state();
        state.commits += 1;
        if log.used_bytes < state.log.used_bytes {
            state.caught_up_at = state.commits;
        } else if requested.is_some() && state.commits - state.caught_up_at >= CATCH_UP_AFTER_COMMITS {
            state.caught_up_at = state.commits;
            requested = requested.max(Some(Checkpoint::CatchUp));
        }
        state.log = log;
        let should_notify = requested > state.requested;
        state.requested = state.requested.max(requested);
        drop(state);
        if should_notify {
            self.changed.notify_all();
        }
    }

    /// The log's size after the last commit, which bounds how much a checkpoint can grow the main file.
    pub(super) fn log_bytes(&self) -> u64 {
        self.state().log.used_bytes
    }

    /// Defers the reply to an erasure or rewrite until the log has been truncated.
    pub(super) fn reply_after_truncation(
        &self,
        reply: oneshot::Sender<WriteResult>,
        write_outcome: WriteOutcome,
    ) {
        let mut state = self.state();
        if state.ended {
            return drop(reply.send(Err(incomplete_erasure("the checkpoint thread has ended"))));
        }
        state.erasure_waiters.push((reply, write_outcome));
        drop(state);
        self.changed.notify_all();
    }

    pub(super) fn close(&self) {
        self.state().closed = true;
        self.changed.notify_all();
    }

    fn pause_writer(&self) -> ExclusiveGuard<'_> {
        let mut state = self.state();
        state.is_exclusive = true;
        while state.is_writing {
            self.changed.wait(&mut state);
        }
        ExclusiveGuard(self)
    }

    /// Waits for `backoff`, and then for work. `truncated_at` is the commit count at the last truncation.
    fn next_round(&self, truncated_at: u64, backoff: Duration) -> CheckpointRound {
        let mut state = self.state();
        let is_open = |state: &mut CheckpointState| !state.closed;
        self.changed.wait_while_for(&mut state, is_open, backoff);
        let mut commits_before = state.commits;
        while state.requested.is_none() && state.erasure_waiters.is_empty() && !state.closed {
            let timeout = self.changed.wait_for(&mut state, self.idle_after);
            let is_quiet = timeout.timed_out() && state.commits == commits_before;
            if is_quiet && state.commits > truncated_at {
                state.requested = Some(Checkpoint::Truncate);
            }
            commits_before = state.commits;
        }
        let erasure_waiters = std::mem::take(&mut state.erasure_waiters);
        let must_truncate = state.closed || !erasure_waiters.is_empty();
        let requested = state.requested.take().filter(|_| !must_truncate);
        CheckpointRound {
            checkpoint: requested.unwrap_or(Checkpoint::Truncate),
            erasure_waiters,
            commits: state.commits,
            is_last: state.closed,
        }
    }

    fn request_retry(&self, checkpoint: Checkpoint) {
        let mut state = self.state();
        state.requested = state.requested.max(Some(checkpoint));
    }

    fn requeue_waiters(&self, mut erasure_waiters: Vec<(oneshot::Sender<WriteResult>, WriteOutcome)>) {
        let mut state = self.state();
        erasure_waiters.append(&mut state.erasure_waiters);
        state.erasure_waiters = erasure_waiters;
    }

    fn state(&self) -> MutexGuard<'_, CheckpointState> {
        self.state.lock()
    }
}

/// Runs until closed, or until a flush has failed. Returns that failure, or the result of the final truncation.
pub(super) fn run(
    conn: &Connection,
    main_file: &File,
    checkpoints: &Checkpoints,
    flushes: &Flushes,
) -> Result<(), StoreError> {
    let _waiter_guard = FailWaitersOnDrop(checkpoints);
    let mut truncated_at = 0;
    let mut failures = FailureStreak::default();
    loop {
        let round = checkpoints.next_round(truncated_at, failures.backoff);
        let outcome = if round.is_last {
            // The writer has stopped, so waiting longer for readers blocks nothing.
            conn.busy_timeout(BUSY_TIMEOUT).map_err(|error| checkpoint_error(&error))
        } else {
            Ok(())
        };
        let main_file = (checkpoints.is_durable || round.is_last).then_some(main_file);
        let outcome =
            outcome.and_then(|()| checkpoint(conn, main_file, checkpoints, flushes, round.checkpoint));
        if let Err(error) = flushes.check() {
            checkpoints.requeue_waiters(round.erasure_waiters);
            return Err(error);
        }

        match &outcome {
            Ok(()) => {
                failures = FailureStreak::default();
                if round.checkpoint == Checkpoint::Truncate {
                    truncated_at = round.commits;
                }
            }
            Err(failure) => {
                if failures.add(failure) {
                    log_failure(conn, failure, failures.elapsed);
                }
                checkpoints.request_retry(round.checkpoint);
            }
        }
        if outcome == Err(CheckpointError::BlockedByReader)
            && failures.elapsed < ERASURE_TIMEOUT
            && !round.is_last
        {
            checkpoints.requeue_waiters(round.erasure_waiters);
        } else {
            for (reply, write_outcome) in round.erasure_waiters {
                let _ = reply.send(outcome.clone().map(|()| write_outcome).map_err(incomplete_erasure));
            }
        }
        if round.is_last {
            outcome.map_err(|failure| StoreError::Unavailable(failure.to_string()))?;
            return delete_log_on_close(conn);
        }
    }
}

/// Logs the cause of a failed checkpoint, with a remedy if there is one.
fn log_failure(conn: &Connection, failure: &CheckpointError, elapsed: Duration) {
    let file = conn.path().unwrap_or_default();
    let log_bytes = read_wal_usage(conn).map_or(0, |log| log.used_bytes);
    match failure {
        CheckpointError::BlockedByReader => warn!(
            file,
            log_bytes,
            held_s = elapsed.as_secs(),
            "another program is continuously reading the store's file, so the write-ahead log keeps \
             growing: find it with `fuser -v` and the file's name, and stop it"
        ),
        CheckpointError::Failed(error) => {
            error!(file, log_bytes, error, "the write-ahead log can't be emptied");
        }
    }
}

/// Starts with a passive checkpoint, so that the writer is paused only to copy the commits made meanwhile.
fn checkpoint(
    conn: &Connection,
    main_file: Option<&File>,
    checkpoints: &Checkpoints,
    flushes: &Flushes,
    kind: Checkpoint,
) -> Result<(), CheckpointError> {
    let watch = Stopwatch::start();
    let outcome = passive_checkpoint(conn, main_file, flushes).and_then(|progress| {
        // A reader pins an old snapshot, so pausing the writer would not help.
        if progress.pending_bytes >= checkpoints.pending_bytes_max {
            return Err(CheckpointError::BlockedByReader);
        }
        if kind == Checkpoint::Passive {
            return Ok(());
        }
        // A second, shorter pass leaves even less to copy while the writer is paused.
        passive_checkpoint(conn, main_file, flushes)?;
        let _exclusive = checkpoints.pause_writer();
        if run_checkpoint(conn, flushes, kind)?.is_complete {
            Ok(())
        } else {
            Err(CheckpointError::BlockedByReader)
        }
    });
    metrics::record_checkpoint(watch.elapsed());
    outcome
}

/// Syncs the main file explicitly. SQLite syncs it only when a checkpoint reaches the end of the log. Under load that happens only with the
/// writer paused, which would then wait for the pages of all earlier checkpoints.
fn passive_checkpoint(
    conn: &Connection,
    main_file: Option<&File>,
    flushes: &Flushes,
) -> Result<CheckpointProgress, CheckpointError> {
    let progress = run_checkpoint(conn, flushes, Checkpoint::Passive)?;
    flushes
        .observe(main_file.map_or(Ok(()), File::sync_data))
        .map_err(|error| CheckpointError::Failed(error.to_string()))?;
    Ok(progress)
}

struct CheckpointProgress {
    /// False if another connection's lock blocked the checkpoint.
    is_complete: bool,
    /// Bytes committed before the checkpoint started that are still only in the log.
    pending_bytes: u64,
}

fn run_checkpoint(
    conn: &Connection,
    flushes: &Flushes,
    kind: Checkpoint,
) -> Result<CheckpointProgress, CheckpointError> {
    if let Some(failure) = flushes.failure() {
        return Err(CheckpointError::Failed(failure.to_owned()));
    }
    let copied = conn.query_row(kind.sql(), [], |row| {
        let is_complete = row.get::<_, i64>(0)? == 0;
        Ok(CheckpointProgress { is_complete, pending_bytes: wal_usage(row)?.pending_bytes })
    });
    copied.inspect_err(|error| flushes.observe_sqlite(error)).map_err(|error| checkpoint_error(&error))
}

fn checkpoint_error(error: &rusqlite::Error) -> CheckpointError {
    CheckpointError::Failed(error.to_string())
}

fn read_wal_usage(conn: &Connection) -> rusqlite::Result<WalUsage> {
    conn.query_row("pragma wal_checkpoint(noop)", [], wal_usage)
}

/// Parses the result row of `pragma wal_checkpoint`.
fn wal_usage(row: &Row<'_>) -> rusqlite::Result<WalUsage> {
    let frames = |column| row.get::<_, i64>(column).map(|count| count.max(0) as u64);
    let used = frames(1)?;
    let copied = frames(2)?;
    Ok(WalUsage { used_bytes: used * PAGE_BYTES, pending_bytes: used.saturating_sub(copied) * PAGE_BYTES })
}

fn incomplete_erasure(reason: impl std::fmt::Display) -> StoreError {
    StoreError::MaybeApplied(format!("erased, but older copies may be left in the write-ahead log: {reason}"))
}

struct FailWaitersOnDrop<'a>(&'a Checkpoints);

impl Drop for FailWaitersOnDrop<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.ended = true;
        let waiters = std::mem::take(&mut state.erasure_waiters);
        drop(state);
        for (reply, _) in waiters {
            let _ = reply.send(Err(incomplete_erasure("the checkpoint thread has ended")));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pending_bytes_request_a_checkpoint_and_used_bytes_force_one() {
        let check = |pending_bytes, used_bytes, expected| {
            assert_eq!(choose_checkpoint(WalUsage { used_bytes, pending_bytes }, 32, 256), expected);
        };
        check(0, 0, None);
        check(31, 255, None);
        check(32, 32, Some(Checkpoint::Passive));
        check(0, 256, Some(Checkpoint::Restart));
        check(256, 256, Some(Checkpoint::Restart));
        check(512, 512, Some(Checkpoint::Truncate));
    }

    #[test]
    fn failures_warn_at_once_readers_after_a_delay_and_both_repeat() {
        let check = |failure: CheckpointError, expected_s: &[u64]| {
            let mut streak = FailureStreak::default();
            let mut warnings = Vec::new();
            while streak.elapsed < Duration::from_secs(135) {
                if streak.add(&failure) {
                    warnings.push(streak.elapsed.as_secs());
                }
            }
            assert_eq!(warnings, expected_s, "{failure:?}");
        };
        check(CheckpointError::BlockedByReader, &[10, 70, 130]);
        check(CheckpointError::Failed("the disk is full".to_owned()), &[0, 60, 120]);
    }
}
