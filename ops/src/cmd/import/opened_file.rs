//! An import file whose format has been detected.

use super::input_file::{Input, InputFile};
use super::json_row::{ReadLine, original_row};
use super::rejects::RejectsFormat;
use super::transfer::core_count;
use crate::error::{Failure, file_failure};
use crate::output::bytes_bar;
use indicatif::ProgressBar;
use node_tables::TableError;
use node_tables::column_plan::{ColumnPlan, TableSchema};
use node_tables::fields::RowKind;
use node_tables::file_lines::FileLines;
use node_tables::first_line::is_prose;
use node_tables::mapping::Mapping;
use node_tables::proposal::ProposedMapping;
use node_tables::row::{Reject, Row};
use node_tables::sample::sample;
use node_tables::table::Table;
use node_tables::table_layout::{REJECT_COLUMNS, TableLayout, TableRecord};
use node_tables::text_format::TextFormat;
use std::fmt;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The column of a rejects table that holds the original JSON lines.
pub const ROW_COLUMN: &str = "row";

/// A streaming iterator over a file's rows.
pub type Rows = Box<dyn Iterator<Item = io::Result<Row>> + Send>;

/// A file whose rows can be read.
pub struct OpenedFile {
    path: PathBuf,
    source: Source,
    contents: Contents,
    read_line: Arc<ReadLine>,
}

enum Source {
    File(InputFile),
    /// `None` once it was read.
    Stream(Option<Box<dyn Read + Send>>),
}

/// The detected format.
enum Contents {
    Table(Box<Table>),
    Lines(TextFormat),
    /// JSON lines in a table column, as in a rejects file.
    LinesInCells(TextFormat, TableLayout),
}

impl OpenedFile {
    /// Opens the file and detects the settings that `mapping` omits. `subject` is called only for a table; `read_line` parses NDJSON lines.
    pub fn open(
        path: &Path,
        mapping: &Mapping,
        subject: impl FnOnce() -> Result<TableSchema, Failure>,
        read_line: ReadLine,
    ) -> Result<OpenedFile, Failure> {
        let failure = |error: TableError| table_failure(path, error);
        let path = path.to_owned();
        let read_line = Arc::new(with_filter(read_line, mapping));
        let file = match Input::open(&path, mapping)? {
            Input::File(file) if !file.is_converted => file,
            Input::File(file) => {
                return OpenedFile::from_converted(path, vec![file], mapping, &subject()?, read_line);
            }
            Input::Sheets(sheets) => {
                return OpenedFile::from_converted(path, sheets, mapping, &subject()?, read_line);
            }
            Input::Stream(stream) => {
                let source = Source::Stream(Some(stream));
                let contents = Contents::Lines(TextFormat::plain());
                return Ok(OpenedFile { path, source, contents, read_line });
            }
        };
        let reopen = || file.read();
        let text = TextFormat::detect(&reopen, mapping.encoding).map_err(failure)?;
        let first = first_line(text.lines(reopen().map_err(|error| failure(error.into()))?));
        let first = first.map_err(|error| failure(error.into()))?;
        if first.starts_with('[') && has_json_extension(&path) {
            let message = "it is one JSON array; write one object per line, without commas between them";
            return Err(Failure::Usage(format!("{}: {message}", path.display())));
        }
        let contents = if first.starts_with('{') || has_json_extension(&path) {
            if mapping.columns.is_some() {
                let message = "--mapping names columns, and lines of JSON name their fields themselves";
                return Err(Failure::Usage(message.to_owned()));
            }
            Contents::Lines(text)
        } else if first.split(',').eq(REJECT_COLUMNS.into_iter().chain([ROW_COLUMN])) {
            let lines = text.lines(reopen().map_err(|error| failure(error.into()))?);
            let layout =
                TableLayout::detect(lines, Some(','), &|name| name == ROW_COLUMN).map_err(failure)?;
            Contents::LinesInCells(text, layout)
        } else {
            let schema = subject()?;
            match Table::detect_parallel(core_count(), &reopen, text, mapping, &schema) {
                Ok(table) => Contents::Table(Box::new(table)),
                Err(error) => return Err(failure(with_proposal(error, file, mapping, &schema))),
            }
        };
        Ok(OpenedFile { path, source: Source::File(file), contents, read_line })
    }

