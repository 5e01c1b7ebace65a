//! Parses a table on several threads: one finds the ends of the records, and each takes a batch of them.

use crate::table_form::{RawRecord, TableReader};
use std::io;
use std::panic::resume_unwind;

/// The size of a batch: some milliseconds of work, beside which starting a thread costs little.
const BATCH_BYTES: usize = 512 << 10;
const BATCH_RECORDS: usize = 2_000;

/// Reads a batch for each thread, and returns what `work` makes of them, in file order. An error follows the records before it. Empty
/// at the end of the table.
pub(crate) fn map_batches<T: Send>(
    reader: &mut TableReader,
    threads: usize,
    work: &(dyn Fn(Vec<RawRecord>) -> T + Sync),
) -> Vec<io::Result<T>> {
    std::thread::scope(|scope| {
        let mut others = Vec::new();
        loop {
            let mut batch = Vec::new();
            let has_more = fill(&mut batch, reader);
            if matches!(has_more, Ok(true)) && others.len() + 1 < threads {
                others.push(scope.spawn(move || work(batch)));
                continue;
            }
            let own = (!batch.is_empty()).then(|| work(batch));
            let joined =
                others.into_iter().map(|other| other.join().unwrap_or_else(|why| resume_unwind(why)));
            return joined.chain(own).map(Ok).chain(has_more.err().map(Err)).collect();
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
