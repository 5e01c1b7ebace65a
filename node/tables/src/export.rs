//! A table whose encoding and header are known, and whose columns have no meaning yet.

use crate::TableError;
use crate::cells::Cells;
use crate::column_names::is_usual_name;
use crate::column_plan::TableSchema;
use crate::mapping::Mapping;
use crate::table::Table;
use crate::table_layout::{TableLayout, TableReader, TableRecord};
use crate::text_format::TextFormat;
use std::io::{self, Cursor, Read};
use std::sync::Arc;

/// Opens a new reader at the start of a file on each call.
pub type Opener = Arc<dyn Fn() -> io::Result<Box<dyn Read + Send>> + Send + Sync>;

/// For a file in memory.
pub fn opener(bytes: impl AsRef<[u8]> + Clone + Send + Sync + 'static) -> Opener {
    Arc::new(move || Ok(Box::new(Cursor::new(bytes.clone()))))
}

#[derive(Clone)]
pub struct Export {
    pub layout: TableLayout,
    /// The workbook's sheet that it was converted from.
    pub sheet: Option<String>,
    open: Opener,
    text: TextFormat,
}

impl Export {
    pub fn open(open: Opener, mapping: &Mapping, schema: &TableSchema) -> Result<Export, TableError> {
        let text = TextFormat::detect(&*open, mapping.encoding)?;
        let is_known = |name: &str| {
            mapping.is_id_column(name)
                || mapping.rule(name).is_some()
                || schema.field(name).is_some()
                || is_usual_name(name, schema.kind)
        };
        let layout = TableLayout::detect_with_mapping(text.lines(open()?), mapping, schema.kind, &is_known)?;
        Ok(Export { layout, sheet: mapping.sheet.clone(), open, text })
    }

    pub fn columns(&self) -> &[String] {
        &self.layout.columns
    }

    pub fn reader(&self) -> io::Result<Box<dyn Read + Send>> {
        (self.open)()
    }

    pub fn records(&self) -> io::Result<TableReader> {
        Ok(self.layout.records(self.text.lines(self.reader()?)))
    }

    /// The rows that can be read. The import reports the others.
    pub fn cells(&self) -> impl Iterator<Item = Cells> + use<> {
        let mut records = self.records().ok();
        std::iter::from_fn(move || records.as_mut()?.next_record().ok()?).filter_map(|record| match record {
            TableRecord::Cells { cells, .. } => Some(cells),
            TableRecord::Unreadable(_) => None,
        })
    }

    /// Checks the whole file against a mapping.
    pub fn table(&self, mapping: &Mapping, schema: &TableSchema) -> Result<Table, TableError> {
        let mapping = Mapping { separator: Some(self.layout.separator), ..mapping.clone() };
        Table::detect(&*self.open, self.text.clone(), &mapping, schema)
    }
}
