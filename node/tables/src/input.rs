//! Detects what a file's bytes are: delimited text, lines of JSON or a workbook. For their rows, see [`crate::row_file`].

use crate::TableError;
use crate::file_lines::FileLines;
use crate::mapping::Mapping;
use crate::table_layout::REJECT_COLUMNS;
use crate::text_format::{TextFormat, check_decompressed_size};
use crate::workbook::{self, UncalculatedCells, ZIP_MAGIC};
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The column in which a table of rejected rows holds lines of JSON.
pub const ROW_COLUMN: &str = "row";
/// What a file may unpack to on a node: about ten million customers with a few columns.
pub const NODE_BYTES_MAX: u64 = 1 << 30;

/// Opens a new reader at the start of a file on each call.
pub type Opener = Arc<dyn Fn() -> io::Result<Box<dyn Read + Send>> + Send + Sync>;

/// For a file in memory.
pub fn opener(bytes: impl AsRef<[u8]> + Clone + Send + Sync + 'static) -> Opener {
    Arc::new(move || Ok(Box::new(Cursor::new(bytes.clone()))))
}

/// For the first `length` bytes of an open file.
pub fn file_opener(file: File, length: u64) -> Opener {
    let file = Arc::new(file);
    Arc::new(move || Ok(Box::new(FileReader { file: Arc::clone(&file), offset: 0 }.take(length))))
}

/// What reading a file may use.
#[derive(Clone, Debug)]
pub struct Resources {
    /// How many threads parse a table.
    pub threads: usize,
    /// Where a workbook's sheets are unpacked, into files without a name.
    pub scratch_dir: PathBuf,
    /// What a file may unpack to. With a limit, a workbook also gets less memory.
    pub bytes_max: Option<u64>,
}

impl Resources {
    /// One thread of a node, which has other work.
    pub fn on_node(data_dir: &Path) -> Resources {
        Resources { threads: 1, scratch_dir: data_dir.to_owned(), bytes_max: Some(NODE_BYTES_MAX) }
    }
}

/// A file whose format is known.
#[derive(Clone)]
pub struct Input {
    pub format: FileFormat,
    /// One, or one for each sheet of a workbook.
    pub texts: Vec<Text>,
    pub(crate) threads: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileFormat {
    Delimited,
    /// Typed cells, such as a workbook's, that were written as comma-separated UTF-8.
    Converted,
    JsonLines,
    /// Lines of JSON in the last column of a table of rejected rows.
    RejectedLines,
}

/// The text of a file or a sheet.
#[derive(Clone)]
pub struct Text {
    pub open: Opener,
    pub format: TextFormat,
    /// The length of a converted table.
    pub size_bytes: Option<u64>,
    pub sheet: Option<String>,
    /// Differences from what a user sees in the workbook.
    pub warnings: Vec<String>,
    pub uncalculated: UncalculatedCells,
}

impl Input {
    /// Reads the whole file. Blocks.
    pub fn detect(open: Opener, mapping: &Mapping, resources: &Resources) -> Result<Input, TableError> {
        let threads = resources.threads;
        let mut head = Vec::new();
        open()?.take(ZIP_MAGIC.len() as u64).read_to_end(&mut head)?;
        if head == ZIP_MAGIC {
            let texts = workbook::read_sheets(open()?, mapping.sheet.as_deref(), resources)
                .map_err(|error| TableError::Format(error.to_string()))?;
            return Ok(Input { format: FileFormat::Converted, texts, threads });
        }

        if let Some(bytes_max) = resources.bytes_max {
            check_decompressed_size(&*open, bytes_max)?;
        }
        let text = Text { format: TextFormat::detect(&*open, mapping.encoding)?, ..Text::plain(open) };
        let first = text.first_line()?;
        let format = if first.starts_with('{') {
            FileFormat::JsonLines
        } else if first.split(',').eq(REJECT_COLUMNS.into_iter().chain([ROW_COLUMN])) {
            FileFormat::RejectedLines
        } else {
            FileFormat::Delimited
        };
        Ok(Input { format, texts: vec![text], threads })
    }

    /// A text whose format needs no detection.
    pub fn new(format: FileFormat, text: Text, threads: usize) -> Input {
        Input { format, texts: vec![text], threads }
    }

    pub fn is_json(&self) -> bool {
        matches!(self.format, FileFormat::JsonLines | FileFormat::RejectedLines)
    }

    /// The mapping with which the texts are read.
    pub(crate) fn adapt(&self, mapping: &Mapping) -> Mapping {
        match self.format {
            FileFormat::Converted => Mapping { separator: Some(','), encoding: None, ..mapping.clone() },
            _ => mapping.clone(),
        }
    }
}

impl FileFormat {
    /// The keys of a mapping that have no meaning for this format.
    pub fn ignored_keys(self, mapping: &Mapping, sheet: Option<&str>) -> Vec<&'static str> {
        let is_table = matches!(self, FileFormat::Delimited | FileFormat::Converted);
        let keys = [
            ("encoding", mapping.encoding.is_some() && self == FileFormat::Converted),
            ("separator", mapping.separator.is_some() && self != FileFormat::Delimited),
            ("header", mapping.header.is_some() && !is_table),
            ("names", !mapping.names.is_empty() && !is_table),
            ("sheet", mapping.sheet.is_some() && sheet.is_none()),
        ];
        keys.into_iter().filter_map(|(key, is_ignored)| is_ignored.then_some(key)).collect()
    }
}

impl Text {
    /// Uncompressed UTF-8.
    pub fn plain(open: Opener) -> Text {
        Text {
            open,
            format: TextFormat::plain(),
            size_bytes: None,
            sheet: None,
            warnings: Vec::new(),
            uncalculated: UncalculatedCells::default(),
        }
    }

    /// A table that was converted into a temporary file.
    pub fn from_converted(file: File) -> io::Result<Text> {
        let length = file.metadata()?.len();
        Ok(Text { size_bytes: Some(length), ..Text::plain(file_opener(file, length)) })
    }

    pub fn lines(&self) -> io::Result<FileLines> {
        Ok(self.format.lines((self.open)()?))
    }

    /// The first line that is not blank.
    pub fn first_line(&self) -> io::Result<String> {
        let mut lines = self.lines()?;
        while let Some(line) = lines.next_line()? {
            if !line.is_blank() {
                return Ok(String::from_utf8_lossy(&line.bytes).trim().to_owned());
            }
        }
        Ok(String::new())
    }

    /// The last line that is not blank, after its number.
    pub fn last_line(&self) -> io::Result<(u64, String)> {
        let mut lines = self.lines()?;
        let mut last = (0, Vec::new());
        while let Some(line) = lines.next_line()? {
            if !line.is_blank() {
                last = (line.number, line.bytes);
            }
        }
        Ok((last.0, String::from_utf8_lossy(&last.1).trim().to_owned()))
    }
}

/// Reads a file with a private offset, because handles share one.
struct FileReader {
    file: Arc<File>,
    offset: u64,
}

impl Read for FileReader {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(bytes, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}
