//! The single writer thread, with group commit: queued writes share one transaction and one flush.
//!
//! The next group forms during the flush, so throughput grows with load and a lone caller is not delayed. Under concurrency, a
//! group briefly waits to reach the previous one's size, because a flush costs as much CPU as a whole call. For checkpoints, see
//! `checkpoint`.

use super::checkpoint::Checkpoints;
use super::disk::Disk;
use super::erasure_marker::ErasureMarker;
use super::queue::{AbandonOnDrop, Queue};
use super::schema::{PAGE_BYTES, not_applied};
use super::statements::WriterStatements;
use crate::Row;
use crate::key_value::HOLDS_KEY;
use crate::metrics::{self, Stopwatch};
use crate::{
    Activation, CustomerKey, DueRow, Erasure, Fence, Forgotten, PlaybookRow, Record, RowsBefore, Save,
    StoreError, StoredDictionary, StoredFacts, TotalLease,
};
use rusqlite::{Connection, ErrorCode, ffi};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tracing::error;

/// Rows in one write from which it counts as an import.
const IMPORTED_ROWS_MIN: usize = 100;
/// Of fewer callers at once nobody waits for another.
const GATHERED_MIN: usize = 4;
/// So many writes make the share of each in a flush small enough.
const GATHERED_MAX: usize = 128;
/// How long a group waits for each of them, and the bounds of the sum. With few callers the wait is much of an answer's time; with many,
/// they queue for the processor anyway, and fewer flushes leave more of it.
const GATHERING_PER_CALLER: Duration = Duration::from_micros(200);
const GATHERING: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(3));
/// Rows that a step of folding may write, if the group before it was smaller: other writes wait for about a millisecond.
const FOLDED_ROWS_MIN: usize = 24;
/// The same when nobody waits.
const FOLDED_ROWS_AT_END: usize = 4_096;

/// One thing to make durable.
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
    LeaseTotal(TotalLease),
    GiveBackTotal {
        name: String,
        units: u64,
    },
    DeleteShardEvidence,
    RestoreFacts(Vec<StoredFacts>),
    /// Without a `record` it deletes.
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
    PutDue(Vec<DueRow>),
    RemoveDue(Vec<DueRow>),
    PutEvidenceTable {
        id: String,
        body: Arc<[u8]>,
    },
    DeleteEvidenceTable(String),
    Forget(RowsBefore),
    /// Moves the oldest changes into their customers' rows.
    Fold {
        rows_max: usize,
    },
    /// Changes nothing, and shows whether the disk takes a write.
    Probe,
    /// Rewrites the file to reclaim deleted space. Runs outside any group.
    Rewrite,
}

impl Write {
    /// Neighbours in the tree are written one after the other; writes of one customer keep their order.
    fn place(&self) -> i64 {
        match self {
            Write::Save(save) | Write::Restore(save) => save.customer.hash as i64,
            Write::Erase { customer, .. } => customer.hash as i64,
            Write::PutPlaybook(_)
            | Write::Activate { .. }
            | Write::PutDictionary(_)
            | Write::DeleteShardEvidence
            | Write::RestoreFacts(_)
            | Write::Record { .. }
            | Write::Rows(_)
            | Write::DeletePartition { .. }
            | Write::PutDue(_)
            | Write::RemoveDue(_)
            | Write::LeaseTotal(_)
            | Write::GiveBackTotal { .. }
            | Write::PutEvidenceTable { .. }
            | Write::DeleteEvidenceTable(_)
            | Write::Forget(_)
            | Write::Fold { .. }
            | Write::Probe
            | Write::Rewrite => i64::MIN,
        }
    }

    /// Whether it is part of a list's import, which touches pages all over the file and none of them soon again.
    fn is_row_import(&self) -> bool {
        matches!(self, Write::Rows(rows) if rows.len() >= IMPORTED_ROWS_MIN)
    }

    /// Whether it may use the space that is kept free: what makes room in the file, and what an operator does.
    fn may_use_reserve(&self) -> bool {
        matches!(
            self,
            Write::Forget(_)
                | Write::DeletePartition { .. }
                | Write::Erase { .. }
                | Write::PutPlaybook(_)
                | Write::Activate { .. }
                | Write::Record { record: None, .. }
        ) || matches!(self, Write::Record { key, .. } if key == HOLDS_KEY)
            || matches!(self, Write::Rows(rows) if rows.iter().all(|row| row.value.is_empty()))
    }
}

