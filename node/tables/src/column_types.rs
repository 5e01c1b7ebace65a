//! Infers the types of a table's columns from their cells, for attributes that are not declared yet.
//!
//! [`super::table`] then detects the number and date formats, as for any declared attribute.

use crate::cell_values::{BooleanSpellings, clean_cell, is_non_text_null};
use crate::dates::{DateOrder, DateStyle};
use crate::numbers::{Decimal, read_number};
use crate::table_layout::{TableReader, TableRecord};
use playbook::TagKind;
use std::io;

/// A number with more digits is not exact, and most likely identifies something, such as a SIM card.
const DIGITS_MAX: usize = 14;

/// Whether a cell can be read in one format.
type Format = fn(&str) -> bool;

/// The narrowest type comes first. A column must use one format throughout.
const FORMATS: [(TagKind, Format); 6] = [
    (TagKind::Bool, |cell| BooleanSpellings::default().parse(cell).is_some()),
    (TagKind::Int, |cell| !is_identifier(cell) && cell.parse::<i64>().is_ok()),
    (TagKind::Number, |cell| !is_identifier(cell) && read_number(cell, Decimal::Point).is_some()),
    (TagKind::Number, |cell| !is_identifier(cell) && read_number(cell, Decimal::Comma).is_some()),
    (TagKind::Time, |cell| is_time(cell, DateOrder::DayFirst)),
    (TagKind::Time, |cell| is_time(cell, DateOrder::MonthFirst)),
];

/// What the cells of one column have in common.
#[derive(Clone, Debug, Default)]
pub struct ColumnType {
    /// For each of [`FORMATS`], whether a cell did not fit it.
    is_ruled_out: [bool; FORMATS.len()],
    has_values: bool,
}

impl ColumnType {
    /// Reads all records of a table with `column_count` columns. Malformed ones are skipped, because an import rejects them.
    pub fn infer(mut records: TableReader, column_count: usize) -> io::Result<Vec<ColumnType>> {
        let mut columns = vec![ColumnType::default(); column_count];
        while let Some(record) = records.next_record()? {
            let TableRecord::Cells { cells, .. } = record else { continue };
            columns.iter_mut().enumerate().for_each(|(index, column)| column.add(cells.get(index)));
        }
        Ok(columns)
    }

    pub fn is_empty(&self) -> bool {
        !self.has_values
    }

    /// The narrowest type that fits all cells. An empty column is text.
    pub fn kind(&self) -> TagKind {
        self.possible_kinds().next().filter(|_| self.has_values).unwrap_or(TagKind::Text)
    }

    /// Whether all cells are values of this type. The values of an enumeration are not compared, so none fits.
    pub fn fits(&self, kind: TagKind) -> bool {
        kind == TagKind::Text || self.possible_kinds().any(|possible| possible == kind)
    }

    fn possible_kinds(&self) -> impl Iterator<Item = TagKind> {
        FORMATS
            .iter()
            .zip(self.is_ruled_out)
            .filter(|(_, is_ruled_out)| !is_ruled_out)
            .map(|(format, _)| format.0)
    }

    fn add(&mut self, cell: &str) {
        let cell = clean_cell(cell);
        if is_non_text_null(cell) {
            return;
        }
        self.has_values = true;
        for (is_ruled_out, (_, fits)) in self.is_ruled_out.iter_mut().zip(FORMATS) {
            *is_ruled_out = *is_ruled_out || !fits(cell);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_gets_the_narrowest_type_that_loses_nothing() {
        let check = |cells: &[&str], expected: TagKind| {
            let mut column = ColumnType::default();
            cells.iter().for_each(|cell| column.add(cell));
            assert_eq!(column.kind(), expected, "{cells:?}");
        };
        check(&["ja", "Nein", ""], TagKind::Bool);
        check(&["1.0", "0.0"], TagKind::Bool);
        check(&["0", "1", "-72", "N/A"], TagKind::Int);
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
