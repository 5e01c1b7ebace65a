//! Reads products from a file as people save it, into the columns of a catalogue's table.
//!
//! Unlike in other imports, a mapping need not list every column, and the file may lack some that it lists.

mod json;
pub mod new_mapping;
pub(crate) mod sale;
pub mod spreadsheet;
mod variants;

use crate::TableError;
use crate::column_names::{letters, synonyms};
use crate::column_plan::TableSchema;
use crate::currency::{currency_of_cell, currency_of_column, denotes};
use crate::dates::EpochUnit;
use crate::export::Export;
use crate::fields::{FieldKind, RowKind};
use crate::input::{FileFormat, Input};
use crate::mapping::{Column, Mapping, ValueColumn};
use crate::proposal::{ProposedMapping, sample};
use crate::row::{Reject, Row};
use crate::text_format::check_decompressed_size;
use compiler::source::catalogues::{CellKind, cell_kind};
use compiler::table::{ID, ROWS_MAX};
use jiff::tz::TimeZone;
use playbook::Timestamp;
use playbook::vocabulary::OWN;
use sale::SaleColumns;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, HashMap};
use variants::{PARENT, Parents};

/// An export has many columns that the table does not keep.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// The field that states a row's currency.
const CURRENCY: &str = "currency";

/// What the playbook says about the meaning of cells.
#[derive(Clone, Debug)]
pub struct Conventions {
    pub kpi: String,
    pub currency: String,
    pub zone: TimeZone,
}

/// The products of a file.
#[derive(Debug, Default)]
pub struct ProductFile {
    /// The columns of the table for which the file has cells, without the id.
    pub columns: Vec<String>,
    /// With distinct ids.
    pub products: Vec<Product>,
    /// Their `customer` is the product's id.
    pub rejected: Vec<Reject>,
    /// How the file was read.
    pub description: String,
    /// See [`Table::settled_formats`](crate::table::Table::settled_formats).
    pub settled_formats: Vec<(&'static str, Json)>,
}

#[derive(Debug)]
pub struct Product {
    pub line: u64,
    pub id: String,
    /// One for each column.
    pub cells: Vec<String>,
    /// Unless its status or its stock says that it is not for sale.
    pub is_available: bool,
}

/// Opens a table, a JSON array or lines of JSON.
pub(crate) fn open(
    input: &Input,
    open_table: &dyn Fn(&Input) -> Result<Export, TableError>,
) -> Result<Export, TableError> {
    check_decompressed_size(&*input.texts[0].open, FILE_BYTES_MAX)?;
    let converted = json::convert(&input.texts[0])?.map(|table| Input::new(FileFormat::Converted, table, 1));
    let export = open_table(converted.as_ref().unwrap_or(input))?;

    if export.cells().nth(ROWS_MAX).is_some() {
        return Err(too_many_rows());
    }
    Ok(export)
}

/// Completes a mapping by the names of the columns that it does not list.
pub fn propose(export: &Export, given: &Mapping, kpi: &str) -> Result<ProposedMapping, TableError> {
    let header = export.columns();
    let mut proposal = ProposedMapping::empty(export, RowKind::Products);
    let named_id = header.iter().position(|name| given.is_id_column(name) || given.target(name) == Some(ID));
    let first_id = header.iter().position(|name| letters(name).ends_with("id"));
    proposal.id = match (named_id, proposal.id) {
        (Some(index), _) => Some(index),
        // A name serves as the id only if nothing else does.
        (None, Some(index)) if resolve(&letters(&header[index]), kpi).is_ok_and(|field| field == "title") => {
            first_id.filter(|first| *first == 0).or(Some(index))
        }
        (None, guess) => guess.or(first_id),
    };

    for (index, name) in header.iter().enumerate().filter(|(index, _)| named_id != Some(*index)) {
        match given.rule(name) {
            Some(Column::Skip) => proposal.rules[index] = "skip".into(),
            Some(Column::Value(rule)) if sale::is_status(&rule.target) => {
                proposal.rules[index] = json!({"field": rule.target});
            }
            Some(Column::Value(rule)) => proposal.assign(index, &resolve(&rule.target, kpi)?),
            None => {}
        }
    }

    // In another system's export, a column such as `kind` or `volume` means something else.
    let is_own_format = header.iter().any(|name| name.contains('.') && cell_kind(name).is_ok())
        || header.iter().all(|name| cell_kind(name).is_ok());
    let by_own_name = |name: &str| {
        (cell_kind(name).is_ok() && (is_own_format || ["lasts", "replaces"].contains(&name)))
            .then(|| name.to_owned())
    };
    proposal.assign_by_name(&by_own_name, &|field| resolve(field, kpi).ok());
    if let Some(index) = proposal.column_of(sale::PRICE).filter(|_| proposal.column_of("price").is_none()) {
        proposal.assign(index, "price");
    }
    proposal.mark_excel_days(export);
    Ok(proposal)
}

/// The currency that most prices state.
pub fn usual_currency(export: &Export, proposal: &ProposedMapping) -> Option<&'static str> {
    let index = proposal.column_of(CURRENCY).or(proposal.column_of("price"))?;
    let mut counts = BTreeMap::new();
    for cell in sample(export, index) {
        *counts.entry(currency_of_cell(&cell)).or_insert(0) += 1;
    }
    currency_of_column(&export.columns()[index]).or(counts
        .into_iter()
        .rev()
        .max_by_key(|(_, count)| *count)?
        .0)
}

