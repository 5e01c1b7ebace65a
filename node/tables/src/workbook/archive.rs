//! Checks the unpacked size of a workbook's parts before they are parsed, to guard against zip bombs.
//!
//! The sizes that the archive declares are not trusted.

use super::WorkbookError;
use crate::input::Resources;
use calamine::XlsxError;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use zip::ZipArchive;

/// The total of all parts: enough for a million rows of about twenty columns.
const UNPACKED_BYTES_MAX: u64 = 1 << 30;
/// The shared strings, which the parser keeps in memory.
const SHARED_STRINGS_BYTES_MAX: u64 = 256 << 20;
/// Each other part that the parser keeps in memory: styles, themes, the list of sheets.
const INDEX_BYTES_MAX: u64 = 32 << 20;
/// One cell or shared string with its markup. Excel allows 32,767 characters.
const CELL_BYTES_MAX: u64 = 1 << 20;
/// Shared strings and merged ranges, which take memory however short they are.
const ENTRIES_MAX: u64 = 4_000_000;
/// A cell format takes the memory of this many entries.
const ENTRIES_PER_FORMAT: u64 = 4;
/// A number format or a font's name, which each cell format may copy. Excel allows 255 characters.
const FORMAT_BYTES_MAX: u64 = 1 << 10;
/// On a node, a workbook gets one part in so many of each limit on memory.
const NODE_DIVISOR: u64 = 8;

/// What the parser does not report.
#[derive(Default)]
pub struct Inspection {
    /// About content other than visible cells.
    pub warnings: BTreeSet<&'static str>,
    /// Whether its writer has left the formulas to the program that opens it.
    pub awaits_calculation: bool,
}

/// Rejects a workbook that exceeds a limit.
pub fn inspect(file: &File, resources: &Resources) -> Result<Inspection, WorkbookError> {
    let mut archive = ZipArchive::new(BufReader::new(file)).map_err(XlsxError::Zip)?;
    let divisor = if resources.bytes_max.is_some() { NODE_DIVISOR } else { 1 };
    let mut inspection = Inspection::default();
    let mut remaining_bytes = UNPACKED_BYTES_MAX;
    for number in 0..archive.len() {
        let part = archive.by_index(number).map_err(XlsxError::Zip)?;
        let name = String::from_utf8_lossy(part.name_raw()).to_ascii_lowercase();
        if name.contains("comments") || name.contains("drawings/") {
            inspection.warnings.insert("the workbook's comments, text boxes and pictures are not read");
        }
        let is_index =
            ["styles.xml", "workbook.xml", ".rels", "theme"].iter().any(|pattern| name.contains(pattern));
        // The cells of a sheet with another extension are not inspected.
        let limit = if name.ends_with("sharedstrings.xml") || !is_index && !name.ends_with(".xml") {
            SHARED_STRINGS_BYTES_MAX / divisor
        } else if is_index {
            INDEX_BYTES_MAX / divisor
        } else {
            UNPACKED_BYTES_MAX
        };
        let allowed = limit.min(remaining_bytes);
        let mut bytes = BufReader::new(part.take(allowed + 1));
        if name.ends_with(".xml") {
            inspect_markup(&mut bytes, ENTRIES_MAX / divisor, &mut inspection)?;
        }
        io::copy(&mut bytes, &mut io::sink())?;
        if bytes.get_ref().limit() == 0 {
            let (subject, limit) = if allowed < limit { ("it", UNPACKED_BYTES_MAX) } else { (&*name, limit) };
            return Err(WorkbookError::TooLarge(format!(
                "{subject} unpacks to more than {} MiB",
                limit >> 20
            )));
        }
        remaining_bytes -= allowed + 1 - bytes.get_ref().limit();
    }
    Ok(inspection)
}

/// Reads XML tag by tag, each with the text that follows it.
fn inspect_markup(
    xml: &mut dyn BufRead,
    entries_max: u64,
    inspection: &mut Inspection,
) -> Result<(), WorkbookError> {
    let mut tag = Vec::new();
    let mut entries = 0;
    // The size of the current cell so far; `None` outside cells.
    let mut cell_bytes: Option<u64> = None;
    loop {
        tag.clear();
        let length = xml.take(CELL_BYTES_MAX + 1).read_until(b'<', &mut tag)? as u64;
        if length == 0 {
            return Ok(());
        }
        cell_bytes = cell_bytes.map(|bytes| bytes + length);
        if cell_bytes.unwrap_or(length) > CELL_BYTES_MAX {
            return Err(WorkbookError::TooLarge(format!(
                "a cell holds more than {} MiB",
                CELL_BYTES_MAX >> 20
            )));
        }
        let name = tag.strip_prefix(b"/").unwrap_or(&tag).split(|byte| b" \t\r\n/>".contains(byte)).next();
        let name = name.and_then(|name| name.rsplit(|byte| *byte == b':').next()).unwrap_or_default();
        let opens = !tag.starts_with(b"/");
        let has = |text: &[u8]| tag.windows(text.len()).any(|window| window == text);
        match name {
            b"c" | b"si" => cell_bytes = (opens && !has(b"/>")).then_some(length),
            b"numFmt" | b"name" if length > FORMAT_BYTES_MAX => {
                return Err(WorkbookError::TooLarge(format!(
                    "a cell format has more than {FORMAT_BYTES_MAX} bytes"
                )));
            }
            b"xf" | b"font" | b"fill" | b"border" if opens => entries += ENTRIES_PER_FORMAT,
            b"row" | b"col" if has(b"hidden=\"1\"") || has(b"hidden=\"true\"") => {
                inspection.warnings.insert(
                    "the workbook has hidden or filtered rows or columns; they are read like the others",
                );
            }
            b"calcPr" if has(b"fullCalcOnLoad=\"1\"") || has(b"fullCalcOnLoad=\"true\"") => {
                inspection.awaits_calculation = true;
            }
            _ => {}
        }
        entries += u64::from(opens && matches!(name, b"si" | b"mergeCell"));
        if entries > entries_max {
            return Err(WorkbookError::TooLarge(format!(
                "it has more than {entries_max} different texts, formats or merged ranges"
            )));
        }
    }
}
