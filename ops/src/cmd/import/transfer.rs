//! Sends rows over several connections, keeping each customer's rows in file order.
//!
//! Rows are partitioned into queues by customer, and each queue has one chunk in flight. Queues are bounded: reading blocks while
//! they are full. Independent of files and HTTP.

use super::rejects::Rejects;
use crate::client::CallError;
use crate::error::Failure;
use node_tables::row::{ReadyRow, Reject, Row};

use std::io;
use std::ops::Range;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

/// Bounds on the number of connections, which is one per core. A node applies no more relayed chunks than that concurrently.
const QUEUE_COUNT_RANGE: (usize, usize) = (4, 16);
/// Enough to amortise the round trip, and fewer than the 1,000 rejected rows that a node lists.
const CHUNK_ROWS_MAX: usize = 500;
/// Well below a node's body size limit.
const CHUNK_BYTES_MAX: usize = 256 << 10;
/// Retries of rows with a retryable error: about 12 seconds of backoff in total.
const RETRIES_MAX: u32 = 6;
/// Doubles with each retry.
const INITIAL_BACKOFF: Duration = Duration::from_millis(200);
/// Chunks that may wait in each queue.
const QUEUE_CAPACITY: usize = 2;

/// Row counts by result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowCounts {
    /// Rows sent or rejected locally.
    pub rows: u64,
    /// Rows that changed something.
    pub changed: u64,
    /// Rows that had no effect.
    pub unchanged: u64,
    /// Rows rejected locally or by the node.
    pub rejected: u64,
}

impl RowCounts {
    pub fn add(&mut self, other: RowCounts) {
        self.rows += other.rows;
        self.changed += other.changed;
        self.unchanged += other.unchanged;
        self.rejected += other.rejected;
    }

    /// Rows that were sent but got no response.
    pub fn unacknowledged(&self) -> u64 {
        self.rows - self.changed - self.unchanged - self.rejected
    }
}

/// The node's response to a chunk.
#[derive(Debug, Default)]
pub struct ChunkResponse {
    /// Rows that changed something.
    pub changed: u64,
    /// Rows that had no effect.
    pub unchanged: u64,
    /// Rows not applied.
    pub rejected: Vec<RejectedRow>,
}

/// A row that the node did not apply.
#[derive(Clone, Debug)]
pub struct RejectedRow {
    /// The row's index in the chunk.
    pub index: usize,
    /// A machine-readable error code.
    pub code: String,
    /// A human-readable description.
    pub detail: String,
    /// Whether a retry may succeed.
    pub retryable: bool,
}

#[derive(Default)]
struct Chunk {
    rows: Vec<SentRow>,
    lines: Vec<u8>,
}

struct SentRow {
    line: u64,
    customer: String,
    /// The row's byte range in `Chunk::lines`.
    bytes: Range<usize>,
    /// The row's input text, if it differs from what was sent.
    original: Option<String>,
}

type ChunkResult = (Chunk, Result<ChunkResponse, CallError>);

/// Sends all rows. Stops at the first chunk that gets no response; rows not read by then are not counted.
pub fn run(
    rows: impl Iterator<Item = io::Result<Row>>,
    deliver: &(dyn Fn(&[u8]) -> Result<ChunkResponse, CallError> + Sync),
    rejects: &mut Rejects,
) -> (RowCounts, Result<(), Failure>) {
    let mut counts = RowCounts::default();
    let queue_count = core_count().clamp(QUEUE_COUNT_RANGE.0, QUEUE_COUNT_RANGE.1);
    let result = thread::scope(|scope| {
        let (results_tx, results_rx) = sync_channel::<ChunkResult>(queue_count * (QUEUE_CAPACITY + 2));
        let queues: Vec<SyncSender<Chunk>> = (0..queue_count)
            .map(|_| {
                let (queue, chunks) = sync_channel(QUEUE_CAPACITY);
                let results_tx = results_tx.clone();
                scope.spawn(move || serve_queue(&chunks, deliver, &results_tx));
                queue
            })
            .collect();
        drop(results_tx);
        let mut recorder = ResultRecorder { counts: &mut counts, rejects };
        let read_result = fill_queues(rows, &queues, &results_rx, &mut recorder);
        drop(queues);
        let drain_result = results_rx.iter().try_for_each(|delivered| recorder.record_result(&delivered));
        drop(results_rx);
        read_result.and(drain_result)
    });
    (counts, result)
}

