//! Rows of a body that was kept, as lines of JSON: read part by part, beside the threads that answer.

use crate::import_body::{DISK_BYTES_MAX, KeptBody, PassingBytes};
use crate::lines::Line;
use actix_web::web;
use bytes::Bytes;
use node_tables::TableError;
use node_tables::column_plan::TableSubject;
use node_tables::file_lines::FileLines;
use node_tables::mapping::Mapping;
use node_tables::row::{Reject, Row};
use node_tables::table::Table;
use node_tables::text_form::{TextForm, check_unpacked};
use node_web::error::Problem;
use std::io::{self, Cursor, Read};
use std::ops::Range;
use std::sync::Arc;

/// Rows that are applied together, about: as many as a batch of a stream has.
const PART_ROWS: usize = 2_000;
/// The same in bytes.
const PART_BYTES: usize = 1 << 20;

/// A line to use, or one that can't be read.
type RowRead = io::Result<Result<Line, Reject>>;

/// The rows of a body.
pub struct ImportRows {
    rows: Box<dyn Iterator<Item = RowRead> + Send>,
    /// What was found out about it, unless it has plain lines of JSON.
    pub found: Option<String>,
}

/// The next rows of a body.
#[derive(Default)]
pub struct RowsPart {
    /// Rows to use.
    pub lines: Vec<Line>,
    /// Rows that can't be read.
    pub rejected: Vec<Reject>,
    /// No others follow.
    pub is_last: bool,
}

impl ImportRows {
    /// Finds out what a body is like that is there as a whole. Blocks.
    pub fn of_kept(
        body: Arc<KeptBody>,
        has_lines: bool,
        mapping: &Mapping,
        subject: &TableSubject,
    ) -> Result<ImportRows, TableError> {
        if has_lines {
            return Ok(ImportRows {
                rows: lines_of(&TextForm::plain(), body.open()?, Some(body)),
                found: None,
            });
        }
        let reopen = || body.open();
        check_unpacked(&reopen, DISK_BYTES_MAX)?;
        let text = TextForm::find(&reopen, mapping.encoding)?;
        if first_byte(text.lines(body.open()?))? == Some(b'{') {
            let found = Some(format!("{text}, JSON Lines"));
            return Ok(ImportRows { rows: lines_of(&text, body.open()?, Some(body)), found });
        }
        let table = Table::find(&reopen, text, mapping, subject)?;
        let bytes = body.open()?;
        Ok(ImportRows::of_table(table, bytes, Some(body)))
    }

    /// The rows of a table that is read as it comes: its mapping says how it is written.
    pub fn passing(
        begun: &Bytes,
        rest: PassingBytes,
        mapping: &Mapping,
        subject: &TableSubject,
    ) -> Result<ImportRows, TableError> {
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(begun.clone()))) };
        let text = TextForm::find(&reopen, mapping.encoding)?;
        let table = Table::find(&reopen, text, mapping, subject)?;
        Ok(ImportRows::of_table(table, Box::new(Cursor::new(begun.clone()).chain(rest)), None))
    }

    /// `body` is kept as long as its rows are read.
    fn of_table(mut table: Table, bytes: Box<dyn Read + Send>, body: Option<Arc<KeptBody>>) -> ImportRows {
        let header = table.write_by_position(usize::MAX);
        let header = header.map(|text| Ok(Ok(Line { index: 0, text: Ok(text.into()) })));
        let rows = table.rows(bytes).map(move |row| {
            let _kept = &body;
            Ok(match row? {
                Row::Ready(row) => Ok(Line { index: row.line - 1, text: Ok(row.json.into()) }),
                Row::Rejected(reject) => Err(reject),
            })
        });
        ImportRows { rows: Box::new(header.into_iter().chain(rows)), found: Some(table.to_string()) }
    }

    /// Only the rows whose first lines, counted from 1, are in this range.
    pub fn within(self, lines: Range<u64>) -> ImportRows {
        let is_within = move |row: &RowRead| match row {
            Ok(Ok(line)) => lines.contains(&(line.index + 1)),
            Ok(Err(reject)) => lines.contains(&reject.line),
            Err(_) => true,
        };
        ImportRows { rows: Box::new(self.rows.filter(is_within)), found: self.found }
    }

    /// How many rows there are, unreadable ones included. Blocks.
    pub fn count(mut self) -> io::Result<u64> {
        self.rows.try_fold(0, |count, row| row.map(|_| count + 1))
    }

    /// The next rows, and the others.
    pub async fn next_part(mut self) -> Result<(RowsPart, ImportRows), Problem> {
        let read = web::block(move || {
            let (mut part, mut length) = (RowsPart::default(), 0);
            while part.lines.len() + part.rejected.len() < PART_ROWS && length < PART_BYTES {
                match self.rows.next().transpose()? {
                    Some(Ok(line)) => {
                        length += line.text.as_ref().map_or(0, Bytes::len);
                        part.lines.push(line);
                    }
                    Some(Err(reject)) => part.rejected.push(reject),
                    None => {
                        part.is_last = true;
                        break;
                    }
                }
            }
            Ok::<_, io::Error>((part, self))
        });
        let read = read.await.map_err(|error| Problem::internal("internal", error.to_string()))?;
        read.map_err(unclear_table)
    }
}

/// Lines of JSON that were kept.
fn lines_of(
    text: &TextForm,
    bytes: Box<dyn Read + Send>,
    body: Option<Arc<KeptBody>>,
) -> Box<dyn Iterator<Item = RowRead> + Send> {
    let mut lines = text.lines(bytes);
    let lines = std::iter::from_fn(move || lines.next_line().transpose());
    Box::new(lines.filter(|line| !line.as_ref().is_ok_and(|line| line.is_blank())).map(move |line| {
        let _kept = &body;
        let line = line?;
        Ok(line
            .text()
            .map(|text| Line { index: line.number - 1, text: Ok(Bytes::copy_from_slice(text.as_bytes())) }))
    }))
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
