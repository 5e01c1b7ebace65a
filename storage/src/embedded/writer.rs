//! The single writer thread, with group commit: queued writes share one transaction and one flush.
//!
//! The next group forms during the flush, so throughput grows with load and a lone caller is not delayed. Under concurrency, a
//! group briefly waits to reach the previous one's size, because a flush costs as much CPU as a whole call. For checkpoints, see
//! `checkpoint`.

use super::checkpoint::Checkpoints;
use super::disk::Disk;
use super::erasure_marker::ErasureMarker;
use super::flush::Flushes;
use super::queue::{AbandonOnDrop, Queue, TargetLen};
use super::schema::{PAGE_BYTES, to_store_error};
use super::statements::WriterStatements;
use crate::Row;
use crate::key_value::HOLDS_KEY;
use crate::metrics::{self, Stopwatch};
use crate::{
    Activation, CustomerKey, Erasure, Fence, PlaybookRow, PurgeProgress, QuotaLease, Record,
    RetentionCutoffs, Save, StoreError, StoredDictionary, StoredFacts, TimerRow,
};
use rusqlite::{Connection, ErrorCode, ffi};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tracing::error;

/// A write with at least this many rows counts as an import.
const IMPORTED_ROWS_MIN: usize = 100;
/// With fewer concurrent callers, the writer does not linger to fill a group.
const LINGER_CALLERS_MIN: usize = 4;
/// A group of this size amortises a flush well enough.
const LINGER_CALLERS_MAX: usize = 128;
/// The linger time per expected caller; the total is clamped to `LINGER_BOUNDS`. With few callers, lingering dominates latency. With many,
/// they queue for the CPU anyway, and fewer flushes save CPU time.
const LINGER_PER_CALLER: Duration = Duration::from_micros(200);
const LINGER_BOUNDS: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(3));
/// The row budget of a compaction step, unless the preceding group was larger. It blocks other writes for about a millisecond.
const COMPACTED_ROWS_MIN: usize = 24;
/// The row budget of a compaction step during shutdown, when no writes are waiting.
const COMPACTED_ROWS_AT_SHUTDOWN: usize = 4_096;

/// An operation for the writer thread.
pub(super) enum Write {
    Save(Save),
    Restore(Save),
    Erase {
        customer: CustomerKey,
        fence: Fence,
        revision: u64,
    },
    PutPlaybook(PlaybookRow),
    Activate {
        activation: Activation,
        expected_count: u64,
    },
    PutDictionary(StoredDictionary),
    LeaseQuota(QuotaLease),
    ReleaseQuota {
        name: String,
        units: u64,
    },
    DeleteLegacyShardCounts,
    RestoreFacts(Vec<StoredFacts>),
    /// Deletes the key if `record` is `None`.
    Record {
        key: String,
        expected: Option<String>,
        record: Option<Record>,
    },
    Rows(Vec<Row>),
    DeletePartition {
        partition: String,
        version: i64,
    },
    PutTimers(Vec<TimerRow>),
    RemoveTimers(Vec<TimerRow>),
    PutLearnedTable {
        id: String,
        body: Arc<[u8]>,
    },
    DeleteLearnedTable(String),
    PurgeExpired(RetentionCutoffs),
    /// Moves the oldest changes into their customers' rows.
    Compact {
        rows_max: usize,
    },
    /// Tests whether the disk accepts writes, without changing data.
    Probe,
    /// Runs outside any group.
    Wipe(WipeStep),
}

impl Write {
    /// Orders writes for B-tree locality. One customer's writes share a key, so a stable sort keeps their order.
    fn sort_key(&self) -> i64 {
        match self {
            Write::Save(save) | Write::Restore(save) => save.customer.hash as i64,
            Write::Erase { customer, .. } => customer.hash as i64,
            Write::PutPlaybook(_)
            | Write::Activate { .. }
            | Write::PutDictionary(_)
            | Write::DeleteLegacyShardCounts
            | Write::RestoreFacts(_)
            | Write::Record { .. }
            | Write::Rows(_)
            | Write::DeletePartition { .. }
            | Write::PutTimers(_)
            | Write::RemoveTimers(_)
            | Write::LeaseQuota(_)
            | Write::ReleaseQuota { .. }
            | Write::PutLearnedTable { .. }
            | Write::DeleteLearnedTable(_)
            | Write::PurgeExpired(_)
            | Write::Compact { .. }
            | Write::Probe
            | Write::Wipe(_) => i64::MIN,
        }
    }

