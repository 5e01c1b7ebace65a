//! Finds the column of the customers that names the plan which each of them holds.

use super::Named;
use crate::recipes::setup::questions::{
    CHOICES_MAX, Choice, NO_COLUMN, Question, SetupError, Topic, list_some,
};
use crate::recipes::setup::{Inputs, Mappings};
use node_tables::cell_values::{clean_cell, is_null};
use node_tables::column_names::{PLAN_STEMS, has_stem};
use node_tables::export::{Export, Role};
use node_tables::fields::RowKind;
use node_tables::proposal::ProposedMapping;
use node_tables::proposal::links::{are_similar, is_small_number};
use std::collections::{BTreeSet, HashMap};

/// The rows by which a column is judged.
const SAMPLE_ROWS: usize = 10_000;
/// Bounds the memory for a wide table.
const OTHERS_MAX: usize = 100;
/// A table with more rows is a shop's, whose customers may well have a favourite product.
const PLANS_MAX: usize = 2_000;

/// The tag of the first column with a present plan. Those of further ones are numbered.
pub(crate) const TAG: &str = "plan";

pub(crate) fn is_plan_tag(id: &str) -> bool {
    id == TAG || id.strip_prefix("plan_").is_some_and(|number| number.parse::<u8>().is_ok())
}

pub(crate) fn plan_tag(position: usize) -> String {
    if position == 0 { TAG.to_owned() } else { format!("{TAG}_{}", position + 1) }
}

/// What a column of the customers says about some products.
pub(crate) struct NamingColumn {
    pub index: usize,
    pub name: String,
    /// For each row, the position of the product that it names.
    products: Vec<Option<usize>>,
    /// The rows whose cell names none, and some of these cells.
    other_count: usize,
    others: BTreeSet<String>,
    /// Only small numbers match, and the column's name does not.
    is_doubtful: bool,
}

impl NamingColumn {
    fn names_mostly_products(&self) -> bool {
        self.products.iter().flatten().count() > self.other_count
    }
}

/// The columns in which most cells are ids or titles of the products, and not by chance.
pub(crate) fn naming_columns(inputs: &Inputs, mappings: &Mappings, products: &[Named]) -> Vec<NamingColumn> {
    // A file with a row for each order may serve as the customers too.
    let is_orders = |customers: &&Export| {
        inputs.purchases.as_ref().is_some_and(|orders| orders.columns() == customers.columns())
    };
    let customers =
        inputs.customers.as_ref().filter(|export| !is_orders(export) && products.len() <= PLANS_MAX);

    let mut columns =
        customers.map(|export| read_columns(inputs, mappings, export, products)).unwrap_or_default();
    columns.retain(|column| column.names_mostly_products() && !column.is_doubtful);
    columns
}

/// The columns with a present plan. `id` is that of the customers' ids.
pub(crate) fn choose(
    inputs: &Inputs,
    mappings: &Mappings,
    (customers, id): (&Export, usize),
) -> Result<Vec<usize>, SetupError> {
    let plans = super::declared(inputs, mappings);
    if plans.is_empty() {
        return Ok(Vec::new());
    }
    if inputs.answers.has(Topic::PlanColumn) {
        return inputs
            .answers
            .columns(Topic::PlanColumn, customers.columns())
            .map_err(SetupError::of(Role::Customers));
    }

    let mut columns = read_columns(inputs, mappings, customers, &plans);
    columns.retain(|column| column.index != id);
    let certain =
        Vec::from_iter(columns.iter().filter(|column| column.names_mostly_products() && !column.is_doubtful));
    let (text, candidates) = match &certain[..] {
        // One has the id and another the title.
        [first, others @ ..] if others.iter().all(|other| other.products == first.products) => {
            return Ok(vec![first.index]);
        }
        [] => {
            let may_name_plans = |column: &&NamingColumn| {
                let has_some = !column.is_doubtful && column.products.iter().any(Option::is_some);
                let is_named_so = inputs.purchases.is_none() && has_stem(&column.name, PLAN_STEMS);
                column.names_mostly_products() || has_some || is_named_so
            };
            ("no column clearly names the plans", Vec::from_iter(columns.iter().filter(may_name_plans)))
        }
        _ => ("several columns name plans", certain),
    };
    if candidates.is_empty() {
        return Ok(Vec::new());
    }

    let mut choices = Vec::from_iter(candidates.iter().take(CHOICES_MAX).map(|column| {
        let count = column.products.iter().flatten().count();
        let label = format!("{}, which names one in {count} of {} rows", column.name, column.products.len());
        Choice::new(label, Topic::PlanColumn, &column.name)
    }));
    choices.push(Choice::new("none", Topic::PlanColumn, NO_COLUMN));
    Err(SetupError::Open(Question {
        role: Role::Customers,
        text: format!("{text}. Which has the plan that a customer holds today?"),
        choices,
        allows_several: candidates.len() > 1,
    }))
}

