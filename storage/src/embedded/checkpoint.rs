//! The thread that checkpoints the write-ahead log, off the commit path.
//!
//! It blocks the writer only to restart the log, after an erasure, when idle, and on close. An erasure is acknowledged here, once
//! the log that held the erased bytes is empty.
//!
//! Any reader, including an external tool, prevents truncation. The writer never waits for readers: the log grows until they
//! finish.

use super::schema::{BUSY_TIMEOUT, PAGE_BYTES};
use super::writer::{WriteOutcome, WriteResult};
use crate::metrics::{self, Stopwatch};
use crate::{EmbeddedOptions, StoreError};
use parking_lot::{Condvar, Mutex, MutexGuard};
use rusqlite::{Connection, Row};
use std::fs::File;
use std::time::Duration;
use tokio::sync::oneshot;
use tracing::{error, warn};

/// The pause after a checkpoint that did not come to its end. Doubles with each in a row.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The longest of these pauses: an empty log is a second late at most, and the writer loses a fiftieth of its time.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// How long an erasure waits for a reader before reporting that copies may remain.
const ERASURE_PATIENCE: Duration = Duration::from_secs(2);
/// A reader is spoken of when it has held the log for this long: statements of ours end much sooner.
const WARN_OF_READER_AFTER: Duration = Duration::from_secs(10);
/// The interval between repeated warnings.
const WARN_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// After so many commits the log is used from its beginning again: to flush a file that grows takes more than twice as long.
const CATCH_UP_AFTER_COMMITS: u64 = 256;

/// How much of the log is used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct WalUsage {
    /// Bytes in use, whether or not they are in the main file already.
    used_bytes: u64,
    /// Bytes in use that only the log holds.
    pending_bytes: u64,
}

/// What one round of the thread has to do, ordered by how much it asks of the writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Checkpoint {
    /// Copies what it can while the writer goes on.
    Beside,
    /// Copies the rest while the writer waits, and waits for no reader. Without one the next commit starts the log from its beginning.
    CatchUp,
    /// Copies everything while the writer waits; the log starts again from its beginning.
    Restart,
    /// As `Restart`, and cuts the log's file to nothing: no old byte is left in it.
    Empty,
}

impl Checkpoint {
    fn sql(self) -> &'static str {
        match self {
            Checkpoint::Beside | Checkpoint::CatchUp => "pragma wal_checkpoint(passive)",
            Checkpoint::Restart => "pragma wal_checkpoint(restart)",
            Checkpoint::Empty => "pragma wal_checkpoint(truncate)",
        }
    }
}

/// What the log's size asks for after a commit. A log that a reader has let grow gives its disk space back.
fn choose_checkpoint(log: WalUsage, pending_bytes_max: u64, used_bytes_max: u64) -> Option<Checkpoint> {
    if log.used_bytes >= used_bytes_max.saturating_mul(2) {
        Some(Checkpoint::Empty)
    } else if log.used_bytes >= used_bytes_max {
        Some(Checkpoint::Restart)
    } else if log.pending_bytes >= pending_bytes_max {
        Some(Checkpoint::Beside)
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
}

#[derive(Default)]
struct CheckpointState {
    wanted: Option<Checkpoint>,
    erased: Vec<(oneshot::Sender<WriteResult>, WriteOutcome)>,
    commits: u64,
    /// Their count when the log was last restarted, or a restart was requested.
    caught_up_at: u64,
    /// After the last of them.
    log: WalUsage,
    /// The writer is in a transaction.
    is_writing: bool,
    /// The checkpoint thread wants the writer to wait.
    is_exclusive: bool,
    closed: bool,
    ended: bool,
}

/// What the thread does next.
struct CheckpointRound {
    checkpoint: Checkpoint,
    /// Who waits for the log to be empty.
    erased: Vec<(oneshot::Sender<WriteResult>, WriteOutcome)>,
    /// Commits that are in the log for certain.
    commits: u64,
    is_last: bool,
}

/// Why a checkpoint did not come to its end.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Setback {
    #[error("a reader prevented truncating the write-ahead log")]
    Reader,
    #[error("checkpoint: {0}")]
    Failed(String),
}