    /// Whether this is part of a list import, which touches pages all over the file without reusing them.
    fn is_row_import(&self) -> bool {
        matches!(self, Write::Rows(rows) if rows.len() >= IMPORTED_ROWS_MIN)
    }

    /// Writes that free space and operator actions may use the reserved disk space.
    fn may_use_reserve(&self) -> bool {
        matches!(
            self,
            Write::PurgeExpired(_)
                | Write::DeletePartition { .. }
                | Write::Erase { .. }
                | Write::PutPlaybook(_)
                | Write::Activate { .. }
                | Write::Record { record: None, .. }
        ) || matches!(self, Write::Record { key, .. } if key == HOLDS_KEY)
            || matches!(self, Write::Rows(rows) if rows.iter().all(|row| row.value.is_empty()))
    }
}

#[derive(Clone, Copy)]
pub(super) enum WipeStep {
    /// Wipes some pages from this one on.
    From(u32),
    /// Empties the log. `erasure_count` is that of the marker when the first step began.
    Finish { erasure_count: u64 },
}

/// The result of a write that did not fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteOutcome {
    Written,
    Erased(Erasure),
    Leased(u64),
    Purged(PurgeProgress),
    /// More pages follow, from this one on.
    WipedUntil(u32),
    /// Nothing was written, because the stored value was not the expected one.
    Mismatch,
}

pub(super) type WriteResult = Result<WriteOutcome, StoreError>;

/// A write and its reply channel.
pub(super) struct QueuedWrite {
    pub(super) write: Write,
    pub(super) reply: oneshot::Sender<WriteResult>,
}

/// Runs until the queue is closed and empty. If the thread exits early, queued calls fail instead of hanging.
pub(super) fn run(
    conn: &Connection,
    mut statements: WriterStatements<'_>,
    queue: &Queue<QueuedWrite>,
    checkpoints: &Checkpoints,
    marker: &ErasureMarker,
    disk: &Disk,
    group_max: usize,
) {
    let _abandon = AbandonOnDrop(queue);
    while let Some((mut group, remaining)) = queue.take(group_max) {
        metrics::set_waiting_writes(remaining);

        let is_wipe = |queued: &mut QueuedWrite| matches!(queued.write, Write::Wipe(_));
        let wipes: Vec<_> = group.extract_if(.., is_wipe).collect();
        let mut callers = group.len();
        let mut interactive_callers = 0;
        if !group.is_empty() {
            let rows_max = group.len().max(COMPACTED_ROWS_MIN);
            let replies = commit(conn, &mut statements, group, checkpoints, marker, disk);
            // Count before replying, so that a caller who immediately writes again is not counted twice.
            callers += queue.len();
            interactive_callers = queue.interactive_callers();
            for (reply, result) in replies {
                drop(reply.send(result));
            }

            checkpoints.on_commit(conn);
            if statements.changes.is_full() {
                compact(conn, &mut statements, rows_max, checkpoints, disk);
            }
        }

        for queued in wipes {
            wipe(conn, queued, checkpoints, marker, disk);
        }

        // A few interactive callers are not expected back soon, and their writes never wait for bulk writes.
        if interactive_callers < LINGER_CALLERS_MIN {
            callers = callers.saturating_sub(interactive_callers);
            interactive_callers = 1;
        }
        if callers >= LINGER_CALLERS_MIN {
            let count = callers.min(LINGER_CALLERS_MAX).min(group_max);
            let linger = (LINGER_PER_CALLER * count as u32).clamp(LINGER_BOUNDS.0, LINGER_BOUNDS.1);
            queue.wait_for_len(TargetLen { all: count, interactive: interactive_callers }, linger);
        }
    }

    // Compact all deltas, so that the rows of a closed store are up to date.
    while !statements.changes.is_empty()
        && compact(conn, &mut statements, COMPACTED_ROWS_AT_SHUTDOWN, checkpoints, disk)
    {}
}

