//! Infers the types of a table's columns from their cells, for attributes that are not declared yet.
//!
//! [`super::table`] then detects the number and date formats, as for any declared attribute.

use crate::cell_values::{BooleanSpellings, clean_cell, is_non_text_null};
use crate::dates::{DateOrder, DateStyle};
use crate::numbers::{Decimal, read_number};
use crate::table_layout::{TableReader, TableRecord};
use crate::text_format::truncate_for_display;
use playbook::TagKind;
use std::io;

/// A number with more digits is not exact, and most likely identifies something, such as a SIM card.
const DIGITS_MAX: usize = 14;
/// A format is not tried any more once its misfits outnumber its fits by this many cells.
const MISFITS_LEAD_MAX: u64 = 100;

/// Whether a cell can be read in one format.
type Format = fn(&str) -> bool;

/// A column must use one format throughout, and gets the first that fits. Numbers come first, because the next file may have 19.99
/// for 20, or 2 where this one has only 0 and 1.
const FORMATS: [(TagKind, Format); 7] = [
    (TagKind::Number, |cell| !is_identifier(cell) && read_number(cell, Decimal::Point).is_some()),
    (TagKind::Number, |cell| !is_identifier(cell) && read_number(cell, Decimal::Comma).is_some()),
    (TagKind::Int, |cell| !is_identifier(cell) && cell.parse::<i64>().is_ok()),
    (TagKind::Bool, |cell| BooleanSpellings::default().parse(cell).is_some()),
    (TagKind::Time, |cell| is_time(cell, DateOrder::DayFirst)),
    (TagKind::Time, |cell| is_time(cell, DateOrder::MonthFirst)),
    // The century would be a guess, so these stay texts.
    (TagKind::Text, has_short_year),
];

/// The result of reading a whole table.
pub struct InferredTypes {
    pub columns: Vec<ColumnType>,
}

/// What the cells of one column have in common.
#[derive(Clone, Debug, Default)]
pub struct ColumnType {
    /// One for each of [`FORMATS`].
    tallies: [Tally; FORMATS.len()],
    has_values: bool,
}

/// How well a column's cells fit one format.
#[derive(Clone, Debug, Default)]
struct Tally {
    fits: u64,
    misfits: u64,
    /// Its line and its text.
    first_misfit: Option<(u64, String)>,
}

impl InferredTypes {
    /// Reads all records of a table with `column_count` columns.
    pub fn read(mut records: TableReader, column_count: usize) -> io::Result<InferredTypes> {
        let mut columns = vec![ColumnType::default(); column_count];
        while let Some(record) = records.next_record()? {
            if let TableRecord::Cells { line, cells, .. } = record {
                columns.iter_mut().zip(cells.iter()).for_each(|(column, cell)| column.add(line, cell));
            }
        }
        Ok(InferredTypes { columns })
    }
}

impl ColumnType {
    pub fn is_empty(&self) -> bool {
        !self.has_values
    }

    /// The type for a new attribute. An empty column is text.
    pub fn kind(&self) -> TagKind {
        if self.is_empty() {
            return TagKind::Text;
        }
        self.possible_kinds().next().unwrap_or(TagKind::Text)
    }

    /// Whether all cells are values of this type. The values of an enumeration are not compared, so none fits.
    pub fn fits(&self, kind: TagKind) -> bool {
        kind == TagKind::Text || self.possible_kinds().any(|possible| possible == kind)
    }

    /// Why a column is text although at least half of its cells look like something else.
    pub fn reason_for_text(&self) -> Option<String> {
        if self.kind() != TagKind::Text {
            return None;
        }
        if self.is_empty() {
            return Some("it is empty".to_owned());
        }

        let candidates = FORMATS.iter().zip(&self.tallies).filter(|(_, tally)| tally.fits >= tally.misfits);
        let ((kind, _), tally) = candidates.min_by_key(|(_, tally)| tally.misfits)?;
        if *kind == TagKind::Text {
            let fix = "for dates, declare `type: time` and add `dates: MM/DD/YY` or `dates: DD/MM/YY` to the mapping";
            return Some(format!("its years have two digits; {fix}"));
        }
        let (line, cell) = tally.first_misfit.as_ref()?;
        Some(format!("`{cell}` in line {line} does not fit the type {}", kind.as_str()))
    }

    fn possible_kinds(&self) -> impl Iterator<Item = TagKind> {
        FORMATS.iter().zip(&self.tallies).filter(|(_, tally)| tally.misfits == 0).map(|(format, _)| format.0)
    }

    pub(crate) fn add(&mut self, line: u64, cell: &str) {
        let cell = clean_cell(cell);
        if is_non_text_null(cell) {
            return;
        }
        self.has_values = true;
        for (tally, (_, fits)) in self.tallies.iter_mut().zip(FORMATS) {
            if tally.misfits > tally.fits + MISFITS_LEAD_MAX {
                continue;
            }
            if fits(cell) {
                tally.fits += 1;
            } else {
                tally.misfits += 1;
                tally.first_misfit.get_or_insert_with(|| (line, truncate_for_display(cell)));
            }
        }
    }
}

/// Phone numbers, postcodes and serial numbers would lose digits as numbers.
fn is_identifier(cell: &str) -> bool {
    matches!(cell.as_bytes(), [b'+', ..] | [b'0', b'0'..=b'9', ..])
        || cell.bytes().take_while(u8::is_ascii_digit).count() > DIGITS_MAX
}

fn is_time(cell: &str, order: DateOrder) -> bool {
    DateStyle { order, short_years: false }.parse(cell).is_some()
}

fn has_short_year(cell: &str) -> bool {
    let is_short =
        |order| DateStyle { order, short_years: true }.parse(cell).is_some() && !is_time(cell, order);
    is_short(DateOrder::DayFirst) || is_short(DateOrder::MonthFirst)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(cells: &[&str]) -> ColumnType {
        let mut column = ColumnType::default();
        cells.iter().zip(2..).for_each(|(cell, line)| column.add(line, cell));
        column
    }

    #[test]
    fn a_text_that_looks_like_another_type_has_a_reason() {
        let reason = |cells: &[&str]| column(cells).reason_for_text().unwrap_or_default();
        assert_eq!(reason(&["open", "4.20", "7"]), "`open` in line 2 does not fit the type number");
        assert!(reason(&["11/30/19", "01/02/20"]).starts_with("its years have two digits"));
        assert_eq!(reason(&["Ulm", "Hof", "7"]), "");
        assert_eq!(reason(&["4.20", "7"]), "");
    }

    #[test]
    fn a_column_gets_a_type_that_loses_nothing_and_fits_later_files() {
        let check =
            |cells: &[&str], expected: TagKind| assert_eq!(column(cells).kind(), expected, "{cells:?}");
        check(&["ja", "Nein", ""], TagKind::Bool);
        check(&["1", "0"], TagKind::Number);
        check(&["0", "1", "-72", "N/A"], TagKind::Number);
        check(&["20", "29.85", " "], TagKind::Number);
        check(&["0,5", "1.234,56"], TagKind::Number);
        check(&["31.12.2026", "2026-01-31"], TagKind::Time);
        check(&["12/31/2026"], TagKind::Time);
        check(&["0.5", "0,5"], TagKind::Text);
        check(&["10115", "01067"], TagKind::Text);
        check(&["+491705550100"], TagKind::Text);
        check(&["8949020000123456789"], TagKind::Text);
        check(&["Yes", "No", "No phone service"], TagKind::Text);
        check(&["", "NULL"], TagKind::Text);
    }
}