/// Checkpoints in a row that did not come to their end.
#[derive(Debug, Default)]
struct SetbackRow {
    /// How long it has lasted, by the pauses in it.
    lasted: Duration,
    /// Before the next try; none after a checkpoint that came to its end.
    pause: Duration,
    warned_at: Option<Duration>,
}

impl SetbackRow {
    /// Records a failed attempt. Returns whether to log a warning.
    fn add(&mut self, setback: &Setback) -> bool {
        self.lasted += self.pause;
        self.pause = (self.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
        let is_time = match self.warned_at {
            Some(warned_at) => self.lasted >= warned_at + WARN_AGAIN_AFTER,
            None => *setback != Setback::Reader || self.lasted >= WARN_OF_READER_AFTER,
        };
        if is_time {
            self.warned_at = Some(self.lasted);
        }
        is_time
    }
}

/// While held, no checkpoint makes the writer wait inside its transaction.
pub(super) struct WritersTurn<'a>(&'a Checkpoints);

impl Drop for WritersTurn<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.is_writing = false;
        if state.is_exclusive {
            self.0.changed.notify_all();
        }
    }
}

struct ExclusiveTurn<'a>(&'a Checkpoints);

impl Drop for ExclusiveTurn<'_> {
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
        }
    }

    /// Waits until no checkpoint needs the writer to wait. Left to SQLite's own locks, a busy writer would keep
    /// the checkpoint out for ever.
    pub(super) fn begin_writing(&self) -> WritersTurn<'_> {
        let mut state = self.state();
        while state.is_exclusive {
            self.changed.wait(&mut state);
        }
        state.is_writing = true;
        WritersTurn(self)
    }

    /// Notes a commit, and asks for a checkpoint when the log has grown enough.
    pub(super) fn on_commit(&self, conn: &Connection) {
        let log = match read_wal_usage(conn) {
            Ok(log) => log,
            Err(error) => return error!(%error, "the log's size is unknown"),
        };
        metrics::set_wal(log.used_bytes);
        let mut wanted = choose_checkpoint(log, self.pending_bytes_max, self.used_bytes_max);
        let mut state = self.state();
        state.commits += 1;
        if log.used_bytes < state.log.used_bytes {
            state.caught_up_at = state.commits;
        } else if wanted.is_some() && state.commits - state.caught_up_at >= CATCH_UP_AFTER_COMMITS {
            state.caught_up_at = state.commits;
            wanted = wanted.max(Some(Checkpoint::CatchUp));
        }
        state.log = log;
        let is_news = wanted > state.wanted;
        state.wanted = state.wanted.max(wanted);
        drop(state);
        if is_news {
            self.changed.notify_all();
        }
    }

    /// Bytes of the log after the last commit: the main file grows by no more when it takes them.
    pub(super) fn log_bytes(&self) -> u64 {
        self.state().log.used_bytes
    }

    /// Answers an erasure, or a rewriting after some, once the log is empty.
    pub(super) fn answer_when_empty(&self, answer: oneshot::Sender<WriteResult>, done: WriteOutcome) {
        let mut state = self.state();
        if state.ended {
            return drop(answer.send(Err(older_copies_left("the checkpoint thread has ended"))));
        }
        state.erased.push((answer, done));
        drop(state);
        self.changed.notify_all();
    }

    pub(super) fn close(&self) {
        self.state().closed = true;
        self.changed.notify_all();
    }

    fn pause_writer(&self) -> ExclusiveTurn<'_> {
        let mut state = self.state();
        state.is_exclusive = true;
        while state.is_writing {
            self.changed.wait(&mut state);
        }
        ExclusiveTurn(self)
    }

    /// Waits for something to do, and first for `pause`. `emptied_at` is the count of commits when the log was last
    /// emptied.
    fn next_round(&self, emptied_at: u64, pause: Duration) -> CheckpointRound {
        let mut state = self.state();
        let is_open = |state: &mut CheckpointState| !state.closed;
        self.changed.wait_while_for(&mut state, is_open, pause);
        let mut commits_before = state.commits;
        while state.wanted.is_none() && state.erased.is_empty() && !state.closed {
            let timeout = self.changed.wait_for(&mut state, self.idle_after);
            let is_quiet = timeout.timed_out() && state.commits == commits_before;
            if is_quiet && state.commits > emptied_at {
                state.wanted = Some(Checkpoint::Empty);
            }
            commits_before = state.commits;
        }
        let erased = std::mem::take(&mut state.erased);
        let must_empty = state.closed || !erased.is_empty();
        let wanted = state.wanted.take().filter(|_| !must_empty);
        CheckpointRound {
            checkpoint: wanted.unwrap_or(Checkpoint::Empty),
            erased,
            commits: state.commits,
            is_last: state.closed,
        }
    }

    /// What did not come to its end is wanted still.
    fn want_again(&self, checkpoint: Checkpoint) {
        let mut state = self.state();
        state.wanted = state.wanted.max(Some(checkpoint));
    }

    /// These go on waiting for an empty log.
    fn keep_waiting(&self, mut erased: Vec<(oneshot::Sender<WriteResult>, WriteOutcome)>) {
        let mut state = self.state();
        erased.append(&mut state.erased);
        state.erased = erased;
    }

    /// Nothing that can panic runs under the lock, so a poisoned state is still whole.
    fn state(&self) -> MutexGuard<'_, CheckpointState> {
        self.state.lock()
    }
}