/// Runs one compaction step and returns whether it succeeded. It has its own transaction, so a failure affects no caller and loses no data.
fn compact(
    conn: &Connection,
    statements: &mut WriterStatements<'_>,
    rows_max: usize,
    checkpoints: &Checkpoints,
    disk: &Disk,
) -> bool {
    if disk.is_failing() {
        return false;
    }
    let write_guard = checkpoints.begin_writing();
    let results = commit_group(conn, statements, &[&Write::Compact { rows_max }], disk);
    drop(write_guard);
    checkpoints.on_commit(conn);
    results.iter().all(Result::is_ok)
}

/// The last step replies once the log with the old pages is empty. This thread also commits erasures, so clearing the marker cannot
/// race with one. After a crash, the log is emptied on open.
fn wipe(
    conn: &Connection,
    queued: QueuedWrite,
    checkpoints: &Checkpoints,
    marker: &ErasureMarker,
    disk: &Disk,
) {
    if let Err(error) = disk.flushes.check().and_then(|()| disk.check_space(0)) {
        return reject_all(vec![queued], &error);
    }

    match queued.write {
        Write::Wipe(WipeStep::From(first)) => {
            let write_guard = checkpoints.begin_writing();
            let next = super::wipe::step(conn, first).inspect_err(|error| disk.flushes.observe_sqlite(error));
            drop(write_guard);
            let outcome = next.map(|next| next.map_or(WriteOutcome::Written, WriteOutcome::WipedUntil));
            drop(queued.reply.send(outcome.map_err(|error| to_store_error(&error))));
        }
        Write::Wipe(WipeStep::Finish { erasure_count }) => {
            if marker.erasure_count() == erasure_count
                && let Err(error) = marker.clear()
            {
                error!(%error, "the erasure marker could not be removed; the file will be wiped once more");
            }
            checkpoints.reply_after_truncation(queued.reply, WriteOutcome::Written);
        }
        _ => unreachable!("only wipes are passed"),
    }
    checkpoints.on_commit(conn);
}

/// Commits a group, and returns the replies that remain to be sent.
fn commit(
    conn: &Connection,
    statements: &mut WriterStatements<'_>,
    mut group: Vec<QueuedWrite>,
    checkpoints: &Checkpoints,
    marker: &ErasureMarker,
    disk: &Disk,
) -> Vec<(oneshot::Sender<WriteResult>, WriteResult)> {
    // A caller that has stopped waiting expects no write to start: see `Queue::is_given_up`.
    group.retain(|queued| !queued.reply.is_closed());

    let space_check = if disk.has_space_for(checkpoints.log_bytes()) {
        Ok(())
    } else {
        disk.check_space(growth_bytes(conn, statements))
    };
    if let Err(error) = &space_check {
        let (within_reserve, refused) = group.into_iter().partition(|queued| queued.write.may_use_reserve());
        reject_all(refused, error);
        group = within_reserve;
    }

    if !disk.is_failing() {
        acknowledge_probes(&mut group);
    }
    if group.is_empty() {
        return Vec::new();
    }

    // `Write` is large, and the cached-key sort moves each element only once.
    group.sort_by_cached_key(|queued| queued.write.sort_key());
    let writes: Vec<&Write> = group.iter().map(|queued| &queued.write).collect();

    let write_guard = checkpoints.begin_writing();
    let watch = Stopwatch::start();
    let results = commit_group(conn, statements, &writes, disk);
    metrics::record_commit(writes.len(), watch.elapsed());
    debug_assert_eq!(results.len(), writes.len(), "every write has a result");
    drop(write_guard);

    if writes.iter().any(|write| write.is_row_import())
        && let Err(error) = conn.execute_batch("pragma shrink_memory")
    {
        error!(%error, "the page cache could not be emptied");
    }
    if space_check.is_ok() && results.iter().any(Result::is_ok) {
        disk.record_success();
    }

    let mut replies = Vec::with_capacity(results.len());
    for (queued, result) in group.into_iter().zip(results) {
        match result {
            Ok(outcome @ WriteOutcome::Erased(_)) => match marker.set(&disk.flushes) {
                Ok(()) => checkpoints.reply_after_truncation(queued.reply, outcome),
                Err(error) => {
                    let maybe_applied =
                        StoreError::MaybeApplied(format!("erased, but not recorded: {error}"));
                    replies.push((queued.reply, Err(maybe_applied)));
                }
            },
            result => replies.push((queued.reply, result)),
        }
    }
    replies
}

