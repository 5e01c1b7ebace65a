//! The visible sheets of a workbook (.xlsx) as tables.
//!
//! Cells are written as a person sees them, in a spelling that leaves one reading. Where the table differs from what is on the screen, a
//! note says so.

mod archive;
mod cell_text;

#[cfg(feature = "parquet")]
pub use cell_text::{number_text, plain_decimal};

use calamine::{DataRef, Dimensions, Reader, SheetType, SheetVisible, Xlsx, XlsxError, open_workbook};
use node_tables::cells::quoted;
use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Write};
use std::path::Path;
use tempfile::NamedTempFile;

/// The size of a sheet in Excel.
const ROWS_MAX: u32 = 1 << 20;
const COLUMNS_MAX: u32 = 1 << 14;
/// Cells in the rectangle around a sheet's values. Each takes room in the table, even if it is empty.
const CELLS_MAX: u64 = 100_000_000;
/// The tables of all sheets together. One shared text can fill any number of cells.
const TABLE_BYTES_MAX: usize = 1 << 30;
/// Visible sheets that are read when none is named.
const SHEETS_MAX: usize = 256;

type Workbook = Xlsx<BufReader<File>>;

/// Why a workbook is not read.
#[derive(Debug, thiserror::Error)]
pub enum WorkbookError {
    /// It is none, or damaged.
    #[error("it is not a readable workbook ({0}); save the table as CSV")]
    Unreadable(#[from] XlsxError),
    /// It exceeds a limit.
    #[error("{0}; save the table as CSV")]
    TooLarge(String),
    /// The operator has to change it, or name a sheet.
    #[error("{0}")]
    Unclear(String),
    /// It is damaged, or there is no room for the table.
    #[error("can't unpack it: {0}")]
    Io(#[from] io::Error),
}

/// A sheet that has values.
pub struct Sheet {
    /// Its name.
    pub name: String,
    /// Its cells, separated by commas, each row in the line of its number.
    pub table: NamedTempFile,
    /// Where the table differs from what a person sees.
    pub notes: Vec<String>,
}

/// The sheet that is `wanted`, or else all visible ones that have values: at least one.
pub fn read_sheets(path: &Path, wanted: Option<&str>) -> Result<Vec<Sheet>, WorkbookError> {
    let common_notes = archive::inspect(path)?;
    let mut workbook: Workbook = open_workbook(path)?;
    let all = workbook.sheets_metadata().iter().filter(|sheet| sheet.typ == SheetType::WorkSheet);
    let (chosen, others): (Vec<_>, Vec<_>) = all.cloned().partition(|sheet| match wanted {
        Some(name) => sheet.name.trim().to_lowercase() == name.trim().to_lowercase(),
        None => sheet.visible == SheetVisible::Visible,
    });
    if chosen.len() > SHEETS_MAX {
        return Err(WorkbookError::Unclear(format!(
            "it has more than {SHEETS_MAX} sheets; name one with --sheet"
        )));
    }
    let others = others.iter().map(|sheet| &*sheet.name).collect::<Vec<_>>().join(", ");
    let (mut sheets, mut room) = (Vec::new(), TABLE_BYTES_MAX);
    for sheet in chosen {
        sheets.extend(read_sheet(&mut workbook, sheet.name, &mut room)?);
    }
    for sheet in &mut sheets {
        sheet.notes.extend(common_notes.iter().map(|note| (*note).to_owned()));
        if wanted.is_none() && !others.is_empty() {
            sheet.notes.push(format!("hidden sheets are not read: {others}"));
        }
    }
    if !sheets.is_empty() {
        return Ok(sheets);
    }
    Err(WorkbookError::Unclear(match wanted {
        Some(name) => format!("it has no sheet {name} with values; its other sheets are: {others}"),
        None if others.is_empty() => "it has no sheet with values".to_owned(),
        None => format!("no visible sheet has values; name a hidden one with --sheet: {others}"),
    }))
}

fn read_sheet(
    workbook: &mut Workbook,
    name: String,
    room: &mut usize,
) -> Result<Option<Sheet>, WorkbookError> {
    let mut notes = Notes::default();
    let Some(used) = survey(workbook, &name, &mut notes)? else { return Ok(None) };
    let merges = workbook.merge_cells_by_sheet_name(&name)?;
    let merges: HashMap<(u32, u32), (u32, u32)> =
        merges.iter().map(|range| (range.start, range.end)).collect();
    let mut table = TableWriter {
        out: BufWriter::new(NamedTempFile::new()?),
        room,
        row: 0,
        cells: BTreeMap::new(),
        widest: 0,
    };
    let mut cells = workbook.worksheet_cells_reader(&name)?;
    while let Some((cell, style)) = cells.next_cell_with_style_id()? {
        let (at, style) = (cell.get_position(), cells.styles().get(style));
        let format = style.and_then(|style| style.number_format.as_ref()).map_or("", |it| &*it.format_code);
        let (text, difference) = cell_text::of(cell.get_value(), format);
        if let Some(difference) = difference {
            notes.add(difference, at);
        }
        if text.is_empty() {
            continue;
        }
        if style.and_then(|style| style.font.as_ref()).is_some_and(|font| font.strikethrough) {
            notes.add("struck-through values are read like others", at);
        }
        let end = merges.get(&at).copied().unwrap_or(at);
        if end != at {
            notes.add("a merged cell counts in each of its rows, and in its first column only", at);
        }
        if at.0 < table.row {
            return Err(WorkbookError::Unclear(format!(
                "sheet {name}: its rows are out of order; open it and save it again"
            )));
        }
        table.advance_to(at.0)?;
        table.put(at.1 - used.start.1, &text, end.0)?;
    }
    table.advance_to(used.end.0 + 1)?;
    let table = table.out.into_inner().map_err(io::IntoInnerError::into_error)?;
    Ok(Some(Sheet { name, table, notes: notes.into_lines() }))
}

/// The rectangle around a sheet's values; `None` if it has none. Notes formulas whose results the file lacks.
fn survey(
    workbook: &mut Workbook,
    name: &str,
    notes: &mut Notes,
) -> Result<Option<Dimensions>, WorkbookError> {
    let (mut cells, mut used) = (workbook.worksheet_cells_reader(name)?, None::<Dimensions>);
    while let Some(cell) = cells.next_cell_with_formula_metadata()? {
        let (row, column) = cell.pos;
        if cell.value == DataRef::Empty {
            if cell.formula.is_some() {
                notes.add(
                    "formulas without a stored result are read as empty; open the workbook and save it again",
                    cell.pos,
                );
            }
            continue;
        }
        let Dimensions { start, end } = used.get_or_insert(Dimensions { start: cell.pos, end: cell.pos });
        (start.1, *end) = (start.1.min(column), (end.0.max(row), end.1.max(column)));
        if row >= ROWS_MAX || column >= COLUMNS_MAX || u64::from(end.0 + 1) * u64::from(end.1 + 1) > CELLS_MAX
        {
            let at = cell_name(cell.pos);
            return Err(WorkbookError::TooLarge(format!(
                "sheet {name}: with cell {at} it exceeds {ROWS_MAX} rows, {COLUMNS_MAX} columns or {CELLS_MAX} cells"
            )));
        }
    }
    Ok(used)
}

/// Writes cells row by row.
struct TableWriter<'a> {
    out: BufWriter<NamedTempFile>,
    /// Bytes that may still be written.
    room: &'a mut usize,
    row: u32,
    /// The row's cells by column, each with the last row that it covers.
    cells: BTreeMap<u32, (String, u32)>,
    widest: u32,
}

impl TableWriter<'_> {
    fn put(&mut self, column: u32, text: &str, last_row: u32) -> Result<(), WorkbookError> {
        self.reserve_bytes(text.len())?;
        self.cells.insert(column, (quoted(text, ','), last_row));
        self.widest = self.widest.max(column + 1);
        Ok(())
    }