/// What became of a write that was not refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteOutcome {
    Written,
    Erased(Erasure),
    Leased(u64),
    Forgotten(Forgotten),
    /// Nothing was written: it was not as the caller believed.
    Kept,
}

pub(super) type WriteResult = Result<WriteOutcome, StoreError>;

/// A write and the caller who waits for it.
pub(super) struct QueuedWrite {
    pub(super) write: Write,
    pub(super) answer: oneshot::Sender<WriteResult>,
}

/// Runs until the queue is closed and empty. If it ends early, nobody is left waiting.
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
    while let Some((mut group, left)) = queue.take(group_max) {
        metrics::set_waiting(left);
        let is_rewrite = |waiting: &mut QueuedWrite| matches!(waiting.write, Write::Rewrite);
        let rewrites: Vec<_> = group.extract_if(.., is_rewrite).collect();
        let mut callers = group.len();
        if !group.is_empty() {
            let rows_max = group.len().max(FOLDED_ROWS_MIN);
            let answers = commit(conn, &mut statements, group, checkpoints, marker, disk);
            // Before the answers: who comes back at once is one caller, not two.
            callers += queue.len();
            answers.into_iter().for_each(|(to, answer)| drop(to.send(answer)));
            checkpoints.on_commit(conn);
            if statements.changes.is_full() {
                fold(conn, &mut statements, rows_max, checkpoints, disk);
            }
        }
        if !rewrites.is_empty() {
            rewrite(conn, rewrites, checkpoints, marker, disk);
        }
        if callers >= GATHERED_MIN {
            let count = callers.min(GATHERED_MAX).min(group_max);
            queue.wait_for_len(count, (GATHERING_PER_CALLER * count as u32).clamp(GATHERING.0, GATHERING.1));
        }
    }
    // In a closed store the rows say it all.
    while !statements.changes.is_empty() && fold(conn, &mut statements, FOLDED_ROWS_AT_END, checkpoints, disk)
    {
    }
}

/// Whether a step of folding was made. It has a transaction of its own: its failure is no caller's, and loses nothing.
fn fold(
    conn: &Connection,
    statements: &mut WriterStatements<'_>,
    rows_max: usize,
    checkpoints: &Checkpoints,
    disk: &Disk,
) -> bool {
    if disk.is_failing() {
        return false;
    }
    let turn = checkpoints.begin_writing();
    let answers = commit_group(conn, statements, &[&Write::Fold { rows_max }], disk);
    drop(turn);
    checkpoints.on_commit(conn);
    answers.iter().all(Result::is_ok)
}

/// Rewrites the file, and replies once the log with the old pages is empty. This thread also commits erasures, so clearing the
/// marker cannot race with one. After a crash, the log is emptied on open.
fn rewrite(
    conn: &Connection,
    asked: Vec<QueuedWrite>,
    checkpoints: &Checkpoints,
    marker: &ErasureMarker,
    disk: &Disk,
) {
    // The log holds the whole file for a moment.
    if let Err(error) = disk.check_space(file_bytes(conn)) {
        return refuse(asked, &error);
    }
    let turn = checkpoints.begin_writing();
    let outcome = conn.execute_batch("vacuum");
    drop(turn);
    if outcome.is_ok()
        && let Err(error) = marker.clear()
    {
        error!(%error, "the erasure marker could not be removed; the file will be rewritten once more");
    }
    for waiting in asked {
        match &outcome {
            Ok(()) => checkpoints.reply_after_truncation(waiting.answer, WriteOutcome::Written),
            Err(error) => drop(waiting.answer.send(Err(not_applied(error)))),
        }
    }
    checkpoints.on_commit(conn);
}