/// Acknowledges probes without writing, since the preceding writes succeeded.
fn acknowledge_probes(group: &mut Vec<QueuedWrite>) {
    for probe in group.extract_if(.., |queued| matches!(queued.write, Write::Probe)) {
        let _ = probe.reply.send(Ok(WriteOutcome::Written));
    }
}

/// Fails writes that have not been started.
fn reject_all(writes: Vec<QueuedWrite>, error: &StoreError) {
    metrics::count_disk_full(writes.len());
    for queued in writes {
        let _ = queued.reply.send(Err(error.clone()));
    }
}

/// The main file's growth at the next checkpoint.
fn growth_bytes(conn: &Connection, statements: &mut WriterStatements<'_>) -> u64 {
    let bytes = statements.page_count().map_or(0, |count| count * PAGE_BYTES);
    bytes.saturating_sub(file_bytes(conn))
}

fn file_bytes(conn: &Connection) -> u64 {
    conn.path().and_then(|file| std::fs::metadata(file).ok()).map_or(0, |metadata| metadata.len())
}

/// Commits the group in one transaction, and returns each write's result.
///
/// After a pre-commit error that is not caused by the environment, each write is retried in its own transaction, so that a corrupt page
/// affects only its customer.
fn commit_group(
    conn: &Connection,
    statements: &mut WriterStatements<'_>,
    group: &[&Write],
    disk: &Disk,
) -> Vec<WriteResult> {
    if let Err(error) = disk.flushes.check() {
        return vec![Err(error); group.len()];
    }

    let committed = try_commit(conn, statements, group, &disk.flushes);
    match &committed {
        Ok(_) => statements.changes.on_committed(),
        Err(CommitError::BeforeCommit(error) | CommitError::AtCommit(error)) => {
            statements.changes.on_rolled_back();
            disk.flushes.observe_sqlite(error);
        }
    }
    if let Some(failure) = disk.flushes.failure() {
        return vec![Err(StoreError::MaybeApplied(failure.to_owned())); group.len()];
    }

    match committed {
        Ok(results) => results,
        Err(CommitError::AtCommit(error)) => {
            statements.changes.on_unknown_outcome();
            let reason = disk.record_failure(&error.to_string());
            let maybe_applied = StoreError::MaybeApplied(format!("the commit failed: {reason}"));
            vec![Err(maybe_applied); group.len()]
        }
        Err(CommitError::BeforeCommit(error)) if group.len() > 1 && !is_environment_error(&error) => {
            group.iter().flat_map(|write| commit_group(conn, statements, &[write], disk)).collect()
        }
        Err(CommitError::BeforeCommit(error)) => {
            let store_error = match (to_store_error(&error), is_environment_error(&error)) {
                (StoreError::Unavailable(reason), true) => disk.record_failure(&reason),
                (store_error, _) => {
                    error!(%error, "a batch of writes was aborted");
                    store_error
                }
            };
            vec![Err(store_error); group.len()]
        }
    }
}

enum CommitError {
    /// Nothing of the group is stored.
    BeforeCommit(rusqlite::Error),
    /// The log may or may not hold the group.
    AtCommit(rusqlite::Error),
}

fn try_commit(
    conn: &Connection,
    statements: &mut WriterStatements<'_>,
    group: &[&Write],
    flushes: &Flushes,
) -> Result<Vec<WriteResult>, CommitError> {
    let _rollback = RollbackUnlessCommitted(conn);
    statements.begin.execute([]).map_err(CommitError::BeforeCommit)?;
    statements.changes.ensure_synced().map_err(CommitError::BeforeCommit)?;

    let results = group
        .iter()
        .map(|write| statements.apply(write))
        .collect::<Result<_, _>>()
        .map_err(CommitError::BeforeCommit)?;

    // If a checkpoint's flush has failed meanwhile, the transaction may have read outdated pages.
    if flushes.failure().is_some() {
        let error = rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_IOERR_FSYNC), None);
        return Err(CommitError::BeforeCommit(error));
    }

    statements.commit.execute([]).map_err(|error| {
        if is_incomplete_write(&error) {
            CommitError::BeforeCommit(error)
        } else {
            CommitError::AtCommit(error)
        }
    })?;
    Ok(results)
}

/// Whether writing to the log failed. The commit record comes last, so the transaction was certainly not applied.
fn is_incomplete_write(error: &rusqlite::Error) -> bool {
    let code = error.sqlite_error().map(|error| error.extended_code.get());
    matches!(code, Some(ffi::SQLITE_FULL | ffi::SQLITE_IOERR_WRITE))
}

