//! Opens the input of an import, making it re-readable where necessary.

use super::opened_file::table_failure;
use super::workbook::{Sheet, read_sheets};
use crate::error::{Failure, file_failure};
use crate::output::bytes_bar;
use indicatif::ProgressBar;
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::{TableError, products};
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::NamedTempFile;

/// Identifies an .xlsx workbook.
const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
const PARQUET_MAGIC: &[u8] = b"PAR1";
/// Maximum leading whitespace when distinguishing NDJSON from a table.
const HEAD_BYTES_MAX: usize = 64 << 10;

/// A file that can be read more than once.
pub struct InputFile {
    /// The original file, or a temporary copy of piped or converted input.
    location: FileLocation,
    bytes: u64,
    /// The name of the source sheet, for a workbook.
    pub sheet: Option<String>,
    /// Warnings about differences from what a user sees in the sheet.
    pub warnings: Vec<String>,
    /// Whether the file was converted from a workbook or Parquet, and so is comma-separated UTF-8.
    pub is_converted: bool,
}

enum FileLocation {
    Original(PathBuf),
    Copy(NamedTempFile),
}

/// The input of an import.
pub enum Input {
    /// A re-readable file.
    File(InputFile),
    /// The sheets of a workbook, of which one is to be imported.
    Sheets(Vec<InputFile>),
    /// Piped NDJSON, which may run for hours and can be read only once.
    Stream(Box<dyn Read + Send>),
}

impl Input {
    /// Opens a file or a pipe. A piped table is copied to a temporary file, because format detection reads all of it first.
    pub fn open(path: &Path, mapping: &Mapping) -> Result<Input, Failure> {
        let failure = |error: io::Error| open_failure(path, &error);
        let mut file = File::open(path).map_err(failure)?;
        let metadata = file.metadata().map_err(failure)?;
        if metadata.is_dir() {
            return Err(Failure::Usage(format!("{}: is a folder; name a file", path.display())));
        }
        let mut head = Vec::new();
        if metadata.is_file() {
            file.take(ZIP_MAGIC.len() as u64).read_to_end(&mut head).map_err(failure)?;
            return Ok(match &*head {
                ZIP_MAGIC => Input::Sheets(convert_sheets(path, mapping.sheet.as_deref())?),
                PARQUET_MAGIC => Input::File(InputFile::from_converted(convert_parquet(path, mapping)?)),
                _ => Input::File(InputFile::new(FileLocation::Original(path.to_owned()), metadata.len())),
            });
        }
        while head.trim_ascii_start().is_empty() && head.len() < HEAD_BYTES_MAX {
            if file.by_ref().take(1).read_to_end(&mut head).map_err(failure)? == 0 {
                break;
            }
        }
        let is_json = head.trim_ascii_start().starts_with(b"{");
        let stream = Cursor::new(head).chain(file);
        if is_json {
            return Ok(Input::Stream(Box::new(stream)));
        }
        InputFile::copy_of(stream).map(Input::File).map_err(failure)
    }
}

/// Opens a file whose columns are still to be interpreted. Of a workbook's products it reads the largest sheet, and else the first.
pub fn open_export(path: &Path, mapping: &Mapping, schema: &TableSchema) -> Result<Export, Failure> {
    let file = match Input::open(path, mapping)? {
        Input::File(file) => Some(file),
        Input::Sheets(sheets) if schema.kind == RowKind::Products => {
            sheets.into_iter().max_by_key(|sheet| sheet.bytes)
        }
        Input::Sheets(sheets) => sheets.into_iter().next(),
        Input::Stream(stream) => {
            Some(InputFile::copy_of(stream).map_err(|error| open_failure(path, &error))?)
        }
    };
    let file = file.ok_or_else(|| Failure::Usage(format!("{}: it has no sheet", path.display())))?;
    file.into_export(mapping, schema).map_err(|error| table_failure(path, error))
}

impl InputFile {
    pub fn into_export(self, mapping: &Mapping, schema: &TableSchema) -> Result<Export, TableError> {
        let mut mapping = Mapping { sheet: self.sheet.clone(), ..mapping.clone() };
        if self.is_converted {
            (mapping.separator, mapping.encoding) = (Some(','), None);
        }

        let open = Arc::new(move || self.read());
        if schema.kind == RowKind::Products {
            products::open(open, &mapping)
        } else {
            Export::open(open, &mapping, schema)
        }
    }

    fn copy_of(mut stream: impl Read) -> io::Result<InputFile> {
        let mut copy = NamedTempFile::new()?;
        let bytes = io::copy(&mut stream, &mut copy)?;
        Ok(InputFile::new(FileLocation::Copy(copy), bytes))
    }

    fn new(location: FileLocation, bytes: u64) -> InputFile {
        InputFile { location, bytes, sheet: None, warnings: Vec::new(), is_converted: false }
    }

    fn from_converted(table: NamedTempFile) -> InputFile {
        let bytes = table.as_file().metadata().map_or(0, |metadata| metadata.len());
        InputFile { is_converted: true, ..InputFile::new(FileLocation::Copy(table), bytes) }
    }

    /// Opens a reader at the start of the file.
    pub fn read(&self) -> io::Result<Box<dyn Read + Send>> {
        Ok(Box::new(self.open()?))
    }

    /// Like [`Self::read`], with a progress bar.
    pub fn read_with_bar(&self) -> io::Result<(Box<dyn Read + Send>, ProgressBar)> {
        let bar = bytes_bar(self.bytes, "import");
        Ok((Box::new(bar.wrap_read(self.open()?)), bar))
    }

    fn open(&self) -> io::Result<File> {
        match &self.location {
            FileLocation::Original(path) => File::open(path),
            FileLocation::Copy(copy) => copy.reopen(),
        }
    }
}

fn convert_sheets(path: &Path, sheet_name: Option<&str>) -> Result<Vec<InputFile>, Failure> {
    let sheets = read_sheets(path, sheet_name)
        .map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))?;
    let file = |Sheet { name, table, warnings }| InputFile {
        sheet: Some(name),
        warnings,
        ..InputFile::from_converted(table)
    };
    Ok(sheets.into_iter().map(file).collect())
}

#[cfg(feature = "parquet")]
fn convert_parquet(path: &Path, mapping: &Mapping) -> Result<NamedTempFile, Failure> {
    let mut table = io::BufWriter::new(NamedTempFile::new().map_err(|error| open_failure(path, &error))?);
    super::parquet_table::write_parquet_table(path, mapping, &mut table)
        .map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))?;
    table.into_inner().map_err(|error| open_failure(path, error.error()))
}

#[cfg(not(feature = "parquet"))]
fn convert_parquet(path: &Path, _: &Mapping) -> Result<NamedTempFile, Failure> {
    let what = "this rapport was built without Parquet: build it with `--features parquet`, or save the table as CSV";
    Err(Failure::Usage(format!("{}: {what}", path.display())))
}

/// Converts an error from opening the input. A missing file is a usage error.
pub fn open_failure(path: &Path, error: &io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::NotFound => Failure::Usage(format!("{}: no such file", path.display())),
        _ => file_failure("open", path, error),
    }
}