    /// Ends the rows before this one. Each has as many cells as the widest so far, or none.
    fn advance_to(&mut self, row: u32) -> Result<(), WorkbookError> {
        while self.row < row {
            for column in 0..if self.cells.is_empty() { 0 } else { self.widest } {
                self.out.write_all(if column > 0 { b"," } else { b"" })?;
                self.out.write_all(self.cells.get(&column).map_or(b"", |(text, _)| text.as_bytes()))?;
            }
            self.out.write_all(b"\n")?;
            self.row += 1;
            self.cells.retain(|_, (_, last_row)| *last_row >= self.row);
            self.reserve_bytes(
                self.widest as usize + self.cells.values().map(|(text, _)| text.len()).sum::<usize>(),
            )?;
        }
        Ok(())
    }

    fn reserve_bytes(&mut self, bytes: usize) -> Result<(), WorkbookError> {
        let too_large =
            || WorkbookError::TooLarge(format!("its cells hold more than {} MiB", TABLE_BYTES_MAX >> 20));
        *self.room = self.room.checked_sub(bytes).ok_or_else(too_large)?;
        Ok(())
    }
}

/// Differences between the screen and the table, each with its first cell and the number of cells.
#[derive(Default)]
struct Notes(BTreeMap<&'static str, ((u32, u32), u64)>);

impl Notes {
    fn add(&mut self, note: &'static str, at: (u32, u32)) {
        self.0.entry(note).or_insert((at, 0)).1 += 1;
    }

    fn into_lines(self) -> Vec<String> {
        let line = |(note, (first, count))| match count {
            1_u64 => format!("cell {}: {note}", cell_name(first)),
            _ => format!("cell {} and {} more: {note}", cell_name(first), count - 1),
        };
        self.0.into_iter().map(line).collect()
    }
}

/// `B7`
fn cell_name((row, column): (u32, u32)) -> String {
    let columns = std::iter::successors(Some(column), |column| (column / 26).checked_sub(1));
    let letters: Vec<char> = columns.map(|column| char::from(b'A' + (column % 26) as u8)).collect();
    format!("{}{}", letters.iter().rev().collect::<String>(), u64::from(row) + 1)
}