/// Whether every other write would fail in the same way.
fn is_environment_error(error: &rusqlite::Error) -> bool {
    use ErrorCode::{
        CannotOpen, DatabaseBusy, DiskFull, NotADatabase, OutOfMemory, ReadOnly, SystemIoFailure,
    };
    matches!(
        error.sqlite_error_code(),
        Some(CannotOpen | DatabaseBusy | DiskFull | NotADatabase | OutOfMemory | ReadOnly | SystemIoFailure)
    )
}

struct RollbackUnlessCommitted<'c>(&'c Connection);

impl Drop for RollbackUnlessCommitted<'_> {
    fn drop(&mut self) {
        if !self.0.is_autocommit()
            && let Err(error) = self.0.execute_batch("rollback")
        {
            error!(%error, "a rollback failed");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::embedded::latest::LatestStates;
    use crate::embedded::schema::connect_writer;

    fn save(id: &str, revision: u64, bytes: usize) -> Write {
        Write::Save(Save {
            customer: CustomerKey { hash: 8 * id.len() as u64, id: id.into() },
            fence: Fence(1),
            revision,
            snapshot: Arc::from(vec![7; bytes]),
            before: None,
            contacts: vec![],
            decisions: vec![],
            plans: vec![],
            facts: None,
        })
    }

    /// Runs `setup_sql` and commits the group. Returns each write's result and the number of stored customers.
    fn commit_after(setup_sql: &str, group: &[Write]) -> (Vec<WriteResult>, i64) {
        let dir = tempfile::tempdir().unwrap();
        let conn = connect_writer(&dir.path().join("store.db"), 1 << 20).unwrap();
        conn.execute_batch(setup_sql).unwrap();
        let latest = LatestStates::default();
        let mut statements = WriterStatements::prepare(&conn, &latest, 1 << 20).unwrap();
        let group: Vec<&Write> = group.iter().collect();
        let results = commit_group(&conn, &mut statements, &group, &Disk::new(dir.path(), 0));
        drop(statements);
        (results, conn.query_row("select count(*) from customers", [], |row| row.get(0)).unwrap())
    }

    #[test]
    fn a_refused_save_leaves_its_group_intact() {
        let (results, stored) = commit_after("", &[save("a", 1, 9), save("bb", 5, 9), save("ccc", 1, 9)]);
        let refused = Err(StoreError::Conflict { stored: 0, expected: 4 });
        assert_eq!(results, [Ok(WriteOutcome::Written), refused, Ok(WriteOutcome::Written)]);
        assert_eq!(stored, 2);
    }

    #[test]
    fn full_disk_before_commit_is_reported_as_not_applied() {
        let (results, stored) =
            commit_after("pragma max_page_count = 20", &[save("a", 1, 9), save("bb", 1, 1 << 20)]);
        assert!(
            results
                .iter()
                .all(|result| matches!(result, Err(StoreError::Unavailable(text)) if text.contains("full")))
        );
        assert_eq!(stored, 0);
    }

    #[test]
    fn failed_commit_reports_an_unknown_outcome_to_all() {
        // A deferred foreign key is checked by COMMIT itself, which is how a test can make it fail.
        let fault_sql = "create table missing(id text primary key);
            create table doubts(id text references missing(id) deferrable initially deferred);
            create trigger doubt after insert on customers begin insert into doubts values(new.id); end;
            pragma foreign_keys = on; pragma trusted_schema = on;";
        let (results, stored) = commit_after(fault_sql, &[save("a", 1, 9), save("bb", 5, 9)]);
        assert!(
            results.iter().all(|result| matches!(result, Err(StoreError::MaybeApplied(_)))),
            "{results:?}"
        );
        assert_eq!(stored, 0);
    }

    #[test]
    fn failing_write_does_not_affect_its_group() {
        let fault_sql = "create trigger damage before insert on customers when new.id = 'bb'
            begin select raise(fail, 'damaged'); end;";
        let (results, stored) =
            commit_after(fault_sql, &[save("a", 1, 9), save("bb", 1, 9), save("ccc", 1, 9)]);
        assert!(matches!(&results[..], [Ok(_), Err(StoreError::Unavailable(_)), Ok(_)]), "{results:?}");
        assert_eq!(stored, 2);
    }
}
