//! Reads the table that `rapport init` derives attributes from: its id column, and the types of its columns.

use crate::cmd::import::input_file::{Input, InputFile};
use crate::cmd::import::opened_file::table_failure;
use crate::error::Failure;
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::column_types::{ColumnType, InferredTypes};
use node_tables::fields::RowKind;
use node_tables::id_column::{IdColumn, is_id_name};
use node_tables::mapping::Mapping;
use node_tables::table_layout::TableLayout;
use node_tables::text_format::TextFormat;
use std::collections::HashSet;
use std::path::Path;

/// A table with a row for each customer.
pub struct CustomerTable {
    pub file: InputFile,
    pub text: TextFormat,
    pub id_column: IdColumn,
    /// About rows that an import would merge or reject.
    pub warnings: Vec<String>,
    columns: Vec<(String, ColumnType)>,
}

impl CustomerTable {
    /// Reads the whole file. Of a workbook, it reads the first sheet.
    pub fn read(path: &Path, id_name: Option<String>) -> Result<CustomerTable, Failure> {
        let mapping = Mapping { customer: id_name, ..Mapping::default() };
        let file = match Input::open(path, &mapping)? {
            Input::File(file) => Some(file),
            Input::Sheets(sheets) => sheets.into_iter().next(),
            Input::Stream(_) => None,
        };
        file.map_or_else(|| Err(not_a_table()), |file| CustomerTable::from_file(file, &mapping))
            .map_err(|error| table_failure(path, error))
    }

    /// The name and the type of the id column.
    pub fn id(&self) -> &(String, ColumnType) {
        &self.columns[self.id_column.index]
    }

    /// The other columns that become attributes.
    pub fn value_columns(&self) -> impl Iterator<Item = &(String, ColumnType)> {
        let built_in = TableSchema::plain(RowKind::Tags);
        let others = self.columns.iter().enumerate().filter(|(index, _)| *index != self.id_column.index);
        others
            .map(|(_, column)| column)
            .filter(move |(name, _)| !name.is_empty() && built_in.field(name) != Some("as_of"))
    }

    fn from_file(file: InputFile, mapping: &Mapping) -> Result<CustomerTable, TableError> {
        let text = TextFormat::detect(&|| file.read(), None)?;
        let is_id = |name: &str| mapping.is_id_column(name) || is_id_name(name);
        let layout = TableLayout::detect(text.lines(file.read()?), file.is_converted.then_some(','), &is_id)?;
        let names = &layout.columns;
        if names.len() < 2 || layout.header.starts_with(['{', '[']) {
            return Err(not_a_table());
        }

        let id_column =
            IdColumn::find(names, mapping, &TableSchema::plain(RowKind::Tags)).map_err(TableError::Format)?;
        let id_name = &names[id_column.index];
        let mut seen = HashSet::new();
        if let Some(name) = names.iter().find(|name| !name.is_empty() && !seen.insert(*name)) {
            return Err(TableError::Format(format!("two columns are called {name}; rename one")));
        }

        let mut warnings = Vec::new();
        match id_column.doubt(layout.records(text.lines(file.read()?))) {
            Some(doubt) if id_column.is_guess => {
                return Err(TableError::Format(format!(
                    "column {id_name} {doubt}, so it is not taken as the customer's id; name the column with the id: --id COLUMN"
                )));
            }
            Some(doubt) => warnings.push(format!("column {id_name}, the customer's id, {doubt}")),
            None => {}
        }

        let types = InferredTypes::read(layout.records(text.lines(file.read()?)), names.len())?;
        if types.columns[id_column.index].is_empty() {
            return Err(TableError::Format(format!("no row has a customer's id in the column {id_name}")));
        }
        if let Some((count, first)) = types.malformed {
            warnings.push(format!(
                "rows that an import will reject: {count}, the first in line {}: {}",
                first.line, first.detail
            ));
        }
        let columns = layout.columns.into_iter().zip(types.columns).collect();
        Ok(CustomerTable { file, text, id_column, warnings, columns })
    }
}

fn not_a_table() -> TableError {
    TableError::Format(
        "expected a table with a column for the customer's id and one for each attribute".to_owned(),
    )
}