/// Returns warnings. Fails if most of the present plans are not in the table, since their holders would get none.
pub(crate) fn check(inputs: &Inputs, mappings: &Mappings) -> Result<Vec<String>, SetupError> {
    let plans = super::declared(inputs, mappings);
    let Some((customers, mapping)) =
        mappings.with_export(inputs, Role::Customers).filter(|_| !plans.is_empty())
    else {
        return Ok(Vec::new());
    };

    let answered = inputs.answers.columns(Topic::PlanColumn, customers.columns());
    let mut answered = answered.map_err(SetupError::of(Role::Customers))?.into_iter();
    if let Some(index) = answered.find(|index| !mapping.target(*index).is_some_and(is_plan_tag)) {
        let name = &customers.columns()[index];
        let problem = format!(
            "column {name} has the present plan, but is not mapped so; give it `{{tag: {TAG}}}`, or change that answer"
        );
        return Err(SetupError::new(Role::Customers, problem));
    }

    let mut columns = read_columns(inputs, mappings, customers, &plans);
    columns.retain(|column| mapping.target(column.index).is_some_and(is_plan_tag));
    if columns.is_empty() && inputs.purchases.is_none() {
        return Ok(vec!["no file says who has which plan, so everybody is offered all of them".to_owned()]);
    }

    let mut warnings = Vec::new();
    for column in columns.iter().filter(|column| !column.others.is_empty()) {
        let problem = format!(
            "column {} names plans that the table lacks, or has twice: {}. Their holders are offered no plan. \
            Add each with its price, and mark it as not for sale if it is an old one",
            column.name,
            list_some(column.others.iter().cloned())
        );
        if !column.names_mostly_products() {
            return Err(SetupError::new(Role::Customers, format!("in most rows, {problem}")));
        }
        warnings.push(format!("customers: {problem}"));
    }
    Ok(warnings)
}

/// Compares cells as the engine does for a tag with `owns`.
fn read_columns(
    inputs: &Inputs,
    mappings: &Mappings,
    customers: &Export,
    products: &[Named],
) -> Vec<NamingColumn> {
    let mut positions = HashMap::new();
    for (position, product) in products.iter().enumerate() {
        let title = positions.entry(product.title.to_lowercase());
        title.and_modify(|earlier| *earlier = None).or_insert(Some(position));
    }
    positions
        .extend(products.iter().enumerate().map(|(position, row)| (row.id.to_lowercase(), Some(position))));

    let id_name = |role| {
        let (export, mapping): (&Export, &ProposedMapping) = mappings.with_export(inputs, role)?;
        Some(export.columns()[mapping.id?].clone())
    };
    let id_name = id_name(Role::Plans).or_else(|| id_name(Role::Products)).unwrap_or_default();
    let id = ProposedMapping::empty(customers, RowKind::Tags).id;

    let mut columns =
        Vec::from_iter(customers.columns().iter().enumerate().map(|(index, name)| NamingColumn {
            index,
            name: name.clone(),
            products: Vec::new(),
            other_count: 0,
            others: BTreeSet::new(),
            is_doubtful: !are_similar(&id_name, name) && !has_stem(name, PLAN_STEMS)
                || has_stem(name, "month mensu monat"),
        }));
    for cells in customers.cells().take(SAMPLE_ROWS) {
        for column in &mut columns {
            let cell = clean_cell(cells.get(column.index));
            let product = positions.get(&cell.to_lowercase()).copied().flatten().filter(|_| !is_null(cell));
            column.products.push(product);
            column.is_doubtful &= product.is_none() || is_small_number(cell);
            if product.is_none() && !is_null(cell) {
                column.other_count += 1;
                column.others.extend((column.others.len() < OTHERS_MAX).then(|| cell.to_owned()));
            }
        }
    }
    columns.retain(|column| Some(column.index) != id);
    columns
}
