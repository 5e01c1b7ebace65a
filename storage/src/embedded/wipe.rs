//! Zeroes the unused space of b-tree pages, where rebuilding a page leaves stale copies of its rows.
//!
//! Pages are read and written through SQLite's table `sqlite_dbpage`, so a step is a transaction like any other. Their layout is that of
//! SQLite's file format, section 1.6.

use rusqlite::{Connection, Result};
use std::ops::Range;

/// The pages of one step, for which other writes wait.
const STEP_PAGES: u32 = 128;
/// An overflow page starts with a page number. From this number on, its first byte could pass for a b-tree page's type.
const PAGES_MAX: u32 = 2 << 24;
/// The first page starts with the file's header.
const FILE_HEADER_BYTES: usize = 100;

/// Wipes some pages from `first` on. Returns the next page, or `None` after the last.
pub(super) fn step(conn: &Connection, first: u32) -> Result<Option<u32>> {
    let transaction = conn.unchecked_transaction()?;
    let count: u32 = conn.pragma_query_value(None, "page_count", |row| row.get(0))?;
    if count >= PAGES_MAX {
        let message =
            "the file has too many pages to wipe them online; stop the node and run `rapport store compact`";
        return Err(rusqlite::Error::SqliteFailure(
            rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_TOOBIG),
            Some(message.into()),
        ));
    }

    let end = (first + STEP_PAGES).min(count + 1);
    let mut read = conn.prepare("select data from sqlite_dbpage where pgno = ?1")?;
    let mut write = conn.prepare("update sqlite_dbpage set data = ?2 where pgno = ?1")?;
    for number in first..end {
        let mut page: Vec<u8> = read.query_row([number], |row| row.get(0))?;
        let unused = unused_space(&page, if number == 1 { FILE_HEADER_BYTES } else { 0 });
        if let Some(stale) =
            unused.and_then(|range| page.get_mut(range)).filter(|bytes| bytes.iter().any(|byte| *byte != 0))
        {
            stale.fill(0);
            write.execute((number, &page))?;
        }
    }

    transaction.commit()?;
    Ok((end <= count).then_some(end))
}

/// The space between a b-tree page's cell pointers and its cells. `secure_delete` keeps all other free space zeroed.
fn unused_space(page: &[u8], header_at: usize) -> Option<Range<usize>> {
    let header = page.get(header_at..)?;
    let header_bytes = match header.first()? {
        2 | 5 => 12,
        10 | 13 => 8,
        _ => return None,
    };
    let number = |at: usize| usize::from(u16::from_be_bytes([header[at], header[at + 1]]));
    let (cell_count, cells_at) = (number(3), number(5));
    Some(header_at + header_bytes + 2 * cell_count..cells_at)
}
