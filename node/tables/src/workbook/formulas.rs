//! Formulas that were never calculated.
//!
//! Programs that write a workbook without calculating it store no result, or a zero. Read as a value, that may undo an opt-out.

use super::cell_name;
use calamine::DataRef;
use std::collections::BTreeMap;

/// The rows that are kept for each column: enough to reach below any header.
const ROWS_PER_COLUMN_MAX: usize = 128;

/// The first such cells of each column of a sheet.
#[derive(Clone, Debug, Default)]
pub struct UncalculatedCells {
    rows_by_column: BTreeMap<u32, Vec<u32>>,
    /// The sheet's column that is the table's first.
    pub(super) first_column: u32,
}

impl UncalculatedCells {
    /// Records a formula's cell, unless it has a result.
    pub(super) fn observe(
        &mut self,
        (row, column): (u32, u32),
        result: &DataRef<'_>,
        awaits_calculation: bool,
    ) {
        let is_placeholder = match result {
            DataRef::Empty => true,
            DataRef::Int(0) | DataRef::Float(0.0) | DataRef::Bool(false) => awaits_calculation,
            DataRef::DateTime(at) => awaits_calculation && at.as_f64() == 0.0,
            DataRef::String(text) => awaits_calculation && matches!(text.as_str(), "" | "0"),
            _ => false,
        };
        if is_placeholder {
            let rows = self.rows_by_column.entry(column).or_default();
            rows.extend((rows.len() < ROWS_PER_COLUMN_MAX).then_some(row));
        }
    }

    /// The name of the first one in a column of the table, below its header.
    pub(crate) fn first_in(&self, index: usize, header_line: u64) -> Option<String> {
        let column = self.first_column.checked_add(u32::try_from(index).ok()?)?;
        let row = self.rows_by_column.get(&column)?.iter().find(|row| u64::from(**row) >= header_line)?;
        Some(cell_name((*row, column)))
    }
}
