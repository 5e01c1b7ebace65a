//! A workbook (.xlsx) as a table: the first sheet that has rows.
//!
//! Cells of a workbook have types, and are written so that each leaves one reading. An id that was kept as a number with more digits
//! than a spreadsheet remembers is written as it is: without its last digits.

use calamine::{DataRef, Reader, Xlsx, XlsxError, open_workbook};
use node_tables::cells::quoted;
use std::io::{self, Write};
use std::path::Path;

/// A spreadsheet keeps fifteen digits of a number.
const EXACT_MAX: f64 = 1e15;

/// Why a workbook is not read.
#[derive(Debug, thiserror::Error)]
pub enum WorkbookError {
    /// It is none, or damaged.
    #[error("it is no workbook that can be read ({0}); save the table as CSV")]
    Unreadable(#[from] XlsxError),
    /// There is no room for the table.
    #[error("can't keep its table: {0}")]
    Io(#[from] io::Error),
}

/// Writes the table with commas between its cells, each row in the line of its number. Returns the name of its sheet.
pub fn write_table(workbook: &Path, table: &mut impl Write) -> Result<String, WorkbookError> {
    let mut workbook: Xlsx<_> = open_workbook(workbook)?;
    for sheet in workbook.sheet_names() {
        let mut cells = workbook.worksheet_cells_reader(&sheet)?;
        let (mut row, mut column, mut widest) = (0, 0, 0);
        while let Some(cell) = cells.next_cell()? {
            let text = text_of(cell.get_value());
            if text.is_empty() {
                continue;
            }
            let at = cell.get_position();
            while row < at.0 {
                end_row(table, column, widest)?;
                (row, column) = (row + 1, 0);
            }
            // Separators stand before each cell but the first.
            let separators = (at.1 + 1).saturating_sub(column.max(1));
            table.write_all(",".repeat(separators as usize).as_bytes())?;
            table.write_all(quoted(&text, ',').as_bytes())?;
            column = at.1 + 1;
            widest = widest.max(column);
        }
        if widest > 0 {
            end_row(table, column, widest)?;
            return Ok(sheet);
        }
    }
    Ok(String::new())
}

/// Ends a row, which has as many cells as the widest before it, or none.
fn end_row(table: &mut impl Write, cells: u32, widest: u32) -> io::Result<()> {
    let missing = if cells == 0 { 0 } else { widest - cells };
    writeln!(table, "{}", ",".repeat(missing as usize))
}

fn text_of(value: &DataRef<'_>) -> String {
    match value {
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => number_text(*number),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => text.clone(),
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::Bool(truth) => truth.to_string(),
        DataRef::DateTime(at) if at.is_datetime() => {
            let (year, month, day, hour, minute, second, milli) = at.to_ymd_hms_milli();
            format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{milli:03}Z")
        }
        DataRef::DateTime(span) => number_text(span.as_f64()),
        DataRef::Error(_) | DataRef::Empty => String::new(),
    }
}

/// A number that leaves one reading.
pub fn number_text(number: f64) -> String {
    if number.abs() >= EXACT_MAX {
        return format!("{number:E}").replace('E', "E+");
    }
    plain_decimal(number.to_string())
}

/// `1.234` could be a thousand and more.
pub fn plain_decimal(text: String) -> String {
    let is_ambiguous = text.split_once('.').is_some_and(|(_, decimals)| decimals.len() == 3);
    if is_ambiguous { text + "0" } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_of_a_workbook_leaves_one_reading() {
        let check = |number: f64, expected: &str| assert_eq!(number_text(number), expected);
        check(491_700_000_001.0, "491700000001");
        check(-39.95, "-39.95");
        check(2.345, "2.3450");
        check(8.949_020_000_001_23e19, "8.94902000000123E+19");
    }
}
