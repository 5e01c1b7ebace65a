//! The visible sheets of a workbook (.xlsx) as tables.
//!
//! Cells are written as a user sees them, in a form that parses unambiguously. Any difference from the displayed value produces a warning.

mod archive;
mod cell_text;
mod formulas;

pub use cell_text::{number_text, plain_decimal};
pub use formulas::UncalculatedCells;

use crate::cells::quoted;
use crate::input::{Resources, Text};
use archive::Inspection;
use calamine::{DataRef, Dimensions, Reader, SheetType, SheetVisible, Xlsx, XlsxError};
use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};
use tempfile::tempfile_in;

pub const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
/// The size of a sheet in Excel.
const ROWS_MAX: u32 = 1 << 20;
const COLUMNS_MAX: u32 = 1 << 14;
/// Maximum cells in the bounding box of a sheet's values. Even empty cells take space in the CSV.
const CELLS_MAX: u64 = 100_000_000;
/// Maximum CSV size of all sheets together. One shared string can fill any number of cells.
const TABLE_BYTES_MAX: u64 = 1 << 30;
/// A row is kept in memory. An import rejects far shorter ones.
const ROW_BYTES_MAX: usize = 16 << 20;
/// Maximum visible sheets to read without `--sheet`.
const SHEETS_MAX: usize = 256;

type Workbook = Xlsx<BufReader<File>>;

/// An error while converting a workbook.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WorkbookError {
    /// The file is not a workbook, or is corrupt.
    #[error("it is not a readable workbook ({0}); save the table as CSV")]
    Unreadable(#[from] XlsxError),
    /// The workbook exceeds a size limit.
    #[error("{0}; save the table as CSV")]
    TooLarge(String),
    /// The user has to fix the workbook or select a sheet.
    #[error("{0}")]
    Unusable(String),
    /// The archive is corrupt, or the CSV could not be written.
    #[error("can't unpack it: {0}")]
    Io(#[from] io::Error),
}

/// Converts the `wanted` sheet, or else all visible sheets that have values. Fails if there is none. Line numbers match a sheet's rows.
pub(crate) fn read_sheets(
    mut bytes: impl Read,
    wanted: Option<&str>,
    resources: &Resources,
) -> Result<Vec<Text>, WorkbookError> {
    // An archive is read from its end.
    let mut file = tempfile_in(&resources.scratch_dir)?;
    io::copy(&mut bytes, &mut file)?;
    let inspection = archive::inspect(&file, resources)?;
    file.rewind()?;

    let mut workbook = Workbook::new(BufReader::new(file))?;
    let worksheets = workbook.sheets_metadata().iter().filter(|sheet| sheet.typ == SheetType::WorkSheet);
    let (chosen, others): (Vec<_>, Vec<_>) = worksheets.cloned().partition(|sheet| match wanted {
        Some(name) => sheet.name.trim().to_lowercase() == name.trim().to_lowercase(),
        None => sheet.visible == SheetVisible::Visible,
    });
    if chosen.len() > SHEETS_MAX {
        return Err(WorkbookError::Unusable(format!(
            "it has more than {SHEETS_MAX} sheets; name one with --sheet, or `sheet` in the mapping"
        )));
    }
    let others = others.iter().map(|sheet| &*sheet.name).collect::<Vec<_>>().join(", ");
    let mut sheets = Vec::new();
    let bytes_max = resources.bytes_max.unwrap_or(TABLE_BYTES_MAX);
    let mut budget = Budget { bytes_max, used_bytes: 0 };
    for sheet in chosen {
        sheets.extend(read_sheet(&mut workbook, sheet.name, &inspection, resources, &mut budget)?);
    }
    for sheet in &mut sheets {
        sheet.warnings.extend(inspection.warnings.iter().map(|warning| (*warning).to_owned()));
        if wanted.is_none() && !others.is_empty() {
            sheet.warnings.push(format!("hidden sheets are not read: {others}"));
        }
    }
    if !sheets.is_empty() {
        return Ok(sheets);
    }
    Err(WorkbookError::Unusable(match wanted {
        Some(name) => format!("it has no sheet {name} with values; its other sheets are: {others}"),
        None if others.is_empty() => "it has no sheet with values".to_owned(),
        None => format!("no visible sheet has values; name a hidden one with --sheet: {others}"),
    }))
}

fn read_sheet(
    workbook: &mut Workbook,
    name: String,
    inspection: &Inspection,
    resources: &Resources,
    budget: &mut Budget,
) -> Result<Option<Text>, WorkbookError> {
    let mut warnings = CellWarnings::default();
    let mut uncalculated = UncalculatedCells::default();
    let Some(bounds) = find_bounds(workbook, &name, inspection, &mut uncalculated)? else { return Ok(None) };
    uncalculated.first_column = bounds.start.1;
    let merges = workbook.merge_cells_by_sheet_name(&name)?;
    let merges: HashMap<(u32, u32), (u32, u32)> =
        merges.iter().map(|range| (range.start, range.end)).collect();
    let mut table = TableWriter {
        out: BufWriter::new(tempfile_in(&resources.scratch_dir)?),
        budget,
        row_bytes: 0,
        row: 0,
        cells: BTreeMap::new(),
        column_count: 0,
    };
    let mut cells = workbook.worksheet_cells_reader(&name)?;
    while let Some((cell, style)) = cells.next_cell_with_style_id()? {
        let position = cell.get_position();
        let style = cells.styles().get(style);
        let format = style
            .and_then(|style| style.number_format.as_ref())
            .map_or("", |number_format| &*number_format.format_code);
        let (text, difference) = cell_text::format_cell(cell.get_value(), format);
        if let Some(difference) = difference {
            warnings.add(difference, position);
        }
        if text.is_empty() {
            continue;
        }
        if style.and_then(|style| style.font.as_ref()).is_some_and(|font| font.strikethrough) {
            warnings.add("struck-through values are read like others", position);
        }
        let end = merges.get(&position).copied().unwrap_or(position);
        if end != position {
            warnings.add("a merged cell counts in each of its rows, and in its first column only", position);
        }
        if position.0 < table.row {
            return Err(WorkbookError::Unusable(format!(
                "sheet {name}: its rows are out of order; open it and save it again"
            )));
        }
        table.advance_to(position.0)?;
        table.put(position.1 - bounds.start.1, &text, end.0)?;
    }
    table.advance_to(bounds.end.0 + 1)?;
    let table = table.out.into_inner().map_err(io::IntoInnerError::into_error)?;
    Ok(Some(Text {
        sheet: Some(name),
        warnings: warnings.into_lines(),
        uncalculated,
        ..Text::from_converted(table)?
    }))
}

/// Returns the bounding box of a sheet's values, or `None` if it has none. Also finds the formulas without a result.
fn find_bounds(
    workbook: &mut Workbook,
    name: &str,
    inspection: &Inspection,
    uncalculated: &mut UncalculatedCells,
) -> Result<Option<Dimensions>, WorkbookError> {
    let mut cells = workbook.worksheet_cells_reader(name)?;
    let mut bounds = None::<Dimensions>;
    while let Some(cell) = cells.next_cell_with_formula_metadata()? {
        let (row, column) = cell.pos;
        if cell.formula.is_some() && column < COLUMNS_MAX {
            uncalculated.observe(cell.pos, &cell.value, inspection.awaits_calculation);
        }
        if cell.value == DataRef::Empty {
            continue;
        }
        let Dimensions { start, end } = bounds.get_or_insert(Dimensions { start: cell.pos, end: cell.pos });
        (start.1, *end) = (start.1.min(column), (end.0.max(row), end.1.max(column)));
        if row >= ROWS_MAX || column >= COLUMNS_MAX || u64::from(end.0 + 1) * u64::from(end.1 + 1) > CELLS_MAX
        {
            let position = cell_name(cell.pos);
            return Err(WorkbookError::TooLarge(format!(
                "sheet {name}: with cell {position} it exceeds {ROWS_MAX} rows, {COLUMNS_MAX} columns or {CELLS_MAX} cells"
            )));
        }
    }
    Ok(bounds)
}

/// The size of all sheets as CSV.
struct Budget {
    bytes_max: u64,
    used_bytes: u64,
}

impl Budget {
    fn reserve(&mut self, bytes: usize) -> Result<(), WorkbookError> {
        self.used_bytes += bytes as u64;
        if self.used_bytes > self.bytes_max {
            return Err(WorkbookError::TooLarge(format!(
                "its cells hold more than {} MiB",
                self.bytes_max >> 20
            )));
        }
        Ok(())
    }
}

/// Writes cells row by row.
struct TableWriter<'a> {
    out: BufWriter<File>,
    budget: &'a mut Budget,
    row_bytes: usize,
    row: u32,
    /// The row's cells by column, each with the last row that it covers.
    cells: BTreeMap<u32, (String, u32)>,
    column_count: u32,
}

