//! CSV files of channels, such as call lists. Each row is one line, and begins with its customer's id.

use crate::file::{WRITE_LOCK, append_after_last_line, end_of_last_line, flush_or_restore, open};
use engine::sending::dispatch_report::DispatchResult;
use playbook::channels::CSV_ID_COLUMNS;
use std::fs::OpenOptions;
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::os::unix::fs::FileExt;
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

/// Overwrites with empty lines the rows whose first cell, with its quotes, is erased. Returns false if the path is no such CSV file.
pub fn erase_rows(path: &Path, is_erased: &dyn Fn(&str) -> bool) -> io::Result<bool> {
    let _guard = WRITE_LOCK.lock();
    let file = match OpenOptions::new().read(true).write(true).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        result => result?,
    };
    let mut lines = BufReader::new(&file).split(b'\n');
    let header = lines.next().transpose()?.unwrap_or_default();
    if !header.starts_with(CSV_ID_COLUMNS.join(",").as_bytes()) {
        return Ok(false);
    }
    let mut offset = header.len() as u64 + 1;
    let mut erased = Vec::new();
    for line in lines {
        let line = line?;
        if is_erased(&String::from_utf8_lossy(first_cell(&line))) {
            file.write_all_at(&vec![b'\n'; line.len()], offset)?;
            erased.push((offset, line.clone()));
        }
        offset += line.len() as u64 + 1;
    }
    flush_or_restore(&file, &erased)?;
    Ok(true)
}

fn first_cell(row: &[u8]) -> &[u8] {
    let mut is_quoted = false;
    let is_end = |byte: &u8| {
        is_quoted ^= *byte == b'"';
        *byte == b',' && !is_quoted
    };
    row.split(is_end).next().unwrap_or(row)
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
