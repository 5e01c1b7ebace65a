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

/// The least and the most connections, of one for each core. A node applies no more relayed chunks at once.
const QUEUES: (usize, usize) = (4, 16);
/// Rows in a chunk: enough that the round trip does not count, and fewer than the 1,000 rejected ones a node lists.
const CHUNK_ROWS_MAX: usize = 500;
/// Bytes in a chunk: well below the largest body a node takes.
const CHUNK_BYTES_MAX: usize = 256 << 10;
/// How often rows are sent again that the node had no time for: with the waits below, for about 12 seconds.
const REPEATS_MAX: u32 = 6;
/// The first wait before they are; each is twice the one before.
const FIRST_WAIT: Duration = Duration::from_millis(200);
/// Chunks waiting in each lane.
const WAITING_MAX: usize = 2;

/// What became of the rows so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowCounts {
    /// Rows read and sent, or rejected at once.
    pub rows: u64,
    /// Rows that changed something.
    pub changed: u64,
    /// Rows that were known already.
    pub unchanged: u64,
    /// Rows not applied, here or at the node.
    pub rejected: u64,
}

impl RowCounts {
    /// Rows that were sent and never answered.
    pub fn unanswered(&self) -> u64 {
        self.rows - self.changed - self.unchanged - self.rejected
    }
}

/// What the node says to a chunk.
#[derive(Debug, Default)]
pub struct ChunkAnswer {
    /// Rows that changed something.
    pub changed: u64,
    /// Rows that were known already.
    pub unchanged: u64,
    /// Rows not applied.
    pub rejected: Vec<RejectedRow>,
}

/// A row that the node did not apply.
#[derive(Clone, Debug)]
pub struct RejectedRow {
    /// Its place in the chunk.
    pub index: usize,
    /// One word, for programs.
    pub code: String,
    /// What is wrong, for people.
    pub detail: String,
    /// Sending it again can help.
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
    /// Where in the chunk's lines it lies.
    bytes: Range<usize>,
    /// As it came, if that was otherwise.
    written: Option<String>,
}

type ChunkResult = (Chunk, Result<ChunkAnswer, CallError>);

/// Sends all rows. Ends at the first chunk that gets no answer; rows not read by then are not counted.
pub fn run(
    rows: impl Iterator<Item = io::Result<Row>>,
    deliver: &(dyn Fn(&[u8]) -> Result<ChunkAnswer, CallError> + Sync),
    rejects: &mut Rejects,
) -> (RowCounts, Result<(), Failure>) {
    let mut counts = RowCounts::default();
    let queue_count = core_count().clamp(QUEUES.0, QUEUES.1);
    let ended = thread::scope(|scope| {
        let (answers, heard) = sync_channel::<ChunkResult>(queue_count * (WAITING_MAX + 2));
        let queues: Vec<SyncSender<Chunk>> = (0..queue_count)
            .map(|_| {
                let (queue, chunks) = sync_channel(WAITING_MAX);
                let answers = answers.clone();
                scope.spawn(move || serve_queue(&chunks, deliver, &answers));
                queue
            })
            .collect();
        drop(answers);
        let mut bookkeeper = Bookkeeper { counts: &mut counts, rejects };
        let read = fill_queues(rows, &queues, &heard, &mut bookkeeper);
        drop(queues);
        let rest = heard.iter().try_for_each(|delivered| bookkeeper.note(&delivered));
        drop(heard);
        read.and(rest)
    });
    (counts, ended)
}

pub fn core_count() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Reads rows into the lanes' chunks, noting answers as they come.
fn fill_queues(
    rows: impl Iterator<Item = io::Result<Row>>,
    queues: &[SyncSender<Chunk>],
    heard: &Receiver<ChunkResult>,
    bookkeeper: &mut Bookkeeper<'_>,
) -> Result<(), Failure> {
    let mut filling: Vec<Chunk> = queues.iter().map(|_| Chunk::default()).collect();
    for row in rows {
        let entry = match row.map_err(|error| Failure::Failed(format!("can't read the rest: {error}")))? {
            Row::Ready(entry) => entry,
            Row::Rejected(reject) => {
                bookkeeper.reject(&reject)?;
                continue;
            }
        };
        let queue = queue_of(&entry, queues.len());
        filling[queue].push(entry);
        if filling[queue].is_full() {
            bookkeeper.send(std::mem::take(&mut filling[queue]), &queues[queue]);
            heard.try_iter().try_for_each(|delivered| bookkeeper.note(&delivered))?;
        }
    }
    for (chunk, queue) in filling.into_iter().zip(queues).filter(|(chunk, _)| !chunk.rows.is_empty()) {
        bookkeeper.send(chunk, queue);
    }
    Ok(())
}

