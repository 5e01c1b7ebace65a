//! Hashes the cells of a file, which stay the same when a spreadsheet saves it again with other bytes.
//!
//! Titles, headers, trailers and unmapped columns count too: they may be all that tells two days' files apart.

use aws_lc_rs::digest::{Context, SHA256};
use node_tables::cells::Cells;
use node_tables::row_file::RowFile;
use serde::{Deserialize, Serialize};
use std::io;

/// The hash of a file's first lines that are not empty. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LinesHash {
    pub count: u64,
    pub hash: String,
}

#[derive(Clone)]
pub struct CellHashes {
    pub all: LinesHash,
    /// For a file that ends with a trailer.
    pub without_last: LinesHash,
    pub ends_with_empty_line: bool,
}

/// Reads up to `lines_max` lines that are not empty. Blocks.
pub fn hash_cells(file: &RowFile, lines_max: u64) -> io::Result<CellHashes> {
    let separator = file.table().map(|table| table.layout.separator);
    let mut lines = file.text.lines()?;
    let mut all = Context::new(&SHA256);
    let mut without_last = all.clone();
    let mut count = 0;
    let mut ends_with_empty_line = false;
    while count < lines_max
        && let Some(line) = lines.next_line()?
    {
        ends_with_empty_line = line.is_blank();
        let cells =
            line.text().ok().zip(separator).and_then(|(text, separator)| Cells::split(text, separator));
        // A line of JSON, or one with a part of a quoted cell, counts as it is written.
        let parts = match &cells {
            _ if ends_with_empty_line => continue,
            Some(cells) => Vec::from_iter((0..cells.filled_width()).map(|index| cells.get(index).as_bytes())),
            None => vec![line.bytes.trim_ascii()],
        };
        if parts.is_empty() {
            continue;
        }

        count += 1;
        without_last = all.clone();
        all.update(&(parts.len() as u64).to_le_bytes());
        for part in parts {
            all.update(&(part.len() as u64).to_le_bytes());
            all.update(part);
        }
    }

    let finish = |hash: Context, count| LinesHash { count, hash: hex::encode(&hash.finish().as_ref()[..16]) };
    let without_last = finish(without_last, count.saturating_sub(1));
    Ok(CellHashes { all: finish(all, count), without_last, ends_with_empty_line })
}
