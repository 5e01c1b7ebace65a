//! Opens the input of an import: a file, a pipe or Parquet. [`node_tables::input`] detects the other formats.

use super::opened_file::table_failure;
use super::transfer::core_count;
use crate::error::{Failure, file_failure};
use clap::builder::{PathBufValueParser, TypedValueParser};
use node_tables::column_plan::TableSchema;
use node_tables::export::{Export, Role};
use node_tables::input::{FileFormat, Input, Opener, Resources, Text, file_opener};
use node_tables::mapping::Mapping;
use parking_lot::Mutex;
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::tempfile;

const PARQUET_MAGIC: &[u8] = b"PAR1";
/// Maximum leading whitespace when distinguishing NDJSON from a table.
const HEAD_BYTES_MAX: usize = 64 << 10;

/// What becomes of piped NDJSON, which may run for hours.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PipedLines {
    ReadOnce,
    Copy,
}

/// The path of an input, where `-` is standard input.
pub fn input_path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().map(|path| if path == Path::new("-") { "/dev/stdin".into() } else { path })
}

/// Opens a file or a pipe, and returns its length unless it can be read only once. A piped table is copied to a temporary file,
/// because format detection reads all of it first.
pub fn open_input(
    path: &Path,
    mapping: &Mapping,
    piped: PipedLines,
) -> Result<(Input, Option<u64>), Failure> {
    let failure = |error: io::Error| open_failure(path, &error);
    let mut file = File::open(path).map_err(failure)?;
    let metadata = file.metadata().map_err(failure)?;
    if metadata.is_dir() {
        return Err(Failure::Usage(format!("{}: is a folder; name a file", path.display())));
    }

    let mut head = Vec::new();
    let mut length = metadata.len();
    if metadata.is_file() {
        (&file).take(PARQUET_MAGIC.len() as u64).read_to_end(&mut head).map_err(failure)?;
        if head == PARQUET_MAGIC {
            let table = Text::from_converted(convert_parquet(path, mapping)?).map_err(failure)?;
            return Ok((Input::new(FileFormat::Converted, table, core_count()), Some(length)));
        }
    } else {
        while head.trim_ascii_start().is_empty() && head.len() < HEAD_BYTES_MAX {
            if (&file).take(1).read_to_end(&mut head).map_err(failure)? == 0 {
                break;
            }
        }
        let is_json = head.trim_ascii_start().starts_with(b"{") && !mapping.needs_transcoding();
        let mut stream = Cursor::new(head).chain(file);
        if is_json && piped == PipedLines::ReadOnce {
            return Ok((Input::new(FileFormat::JsonLines, Text::plain(open_once(stream)), 1), None));
        }
        file = tempfile().map_err(failure)?;
        length = io::copy(&mut stream, &mut file).map_err(failure)?;
    }

    let resources = Resources { threads: core_count(), scratch_dir: std::env::temp_dir(), bytes_max: None };
    let input = Input::detect(file_opener(file, length), mapping, &resources);
    Ok((input.map_err(|error| table_failure(path, error))?, Some(length)))
}

/// Opens a file whose columns are still to be interpreted.
pub fn open_export(path: &Path, mapping: &Mapping, role: Role) -> Result<Export, Failure> {
    let (input, _) = open_input(path, mapping, PipedLines::Copy)?;
    let export = Export::open_as(&input, mapping, &TableSchema::plain(role.kind()), Some(role));
    export.map_err(|error| table_failure(path, error))
}

fn open_once(stream: impl Read + Send + 'static) -> Opener {
    let stream = Mutex::new(Some(Box::new(stream) as Box<dyn Read + Send>));
    Arc::new(move || {
        stream.lock().take().ok_or_else(|| io::Error::other("input from a pipe can't be read twice"))
    })
}

#[cfg(feature = "parquet")]
fn convert_parquet(path: &Path, mapping: &Mapping) -> Result<File, Failure> {
    let mut table = io::BufWriter::new(tempfile().map_err(|error| open_failure(path, &error))?);
    super::parquet_table::write_parquet_table(path, mapping, &mut table)
        .map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))?;
    table.into_inner().map_err(|error| open_failure(path, error.error()))
}

#[cfg(not(feature = "parquet"))]
fn convert_parquet(path: &Path, _: &Mapping) -> Result<File, Failure> {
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
