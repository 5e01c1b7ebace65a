//! Proposes a complete mapping for an export, from the names of its columns and from its cells.

mod amounts;
pub mod consents;
pub mod corrections;
mod lines;
pub mod links;
mod purchases;
pub mod shapes;

use crate::TableError;
use crate::cell_values::{clean_cell, is_non_text_null};
pub use crate::column_names::{has_stem, usual_attribute};
use crate::column_names::{id_candidates, letters, synonyms};
use crate::column_plan::TableSchema;
use crate::column_types::ColumnType;
use crate::dates::is_excel_day;
use crate::export::Export;
use crate::fields::RowKind;
use crate::id_column::{IdColumn, has_id_suffix};
use crate::ids::attribute_id;
use crate::mapping::Mapping;
use consents::ConsentColumn;
pub use lines::is_order_id;
use playbook::TagKind;
use serde_json::{Value as Json, json};
use std::collections::{BTreeSet, HashSet};
use std::fmt;

/// The [choices](ProposedMapping::choice) that are no field. No attribute's id can start like them.
pub const SKIP: &str = "-";
pub const UNIT_PRICE: &str = "*price";
/// The field, which is also what a [`UNIT_PRICE`] is multiplied by.
pub const QUANTITY: &str = "quantity";

/// The rows from which the meaning of a column is guessed.
const SAMPLE_ROWS: usize = 10_000;
const TIME_FIELDS: [&str; 7] = ["at", "ended_at", "time", "valid.from", "valid.to", "sale_from", "sale_to"];

/// A mapping that lists every column. It is displayed as its file.
#[derive(Clone, Debug)]
pub struct ProposedMapping {
    /// The index of the column with the ids.
    pub id: Option<usize>,
    /// For each column, its entry, such as `{"field": "at"}`. Null skips it.
    pub rules: Vec<Json>,
    /// The conditions of `when`.
    pub conditions: Vec<String>,
    /// Further keys of the mapping.
    pub settings: Vec<(&'static str, Json)>,
    /// What the user should know.
    pub notes: Vec<String>,
    /// What the user should check.
    pub warnings: Vec<String>,
    header: Vec<String>,
    kind: RowKind,
}

impl ProposedMapping {
    /// Skips every column.
    pub fn empty(export: &Export, kind: RowKind) -> ProposedMapping {
        let header = export.columns().to_vec();
        ProposedMapping {
            id: id_candidates(&header, kind).first().copied(),
            rules: vec![Json::Null; header.len()],
            conditions: Vec::new(),
            settings: Vec::from_iter(export.text.sheet.as_ref().map(|sheet| ("sheet", json!(sheet)))),
            notes: Vec::new(),
            warnings: Vec::new(),
            header,
            kind,
        }
    }

    pub fn new(export: &Export, schema: &TableSchema) -> ProposedMapping {
        let mut mapping = ProposedMapping::empty(export, schema.kind);
        let field_of = |name: &str| Some(schema.field(name)?.to_owned());
        // In an export of orders, the first column with a name like an id is the order's.
        if schema.kind != RowKind::Purchases
            && let Ok(id) = IdColumn::find(&mapping.header, &Mapping::default(), schema)
            && (!id.is_guess
                || has_id_suffix(&mapping.header[id.index])
                || mapping.id_candidates().contains(&id.index))
        {
            mapping.id = Some(id.index);
        }
        let is_named_field = |field: &String| {
            schema.kind != RowKind::Purchases || !purchases::FIELDS_BY_CELLS.contains(&field.as_str())
        };
        mapping.assign_by_name(&|name| field_of(name).filter(is_named_field), &field_of);

        if schema.kind == RowKind::Tags {
            mapping.assign_by_name(&|name| field_of(usual_attribute(name)?), &field_of);
        } else if schema.kind == RowKind::Consents && mapping.column_of("state").is_none() {
            let free = mapping.free_columns();
            if let [column] = &Vec::from_iter(free.filter_map(|index| ConsentColumn::read(export, index)))[..]
            {
                column.add_to(&mut mapping, export);
            }
        } else if schema.kind == RowKind::Purchases {
            mapping.complete_purchases(export);
            schema.currency.iter().for_each(|currency| mapping.assign_amount(export, currency));
        }
        mapping.mark_excel_days(export);
        mapping
    }