fn queue_of(entry: &ReadyRow, queues: usize) -> usize {
    usize::try_from(entry.customer.hash64() % queues as u64).unwrap_or_default()
}

/// Delivers chunks in their order, until one fails or no more come.
fn serve_queue(
    chunks: &Receiver<Chunk>,
    deliver: &(dyn Fn(&[u8]) -> Result<ChunkAnswer, CallError> + Sync),
    answers: &SyncSender<ChunkResult>,
) {
    for chunk in chunks {
        let answer = deliver_patiently(&chunk, deliver);
        let failed = answer.is_err();
        if answers.send((chunk, answer)).is_err() || failed {
            return;
        }
    }
}

/// Rows that the node had no time for are sent again before the lane goes on; in the end they count as rejected.
fn deliver_patiently(
    chunk: &Chunk,
    deliver: &(dyn Fn(&[u8]) -> Result<ChunkAnswer, CallError> + Sync),
) -> Result<ChunkAnswer, CallError> {
    let mut answer = deliver(&chunk.lines)?;
    for attempt in 0..REPEATS_MAX {
        let (again, settled): (Vec<_>, Vec<_>) = answer.rejected.into_iter().partition(|row| row.retryable);
        answer.rejected = settled;
        let rows: Vec<(usize, &SentRow)> =
            again.iter().filter_map(|row| Some((row.index, chunk.rows.get(row.index)?))).collect();
        if rows.is_empty() {
            return Ok(answer);
        }
        thread::sleep(FIRST_WAIT * 2u32.pow(attempt));
        let lines: Vec<u8> =
            rows.iter().flat_map(|(_, row)| &chunk.lines[row.bytes.clone()]).copied().collect();
        let next = deliver(&lines)?;
        answer.changed += next.changed;
        answer.unchanged += next.unchanged;
        let in_chunk = |row: RejectedRow| Some(RejectedRow { index: rows.get(row.index)?.0, ..row });
        answer.rejected.extend(next.rejected.into_iter().filter_map(in_chunk));
    }
    Ok(answer)
}

/// Counts, on the reading thread.
struct Bookkeeper<'a> {
    counts: &'a mut RowCounts,
    rejects: &'a mut Rejects,
}

impl Bookkeeper<'_> {
    /// Counted when sent. A lane that has failed takes nothing more: its answer ends the transfer.
    fn send(&mut self, chunk: Chunk, queue: &SyncSender<Chunk>) {
        self.counts.rows += chunk.rows.len() as u64;
        let _ = queue.send(chunk);
    }

    fn reject(&mut self, reject: &Reject) -> Result<(), Failure> {
        self.counts.rows += 1;
        self.counts.rejected += 1;
        self.rejects.note(reject)
    }

    fn note(&mut self, (chunk, answer): &ChunkResult) -> Result<(), Failure> {
        let answer = match answer {
            Ok(answer) => answer,
            Err(error) => return Err(Failure::Failed(error.to_string())),
        };
        let counted = answer.changed + answer.unchanged + answer.rejected.len() as u64;
        let in_chunk = |row: &RejectedRow| row.index < chunk.rows.len();
        if counted != chunk.rows.len() as u64 || !answer.rejected.iter().all(in_chunk) {
            return Err(Failure::Failed(format!("the node counted {counted} of {} rows", chunk.rows.len())));
        }
        self.counts.changed += answer.changed;
        self.counts.unchanged += answer.unchanged;
        for rejected in &answer.rejected {
            let row = &chunk.rows[rejected.index];
            let customer = Some(row.customer.clone());
            let (code, detail) = (rejected.code.clone(), rejected.detail.clone());
            self.counts.rejected += 1;
            let as_sent =
                || String::from_utf8_lossy(chunk.lines[row.bytes.clone()].trim_ascii_end()).into_owned();
            let written = row.written.clone().unwrap_or_else(as_sent);
            self.rejects.note(&Reject { line: row.line, customer, code, detail, raw: written, tag: None })?;
        }
        Ok(())
    }
}