/// Runs until closed. The answer is that of the last checkpoint: was the log emptied at the end?
pub(super) fn run(conn: &Connection, main_file: &File, checkpoints: &Checkpoints) -> Result<(), StoreError> {
    let _answer_all = AnswerAllAtEnd(checkpoints);
    let (mut emptied_at, mut setbacks) = (0, SetbackRow::default());
    loop {
        let round = checkpoints.next_round(emptied_at, setbacks.pause);
        let outcome = match round.is_last {
            // Nobody writes any more: a reader may take its time.
            true => conn.busy_timeout(BUSY_TIMEOUT).map_err(|error| failed(&error)),
            false => Ok(()),
        };
        let outcome = outcome.and_then(|()| checkpoint(conn, main_file, checkpoints, round.checkpoint));
        match &outcome {
            Ok(()) => {
                setbacks = SetbackRow::default();
                if round.checkpoint == Checkpoint::Empty {
                    emptied_at = round.commits;
                }
            }
            Err(setback) => {
                if setbacks.add(setback) {
                    log_setback(conn, setback, setbacks.lasted);
                }
                checkpoints.want_again(round.checkpoint);
            }
        }
        if outcome == Err(Setback::Reader) && setbacks.lasted < ERASURE_PATIENCE && !round.is_last {
            checkpoints.keep_waiting(round.erased);
        } else {
            for (answer, done) in round.erased {
                let _ = answer.send(outcome.clone().map(|()| done).map_err(older_copies_left));
            }
        }
        if round.is_last {
            return outcome.map_err(|setback| StoreError::Unavailable(setback.to_string()));
        }
    }
}

/// Says what keeps the log from being emptied, and what helps.
fn log_setback(conn: &Connection, setback: &Setback, lasted: Duration) {
    let file = conn.path().unwrap_or_default();
    let log_bytes = read_wal_usage(conn).map_or(0, |log| log.used_bytes);
    match setback {
        Setback::Reader => warn!(
            file,
            log_bytes,
            held_s = lasted.as_secs(),
            "another program is continuously reading the store's file, so the write-ahead log keeps \
             growing: find it with `fuser -v` and the file's name, and stop it"
        ),
        Setback::Failed(error) => error!(file, log_bytes, error, "the write-ahead log can't be emptied"),
    }
}