    /// Selects the one table that matches the subject, skipping sheets of remarks or lookup lists. Several matches are an error, so that no
    /// data is silently dropped.
    fn from_converted(
        path: PathBuf,
        files: Vec<InputFile>,
        mapping: &Mapping,
        subject: &TableSchema,
        read_line: Arc<ReadLine>,
    ) -> Result<OpenedFile, Failure> {
        let mapping = Mapping { separator: Some(','), ..mapping.clone() };
        let mut matching = Vec::new();
        let mut skipped = Vec::new();
        let has_several_sheets = files.len() > 1;
        for file in files {
            let table =
                Table::detect_parallel(core_count(), &|| file.read(), TextFormat::plain(), &mapping, subject);
            match (table, file.sheet.clone()) {
                (Ok(table), Some(sheet)) if has_several_sheets && has_only_remarks(&file, &table) => {
                    skipped.push(format!("sheet {sheet} is not read: it has remarks and no rows"));
                }
                (Ok(table), _) => matching.push((file, table)),
                (Err(error), Some(sheet)) if has_several_sheets => {
                    skipped.push(format!("sheet {sheet} is not read: {error}"));
                }
                (Err(error), _) => {
                    return Err(table_failure(&path, with_proposal(error, file, &mapping, subject)));
                }
            }
        }
        if matching.len() > 1 {
            let names: Vec<&str> = matching.iter().filter_map(|(file, _)| file.sheet.as_deref()).collect();
            let message =
                format!("several sheets match: {}; name one at a time with --sheet", names.join(", "));
            return Err(Failure::Usage(format!("{}: {message}", path.display())));
        }
        let Some((mut file, table)) = matching.pop() else {
            return Err(Failure::Usage(format!("{}: {}", path.display(), skipped.join("\n"))));
        };
        file.warnings.append(&mut skipped);
        Ok(OpenedFile {
            path,
            source: Source::File(file),
            contents: Contents::Table(Box::new(table)),
            read_line,
        })
    }

    /// Whether a table has times without an offset, and no zone for them.
    pub fn assumes_utc(&self) -> bool {
        matches!(&self.contents, Contents::Table(table) if table.assumes_utc)
    }

    /// Makes a table of tags yield its values by column position, and returns the line that has to precede them.
    pub fn write_by_position(&mut self) -> Option<String> {
        /// Half of a node's default `line_bytes_max`. Wider tables are sparse, and their rows name their tags.
        const HEADER_BYTES_MAX: usize = 128 << 10;
        let Contents::Table(table) = &mut self.contents else { return None };
        table.write_by_position(HEADER_BYTES_MAX)
    }

    /// Returns the rows from the start, and a progress bar that tracks them.
    pub fn rows(&mut self) -> Result<(Rows, ProgressBar), Failure> {
        let (bytes, bar) = match &mut self.source {
            Source::File(file) => {
                file.read_with_bar().map_err(|error| file_failure("read", &self.path, &error))?
            }
            Source::Stream(stream) => {
                let stream = stream
                    .take()
                    .ok_or_else(|| Failure::Failed("input from a pipe can't be read twice".to_owned()))?;
                (stream, bytes_bar(0, "import"))
            }
        };
        let read_line = Arc::clone(&self.read_line);
        let rows: Rows = match &self.contents {
            Contents::Table(table) => Box::new(table.rows(bytes)),
            Contents::Lines(text) => Box::new(json_rows(text.lines(bytes), read_line)),
            Contents::LinesInCells(text, layout) => {
                let mut records = layout.records(text.lines(bytes));
                let records = std::iter::from_fn(move || records.next_record().transpose());
                Box::new(records.map(move |record| {
                    Ok(match record? {
                        TableRecord::Cells { line, cells, .. } => read_line(line, cells.get(0)),
                        TableRecord::Unreadable(reject) => Row::Rejected(reject),
                    })
                }))
            }
        };
        let is_filtered = |row: &io::Result<Row>| matches!(row, Ok(Row::Rejected(reject)) if reject.code == Reject::FILTERED);
        Ok((Box::new(rows.filter(move |row| !is_filtered(row))), bar))
    }

    /// A random sample of the rows.
    pub fn sample_rows(&mut self, count: usize) -> Result<Vec<Row>, Failure> {
        let rows = if let (Source::File(file), Contents::Table(table)) = (&self.source, &self.contents) {
            file.read().and_then(|bytes| table.sample_rows(bytes, count))
        } else {
            let (rows, bar) = self.rows()?;
            let rows = sample(rows, count);
            bar.finish_and_clear();
            rows
        };
        rows.map_err(|error| file_failure("read", &self.path, &error))
    }

    /// `None` for JSON lines.
    pub fn table(&self) -> Option<&Table> {
        if let Contents::Table(table) = &self.contents { Some(&**table) } else { None }
    }

    /// The path given on the command line.
    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn is_rereadable(&self) -> bool {
        matches!(self.source, Source::File(_))
    }

    /// The format for this file's rejected rows.
    pub fn rejects_format(&self) -> RejectsFormat {
        match &self.contents {
            Contents::Table(table) => {
                let separator = table.layout.separator;
                let header = table.layout.header.clone();
                RejectsFormat::Table {
                    separator,
                    header,
                    columns: table.layout.columns.clone(),
                    needs_bom: table.is_transcoded(),
                }
            }
            Contents::Lines(_) | Contents::LinesInCells(..) => RejectsFormat::Lines,
        }
    }
}