/// Returns the answers that are left to be sent.
fn commit(
    conn: &Connection,
    statements: &mut WriterStatements<'_>,
    mut group: Vec<QueuedWrite>,
    checkpoints: &Checkpoints,
    marker: &ErasureMarker,
    disk: &Disk,
) -> Vec<(oneshot::Sender<WriteResult>, WriteResult)> {
    group.retain(|waiting| !waiting.answer.is_closed());
    let room = match disk.has_space_for(checkpoints.log_bytes()) {
        true => Ok(()),
        false => disk.check_space(growth_bytes(conn, statements)),
    };
    if let Err(error) = &room {
        let (within_reserve, refused) =
            group.into_iter().partition(|waiting| waiting.write.may_use_reserve());
        refuse(refused, error);
        group = within_reserve;
    }
    if !disk.is_failing() {
        answer_probes(&mut group);
    }
    if group.is_empty() {
        return Vec::new();
    }
    // Writes are large: this way each is moved once.
    group.sort_by_cached_key(|waiting| waiting.write.place());
    let writes: Vec<&Write> = group.iter().map(|waiting| &waiting.write).collect();
    let turn = checkpoints.begin_writing();
    let watch = Stopwatch::start();
    let answers = commit_group(conn, statements, &writes, disk);
    metrics::record_commit(writes.len(), watch.elapsed());
    drop(turn);
    if writes.iter().any(|write| write.is_row_import())
        && let Err(error) = conn.execute_batch("pragma shrink_memory")
    {
        error!(%error, "the page cache could not be emptied");
    }
    if room.is_ok() && answers.iter().any(Result::is_ok) {
        disk.record_success();
    }
    let mut told = Vec::with_capacity(answers.len());
    for (waiting, answer) in group.into_iter().zip(answers) {
        match answer {
            Ok(done @ WriteOutcome::Erased(_)) => match marker.set() {
                Ok(()) => checkpoints.reply_after_truncation(waiting.answer, done),
                Err(error) => {
                    let unknown = StoreError::MaybeApplied(format!("erased, but not recorded: {error}"));
                    told.push((waiting.answer, Err(unknown)));
                }
            },
            answer => told.push((waiting.answer, answer)),
        }
    }
    told
}

/// The writes before were taken, which is what a probe asks.
fn answer_probes(group: &mut Vec<QueuedWrite>) {
    for probe in group.extract_if(.., |waiting| matches!(waiting.write, Write::Probe)) {
        let _ = probe.answer.send(Ok(WriteOutcome::Written));
    }
}

/// Nothing of these was begun.
fn refuse(writes: Vec<QueuedWrite>, error: &StoreError) {
    metrics::count_disk_full(writes.len());
    for waiting in writes {
        let _ = waiting.answer.send(Err(error.clone()));
    }
}

/// By how much the main file will grow when the log is moved into it.
fn growth_bytes(conn: &Connection, statements: &mut WriterStatements<'_>) -> u64 {
    let bytes = statements.page_count().map_or(0, |count| count * PAGE_BYTES);
    bytes.saturating_sub(file_bytes(conn))
}

fn file_bytes(conn: &Connection) -> u64 {
    conn.path().and_then(|file| std::fs::metadata(file).ok()).map_or(0, |found| found.len())
}

/// Commits the group in one transaction and says what became of each write.
///
/// When something fails before the commit that is not the disk's fault, each write gets a transaction of its own, so
/// that one damaged page stops only the customer on it.
fn commit_group(
    conn: &Connection,
    statements: &mut WriterStatements<'_>,
    group: &[&Write],
    disk: &Disk,
) -> Vec<WriteResult> {
    let committed = try_commit(conn, statements, group);
    match committed {
        Ok(_) => statements.changes.on_committed(),
        Err(_) => statements.changes.on_rolled_back(),
    }
    match committed {
        Ok(answers) => answers,
        Err(CommitError::AtCommit(error)) => {
            statements.changes.on_unknown_outcome();
            let why = disk.record_failure(&error.to_string());
            let unknown = StoreError::MaybeApplied(format!("the commit failed: {why}"));
            group.iter().map(|_| Err(unknown.clone())).collect()
        }
        Err(CommitError::Before(error)) if group.len() > 1 && !is_environment(&error) => {
            group.iter().flat_map(|write| commit_group(conn, statements, &[write], disk)).collect()
        }
        Err(CommitError::Before(error)) => {
            let refusal = match (not_applied(&error), is_environment(&error)) {
                (StoreError::Unavailable(why), true) => disk.record_failure(&why),
                (refusal, _) => {
                    error!(%error, "a batch of writes was aborted");
                    refusal
                }
            };
            group.iter().map(|_| Err(refusal.clone())).collect()
        }
    }
}

