//! A table whose encoding and header are known, and whose columns have no meaning yet.

mod sheets;

use crate::TableError;
use crate::cells::Cells;
use crate::column_names::is_usual_name;
use crate::column_plan::TableSchema;
use crate::fields::RowKind;
use crate::input::{Input, Text};
use crate::mapping::Mapping;
use crate::products;
use crate::table::Table;
use crate::table_layout::{TableLayout, TableReader};
use sheets::SHEETS_COMPARED_MAX;
use std::io::{self, Read};

playbook::string_enum! {
    /// What an operator's export holds.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Role {
        Customers = "customers",
        /// Products of which a customer has one.
        Plans = "plans",
        Products = "products",
        Purchases = "purchases",
    }
}

impl Role {
    pub fn of_kind(kind: RowKind) -> Option<Role> {
        [Role::Customers, Role::Products, Role::Purchases].into_iter().find(|role| role.kind() == kind)
    }

    pub fn kind(self) -> RowKind {
        match self {
            Role::Customers => RowKind::Tags,
            Role::Plans | Role::Products => RowKind::Products,
            Role::Purchases => RowKind::Purchases,
        }
    }
}

#[derive(Clone)]
pub struct Export {
    pub layout: TableLayout,
    pub text: Text,
    /// The names of all sheets that were read from its workbook.
    pub sheets: Vec<String>,
}

impl Export {
    /// Of a workbook it reads the mapping's sheet, or else the likeliest for the kind of rows.
    pub fn open(input: &Input, mapping: &Mapping, schema: &TableSchema) -> Result<Export, TableError> {
        Export::open_as(input, mapping, schema, Role::of_kind(schema.kind))
    }

    /// Without a role, the likeliest sheet is the first with a known column.
    pub fn open_as(
        input: &Input,
        mapping: &Mapping,
        schema: &TableSchema,
        role: Option<Role>,
    ) -> Result<Export, TableError> {
        if schema.kind == RowKind::Products {
            return products::open(input, &|input| Export::open_table(input, mapping, schema, role));
        }
        Export::open_table(input, mapping, schema, role)
    }

    fn open_table(
        input: &Input,
        mapping: &Mapping,
        schema: &TableSchema,
        role: Option<Role>,
    ) -> Result<Export, TableError> {
        let mapping = &input.adapt(mapping);
        let is_known = |name: &str| {
            mapping.is_id_column(name)
                || mapping.rule(name).is_some()
                || schema.field(name).is_some()
                || is_usual_name(name, schema.kind)
        };
        let sheets = Vec::from_iter(input.texts.iter().filter_map(|text| text.sheet.clone()));
        let detect = |text: &Text| {
            let layout = TableLayout::detect_with_mapping(text.lines()?, mapping, schema.kind, &is_known)?;
            Ok::<_, TableError>(Export { layout, text: text.clone(), sheets: sheets.clone() })
        };

        let named = input.texts.iter().find(|text| text.sheet.is_some() && text.sheet == mapping.sheet);
        let others = input.texts.iter().filter(|_| named.is_none() && sheets.len() > 1);
        let mut tables = others.filter_map(|text| detect(text).ok()).filter(|table| table.layout.has_header);
        let likeliest = match role {
            Some(role) => {
                let tables = Vec::from_iter(tables.take(SHEETS_COMPARED_MAX));
                tables.get(sheets::choose(&tables, role)).cloned()
            }
            None => tables.find(|table| table.columns().iter().any(|name| is_known(name))),
        };

        let mut export = likeliest.map_or_else(|| detect(named.unwrap_or(&input.texts[0])), Ok)?;
        let unread = sheets.iter().filter(|sheet| Some(*sheet) != export.text.sheet.as_ref());
        let unread = Vec::from_iter(unread.map(|sheet| format!("sheet {sheet} is not read")));
        export.text.warnings.extend(unread);
        Ok(export)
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
