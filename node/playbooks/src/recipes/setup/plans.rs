//! Plans are products of which a customer has one. Prepaid bundles look the same and are held together, so plans are never guessed:
//! a table that looks like them leads to a question.

pub(super) mod ends;
pub(super) mod periods;
pub(super) mod present;

use super::history::History;
use super::questions::{CHOICES_MAX, Choice, Question, SetupError, Topic, list_some};
use super::shop::KPI;
use super::{Inputs, Mappings};
use node_tables::cell_values::{bare_id, clean_cell};
use node_tables::column_names::{PLAN_STEMS, has_part, has_stem, split_words};
use node_tables::export::{Export, Role};
use node_tables::mapping::Mapping;
use node_tables::numbers::Decimal;
use node_tables::products::new_mapping::{amount, new_mapping};
use node_tables::proposal::links::first_key;
use node_tables::proposal::{ProposedMapping, sample};
use std::collections::BTreeSet;

/// The family of all rows in a table of plans.
pub(super) const FAMILY: &str = "plans";

const PRICE_PARTS: &str = "price preis prix precio preco preço prezzo fee charge cost pay rent amount valor gebühr gebuehr \
    cuota harga fiyat цена плата стоимость";
/// What is charged once, or for each unit.
const OTHER_PRICE_STEMS: &str = "per pro par por extra overage excess setup activation connection install deposit \
    anschluss einmal onetime roaming late cancel";

/// A product as its export names it.
pub(super) struct Named {
    pub id: String,
    pub title: String,
    pub category: String,
}

/// The rows of a table of plans or products.
pub(super) fn rows(export: &Export, mapping: &ProposedMapping) -> impl Iterator<Item = Named> {
    let columns = [mapping.id, mapping.column_of("title"), mapping.column_of("family")];
    export.cells().map(move |cells| {
        let [id, title, category] = columns.map(|index| index.map_or("", |index| cells.get(index)));
        Named {
            id: bare_id(id).to_owned(),
            title: clean_cell(title).to_owned(),
            category: clean_cell(category).to_owned(),
        }
    })
}

/// The rows that are declared to be plans.
pub(super) fn declared(inputs: &Inputs, mappings: &Mappings) -> Vec<Named> {
    let mut plans = Vec::new();
    for role in [Role::Plans, Role::Products] {
        let all = mappings
            .with_export(inputs, role)
            .into_iter()
            .flat_map(|(export, mapping)| rows(export, mapping));
        plans.extend(all.filter(|row| is_plan(inputs, role, &row.category)));
    }
    plans
}

pub(super) fn is_plan(inputs: &Inputs, role: Role, category: &str) -> bool {
    role == Role::Plans || inputs.answers.about(Topic::PlanCategory).any(|name| name == category)
}

/// A plan is compared with every other by its price, so it has no family or value of its own, and its price is never a guess.
pub(super) fn guess_mapping(
    inputs: &Inputs,
    export: &Export,
    given: &Mapping,
) -> Result<ProposedMapping, SetupError> {
    let mut mapping = new_mapping(export, given, KPI).map_err(SetupError::of(Role::Plans))?;
    if let Some(index) = mapping.column_of("family") {
        mapping.rules[index] = serde_json::Value::Null;
    }
    if let Some(index) = mapping.column_of(&format!("value.{KPI}")) {
        mapping.rules[index] = serde_json::Value::Null;
    }

    let answered = inputs.answers.columns(Topic::PriceColumn, export.columns());
    let price = match answered.map_err(SetupError::of(Role::Plans))?.pop() {
        Some(index) => index,
        None => find_price(export, &mapping)?,
    };
    mapping.assign(price, "price");
    if mapping.id == Some(price) {
        mapping.id = first_key(export).filter(|key| *key != price);
    }
    Ok(mapping)
}

