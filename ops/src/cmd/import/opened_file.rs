//! An import file whose format has been detected.

use super::history::name_of;
use super::input_file::{PipedLines, open_input};
use super::rejects::RejectsFormat;
use crate::error::{Failure, file_failure};
use crate::output::bytes_bar;
use indicatif::ProgressBar;
use node_api::import_checks::ImportSample;
use node_ingest::imports::read::sample;
use node_tables::TableError;
use node_tables::column_plan::{ColumnPlan, TableSchema};
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::frame;
use node_tables::input::{FileFormat, Input};
use node_tables::mapping::Mapping;
use node_tables::proposal::ProposedMapping;
use node_tables::row::Row;
use node_tables::row_file::{Items, RowFile};
use node_tables::table::Table;
use playbook::sources::FolderSource;
use std::fmt;
use std::path::{Path, PathBuf};

/// A streaming iterator over a file's rows.
pub type Rows = Items<Row>;

/// A file whose rows can be read.
pub struct OpenedFile {
    path: PathBuf,
    file: RowFile,
    /// `None` for a pipe that can be read only once.
    size_bytes: Option<u64>,
}

impl OpenedFile {
    /// Opens the file and detects the settings that `mapping` omits.
    pub fn open(path: &Path, mapping: &Mapping, schema: TableSchema) -> Result<OpenedFile, Failure> {
        OpenedFile::open_declared(path, mapping, schema, &|schema| Ok(schema.clone()))
    }

    /// Like [`OpenedFile::open`]. `fetch` returns the playbook's fields and zone, and is called only if the file needs them.
    pub fn open_declared(
        path: &Path,
        mapping: &Mapping,
        mut schema: TableSchema,
        fetch: &dyn Fn(&TableSchema) -> Result<TableSchema, Failure>,
    ) -> Result<OpenedFile, Failure> {
        let failure = |error: TableError| table_failure(path, error);
        // Consents are judged and held as a whole.
        let piped = if schema.kind == RowKind::Consents { PipedLines::Copy } else { PipedLines::ReadOnce };
        let (mut input, size_bytes) = open_input(path, mapping, piped)?;
        if input.format == FileFormat::Delimited && has_json_extension(path) {
            if input.texts[0].first_line().is_ok_and(|line| line.starts_with('[')) {
                let message = "it is one JSON array; write one object per line, without commas between them";
                return Err(failure(TableError::Format(message.to_owned())));
            }
            input.format = FileFormat::JsonLines;
        }

        if !input.is_json() || mapping.reads_fields() {
            let declared = fetch(&schema)?;
            schema = TableSchema { defaults: schema.defaults, ..declared };
        }
        let file = RowFile::open(&input, mapping, &schema);
        let mut file = file.map_err(|error| failure(with_proposal(error, &input, mapping, &schema)))?;
        if schema.kind == RowKind::Purchases && size_bytes.is_some() {
            file.add_up_json_purchases().map_err(|error| failure(error.into()))?;
        }
        let size_bytes = file.text.size_bytes.or(size_bytes);
        Ok(OpenedFile { path: path.to_owned(), file, size_bytes })
    }

    /// Leaves out the leading lines and the trailer of a folder's file. Refuses a file that is cut off, as the node would.
    pub fn without_frame(mut self, source: &FolderSource) -> Result<OpenedFile, Failure> {
        match frame::remove(&mut self.file, source)
            .map_err(|error| table_failure(&self.path, error.into()))?
        {
            Some(truncation) => Err(table_failure(&self.path, TableError::Format(truncation))),
            None => Ok(self),
        }
    }

    /// Whether a table has times without an offset, and no zone for them.
    pub fn assumes_utc(&self) -> bool {
        self.table().is_some_and(|table| table.assumes_utc)
    }

    /// Makes a table of tags yield its values by column position, and returns the line that has to precede them.
    pub fn write_by_position(&mut self) -> Option<String> {
        /// Half of a node's default `line_bytes_max`. Wider tables are sparse, and their rows name their tags.
        const HEADER_BYTES_MAX: usize = 128 << 10;
        self.file.write_by_position(HEADER_BYTES_MAX)
    }

