//! CSV files of channels, such as call lists. Each row is one line, and begins with its customer's id.

use crate::file::{WRITE_LOCK, append_after_last_line, end_of_last_line, open};
use engine::sending::dispatch_report::DispatchResult;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

/// Appends newline-terminated rows. `table` begins with the header, which is written only to an empty file.
pub fn append_rows(path: &Path, table: &[u8]) -> DispatchResult {
    let _guard = WRITE_LOCK.lock();
    let describe = |error: io::Error| format!("{}: {error}", path.display());
    match without_existing_header(path, table).map(|lines| append_after_last_line(path, lines)) {
        Ok(Ok(())) => DispatchResult::Sent,
        Ok(Err(error)) => DispatchResult::Doubtful { reason: describe(error) },
        Err(error) => DispatchResult::NotSent { reason: describe(error), not_before: None },
    }
}

fn without_existing_header<'a>(path: &Path, table: &'a [u8]) -> io::Result<&'a [u8]> {
    let (_, file) = open(path)?;
    if end_of_last_line(&file)? == 0 {
        return Ok(table);
    }
    let mut header = Vec::new();
    BufReader::new(file).read_until(b'\n', &mut header)?;
    table.strip_prefix(header.as_slice()).ok_or_else(|| {
        io::Error::other("the file has other columns than the channel; move it away, or change path")
    })
}