fn find_price(export: &Export, mapping: &ProposedMapping) -> Result<usize, SetupError> {
    let names = export.columns();
    let holds_amounts = |index: &usize| {
        let is_amount =
            |cell: &String| amount(cell, Decimal::Point).or(amount(cell, Decimal::Comma)).is_some();
        let (amounts, others): (Vec<_>, Vec<_>) = sample(export, *index).partition(is_amount);
        amounts.len() > others.len() && mapping.id != Some(*index) && mapping.target(*index) != Some("title")
    };
    let numbers = Vec::from_iter((0..names.len()).filter(holds_amounts));

    let is_price = |index: &&usize| {
        let name = &names[**index];
        has_part(name, PRICE_PARTS)
            && mapping.target(**index) != Some("sale_price")
            && (periods::is_monthly(name) || !has_other_price_word(name))
    };
    if let [price] = Vec::from_iter(numbers.iter().filter(is_price))[..] {
        return Ok(*price);
    }
    if numbers.is_empty() {
        return Err(SetupError::new(
            Role::Plans,
            "no column has prices such as 9.99 or 9,99 EUR, by which plans are compared; add one",
        ));
    }

    let choice = |index: &usize| {
        let cells = Vec::from_iter(sample(export, *index).take(3)).join(", ");
        Choice::new(format!("{} ({cells})", names[*index]), Topic::PriceColumn, &names[*index])
    };
    Err(SetupError::Open(Question {
        role: Role::Plans,
        text: "which column has the price that a customer pays again and again?".to_owned(),
        choices: numbers.iter().take(CHOICES_MAX).map(choice).collect(),
        allows_several: false,
    }))
}

fn has_other_price_word(name: &str) -> bool {
    let words = split_words(name);
    OTHER_PRICE_STEMS.split_whitespace().any(|other| words.iter().any(|word| word == other))
}

/// Asks about products that look like plans, unless the user has said what the plans are.
pub(super) fn check_products(
    inputs: &Inputs,
    mappings: &Mappings,
    history: &History,
) -> Result<(), SetupError> {
    let Some((export, mapping)) = mappings.with_export(inputs, Role::Products) else { return Ok(()) };
    let products = Vec::from_iter(rows(export, mapping));
    let mut categories = BTreeSet::from_iter(products.iter().map(|row| row.category.as_str()));
    categories.remove("");

    if let Some(name) = inputs.answers.about(Topic::PlanCategory).find(|name| !categories.contains(name)) {
        let known = list_some(categories.into_iter().map(str::to_owned));
        return Err(SetupError::new(
            Role::Products,
            format!("no product has the category {name}; they have: {known}"),
        ));
    }
    let is_declared = inputs.plans.is_some()
        || inputs.answers.has(Topic::NoPlans)
        || inputs.answers.has(Topic::PlanCategory)
        || mapping.column_of("replaces").is_some();
    if is_declared || products.len() < 2 {
        return Ok(());
    }

    let is_plan_word =
        |text: &str| has_stem(text, PLAN_STEMS) && !has_stem(text, "plant plank plane planner");
    let titled_count = products.iter().filter(|row| is_plan_word(&row.title)).count();
    let reason = if let Some(name) = export.columns().iter().find(|name| is_plan_word(name)) {
        format!("they have a column {name}")
    } else if let Some(category) = categories.iter().find(|name| is_plan_word(name)) {
        format!("they have a category {category}")
    } else if titled_count > 1 && 10 * titled_count >= products.len() {
        format!("{titled_count} of them are called so")
    } else if let Some(column) = present::naming_columns(inputs, mappings, &products).first() {
        format!("the customers' column {} names them", column.name)
    } else if history.has_contracts() {
        "their purchases run for a time, or repeat as payments do".to_owned()
    } else {
        return Ok(());
    };

    let mut choices = vec![
        Choice::new("yes: each row is a plan, and is offered only as an upgrade", Topic::Plans, ""),
        Choice::new(
            "no: they are held together or bought again, as bundles and goods are",
            Topic::NoPlans,
            "",
        ),
    ];
    let mut categories = Vec::from_iter(categories);
    categories.sort_by_key(|name| !is_plan_word(name));
    if categories.len() > 1 {
        let choice =
            |name: &&str| Choice::new(format!("the products of {name} are"), Topic::PlanCategory, *name);
        choices.extend(categories.iter().take(CHOICES_MAX).map(choice));
    }
    Err(SetupError::Open(Question {
        role: Role::Products,
        text: format!(
            "these products look like plans, since {reason}. Does a customer have only one of them at a time?"
        ),
        allows_several: choices.len() > 2,
        choices,
    }))
}