pub fn core_count() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Distributes the rows over the queues in chunks, and records responses as they arrive.
fn fill_queues(
    rows: impl Iterator<Item = io::Result<Row>>,
    queues: &[SyncSender<Chunk>],
    results_rx: &Receiver<ChunkResult>,
    recorder: &mut ResultRecorder<'_>,
) -> Result<(), Failure> {
    let mut open_chunks: Vec<Chunk> = queues.iter().map(|_| Chunk::default()).collect();
    for row in rows {
        let ready_row = match row.map_err(|error| Failure::Failed(format!("can't read the rest: {error}")))? {
            Row::Ready(ready_row) => ready_row,
            Row::Rejected(reject) => {
                recorder.reject(&reject)?;
                continue;
            }
        };
        let queue_ix = queue_index(&ready_row, queues.len());
        open_chunks[queue_ix].push(ready_row);
        if open_chunks[queue_ix].is_full() {
            recorder.send(std::mem::take(&mut open_chunks[queue_ix]), &queues[queue_ix]);
            results_rx.try_iter().try_for_each(|delivered| recorder.record_result(&delivered))?;
        }
    }
    for (chunk, queue) in open_chunks.into_iter().zip(queues).filter(|(chunk, _)| !chunk.rows.is_empty()) {
        recorder.send(chunk, queue);
    }
    Ok(())
}

fn queue_index(ready_row: &ReadyRow, queue_count: usize) -> usize {
    usize::try_from(ready_row.customer.hash64() % queue_count as u64).unwrap_or_default()
}

/// Delivers chunks in their order, until one fails or no more come.
fn serve_queue(
    chunks: &Receiver<Chunk>,
    deliver: &(dyn Fn(&[u8]) -> Result<ChunkResponse, CallError> + Sync),
    results_tx: &SyncSender<ChunkResult>,
) {
    for chunk in chunks {
        let response = deliver_with_retries(&chunk, deliver);
        let failed = response.is_err();
        if results_tx.send((chunk, response)).is_err() || failed {
            return;
        }
    }
}

/// Retries rows with retryable errors before the queue continues. Rows that still fail count as rejected.
fn deliver_with_retries(
    chunk: &Chunk,
    deliver: &(dyn Fn(&[u8]) -> Result<ChunkResponse, CallError> + Sync),
) -> Result<ChunkResponse, CallError> {
    let mut response = deliver(&chunk.lines)?;
    for attempt in 0..RETRIES_MAX {
        let (retryable, permanent): (Vec<_>, Vec<_>) =
            response.rejected.into_iter().partition(|row| row.retryable);
        response.rejected = permanent;
        let rows: Vec<(usize, &SentRow)> =
            retryable.iter().filter_map(|row| Some((row.index, chunk.rows.get(row.index)?))).collect();
        if rows.is_empty() {
            return Ok(response);
        }
        thread::sleep(INITIAL_BACKOFF * 2u32.pow(attempt));
        let lines: Vec<u8> =
            rows.iter().flat_map(|(_, row)| &chunk.lines[row.bytes.clone()]).copied().collect();
        let next = deliver(&lines)?;
        response.changed += next.changed;
        response.unchanged += next.unchanged;
        let in_chunk = |row: RejectedRow| Some(RejectedRow { index: rows.get(row.index)?.0, ..row });
        response.rejected.extend(next.rejected.into_iter().filter_map(in_chunk));
    }
    Ok(response)
}

/// Counts results and records rejects, on the reading thread.
struct ResultRecorder<'a> {
    counts: &'a mut RowCounts,
    rejects: &'a mut Rejects,
}

impl ResultRecorder<'_> {
    /// Counts and enqueues the rows. If the queue has failed, the send error is ignored: its last result ends the transfer.
    fn send(&mut self, chunk: Chunk, queue: &SyncSender<Chunk>) {
        self.counts.rows += chunk.rows.len() as u64;
        let _ = queue.send(chunk);
    }

    fn reject(&mut self, reject: &Reject) -> Result<(), Failure> {
        self.counts.rows += 1;
        self.counts.rejected += 1;
        self.rejects.record(reject)
    }

    fn record_result(&mut self, (chunk, response): &ChunkResult) -> Result<(), Failure> {
        let response = response.as_ref().map_err(|error| Failure::Failed(error.to_string()))?;
        let counted = response.changed + response.unchanged + response.rejected.len() as u64;
        let in_chunk = |row: &RejectedRow| row.index < chunk.rows.len();
        if counted != chunk.rows.len() as u64 || !response.rejected.iter().all(in_chunk) {
            return Err(Failure::Failed(format!("the node counted {counted} of {} rows", chunk.rows.len())));
        }
        self.counts.changed += response.changed;
        self.counts.unchanged += response.unchanged;
        for rejected in &response.rejected {
            let row = &chunk.rows[rejected.index];
            self.counts.rejected += 1;
            let as_sent =
                || String::from_utf8_lossy(chunk.lines[row.bytes.clone()].trim_ascii_end()).into_owned();
            self.rejects.record(&Reject {
                customer: Some(row.customer.clone()),
                raw: row.original.clone().unwrap_or_else(as_sent),
                ..Reject::new(row.line, &rejected.code, &rejected.detail)
            })?;
        }
        Ok(())
    }
}

impl Chunk {
    fn push(&mut self, ready_row: ReadyRow) {
        let begin = self.lines.len();
        self.lines.extend(&ready_row.json);
        self.lines.push(b'\n');
        let customer = ready_row.customer.as_str().to_owned();
        let bytes = begin..self.lines.len();
        self.rows.push(SentRow { line: ready_row.line, customer, bytes, original: ready_row.raw });
    }