    /// See [`RowFile::drop_filter`].
    pub fn drop_filter(&mut self) -> bool {
        self.file.drop_filter()
    }

    /// Returns the rows from the start, and a progress bar that tracks them.
    pub fn rows(&mut self) -> Result<(Rows, ProgressBar), Failure> {
        let bytes = (self.file.text.open)().map_err(|error| file_failure("read", &self.path, &error))?;
        let bar = bytes_bar(self.size_bytes.unwrap_or(0), "import");
        Ok((self.file.rows(Box::new(bar.wrap_read(bytes))), bar))
    }

    /// The totals and the sample by which the node judges the file; `None` for a pipe that can be read only once.
    pub fn sample(&self, kind: RowKind, mapping: &Mapping) -> Result<Option<ImportSample>, Failure> {
        if !self.is_rereadable() {
            return Ok(None);
        }
        let taken = sample::of_file(&self.file, kind, mapping)
            .map_err(|error| file_failure("read", &self.path, &error))?;
        Ok(Some(ImportSample { name: name_of(&self.path), ..taken }))
    }

    /// Identifies the file by its bytes.
    pub fn content_hash(&self) -> Result<String, Failure> {
        let hash = (self.file.text.open)().and_then(|mut bytes| sample::hash_of(&mut bytes));
        hash.map_err(|error| file_failure("read", &self.path, &error))
    }

    /// `None` for JSON lines.
    pub fn table(&self) -> Option<&Table> {
        self.file.table()
    }

    /// The path given on the command line.
    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn is_rereadable(&self) -> bool {
        self.size_bytes.is_some()
    }

    /// The format for this file's rejected rows.
    pub fn rejects_format(&self) -> RejectsFormat {
        self.table().map_or(RejectsFormat::Lines, |table| RejectsFormat::Table {
            separator: table.layout.separator,
            header: table.layout.header.clone(),
            columns: table.layout.columns.clone(),
            needs_bom: table.is_transcoded(),
        })
    }
}

/// `tags.csv: text in UTF-8, separated by commas`
impl fmt::Display for OpenedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path.display(), self.file)
    }
}

/// Adds a complete mapping to an error about the columns, so that they need not be settled one by one.
fn with_proposal(error: TableError, input: &Input, mapping: &Mapping, schema: &TableSchema) -> TableError {
    if input.is_json() || matches!(schema.kind, RowKind::Codes | RowKind::Customers | RowKind::Addresses) {
        return error;
    }
    match Export::open(input, mapping, schema) {
        Ok(export) if ColumnPlan::new(export.columns(), mapping, schema).is_err() => {
            let mut proposal = ProposedMapping::new(&export, schema);
            proposal.id = export.columns().iter().position(|name| mapping.is_id_column(name)).or(proposal.id);
            // The import with this mapping reports what else is wrong.
            drop(proposal.settle_formats(&export, schema));
            if schema.kind == RowKind::Consents && proposal.column_of("state").is_none() {
                proposal.settings.push(("constants", serde_json::json!({"state": "STATE"})));
                proposal.notes.push("write withdrawn for STATE if every row is an opt-out; else remove it, and map a column to state".to_owned());
            }
            TableError::Format(format!("{error}\nA mapping to start from, for --mapping:\n\n{proposal}"))
        }
        _ => error,
    }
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

    #[test]
    fn every_line_that_is_not_blank_is_one_row() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("events.ndjson");
        let text =
            b"{\"subject\":\"a\"}\n\n  \nnonsense\n{\"subject\":\"\xc3\xbc\"}\n\xff\n{\"subject\":\"b\"}";
        std::fs::write(&path, text).expect("written");
        let fetch = |_: &TableSchema| unreachable!("only tables need the playbook");
        let mut file = OpenedFile::open_declared(
            &path,
            &Mapping::default(),
            TableSchema::plain(RowKind::Events),
            &fetch,
        )
        .expect("opened");
        let (rows, _) = file.rows().expect("rows");
        let describe = |row: std::io::Result<Row>| match row.expect("read") {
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
