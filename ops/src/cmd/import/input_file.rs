//! The bytes of the file to import: read as often as needed, wherever they come from.

use super::workbook::{Sheet, read_sheets};
use crate::error::{Failure, file_failure};
use crate::output::bytes_bar;
use indicatif::ProgressBar;
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// How a workbook begins.
const ZIP: &[u8] = b"PK\x03\x04";
/// How a file of Parquet begins.
const PARQUET: &[u8] = b"PAR1";
/// Maximum leading whitespace when distinguishing NDJSON from a table.
const HEAD_BYTES_MAX: usize = 64 << 10;

/// A file that can be read again and again.
pub struct InputFile {
    /// The file itself, or a copy of what came by a pipe.
    place: Place,
    bytes: u64,
    /// The name of the sheet that it was made from.
    pub sheet: Option<String>,
    /// Where it differs from what a person sees in that sheet.
    pub notes: Vec<String>,
    /// Whether it was made from a workbook or from Parquet: it is then in UTF-8, with commas.
    pub is_converted: bool,
}

enum Place {
    Named(PathBuf),
    Copy(NamedTempFile),
}

/// What the operator named.
pub enum Input {
    /// A file.
    Kept(InputFile),
    /// The sheets of a workbook, of which one is to be imported.
    Sheets(Vec<InputFile>),
    /// Lines of JSON that come by a pipe, perhaps for hours: they can be read once.
    Stream(Box<dyn Read + Send>),
}

impl Input {
    /// Opens a file, or what comes by a pipe. Of a table that comes so a copy is made: all of it has to be seen before its first row.
    pub fn open(path: &Path, sheet: Option<&str>) -> Result<Input, Failure> {
        let failure = |error: io::Error| open_failure(path, &error);
        let mut file = File::open(path).map_err(failure)?;
        let about = file.metadata().map_err(failure)?;
        if about.is_dir() {
            return Err(Failure::Usage(format!("{}: is a folder; name a file", path.display())));
        }
        let mut head = Vec::new();
        if about.is_file() {
            file.take(ZIP.len() as u64).read_to_end(&mut head).map_err(failure)?;
            return Ok(match &*head {
                ZIP => Input::Sheets(sheets_of(path, sheet)?),
                PARQUET => Input::Kept(InputFile::converted(table_of_parquet(path)?)),
                _ => Input::Kept(InputFile::new(Place::Named(path.to_owned()), about.len())),
            });
        }
        while head.trim_ascii_start().is_empty() && head.len() < HEAD_BYTES_MAX {
            if file.by_ref().take(1).read_to_end(&mut head).map_err(failure)? == 0 {
                break;
            }
        }
        let is_json = head.trim_ascii_start().starts_with(b"{");
        let mut whole = Cursor::new(head).chain(file);
        if is_json {
            return Ok(Input::Stream(Box::new(whole)));
        }
        let mut copy = NamedTempFile::new().map_err(failure)?;
        let bytes = io::copy(&mut whole, &mut copy).map_err(failure)?;
        Ok(Input::Kept(InputFile::new(Place::Copy(copy), bytes)))
    }
}

impl InputFile {
    fn new(place: Place, bytes: u64) -> InputFile {
        InputFile { place, bytes, sheet: None, notes: Vec::new(), is_converted: false }
    }

    fn converted(table: NamedTempFile) -> InputFile {
        let bytes = table.as_file().metadata().map_or(0, |about| about.len());
        InputFile { is_converted: true, ..InputFile::new(Place::Copy(table), bytes) }
    }

    /// All of it, from the beginning.
    pub fn read(&self) -> io::Result<Box<dyn Read + Send>> {
        Ok(Box::new(self.open()?))
    }

    /// The same with a bar that moves as the file is read.
    pub fn read_with_bar(&self) -> io::Result<(Box<dyn Read + Send>, ProgressBar)> {
        let bar = bytes_bar(self.bytes, "import");
        Ok((Box::new(bar.wrap_read(self.open()?)), bar))
    }

    fn open(&self) -> io::Result<File> {
        match &self.place {
            Place::Named(path) => File::open(path),
            Place::Copy(copy) => copy.reopen(),
        }
    }
}

fn sheets_of(path: &Path, wanted: Option<&str>) -> Result<Vec<InputFile>, Failure> {
    let sheets =
        read_sheets(path, wanted).map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))?;
    let file =
        |Sheet { name, table, notes }| InputFile { sheet: Some(name), notes, ..InputFile::converted(table) };
    Ok(sheets.into_iter().map(file).collect())
}

#[cfg(feature = "parquet")]
fn table_of_parquet(path: &Path) -> Result<NamedTempFile, Failure> {
    let mut table = io::BufWriter::new(NamedTempFile::new().map_err(|error| open_failure(path, &error))?);
    super::parquet_table::write_parquet_table(path, &mut table)
        .map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))?;
    table.into_inner().map_err(|error| open_failure(path, error.error()))
}

#[cfg(not(feature = "parquet"))]
fn table_of_parquet(path: &Path) -> Result<NamedTempFile, Failure> {
    let what = "this rapport was built without Parquet: build it with `--features parquet`, or save the table as CSV";
    Err(Failure::Usage(format!("{}: {what}", path.display())))
}

/// Why a file that the operator named can't be opened.
pub fn open_failure(path: &Path, error: &io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::NotFound => Failure::Usage(format!("{}: no such file", path.display())),
        _ => file_failure("open", path, error),
    }
}
