//! Parses a table in parallel: the calling thread finds record boundaries, and each thread processes one batch.

use crate::table_layout::{RawRecord, TableReader};
use std::io;
use std::panic::resume_unwind;

/// A few milliseconds of work, enough to amortise spawning a thread.
const BATCH_BYTES: usize = 512 << 10;
const BATCH_RECORDS: usize = 2_000;

/// Reads one batch per thread and returns the results of `work` in file order. A read error comes after the records that precede it.
/// Returns an empty vector at the end of the table.
pub(crate) fn map_batches<T: Send>(
    reader: &mut TableReader,
    threads: usize,
    work: &(dyn Fn(Vec<RawRecord>) -> T + Sync),
) -> Vec<io::Result<T>> {
    std::thread::scope(|scope| {
        let mut workers = Vec::new();
        loop {
            let mut batch = Vec::new();
            let has_more = fill(&mut batch, reader);
            if matches!(has_more, Ok(true)) && workers.len() + 1 < threads {
                workers.push(scope.spawn(move || work(batch)));
                continue;
            }
            let last_result = (!batch.is_empty()).then(|| work(batch));
            let joined =
                workers.into_iter().map(|worker| worker.join().unwrap_or_else(|panic| resume_unwind(panic)));
            return joined.chain(last_result).map(Ok).chain(has_more.err().map(Err)).collect();
        }
    })
}

/// Returns whether more records may follow.
fn fill(batch: &mut Vec<RawRecord>, reader: &mut TableReader) -> io::Result<bool> {
    let mut size_bytes = 0;
    while size_bytes < BATCH_BYTES && batch.len() < BATCH_RECORDS {
        let Some(record) = reader.next_raw()? else { return Ok(false) };
        size_bytes += record.size_bytes();
        batch.push(record);
    }
    Ok(true)
}