    /// Maps a column to a field, in place of any other.
    pub fn assign(&mut self, index: usize, field: &str) {
        if let Some(previous) = self.column_of(field) {
            self.rules[previous] = Json::Null;
        }
        self.rules[index] = json!({(self.target_key()): field});
    }

    /// Maps a column to the state of a consent. Rows with an empty or a `neutral` cell are skipped.
    pub fn assign_states(&mut self, index: usize, states: Json, neutral: &BTreeSet<String>) {
        self.assign(index, "state");
        self.rules[index]["values"] = states;
        self.leave_out_empty(index);
        if !neutral.is_empty() {
            self.leave_out(index, neutral);
        }
    }

    /// Makes `when` skip the rows without a cell in a column.
    pub fn leave_out_empty(&mut self, index: usize) {
        self.conditions.push(format!("has({})", self.rule_name(index)));
    }

    /// Sets those of the fields that no column has.
    pub fn set_constants(&mut self, constants: &[(&str, &str)]) {
        let unmapped =
            Vec::from_iter(constants.iter().copied().filter(|(field, _)| self.column_of(field).is_none()));
        if !unmapped.is_empty() {
            self.settings.retain(|(key, _)| *key != "constants");
            self.settings.push(("constants", Json::from_iter(unmapped)));
        }
    }

    pub fn constant(&self, field: &str) -> Option<&Json> {
        self.settings.iter().find(|(key, _)| *key == "constants")?.1.get(field)
    }

    /// Adds those that the mapping lacks.
    pub fn add_settings(&mut self, settings: impl IntoIterator<Item = (&'static str, Json)>) {
        for (key, value) in settings {
            if self.settings.iter().all(|(other, _)| *other != key) {
                self.settings.push((key, value));
            }
        }
    }

    /// Checks the whole file, and records the formats that it settles: the next one may leave them open.
    pub fn settle_formats(&mut self, export: &Export, schema: &TableSchema) -> Result<(), TableError> {
        let mapping = Mapping::parse(&self.to_string()).map_err(TableError::Format)?;
        self.add_settings(export.table(&mapping, schema)?.settled_formats);
        Ok(())
    }

    /// The field that a column is mapped to.
    pub fn target(&self, index: usize) -> Option<&str> {
        self.rules[index][self.target_key()].as_str()
    }

    pub fn column_of(&self, field: &str) -> Option<usize> {
        self.rules.iter().position(|rule| rule[self.target_key()] == field)
    }

    /// Whether its rows are returns that name only their orders, which then stand in for the ids.
    pub fn lacks_customers(&self) -> bool {
        self.kind == RowKind::Purchases && self.id.is_some() && self.id == self.column_of("returns")
    }

    pub fn kind(&self) -> RowKind {
        self.kind
    }

    /// The columns that could hold the ids, the most likely first.
    pub fn id_candidates(&self) -> Vec<usize> {
        self.id.into_iter().chain(id_candidates(&self.header, self.kind)).collect()
    }

    /// Makes `when` skip the rows with one of these cells in a column.
    fn leave_out(&mut self, index: usize, cells: &BTreeSet<String>) {
        let field = self.rule_name(index);
        self.conditions.push(format!("!(has({field}) && {field} in {})", json!(cells)));
    }

    /// How `when` names a column.
    fn rule_name(&self, index: usize) -> String {
        format!("data.{}", attribute_id(&self.header[index], |_| false))
    }

    /// One line, such as `SKU is id, Name is title; skipped: Weight`.
    pub fn describe(&self) -> String {
        let mut read = Vec::new();
        let mut skipped = Vec::new();
        for (index, name) in self.header.iter().enumerate().filter(|(_, name)| !name.is_empty()) {
            match self.target(index) {
                _ if self.id == Some(index) && !self.lacks_customers() => {
                    read.push(format!("{name} is {}", self.kind.customer_field()));
                }
                Some(field) => read.push(match self.rules[index]["times"].as_str() {
                    Some(quantity) => format!("{name} times {quantity} is {field}"),
                    None => format!("{name} is {field}"),
                }),
                None if self.choice(index) == QUANTITY => {}
                None => skipped.push(name.as_str()),
            }
        }
        if skipped.is_empty() {
            read.join(", ")
        } else {
            format!("{}; skipped: {}", read.join(", "), skipped.join(", "))
        }
    }

    /// Maps the free columns: first those that `by_own_name` knows, and then those with a usual name, whose field `resolve` spells.
    pub(crate) fn assign_by_name(
        &mut self,
        by_own_name: &dyn Fn(&str) -> Option<String>,
        resolve: &dyn Fn(&str) -> Option<String>,
    ) {
        let keys = Vec::from_iter(self.header.iter().map(|name| letters(name)));
        let own = Vec::from_iter(
            self.header.iter().enumerate().filter_map(|(index, name)| Some((index, by_own_name(name)?))),
        );
        let usual = synonyms(self.kind)
            .filter_map(|(field, name)| Some((keys.iter().position(|key| key == name)?, resolve(field)?)));

        let mut taken: HashSet<String> =
            self.rules.iter().filter_map(|rule| Some(rule[self.target_key()].as_str()?.to_owned())).collect();
        taken.insert(self.kind.customer_field().to_owned());
        for (index, field) in own.into_iter().chain(usual) {
            if self.is_free(index) && taken.insert(field.clone()) {
                self.rules[index] = json!({(self.target_key()): field});
            }
        }
    }

    /// Gives `unit: excel` to the columns of times that hold a spreadsheet's numbers.
    pub fn mark_excel_days(&mut self, export: &Export) {
        for field in TIME_FIELDS {
            if let Some(index) =
                self.column_of(field).filter(|index| sample(export, *index).any(|cell| is_excel_day(&cell)))
            {
                self.rules[index]["unit"] = "excel".into();
            }
        }
    }

    /// Maps a field that has no column yet to the first free one that `fits`, which gets its index and its name.
    pub(crate) fn assign_first(&mut self, field: &str, fits: impl Fn(usize, &str) -> bool) {
        let is_open = self.column_of(field).is_none();
        let found = self.free_columns().find(|index| is_open && fits(*index, &self.header[*index]));
        if let Some(index) = found {
            self.assign(index, field);
        }
    }

    pub(crate) fn free_columns(&self) -> impl Iterator<Item = usize> {
        (0..self.header.len()).filter(|index| self.is_free(*index))
    }

    fn is_free(&self, index: usize) -> bool {
        self.id != Some(index) && self.rules[index].is_null()
    }

    fn target_key(&self) -> &'static str {
        if self.kind == RowKind::Tags { "tag" } else { "field" }
    }
}

/// Names and values are written as JSON, which YAML reads as it is.
impl fmt::Display for ProposedMapping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id_key = if self.kind.customer_field() == "id" { "id" } else { "customer" };
        match self.id {
            _ if self.lacks_customers() => {}
            Some(index) => writeln!(f, "{id_key}: {}", json!(self.header[index]))?,
            None => writeln!(f, "{id_key}: COLUMN    # name the column with the id")?,
        }
        for (key, value) in &self.settings {
            writeln!(f, "{key}: {value}")?;
        }
        for note in self.notes.iter().chain(&self.warnings) {
            writeln!(f, "# {}", note.replace(char::is_control, " "))?;
        }
        if !self.conditions.is_empty() {
            writeln!(f, "when: '{}'", self.conditions.join(" && ").replace('\'', "''"))?;
        }