impl ProductFile {
    /// Reads a file under its [`new_mapping`](new_mapping::new_mapping).
    pub fn read_new(
        export: &Export,
        proposal: &ProposedMapping,
        conventions: &Conventions,
        now: Timestamp,
    ) -> Result<ProductFile, TableError> {
        let mapping = Mapping::parse(&proposal.to_string()).map_err(TableError::Format)?;
        ProductFile::read(export, &mapping, conventions, now)
    }

    pub fn read(
        export: &Export,
        given: &Mapping,
        conventions: &Conventions,
        now: Timestamp,
    ) -> Result<ProductFile, TableError> {
        let proposal = propose(export, given, &conventions.kpi)?;
        let mut sale = SaleColumns::new(now, &conventions.zone);
        let (mapping, mut columns) = bind(export.columns(), &proposal, given, conventions, &mut sale)?;
        let schema = TableSchema {
            declared_fields: columns.iter().map(|column| (column.clone(), field_kind(column))).collect(),
            zone: Some(conventions.zone.clone()),
            ..TableSchema::plain(RowKind::Products)
        };
        let table = export.table(&mapping, &schema)?;
        columns.retain(|column| column != CURRENCY && column != PARENT && !sale::is_field(column));

        let mut file = ProductFile {
            columns,
            description: format!(
                "{table}\n{}{}",
                proposal.describe(),
                new_mapping::warn_of_skipped(export, &proposal)
            ),
            settled_formats: table.settled_formats.clone(),
            ..ProductFile::default()
        };
        let mut positions = HashMap::new();
        let mut parents = Parents::default();
        for row in table.rows(export.reader()?) {
            match row? {
                Row::Ready(row) => {
                    let mut json: Json = serde_json::from_slice(&row.json).unwrap_or_default();
                    if proposal.column_of(PARENT).is_some() {
                        parents.complete(&mut json, &sale);
                    }
                    file.add((row.line, json), &conventions.currency, &sale, &mut positions);
                }
                Row::Rejected(reject) if reject.code == "bad_customer" => {
                    file.rejected.push(Reject {
                        code: "bad_id".to_owned(),
                        detail: reject.detail.replace("customer id", ID),
                        ..reject
                    });
                }
                Row::Rejected(reject) => file.rejected.push(reject),
            }
            if file.rejected.len() > ROWS_MAX {
                return Err(too_many_rows());
            }
        }
        Ok(file)
    }

    fn add(
        &mut self,
        (line, mut json): (u64, Json),
        currency: &str,
        sale: &SaleColumns,
        positions: &mut HashMap<String, usize>,
    ) {
        if let Some(price) = sale.current_price(&json["data"]) {
            json["data"]["price"] = price.into();
        }
        let product = Product {
            line,
            id: json[ID].as_str().unwrap_or_default().to_owned(),
            cells: self.columns.iter().map(|column| to_cell(column, &json["data"][column])).collect(),
            is_available: sale.is_available(&json["data"]),
        };

        if let Some(other) = json["data"][CURRENCY].as_str().filter(|mark| !denotes(mark, currency)) {
            self.rejected.push(
                product.reject("bad_value", format!("its price is in {other}; give one in {currency}")),
            );
        } else if let Some(first) = positions.get(&product.id).map(|position| &mut self.products[*position]) {
            // One row for each size or warehouse.
            first.is_available |= product.is_available;
            if first.cells != product.cells {
                self.rejected.push(
                    product.reject(
                        "twice",
                        format!("line {} has {} too, with other cells", first.line, first.id),
                    ),
                );
            }
        } else {
            positions.insert(product.id.clone(), self.products.len());
            self.products.push(product);
        }
    }
}