/// First beside the writer, so that it waits for little: what was committed in the meantime.
fn checkpoint(
    conn: &Connection,
    main_file: &File,
    checkpoints: &Checkpoints,
    kind: Checkpoint,
) -> Result<(), Setback> {
    let watch = Stopwatch::start();
    let outcome = copy_beside(conn, main_file).and_then(|beside| {
        // Who reads an older state than what is to be copied now would only keep the writer waiting.
        if beside.pending_bytes >= checkpoints.pending_bytes_max {
            return Err(Setback::Reader);
        }
        if kind == Checkpoint::Beside {
            return Ok(());
        }
        // What came meanwhile is less, and less again comes during this.
        copy_beside(conn, main_file)?;
        let _writer_waits = checkpoints.pause_writer();
        match run_checkpoint(conn, kind)?.is_complete {
            true => Ok(()),
            false => Err(Setback::Reader),
        }
    });
    metrics::record_checkpoint(watch.elapsed());
    outcome
}

/// SQLite flushes the main file only when a checkpoint reaches the end of the log. Under load that is when the writer waits: it would
/// wait for the pages of all checkpoints before.
fn copy_beside(conn: &Connection, main_file: &File) -> Result<CheckpointProgress, Setback> {
    let progress = run_checkpoint(conn, Checkpoint::Beside)?;
    main_file.sync_data().map_err(|error| Setback::Failed(error.to_string()))?;
    Ok(progress)
}

/// How far a checkpoint came.
struct CheckpointProgress {
    /// False when somebody's lock kept it from finishing.
    is_complete: bool,
    /// Bytes committed before it began that only the log holds.
    pending_bytes: u64,
}

fn run_checkpoint(conn: &Connection, kind: Checkpoint) -> Result<CheckpointProgress, Setback> {
    let copied = conn.query_row(kind.sql(), [], |row| {
        let is_complete = row.get::<_, i64>(0)? == 0;
        Ok(CheckpointProgress { is_complete, pending_bytes: wal_usage(row)?.pending_bytes })
    });
    copied.map_err(|error| failed(&error))
}

fn failed(error: &rusqlite::Error) -> Setback {
    Setback::Failed(error.to_string())
}

fn read_wal_usage(conn: &Connection) -> rusqlite::Result<WalUsage> {
    conn.query_row("pragma wal_checkpoint(noop)", [], wal_usage)
}

/// From the row that every checkpoint answers with.
fn wal_usage(row: &Row<'_>) -> rusqlite::Result<WalUsage> {
    let frames = |column| row.get::<_, i64>(column).map(|count| count.max(0) as u64);
    let (used, copied) = (frames(1)?, frames(2)?);
    Ok(WalUsage { used_bytes: used * PAGE_BYTES, pending_bytes: used.saturating_sub(copied) * PAGE_BYTES })
}

fn older_copies_left(why: impl std::fmt::Display) -> StoreError {
    StoreError::MaybeApplied(format!("erased, but older copies may be left in the write-ahead log: {why}"))
}

struct AnswerAllAtEnd<'a>(&'a Checkpoints);

impl Drop for AnswerAllAtEnd<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.ended = true;
        let left = std::mem::take(&mut state.erased);
        drop(state);
        for (answer, _) in left {
            let _ = answer.send(Err(older_copies_left("the checkpoint thread has ended")));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_is_asked_for_by_what_is_pending_and_forced_by_what_is_used() {
        let check = |pending_bytes, used_bytes, expected| {
            assert_eq!(choose_checkpoint(WalUsage { used_bytes, pending_bytes }, 32, 256), expected);
        };
        check(0, 0, None);
        check(31, 255, None);
        check(32, 32, Some(Checkpoint::Beside));
        check(0, 256, Some(Checkpoint::Restart));
        check(256, 256, Some(Checkpoint::Restart));
        check(512, 512, Some(Checkpoint::Empty));
    }

    #[test]
    fn failures_warn_at_once_readers_after_a_delay_and_both_repeat() {
        let check = |setback: Setback, expected_s: &[u64]| {
            let mut setbacks = SetbackRow::default();
            let mut told = Vec::new();
            while setbacks.lasted < Duration::from_secs(135) {
                if setbacks.add(&setback) {
                    told.push(setbacks.lasted.as_secs());
                }
            }
            assert_eq!(told, expected_s, "{setback:?}");
        };
        check(Setback::Reader, &[10, 70, 130]);
        check(Setback::Failed("the disk is full".to_owned()), &[0, 60, 120]);
    }
}
