//! Reads the rows of an import body as JSON lines, in batches, off the request threads.

use crate::import_body::{BufferedBody, ChunkReader, DISK_BYTES_MAX};
use crate::lines::Line;
use bytes::Bytes;
use node_runtime::blocking::spawn_blocking;
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::file_lines::FileLines;
use node_tables::mapping::Mapping;
use node_tables::row::{Reject, Row};
use node_tables::table::Table;
use node_tables::text_format::{TextFormat, check_decompressed_size};
use node_web::error::Problem;
use playbook::sources::RecordFilter;
use std::io::{self, Cursor, Read};
use std::ops::Range;
use std::sync::Arc;

/// The approximate number of rows that are applied together, as in a stream's batch.
const BATCH_ROWS: usize = 2_000;
/// The approximate maximum size of a batch.
const BATCH_BYTES: usize = 1 << 20;

/// A usable line, or a rejected row.
type RowResult = io::Result<Result<Line, Reject>>;

/// The rows of a body.
pub struct ImportRows {
    rows: Box<dyn Iterator<Item = RowResult> + Send>,
    /// A description of the detected format; `None` for plain JSON Lines.
    pub detected_format: Option<String>,
    /// See [`Table::lacks_consent_state`].
    pub lacks_consent_state: bool,
}

/// The next rows of a body.
#[derive(Default)]
pub struct RowBatch {
    /// Valid rows.
    pub lines: Vec<Line>,
    /// Rows that can't be read.
    pub rejected: Vec<Reject>,
    /// Whether this is the final batch.
    pub is_last: bool,
}

impl ImportRows {
    /// Detects the format of a buffered body and opens its rows. Blocks.
    pub fn from_buffered(
        body: Arc<BufferedBody>,
        is_ndjson: bool,
        mapping: &Mapping,
        schema: &TableSchema,
    ) -> Result<ImportRows, TableError> {
        if is_ndjson && mapping.filter.is_none() {
            return Ok(ImportRows {
                rows: json_lines(&TextFormat::plain(), body.open()?, Some(body)),
                detected_format: None,
                lacks_consent_state: false,
            });
        }
        let reopen = || body.open();
        check_decompressed_size(&reopen, DISK_BYTES_MAX)?;
        let text = TextFormat::detect(&reopen, mapping.encoding)?;
        if first_byte(text.lines(body.open()?))? == Some(b'{') {
            let detected_format = Some(format!("{text}, JSON Lines"));
            let mut rows = json_lines(&text, body.open()?, Some(body));
            if let Some(filter) = mapping.filter.clone() {
                rows = Box::new(
                    rows.map(move |row| row.map(|row| row.and_then(|line| filter_line(line, &filter)))),
                );
            }
            return Ok(ImportRows { rows, detected_format, lacks_consent_state: false });
        }
        let table = Table::detect(&reopen, text, mapping, schema)?;
        let bytes = body.open()?;
        Ok(ImportRows::from_table(table, bytes, Some(body)))
    }

    /// Opens the rows of a streamed table, whose format the mapping specifies.
    pub fn from_stream(
        prefix: &Bytes,
        rest: ChunkReader,
        mapping: &Mapping,
        schema: &TableSchema,
    ) -> Result<ImportRows, TableError> {
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(prefix.clone()))) };
        let text = TextFormat::detect(&reopen, mapping.encoding)?;
        let table = Table::detect(&reopen, text, mapping, schema)?;
        Ok(ImportRows::from_table(table, Box::new(Cursor::new(prefix.clone()).chain(rest)), None))
    }

    /// `body` is kept alive while its rows are read.
    fn from_table(
        mut table: Table,
        bytes: Box<dyn Read + Send>,
        body: Option<Arc<BufferedBody>>,
    ) -> ImportRows {
        let header = table.write_by_position(usize::MAX);
        let header = header.map(|text| Ok(Ok(Line { index: 0, text: Ok(text.into()) })));
        let rows = table.rows(bytes).map(move |row| {
            let _keep_alive = &body;
            Ok(match row? {
                Row::Ready(row) => Ok(Line { index: row.line - 1, text: Ok(row.json.into()) }),
                Row::Rejected(reject) => Err(reject),
            })
        });
        ImportRows {
            rows: Box::new(header.into_iter().chain(rows)),
            detected_format: Some(table.to_string()),
            lacks_consent_state: table.lacks_consent_state(),
        }
    }

    /// Only the rows whose first lines, counted from 1, are in this range.
    pub fn within(self, lines: Range<u64>) -> ImportRows {
        let is_within = move |row: &RowResult| match row {
            Ok(Ok(line)) => lines.contains(&(line.index + 1)),
            Ok(Err(reject)) => lines.contains(&reject.line),
            Err(_) => true,
        };
        ImportRows { rows: Box::new(self.rows.filter(is_within)), ..self }
    }

    /// How many rows there are, unreadable ones included. Blocks.
    pub fn count(mut self) -> io::Result<u64> {
        self.rows.try_fold(0, |count, row| row.map(|_| count + 1))
    }

    /// Reads the next batch, and returns it with the remaining rows.
    pub async fn next_batch(mut self) -> Result<(RowBatch, ImportRows), Problem> {
        let task = spawn_blocking(move || {
            let mut batch = RowBatch::default();
            let mut length = 0;
            while batch.lines.len() + batch.rejected.len() < BATCH_ROWS && length < BATCH_BYTES {
                match self.rows.next().transpose()? {
                    Some(Ok(line)) => {
                        length += line.text.as_ref().map_or(0, Bytes::len);
                        batch.lines.push(line);
                    }
                    Some(Err(reject)) => batch.rejected.push(reject),
                    None => {
                        batch.is_last = true;
                        break;
                    }
                }
            }
            Ok::<_, io::Error>((batch, self))
        });
        let result = task.await.map_err(|error| Problem::internal("internal", error.to_string()))?;
        result.map_err(unclear_table)
    }
}

/// Iterates over the non-blank lines of a buffered JSON Lines body.
fn json_lines(
    text: &TextFormat,
    bytes: Box<dyn Read + Send>,
    body: Option<Arc<BufferedBody>>,
) -> Box<dyn Iterator<Item = RowResult> + Send> {
    let mut lines = text.lines(bytes);
    let lines = std::iter::from_fn(move || lines.next_line().transpose());
    Box::new(lines.filter(|line| !line.as_ref().is_ok_and(|line| line.is_blank())).map(move |line| {
        let _keep_alive = &body;
        let line = line?;
        Ok(line
            .text()
            .map(|text| Line { index: line.number - 1, text: Ok(Bytes::copy_from_slice(text.as_bytes())) }))
    }))
}

fn filter_line(line: Line, filter: &RecordFilter) -> Result<Line, Reject> {
    Reject::from_json_filter(line.index + 1, line.text.as_deref().unwrap_or_default(), filter)
        .map_or(Ok(line), Err)
}

fn first_byte(mut lines: FileLines) -> io::Result<Option<u8>> {
    while let Some(line) = lines.next_line()? {
        if let Some(first) = line.bytes.trim_ascii_start().first() {
            return Ok(Some(*first));
        }
    }
    Ok(None)
}

/// 400 `unclear_table`.
pub fn unclear_table(error: impl Into<TableError>) -> Problem {
    Problem::bad_request("unclear_table", error.into().to_string())
}
