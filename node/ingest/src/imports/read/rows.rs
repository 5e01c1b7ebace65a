//! Reads the rows of a file in batches, off the request threads.

use crate::lines::Line;
use node_runtime::blocking::spawn_blocking;
use node_tables::TableError;
use node_tables::row::{ImportLine, Reject};
use node_tables::row_file::{Items, RowFile};
use node_web::error::Problem;
use std::io::{self, Read};

/// The approximate number of rows that are applied together, as in a stream's batch.
const BATCH_ROWS: usize = 2_000;
/// The approximate maximum size of a batch.
pub const BATCH_BYTES: usize = 1 << 20;

/// A usable line, or a rejected row.
pub type RowResult = Result<ImportLine, Reject>;

/// The rows of a file.
pub struct ImportRows {
    rows: Items<RowResult>,
    /// The line that names the columns, if the rows are tags by position.
    pub header: Option<String>,
}

/// The next rows, in the order of the file.
#[derive(Default)]
pub struct RowBatch {
    pub rows: Vec<RowResult>,
    /// Whether this is the final batch.
    pub is_last: bool,
}

impl ImportRows {
    pub fn open(file: &mut RowFile) -> io::Result<ImportRows> {
        let bytes = (file.text.open)()?;
        Ok(ImportRows::from_reader(file, bytes))
    }

    /// For a stream, of which `file` knows only the beginning.
    pub fn from_reader(file: &mut RowFile, bytes: Box<dyn Read + Send>) -> ImportRows {
        let header = file.write_by_position(usize::MAX);
        ImportRows { rows: file.lines(bytes), header }
    }

    /// Reads a batch of about `bytes_max`, and returns it with the remaining rows. Reading starts before the future is polled.
    pub fn next_batch(
        mut self,
        bytes_max: usize,
    ) -> impl Future<Output = Result<(RowBatch, ImportRows), Problem>> {
        let task = spawn_blocking(move || {
            let mut batch = RowBatch::default();
            let mut length = 0;
            while batch.rows.len() < BATCH_ROWS && length < bytes_max {
                let Some(row) = self.rows.next().transpose()? else {
                    batch.is_last = true;
                    break;
                };
                length += row.as_ref().map_or_else(|reject| reject.raw.len(), |line| line.json.len());
                batch.rows.push(row);
            }
            Ok::<_, io::Error>((batch, self))
        });
        async {
            task.await
                .map_err(|error| Problem::internal("internal", error.to_string()))?
                .map_err(unclear_table)
        }
    }
}

impl From<ImportLine> for Line {
    fn from(row: ImportLine) -> Line {
        Line { index: row.line - 1, text: Ok(row.json.into()) }
    }
}

/// 400 `unclear_table`.
pub fn unclear_table(error: impl Into<TableError>) -> Problem {
    Problem::bad_request("unclear_table", error.into().to_string())
}
