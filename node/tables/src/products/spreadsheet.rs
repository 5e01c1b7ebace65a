//! A catalogue's table on its way to a spreadsheet and back.

use super::field_kind;
use crate::cell_values::{clean_cell, is_null};
use crate::cells::{FORMULA_STARTS, quoted, without_formulas};
use crate::fields::FieldKind;
use compiler::table::OfferTable;
use playbook::Timestamp;

/// A file in which a spreadsheet takes no text for a formula, a number or a date.
pub fn write(table: &OfferTable) -> String {
    let kinds = Vec::from_iter(table.columns.iter().map(|column| field_kind(column)));
    let header = table.columns.iter().map(|column| quoted(&without_formulas(column), ','));

    // Without the byte order mark, Excel does not recognise the file as UTF-8.
    let mut file = format!("\u{feff}{}\r\n", Vec::from_iter(header).join(","));
    for row in &table.rows {
        let cells = kinds.iter().enumerate().map(|(index, kind)| match kind {
            FieldKind::Text => quoted(&escape(row.cell(index)), ','),
            _ => quoted(row.cell(index), ','),
        });
        file.extend([&Vec::from_iter(cells).join(","), "\r\n"]);
    }
    file
}

/// Whether a cell that was read from a file only spells the table's cell differently.
pub fn is_same_cell(column: &str, stored: &str, read: &str) -> bool {
    if stored == read || stored.is_empty() {
        return stored == read;
    }

    match field_kind(column) {
        FieldKind::Number => stored.parse::<f64>().is_ok_and(|number| read.parse() == Ok(number)),
        FieldKind::Bool => stored.eq_ignore_ascii_case(read),
        FieldKind::Day if read.is_empty() => stored.starts_with("9999"),
        FieldKind::Day => Timestamp::parse(stored).is_some_and(|at| Timestamp::parse(read) == Some(at)),
        _ if read.is_empty() => is_null(stored),
        _ => unescape(clean_cell(&escape(stored))).lines().eq(read.lines()),
    }
}

fn escape(text: &str) -> String {
    if looks_numeric(text) { format!("'{text}") } else { without_formulas(text) }
}

/// Removes the apostrophes that [`escape`] has added, and no others.
pub(super) fn unescape(cell: &str) -> String {
    if !cell.contains('\'') {
        return cell.to_owned();
    }

    let mut text = cell.strip_prefix('\'').filter(|rest| looks_numeric(rest)).unwrap_or(cell).to_owned();
    for start in FORMULA_STARTS.chars() {
        text = text.replace(&format!("'{start}"), &start.to_string());
    }
    if escape(&text) == cell { text } else { cell.to_owned() }
}

/// Such as `00123`, `3-4` or `12E5`.
fn looks_numeric(text: &str) -> bool {
    text.starts_with(|ch: char| ch.is_ascii_digit())
        && text.chars().all(|ch| ch.is_ascii_digit() || "+-.,/:%eE".contains(ch))
}