/// `tags.csv: text in UTF-8, separated by commas`
impl fmt::Display for OpenedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.path.display())?;
        let file = if let Source::File(file) = &self.source { Some(file) } else { None };
        file.iter().flat_map(|file| &file.sheet).try_for_each(|sheet| write!(f, "the sheet {sheet}, "))?;
        match &self.contents {
            Contents::Table(table) => table.fmt(f)?,
            Contents::Lines(text) | Contents::LinesInCells(text, _) => write!(f, "{text}, lines of JSON")?,
        }
        file.iter().flat_map(|file| &file.warnings).try_for_each(|warning| write!(f, "\nwarning: {warning}"))
    }
}

/// Adds a complete mapping to an error about the columns, so that they need not be settled one by one.
fn with_proposal(error: TableError, file: InputFile, mapping: &Mapping, schema: &TableSchema) -> TableError {
    let is_list = matches!(schema.kind, RowKind::Codes | RowKind::Customers | RowKind::Addresses);
    match file.into_export(mapping, schema) {
        Ok(export) if !is_list && ColumnPlan::new(export.columns(), mapping, schema).is_err() => {
            let mut proposal = ProposedMapping::new(&export, schema);
            proposal.id = export.columns().iter().position(|name| mapping.is_id_column(name)).or(proposal.id);
            if schema.kind == RowKind::Consents && proposal.column_of("state").is_none() {
                proposal.settings.push(("constants", serde_json::json!({"state": "STATE"})));
                proposal.notes.push("write withdrawn for STATE if every row is an opt-out; else remove it, and map a column to state".to_owned());
            }
            TableError::Format(format!("{error}\nA mapping to start from, for --mapping:\n\n{proposal}"))
        }
        _ => error,
    }
}

/// Applies a mapping's `when` to lines of JSON.
fn with_filter(read_line: ReadLine, mapping: &Mapping) -> ReadLine {
    let Some(filter) = mapping.filter.clone() else { return read_line };
    Box::new(move |line, text| {
        Reject::from_json_filter(line, text.as_bytes(), &filter)
            .map_or_else(|| read_line(line, text), Row::Rejected)
    })
}

/// Detects a sheet of prose, which would otherwise pass as a one-column list.
fn has_only_remarks(file: &InputFile, table: &Table) -> bool {
    let is_remark =
        |row: io::Result<Row>| matches!(row, Ok(Row::Ready(row)) if is_prose(row.customer.as_str()));
    file.read().is_ok_and(|bytes| table.rows(bytes).all(is_remark))
}

/// One row for every line that is not blank.
fn json_rows(mut lines: FileLines, read_line: Arc<ReadLine>) -> impl Iterator<Item = io::Result<Row>> + Send {
    std::iter::from_fn(move || {
        loop {
            match lines.next_line() {
                Ok(Some(line)) if line.is_blank() => {}
                Ok(Some(line)) => {
                    return Some(Ok(match line.text() {
                        Ok(text) => read_line(line.number, &original_row(text)),
                        Err(reject) => Row::Rejected(reject),
                    }));
                }
                Ok(None) => return None,
                Err(error) => return Some(Err(error)),
            }
        }
    })
}

fn first_line(mut lines: FileLines) -> io::Result<String> {
    while let Some(line) = lines.next_line()? {
        if !line.is_blank() {
            return Ok(String::from_utf8_lossy(&line.bytes).trim().to_owned());
        }
    }
    Ok(String::new())
}

/// A file with such an extension is read as NDJSON even if its first line is malformed.
fn has_json_extension(path: &Path) -> bool {
    let name = path.to_string_lossy().to_ascii_lowercase();
    let name = name.strip_suffix(".gz").unwrap_or(&name);
    [".ndjson", ".jsonl", ".json"].iter().any(|extension| name.ends_with(extension))
}

/// Adds the file's name to a table error.
pub fn table_failure(path: &Path, error: TableError) -> Failure {
    match error {
        TableError::Io(error) => Failure::Failed(format!("can't read {}: {error}", path.display())),
        TableError::Format(message) => Failure::Usage(format!("{}: {message}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::import::json_row::read_event;

    #[test]
    fn every_line_that_is_not_blank_is_one_row() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("events.ndjson");
        let text =
            b"{\"subject\":\"a\"}\n\n  \nnonsense\n{\"subject\":\"\xc3\xbc\"}\n\xff\n{\"subject\":\"b\"}";
        std::fs::write(&path, text).expect("written");
        let subject = || unreachable!("only tables need a subject");
        let mut file =
            OpenedFile::open(&path, &Mapping::default(), subject, Box::new(read_event)).expect("opened");
        let (rows, _) = file.rows().expect("rows");
        let describe = |row: io::Result<Row>| match row.expect("read") {
            Row::Ready(row) => (row.line, row.customer.as_str().to_owned()),
            Row::Rejected(reject) => (reject.line, reject.code),
        };
        let expected = [(1, "a"), (4, "bad_json"), (5, "ü"), (6, "not_utf8"), (7, "b")];
        assert_eq!(
            rows.map(describe).collect::<Vec<_>>(),
            expected.map(|(line, text)| (line, text.to_owned()))
        );
    }
}