    fn is_full(&self) -> bool {
        self.rows.len() >= CHUNK_ROWS_MAX || self.lines.len() >= CHUNK_BYTES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::import::rejects::RejectsFormat;
    use node_tables::row::validated_row;
    use std::collections::HashMap;
    use std::sync::Mutex;

    fn rows(count: u64) -> impl Iterator<Item = io::Result<Row>> {
        (1..=count).map(|line| {
            Ok(if line % 100 == 0 {
                Row::Rejected(Reject::new(line, "bad_json", "broken"))
            } else {
                validated_row(
                    line,
                    Some(&format!("c{}", line % 37)),
                    format!("{} {line}", line % 37).into_bytes(),
                )
            })
        })
    }

    fn rejected(index: usize, retryable: bool) -> RejectedRow {
        RejectedRow { index, code: "some_code".to_owned(), detail: "x".to_owned(), retryable }
    }

    #[test]
    fn retryable_row_is_resent() {
        let received: Mutex<Vec<String>> = Mutex::default();
        let deliver = |lines: &[u8]| {
            let mut received = received.lock().expect("not poisoned");
            received.push(String::from_utf8_lossy(lines).into_owned());
            Ok(match received.len() {
                1 => ChunkResponse {
                    changed: 1,
                    unchanged: 0,
                    rejected: vec![rejected(0, false), rejected(2, true)],
                },
                2 => ChunkResponse { changed: 0, unchanged: 0, rejected: vec![rejected(0, true)] },
                _ => ChunkResponse { changed: 1, unchanged: 0, rejected: Vec::new() },
            })
        };
        let mut rejects = Rejects::open(None, "rows".as_ref(), RejectsFormat::Lines).expect("stderr");
        let rows = (1..=3).map(|line| Ok(validated_row(line, Some("c"), format!("row {line}").into_bytes())));
        let (counts, result) = run(rows, &deliver, &mut rejects);
        result.expect("all sent");
        assert_eq!(counts, RowCounts { rows: 3, changed: 2, unchanged: 0, rejected: 1 });
        assert_eq!(*received.lock().expect("not poisoned"), ["row 1\nrow 2\nrow 3\n", "row 3\n", "row 3\n"]);
    }

    fn line_count(lines: &[u8]) -> u64 {
        lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).count() as u64
    }

    #[test]
    fn every_row_is_counted_once_and_a_customers_rows_stay_in_order() {
        let last_line: Mutex<HashMap<String, u64>> = Mutex::default();
        let deliver = |lines: &[u8]| {
            for line in String::from_utf8_lossy(lines).lines() {
                let (customer, number) = line.split_once(' ').expect("two words");
                let number: u64 = number.parse().expect("a number");
                let before = last_line.lock().expect("not poisoned").insert(customer.to_owned(), number);
                assert!(before.is_none_or(|before| before < number), "{customer}: {before:?} then {number}");
            }
            let rejected = vec![rejected(0, false)];
            Ok(ChunkResponse { changed: line_count(lines) - 1, unchanged: 0, rejected })
        };
        let mut rejects = Rejects::open(None, "rows".as_ref(), RejectsFormat::Lines).expect("stderr");
        let (counts, result) = run(rows(20_000), &deliver, &mut rejects);
        result.expect("all sent");
        assert_eq!(counts.rows, 20_000);
        assert_eq!(counts.unacknowledged(), 0);
        assert!(counts.rejected > 200, "expected the malformed rows plus one per chunk: {}", counts.rejected);
    }

    #[test]
    fn unacknowledged_chunk_ends_the_transfer_and_is_not_counted_as_applied() {
        let chunks = Mutex::new(0);
        let deliver = |lines: &[u8]| {
            let mut chunks = chunks.lock().expect("not poisoned");
            *chunks += 1;
            if *chunks > 3 {
                return Err(CallError::Interrupted { server: "s".to_owned(), detail: "gone".to_owned() });
            }
            Ok(ChunkResponse { changed: line_count(lines), ..ChunkResponse::default() })
        };
        let mut rejects = Rejects::open(None, "rows".as_ref(), RejectsFormat::Lines).expect("stderr");
        let (counts, result) = run(rows(1_000_000), &deliver, &mut rejects);
        assert!(result.expect_err("stopped").to_string().contains("gone"));
        assert!(counts.unacknowledged() > 0 && counts.changed > 0, "{counts:?}");
        assert!(counts.rows < 1_000_000, "reading stops: {counts:?}");
    }

    #[test]
    fn row_count_mismatch_is_an_error() {
        let deliver =
            |lines: &[u8]| Ok(ChunkResponse { changed: line_count(lines) - 1, ..ChunkResponse::default() });
        let mut rejects = Rejects::open(None, "rows".as_ref(), RejectsFormat::Lines).expect("stderr");
        let (_, result) = run(rows(50), &deliver, &mut rejects);
        assert!(result.expect_err("miscounted").to_string().contains("the node counted"));
    }
}