impl Chunk {
    fn push(&mut self, entry: ReadyRow) {
        let begin = self.lines.len();
        self.lines.extend(&entry.json);
        self.lines.push(b'\n');
        let (customer, bytes) = (entry.customer.as_str().to_owned(), begin..self.lines.len());
        self.rows.push(SentRow { line: entry.line, customer, bytes, written: entry.raw });
    }

    fn is_full(&self) -> bool {
        self.rows.len() >= CHUNK_ROWS_MAX || self.lines.len() >= CHUNK_BYTES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::import::rejects::RejectsForm;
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
    fn a_row_the_node_had_no_time_for_is_sent_again() {
        let heard: Mutex<Vec<String>> = Mutex::default();
        let deliver = |lines: &[u8]| {
            let mut heard = heard.lock().expect("held");
            heard.push(String::from_utf8_lossy(lines).into_owned());
            Ok(match heard.len() {
                1 => ChunkAnswer {
                    changed: 1,
                    unchanged: 0,
                    rejected: vec![rejected(0, false), rejected(2, true)],
                },
                2 => ChunkAnswer { changed: 0, unchanged: 0, rejected: vec![rejected(0, true)] },
                _ => ChunkAnswer { changed: 1, unchanged: 0, rejected: Vec::new() },
            })
        };
        let mut rejects = Rejects::open(None, "rows".as_ref(), RejectsForm::Lines).expect("stderr");
        let rows = (1..=3).map(|line| Ok(validated_row(line, Some("c"), format!("row {line}").into_bytes())));
        let (counts, ended) = run(rows, &deliver, &mut rejects);
        ended.expect("all sent");
        assert_eq!(counts, RowCounts { rows: 3, changed: 2, unchanged: 0, rejected: 1 });
        assert_eq!(*heard.lock().expect("held"), ["row 1\nrow 2\nrow 3\n", "row 3\n", "row 3\n"]);
    }

    fn count_of(lines: &[u8]) -> u64 {
        lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).count() as u64
    }

    #[test]
    fn every_row_is_counted_once_and_a_customers_rows_stay_in_order() {
        let last_line: Mutex<HashMap<String, u64>> = Mutex::default();
        let deliver = |lines: &[u8]| {
            for line in String::from_utf8_lossy(lines).lines() {
                let (customer, number) = line.split_once(' ').expect("two words");
                let number: u64 = number.parse().expect("a number");
                let before = last_line.lock().expect("held").insert(customer.to_owned(), number);
                assert!(before.is_none_or(|before| before < number), "{customer}: {before:?} then {number}");
            }
            let rejected = vec![rejected(0, false)];
            Ok(ChunkAnswer { changed: count_of(lines) - 1, unchanged: 0, rejected })
        };
        let mut rejects = Rejects::open(None, "rows".as_ref(), RejectsForm::Lines).expect("stderr");
        let (counts, ended) = run(rows(20_000), &deliver, &mut rejects);
        ended.expect("all sent");
        assert_eq!(counts.rows, 20_000);
        assert_eq!(counts.unanswered(), 0);
        assert!(counts.rejected > 200, "those read wrong and one of each chunk: {}", counts.rejected);
    }

    #[test]
    fn a_chunk_without_an_answer_ends_the_transfer_and_is_not_called_applied() {
        let chunks = Mutex::new(0);
        let deliver = |lines: &[u8]| {
            let mut chunks = chunks.lock().expect("held");
            *chunks += 1;
            if *chunks > 3 {
                return Err(CallError::Interrupted { server: "s".to_owned(), detail: "gone".to_owned() });
            }
            Ok(ChunkAnswer { changed: count_of(lines), ..ChunkAnswer::default() })
        };
        let mut rejects = Rejects::open(None, "rows".as_ref(), RejectsForm::Lines).expect("stderr");
        let (counts, ended) = run(rows(1_000_000), &deliver, &mut rejects);
        assert!(ended.expect_err("stopped").to_string().contains("gone"));
        assert!(counts.unanswered() > 0 && counts.changed > 0, "{counts:?}");
        assert!(counts.rows < 1_000_000, "reading stops: {counts:?}");
    }

    #[test]
    fn a_node_that_loses_count_is_found_out() {
        let deliver =
            |lines: &[u8]| Ok(ChunkAnswer { changed: count_of(lines) - 1, ..ChunkAnswer::default() });
        let mut rejects = Rejects::open(None, "rows".as_ref(), RejectsForm::Lines).expect("stderr");
        let (_, ended) = run(rows(50), &deliver, &mut rejects);
        assert!(ended.expect_err("miscounted").to_string().contains("the node counted"));
    }
}
