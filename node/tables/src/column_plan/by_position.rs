//! Rows of tags as lists of values, below one header that names their columns.

use super::{
    CellError, CellValue, ColumnPlan, PlannedColumn, RowSection, time_text, write_json, write_literal,
    write_text,
};
use crate::cells::Cells;
use crate::fields::{FieldKind, RowKind};
use serde_json::json;

impl ColumnPlan {
    /// See [`Table::write_by_position`](crate::table::Table::write_by_position).
    pub(crate) fn write_by_position(&mut self, header_bytes_max: usize) -> Option<String> {
        if self.kind != RowKind::Tags {
            return None;
        }
        let source = self.default_value("source")?;
        let tags = self.columns.iter().filter(|column| column.section == RowSection::Set);
        let ids: Vec<&String> = tags.map(|column| &column.rule.target).collect();
        let header = json!({ "columns": ids, "source": source }).to_string();
        self.is_by_position = header.len() <= header_bytes_max;
        self.is_by_position.then_some(header)
    }

    /// `["c1","2026-03-01T00:00:00Z",41,[],null]`: the second tag is left alone, and the third is removed.
    pub(super) fn write_values(&self, customer: &str, cells: &Cells) -> Result<Vec<u8>, CellError> {
        let mut as_of = Vec::new();
        let mut values = Vec::with_capacity(8 * self.columns.len());
        for column in &self.columns {
            let cell = column.cell(cells);
            if column.section == RowSection::TopLevel {
                self.write_value(column, &cell, &mut as_of)?;
            } else {
                values.push(b',');
                self.write_value(column, &cell, &mut values)?;
            }
        }
        if matches!(&as_of[..], b"" | b"[]" | b"null") {
            as_of = json!(self.default_value("as_of")).to_string().into_bytes();
        }
        let start = format!("[{},", json!(customer));
        Ok([start.as_bytes(), &as_of[..], &values[..], &b"]"[..]].concat())
    }

    fn write_value(&self, column: &PlannedColumn, cell: &str, json: &mut Vec<u8>) -> Result<(), CellError> {
        if column.is_canonical(cell, column.decimal) {
            json.extend(cell.bytes().map(|byte| if byte == b',' { b'.' } else { byte }));
            return Ok(());
        }
        match column.read(cell, &self.booleans)? {
            CellValue::Empty => json.extend_from_slice(b"[]"),
            CellValue::Unset => json.extend_from_slice(b"null"),
            CellValue::Text(text) => write_text(json, &text),
            CellValue::Literal(text) if column.kind == FieldKind::Bool => {
                json.extend_from_slice(text.as_bytes());
            }
            CellValue::Literal(text) => write_literal(json, &text),
            CellValue::Json(value) => write_json(json, value),
            CellValue::Time(time) => write_text(json, &time_text(time, column.kind, self.zone.as_ref())),
        }
        Ok(())
    }

    fn default_value(&self, field: &str) -> Option<&String> {
        self.defaults.iter().find(|(name, _)| *name == field).map(|(_, value)| value)
    }
}