impl TableWriter<'_> {
    fn put(&mut self, column: u32, text: &str, last_row: u32) -> Result<(), WorkbookError> {
        self.budget.reserve(text.len())?;
        self.row_bytes += text.len();
        if self.row_bytes > ROW_BYTES_MAX {
            return Err(WorkbookError::TooLarge(format!(
                "row {} holds more than {} MiB",
                self.row + 1,
                ROW_BYTES_MAX >> 20
            )));
        }

        self.cells.insert(column, (quoted(text, ','), last_row));
        self.column_count = self.column_count.max(column + 1);
        Ok(())
    }

    /// Writes out all rows before `row`. Non-empty rows are padded to the widest so far.
    fn advance_to(&mut self, row: u32) -> Result<(), WorkbookError> {
        while self.row < row {
            for column in 0..if self.cells.is_empty() { 0 } else { self.column_count } {
                self.out.write_all(if column > 0 { b"," } else { b"" })?;
                self.out.write_all(self.cells.get(&column).map_or(b"", |(text, _)| text.as_bytes()))?;
            }
            self.out.write_all(b"\n")?;
            self.row += 1;
            self.cells.retain(|_, (_, last_row)| *last_row >= self.row);
            self.row_bytes = self.cells.values().map(|(text, _)| text.len()).sum();
            self.budget.reserve(self.column_count as usize + self.row_bytes)?;
        }
        Ok(())
    }
}

/// Differences between the screen and the table, each with its first cell and the number of cells.
#[derive(Default)]
struct CellWarnings(BTreeMap<&'static str, ((u32, u32), u64)>);

impl CellWarnings {
    fn add(&mut self, warning: &'static str, position: (u32, u32)) {
        self.0.entry(warning).or_insert((position, 0)).1 += 1;
    }

    fn into_lines(self) -> Vec<String> {
        let line = |(warning, (first, count))| match count {
            1_u64 => format!("cell {}: {warning}", cell_name(first)),
            _ => format!("cell {} and {} more: {warning}", cell_name(first), count - 1),
        };
        self.0.into_iter().map(line).collect()
    }
}

/// Formats a zero-based position in A1 notation, such as `B7`.
fn cell_name((row, column): (u32, u32)) -> String {
    let columns = std::iter::successors(Some(column), |column| (column / 26).checked_sub(1));
    let letters: Vec<char> = columns.map(|column| char::from(b'A' + (column % 26) as u8)).collect();
    format!("{}{}", letters.iter().rev().collect::<String>(), u64::from(row) + 1)
}