impl Product {
    pub fn reject(&self, code: &str, detail: String) -> Reject {
        Reject { customer: Some(self.id.clone()), ..Reject::new(self.line, code, detail) }
    }
}

/// The mapping with exactly the file's columns, and the fields that it sets.
fn bind(
    header: &[String],
    proposal: &ProposedMapping,
    given: &Mapping,
    conventions: &Conventions,
    sale: &mut SaleColumns,
) -> Result<(Mapping, Vec<String>), TableError> {
    let Some(id) = proposal.id else {
        return Err(TableError::Format(format!(
            "no column is named like a product's id. A mapping to start from:\n\n{proposal}"
        )));
    };

    let mut fields = Vec::new();
    let mut columns = Vec::new();
    for (_, (name, proposed)) in
        header.iter().zip(&proposal.rules).enumerate().filter(|(index, _)| *index != id)
    {
        let Some(field) = proposed["field"].as_str() else {
            columns.push((name.clone(), Column::Skip));
            continue;
        };
        if let Some(other) = currency_of_column(name).filter(|code| *code != conventions.currency) {
            return Err(TableError::Format(format!(
                "column {name} is in {other}; skip it in a mapping, and give amounts in {}",
                conventions.currency
            )));
        }

        let rule = match given.rule(name) {
            Some(Column::Value(rule)) => ValueColumn { target: field.to_owned(), ..rule.clone() },
            _ => ValueColumn::new(field),
        };
        let unit = rule.unit.or(proposed["unit"].as_str().and_then(EpochUnit::from_name));
        let rule = sale.bind(name, ValueColumn { unit, ..rule });
        fields.push(rule.target.clone());
        columns.push((name.clone(), Column::Value(rule)));
    }

    let mut constants = BTreeMap::new();
    for (field, value) in &given.constants {
        constants.insert(resolve(field, &conventions.kpi)?, value.clone());
    }
    fields.extend(constants.keys().cloned());

    let mapping = Mapping {
        customer: Some(header[id].clone()),
        columns: Some(columns.into_iter().collect()),
        constants,
        currency: Some(conventions.currency.clone()),
        encoding: None,
        ..given.clone()
    };
    Ok((mapping, fields))
}

/// The table's column for a mapping's field, which may be a short form such as `image`.
fn resolve(field: &str, kpi: &str) -> Result<String, TableError> {
    let (Err([problem, fix]), false) = (cell_kind(field), sale::is_field(field) || field == PARENT) else {
        return Ok(field.to_owned());
    };
    match synonyms(RowKind::Products).filter(|(_, name)| *name == letters(field)).last() {
        Some(("value", _)) => Ok(format!("value.{kpi}")),
        Some((column, _)) => Ok(column.to_owned()),
        None => Err(TableError::Format(format!("field {field}: {problem}; {fix}"))),
    }
}

fn field_kind(column: &str) -> FieldKind {
    match cell_kind(column) {
        Ok(CellKind::Number) => FieldKind::Number,
        Ok(CellKind::Flag) => FieldKind::Bool,
        _ if column == sale::PRICE => FieldKind::Number,
        _ if column.starts_with("valid.") || [sale::FROM, sale::TO].contains(&column) => FieldKind::Day,
        _ => FieldKind::Text,
    }
}

fn to_cell(column: &str, value: &Json) -> String {
    match value {
        Json::Null => String::new(),
        Json::Number(number) => number.as_f64().unwrap_or_default().to_string(),
        Json::String(date) if column == "valid.to" && date.starts_with("9999") => String::new(),
        Json::String(owner)
            if column == "owner" && !owner.eq_ignore_ascii_case(OWN) && !owner.contains(':') =>
        {
            format!("partner:{owner}")
        }
        Json::String(text) => spreadsheet::unescape(text),
        other => other.to_string(),
    }
}

fn too_many_rows() -> TableError {
    TableError::Format(format!(
        "it has more than {ROWS_MAX} rows, which is the limit of a catalogue; split it"
    ))
}
