//! A table whose encoding and header are known, and whose columns have no meaning yet.

use crate::TableError;
use crate::cells::Cells;
use crate::column_names::is_usual_name;
use crate::column_plan::TableSchema;
use crate::fields::RowKind;
use crate::input::{Input, Text};
use crate::mapping::Mapping;
use crate::table::Table;
use crate::table_layout::{TableLayout, TableReader};
use std::io::{self, Read};

#[derive(Clone)]
pub struct Export {
    pub layout: TableLayout,
    pub text: Text,
}

impl Export {
    /// Of a workbook it reads the first sheet with a known column, or for products the largest.
    pub fn open(input: &Input, mapping: &Mapping, schema: &TableSchema) -> Result<Export, TableError> {
        let mapping = &input.adapt(mapping);
        let is_known = |name: &str| {
            mapping.is_id_column(name)
                || mapping.rule(name).is_some()
                || schema.field(name).is_some()
                || is_usual_name(name, schema.kind)
        };
        let detect =
            |text: &Text| TableLayout::detect_with_mapping(text.lines()?, mapping, schema.kind, &is_known);
        let has_known_column = |text: &&Text| {
            detect(text)
                .is_ok_and(|layout| layout.has_header && layout.columns.iter().any(|name| is_known(name)))
        };

        let chosen = match schema.kind {
            RowKind::Products => input.texts.iter().max_by_key(|text| text.size_bytes),
            _ => input.texts.iter().find(has_known_column),
        };
        let mut text = chosen.unwrap_or(&input.texts[0]).clone();
        let others = input
            .texts
            .iter()
            .filter_map(|other| other.sheet.as_ref())
            .filter(|sheet| Some(*sheet) != text.sheet.as_ref());
        let unread = Vec::from_iter(others.map(|sheet| format!("sheet {sheet} is not read")));
        text.warnings.extend(unread);
        Ok(Export { layout: detect(&text)?, text })
    }

    pub fn columns(&self) -> &[String] {
        &self.layout.columns
    }

    pub fn reader(&self) -> io::Result<Box<dyn Read + Send>> {
        (self.text.open)()
    }

    pub fn records(&self) -> io::Result<TableReader> {
        Ok(self.layout.records(self.text.lines()?))
    }

    /// The rows that can be read. The import reports the others.
    pub fn cells(&self) -> impl Iterator<Item = Cells> + use<> {
        self.records().into_iter().flat_map(TableReader::cells)
    }

    /// Checks the whole file against a mapping.
    pub fn table(&self, mapping: &Mapping, schema: &TableSchema) -> Result<Table, TableError> {
        let mapping = Mapping { separator: Some(self.layout.separator), ..mapping.clone() };
        let table = Table::detect(1, &*self.text.open, self.text.format.clone(), &mapping, schema)?;
        table.check_formulas(&self.text.uncalculated)?;
        Ok(table)
    }
}