        // The id's column may set a tag too.
        let is_listed = |index: usize| {
            self.id != Some(index) || self.rules[index]["tag"].is_string() || self.lacks_customers()
        };
        writeln!(f, "columns:{}", if (0..self.header.len()).any(is_listed) { "" } else { " {}" })?;
        let mut seen = HashSet::new();
        for (index, (name, rule)) in self.header.iter().zip(&self.rules).enumerate() {
            if is_listed(index) && seen.insert(name) {
                let entries = rule
                    .as_object()
                    .map(|rule| Vec::from_iter(rule.iter().map(|(key, value)| format!("{key}: {value}"))));
                let rule = entries
                    .map_or_else(|| "skip".to_owned(), |entries| format!("{{{}}}", entries.join(", ")));
                writeln!(f, "  {}: {rule}", json!(name))?;
            }
        }
        Ok(())
    }
}

/// The first cells of a column that have a value.
pub fn sample(export: &Export, index: usize) -> impl Iterator<Item = String> {
    let cells = export.cells().take(SAMPLE_ROWS).map(move |cells| clean_cell(cells.get(index)).to_owned());
    cells.filter(|cell| !is_non_text_null(cell))
}

pub fn holds_times(export: &Export, index: usize) -> bool {
    let mut column = ColumnType::default();
    sample(export, index).for_each(|cell| column.add(0, &cell));
    column.kind() == TagKind::Time && !letters(&export.columns()[index]).contains("birth")
}
