//! Reads the table that attributes are derived from: its id column, and the types of its columns.

use super::questions::{CHOICES_MAX, Choice, Question, SetupError, Topic};
use node_tables::column_plan::TableSchema;
use node_tables::column_types::{ColumnType, InferredTypes};
use node_tables::export::{Export, Role};
use node_tables::fields::RowKind;
use node_tables::id_column::{IdColumn, IdDoubt};
use node_tables::mapping::Mapping;
use node_tables::proposal::has_stem;
use node_tables::proposal::links::may_be_key;
use node_tables::proposal::shapes::ColumnShape;
use std::collections::HashSet;

/// Stems of the words for data that articles 9 and 10 of the GDPR protect.
const SPECIAL_STEMS: &str = "religio faith konfession ethnic race racial caste politic union health medic diagnos disease \
    illness chronic disabilit pregnan smok bmi gesundheit behinder sexual orientation biometric genetic criminal convict";

/// A table with a row for each customer.
pub struct CustomerTable {
    pub export: Export,
    /// The indexes of the columns that become no attributes.
    pub skipped: Vec<usize>,
    pub id_column: IdColumn,
    pub id_doubt: Option<IdDoubt>,
    columns: Vec<(String, ColumnType)>,
}

impl CustomerTable {
    /// The name and the type of the id column.
    pub fn id(&self) -> &(String, ColumnType) {
        &self.columns[self.id_column.index]
    }

    /// The other columns that become attributes.
    pub fn value_columns(&self) -> impl Iterator<Item = &(String, ColumnType)> {
        let built_in = TableSchema::plain(RowKind::Tags);
        let others = self
            .columns
            .iter()
            .enumerate()
            .filter(|(index, _)| *index != self.id_column.index && !self.skipped.contains(index));
        others
            .map(|(_, column)| column)
            .filter(move |(name, _)| !name.is_empty() && built_in.field(name) != Some("as_of"))
    }

    pub fn column(&self, index: usize) -> &(String, ColumnType) {
        &self.columns[index]
    }

    /// Warns of missing ids and closed accounts, and lists the columns beside the consents that may record a choice.
    pub fn warn_of_shapes(&self, consents: &[usize]) -> (Vec<String>, Option<String>) {
        let shapes = ColumnShape::of_all(&self.export);
        let mut warnings = Vec::new();

        let id = &shapes[self.id_column.index];
        if id.empty_rows > 0 {
            warnings.push(format!(
                "customers: {} of {} rows have no id in {}, and will be rejected; `--id` names another column",
                id.empty_rows, id.rows, id.name
            ));
        }

        let others =
            shapes.iter().filter(|shape| shape.index != id.index && !consents.contains(&shape.index));
        if let Some(list) = ColumnShape::list(others.clone().filter(|shape| shape.may_be_status())) {
            warnings.push(format!(
                "customers: all get offers, whatever these columns say: {list}. If one marks closed accounts, exclude them by the offers' rule `eligible`"
            ));
        }
        (warnings, ColumnShape::list(others.filter(|shape| shape.may_be_choice())))
    }

    /// Returns a warning that names the columns.
    pub fn skip_special_categories(&mut self) -> Option<String> {
        let names = self.export.columns();
        let special = (0..names.len())
            .filter(|index| *index != self.id_column.index && has_stem(&names[*index], SPECIAL_STEMS));
        self.skipped.extend(special.clone());

        let list = Vec::from_iter(special.map(|index| names[index].as_str())).join(", ");
        (!list.is_empty()).then(|| {
            format!("skipped, since they may be special categories of personal data, which need explicit consent: {list}")
        })
    }

    pub fn check_columns(export: &Export) -> Result<(), SetupError> {
        let names = export.columns();
        if names.len() < 2 || export.layout.header.starts_with(['{', '[']) {
            return Err(unusable(
                "expected a table with a column for the customer's id and one for each attribute",
            ));
        }

        let mut seen = HashSet::new();
        let repeated = names.iter().find(|name| !name.is_empty() && !seen.insert(*name));
        repeated.map_or(Ok(()), |name| Err(unusable(format!("two columns are called {name}; rename one"))))
    }

    /// Reads the whole file.
    pub fn read(export: Export, id_name: Option<String>) -> Result<CustomerTable, SetupError> {
        let mapping = &Mapping { customer: id_name, ..Mapping::default() };
        let names = export.columns();
        let records =
            || export.records().map_err(|error| SetupError::Unusable(Role::Customers, error.into()));

        let id_column =
            IdColumn::find(names, mapping, &TableSchema::plain(RowKind::Tags)).map_err(unusable)?;
        let id_name = &names[id_column.index];
        let id_doubt = id_column.doubt(records()?);
        if let Some(doubt) = id_doubt.filter(|_| id_column.is_guess) {
            return Err(ask_for_id(&export, &format!("column {id_name} {doubt}")));
        }

        let types = InferredTypes::read(records()?, names.len());
        let types = types.map_err(|error| SetupError::Unusable(Role::Customers, error.into()))?;
        if types.columns[id_column.index].is_empty() {
            return Err(unusable(format!("no row has a customer's id in the column {id_name}")));
        }
        let columns = names.iter().cloned().zip(types.columns).collect();
        Ok(CustomerTable { export, skipped: Vec::new(), id_column, id_doubt, columns })
    }
}

/// Offers the columns whose cells hardly repeat.
fn ask_for_id(export: &Export, finding: &str) -> SetupError {
    let keys = export.columns().iter().enumerate().filter(|(index, _)| may_be_key(export, *index));
    let choices = Vec::from_iter(keys.take(CHOICES_MAX).map(|(_, name)| Choice::new(name, Topic::Id, name)));
    if choices.is_empty() {
        return unusable(format!(
            "{finding}, so it is not taken as the customer's id; name the column with the id: --id COLUMN"
        ));
    }

    let text = format!("{finding}. Which column has an id that stays the same from export to export?");
    SetupError::Open(Question { role: Role::Customers, text, choices, allows_several: false })
}

fn unusable(problem: impl Into<String>) -> SetupError {
    SetupError::new(Role::Customers, problem)
}