enum CommitError {
    /// Nothing of the group is stored.
    Before(rusqlite::Error),
    /// The log may or may not hold the group.
    AtCommit(rusqlite::Error),
}

fn try_commit(
    conn: &Connection,
    statements: &mut WriterStatements<'_>,
    group: &[&Write],
) -> Result<Vec<WriteResult>, CommitError> {
    let _rollback = RollbackUnlessCommitted(conn);
    statements.begin.execute([]).map_err(CommitError::Before)?;
    statements.changes.ensure_synced().map_err(CommitError::Before)?;
    let answers = group
        .iter()
        .map(|write| statements.apply(write))
        .collect::<Result<_, _>>()
        .map_err(CommitError::Before)?;
    statements.commit.execute([]).map_err(|error| match is_cut_short(&error) {
        true => CommitError::Before(error),
        false => CommitError::AtCommit(error),
    })?;
    Ok(answers)
}

/// Did the log refuse bytes of the group? The record of the commit is the last of them: without it nothing counts.
fn is_cut_short(error: &rusqlite::Error) -> bool {
    let code = error.sqlite_error().map(|error| error.extended_code);
    matches!(code, Some(ffi::SQLITE_FULL | ffi::SQLITE_IOERR_WRITE))
}

/// Would every other write fail the same way?
fn is_environment(error: &rusqlite::Error) -> bool {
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

    /// What a group is answered, and how many customers are stored afterwards.
    fn answers_after(spoil: &str, group: &[Write]) -> (Vec<WriteResult>, i64) {
        let dir = tempfile::tempdir().unwrap();
        let conn = connect_writer(&dir.path().join("store.db"), 1 << 20).unwrap();
        conn.execute_batch(spoil).unwrap();
        let latest = LatestStates::default();
        let mut statements = WriterStatements::prepare(&conn, &latest, 1 << 20).unwrap();
        let group: Vec<&Write> = group.iter().collect();
        let answers = commit_group(&conn, &mut statements, &group, &Disk::new(dir.path(), 0));
        drop(statements);
        (answers, conn.query_row("select count(*) from customers", [], |row| row.get(0)).unwrap())
    }

    #[test]
    fn a_refused_save_leaves_its_group_intact() {
        let (answers, stored) = answers_after("", &[save("a", 1, 9), save("bb", 5, 9), save("ccc", 1, 9)]);
        let refused = Err(StoreError::Conflict { stored: 0, expected: 4 });
        assert_eq!(answers, [Ok(WriteOutcome::Written), refused, Ok(WriteOutcome::Written)]);
        assert_eq!(stored, 2);
    }

    #[test]
    fn a_full_disk_before_the_commit_applies_nothing_and_says_so() {
        let (answers, stored) =
            answers_after("pragma max_page_count = 20", &[save("a", 1, 9), save("bb", 1, 1 << 20)]);
        assert!(
            answers.iter().all(|a| matches!(a, Err(StoreError::Unavailable(text)) if text.contains("full")))
        );
        assert_eq!(stored, 0);
    }

    #[test]
    fn a_failed_commit_leaves_every_caller_unsure() {
        // A deferred foreign key is checked by COMMIT itself, which is how a test can make it fail.
        let spoil = "create table missing(id text primary key);
            create table doubts(id text references missing(id) deferrable initially deferred);
            create trigger doubt after insert on customers begin insert into doubts values(new.id); end;
            pragma foreign_keys = on; pragma trusted_schema = on;";
        let (answers, stored) = answers_after(spoil, &[save("a", 1, 9), save("bb", 5, 9)]);
        assert!(
            answers.iter().all(|answer| matches!(answer, Err(StoreError::MaybeApplied(_)))),
            "{answers:?}"
        );
        assert_eq!(stored, 0);
    }

    #[test]
    fn one_write_that_cannot_be_made_stops_only_itself() {
        let spoil = "create trigger damage before insert on customers when new.id = 'bb'
            begin select raise(fail, 'damaged'); end;";
        let (answers, stored) = answers_after(spoil, &[save("a", 1, 9), save("bb", 1, 9), save("ccc", 1, 9)]);
        assert!(matches!(&answers[..], [Ok(_), Err(StoreError::Unavailable(_)), Ok(_)]), "{answers:?}");
        assert_eq!(stored, 2);
    }
}
