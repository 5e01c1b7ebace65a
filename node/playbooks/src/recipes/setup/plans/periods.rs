//! Finds out what time each plan's price pays for. Without that, 100 a year would be an upgrade from 40 a month.
//!
//! Only a column with the cycle of billing settles it. A validity may be a minimum term, and a title may mention one.

use crate::recipes::setup::questions::{CHOICES_MAX, Choice, Question, SetupError, Topic, list_some};
use crate::recipes::setup::{Inputs, Mappings};
use node_tables::cell_values::{bare_id, clean_cell, is_null};
use node_tables::column_names::{has_part, split_words};
use node_tables::export::{Export, Role};
use node_tables::proposal::{ProposedMapping, SKIP, sample};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const MONTH: &str = "month";
const MONTH_DAYS: f64 = 30.0;
/// A yearly price is at least so many monthly ones.
const YEARLY_FACTOR_MIN: f64 = 8.0;
/// The purchases that are searched for cycles of billing.
const SAMPLE_ROWS: usize = 100_000;

/// Each unit's days and words. A word of over five letters may have any ending.
const UNITS: [(f64, &str); 6] = [
    (1.0, "d day days daily dia dias día días diario diário tag tage täglich jour jours harian день дней"),
    (7.0, "week weeks weekly semana woche wochen wöchentlich semaine hebdomadaire mingguan неделя"),
    (
        MONTH_DAYS,
        "month months monthly mo mes meses mês mensal mensual mensuel mensile monat monate monatlich mois bulanan месяц",
    ),
    (3.0 * MONTH_DAYS, "quarter trimestr quartal vierteljährlich"),
    (6.0 * MONTH_DAYS, "semestr semiannual biannual halfyearly halbjährlich"),
    (
        365.0,
        "year years yearly yr annual anual annuel an ans ano año anos años jahr jahre jährlich tahunan год",
    ),
];
/// Parts of the names of columns that say how long a plan runs, which need not be what its price pays for.
const TERM_PARTS: &str =
    "valid duration dura durée duree laufzeit gültig vigen term contract commit срок days months meses";
const CYCLE_PARTS: &str = "period cycle interval frequen billing";

pub(crate) struct Plan {
    pub id: String,
    pub title: String,
    pub price: Option<f64>,
}

/// By the ids of the plans. Those that it lacks are paid by the month.
pub(crate) type Periods = BTreeMap<String, String>;

/// One way to read the periods.
pub(crate) struct Reading {
    pub periods: Periods,
    /// The column of the plans that it comes from, with the period for each of its cells.
    pub column: Option<(usize, BTreeMap<String, String>)>,
    /// Such as `as column cycle says`.
    pub source: String,
    is_certain: bool,
}

impl Reading {
    fn new(periods: Periods, source: &str) -> Reading {
        Reading { periods, column: None, source: source.to_owned(), is_certain: false }
    }

    pub fn period_of(&self, id: &str) -> &str {
        self.periods.get(id).map_or(MONTH, String::as_str)
    }

    pub fn is_uniform(&self, plans: &[Plan]) -> bool {
        BTreeSet::from_iter(plans.iter().map(|plan| self.period_of(&plan.id))).len() <= 1
    }

    /// Such as `as their names say: Saver (100) per year; the others per month`.
    pub fn describe(&self, plans: &[Plan]) -> String {
        let others = plans.iter().filter(|plan| self.period_of(&plan.id) != MONTH);
        let describe = |plan: &Plan| {
            format!("{} ({}) per {}", plan.title, plan.price.unwrap_or_default(), self.period_of(&plan.id))
        };
        let others = Vec::from_iter(others.map(describe));
        match others.len() {
            0 => "all per month".to_owned(),
            count if count == plans.len() => format!("{}: {}", self.source, list_some(others)),
            _ => format!("{}: {}; the others per month", self.source, list_some(others)),
        }
    }
}

/// Whether a price's column is named like a monthly one.
pub(crate) fn is_monthly(name: &str) -> bool {
    parse_within(name).is_some_and(|period| period == MONTH)
}

/// `role` is that of the table with the plans.
pub(crate) fn settle(
    inputs: &Inputs,
    mappings: &Mappings,
    role: Role,
    plans: &[Plan],
) -> Result<Reading, SetupError> {
    let (export, mapping) = mappings.with_export(inputs, role).expect("the plans were read from it");
    let answered_column = inputs.answers.columns(Topic::PeriodColumn, export.columns());
    if let Some(index) = answered_column.map_err(SetupError::of(role))?.pop() {
        if inputs.answers.has(Topic::Period) {
            return Err(SetupError::new(
                role,
                "the periods come either from a column or from your answers; choose one of the two",
            ));
        }
        let problem =
            format!("column {} has cells that are no period, such as month or 28", export.columns()[index]);
        return read_column(export, mapping, index).ok_or_else(|| SetupError::new(role, problem));
    }
    if inputs.answers.has(Topic::Period) {
        return read_answers(inputs, plans).map_err(|problem| SetupError::new(role, problem));
    }

    let price_period = mapping.column_of("price").and_then(|index| parse_within(&export.columns()[index]));
    let skipped = (0..export.columns().len()).filter(|index| mapping.choice(*index) == SKIP);
    let may_have_periods = |index: &usize| {
        let name = &export.columns()[*index];
        let has_words = sample(export, *index).all(|cell| cell.parse::<f64>().is_err());
        !has_part(name, "trial notice grace")
            && (has_words || has_part(name, TERM_PARTS) || has_part(name, CYCLE_PARTS))
    };
    let mut readings = Vec::from_iter(
        skipped.filter(may_have_periods).filter_map(|index| read_column(export, mapping, index)),
    );
    readings.extend(read_purchases(inputs, mappings, plans));

    // The price's own name overrules no other sign, but makes it doubtful.
    let agrees = |reading: &Reading| {
        price_period
            .as_ref()
            .is_none_or(|period| plans.iter().all(|plan| reading.period_of(&plan.id) == period))
    };
    if let Some(position) = readings.iter().position(|reading| reading.is_certain && agrees(reading)) {
        return Ok(readings.swap_remove(position));
    }

    readings.retain(|reading| !reading.is_uniform(plans));
    if readings.is_empty() {
        let named = |plan: &Plan| {
            Some((plan.id.clone(), parse_within(&plan.title).or_else(|| parse_within(&plan.id))?))
        };
        readings.push(Reading::new(plans.iter().filter_map(named).collect(), "as their names say"));
        readings.retain(|reading| !reading.is_uniform(plans));
    }

    let cheapest =
        plans.iter().filter_map(|plan| plan.price).filter(|price| *price > 0.0).fold(f64::MAX, f64::min);
    let may_be_yearly =
        |plan: &&Plan| price_period.is_none() && plan.price >= Some(cheapest * YEARLY_FACTOR_MIN);
    let dear = Vec::from_iter(plans.iter().filter(may_be_yearly));
    if readings.is_empty() && dear.is_empty() {
        let period = price_period.as_deref().unwrap_or(MONTH);
        let periods = plans.iter().map(|plan| (plan.id.clone(), period.to_owned()));
        return Ok(Reading::new(periods.collect(), "as the price's column says"));
    }
    Err(SetupError::Open(question(export, role, plans, &readings, &dear)))
}

fn question(export: &Export, role: Role, plans: &[Plan], readings: &[Reading], dear: &[&Plan]) -> Question {
    let mut choices = vec![Choice::new("all per month", Topic::Period, MONTH)];
    for reading in readings {
        let answers = match &reading.column {
            Some((index, _)) => vec![(Topic::PeriodColumn, export.columns()[*index].clone())],
            None => {
                let others = reading.periods.iter().filter(|(_, period)| *period != MONTH);
                others.map(|(id, period)| (Topic::Period, format!("{id}={period}"))).collect()
            }
        };
        choices.push(Choice { label: reading.describe(plans), answers });
    }

    // Nobody may have bought a yearly plan, and its name may not say so.
    let is_open = |plan: &&&Plan| readings.iter().all(|reading| !reading.periods.contains_key(&plan.id));
    let single_choices = Vec::from_iter(dear.iter().filter(is_open).take(CHOICES_MAX).map(|plan| {
        let also = if readings.is_empty() { "" } else { "also " };
        let label = format!("{also}{} ({}) per year", plan.title, plan.price.unwrap_or_default());
        Choice::new(label, Topic::Period, format!("{}=year", plan.id))
    }));
    Question {
        role,
        text: "plans are compared by the month, and these may have different periods. What time does each price pay for?".to_owned(),
        allows_several: !single_choices.is_empty(),
        choices: [choices, single_choices].concat(),
    }
}

fn read_answers(inputs: &Inputs, plans: &[Plan]) -> Result<Reading, String> {
    let mut answers =
        Vec::from_iter(inputs.answers.about(Topic::Period).map(|text| (text.rsplit_once('='), text)));
    answers.sort_by_key(|(pair, _)| pair.is_some());

    let mut periods = Periods::new();
    for (pair, text) in answers {
        let (name, word) = pair.map_or((None, text), |(name, word)| (Some(name), word));
        let period =
            parse(word).ok_or_else(|| format!("{word} is no period; write day, week, month, year or 28d"))?;

        let is_meant = |plan: &&Plan| name.is_none_or(|name| name == plan.id || name == plan.title);
        if !plans.iter().any(|plan| is_meant(&plan)) {
            let ids = list_some(plans.iter().map(|plan| plan.id.clone()));
            return Err(format!("no plan is called {}; they are: {ids}", name.unwrap_or_default()));
        }
        periods.extend(plans.iter().filter(is_meant).map(|plan| (plan.id.clone(), period.clone())));
    }
    Ok(Reading::new(periods, "as you have said"))
}

/// `None` unless every filled cell is a period. A number has the unit that the column is named after.
fn read_column(export: &Export, mapping: &ProposedMapping, index: usize) -> Option<Reading> {
    let name = &export.columns()[index];
    let cells = export.cells().map(|cells| {
        (
            bare_id(cells.get(mapping.id.unwrap_or_default())).to_owned(),
            clean_cell(cells.get(index)).to_owned(),
        )
    });
    let cells = Vec::from_iter(cells.filter(|(_, cell)| !is_null(cell)));

    let counts = || cells.iter().filter_map(|(_, cell)| cell.parse::<f64>().ok());
    let are_months = counts().all(|count| [1.0, 2.0, 3.0, 6.0, 12.0, 18.0, 24.0, 36.0].contains(&count));
    let unit = split_words(name).iter().find_map(|word| unit_days(word));
    let unit = unit.unwrap_or(if are_months { MONTH_DAYS } else { 1.0 });

    let (mut periods, mut values) = (Periods::new(), BTreeMap::new());
    for (id, cell) in &cells {
        let period = cell.parse::<f64>().map_or_else(|_| parse(cell), |count| name_of(count * unit))?;
        periods.insert(id.clone(), period.clone());
        values.insert(cell.clone(), period);
    }
    let reading = Reading::new(periods, &format!("as column {name} says"));
    let is_certain = is_cycle(name, values.keys());
    (!values.is_empty()).then_some(Reading { column: Some((index, values)), is_certain, ..reading })
}

/// The columns of the purchases in which each plan always has the same period.
fn read_purchases(inputs: &Inputs, mappings: &Mappings, plans: &[Plan]) -> Vec<Reading> {
    let Some((export, mapping)) = mappings.with_export(inputs, Role::Purchases) else { return Vec::new() };
    let Some(product) = mapping.column_of("product") else { return Vec::new() };
    let ids = BTreeSet::from_iter(plans.iter().map(|plan| plan.id.as_str()));

    let read = |(index, name): (usize, &String)| {
        let (mut periods, mut spellings) = (Periods::new(), BTreeSet::new());
        for cells in export.cells().take(SAMPLE_ROWS) {
            let (id, cell) = (bare_id(cells.get(product)), clean_cell(cells.get(index)));
            if !ids.contains(id) || is_null(cell) {
                continue;
            }
            let period = parse(cell)?;
            if *periods.entry(id.to_owned()).or_insert_with(|| period.clone()) != period {
                return None;
            }
            spellings.insert(cell.to_owned());
        }

        let is_certain = periods.len() == ids.len() && is_cycle(name, spellings.iter());
        Some(Reading {
            is_certain,
            ..Reading::new(periods, &format!("as the purchases' column {name} says"))
        })
    };
    export.columns().iter().enumerate().filter_map(read).collect()
}

/// `24 months` may be a term in any column, and `monthly` is one only in a column that is called so.
fn is_cycle<'a>(name: &str, mut cells: impl Iterator<Item = &'a String>) -> bool {
    let is_term = has_part(name, TERM_PARTS) || has_part(name, "min");
    !is_term
        && (has_part(name, "billing cycle interval") || cells.all(|cell| !cell.contains(char::is_numeric)))
}

/// The period of a text that has nothing else, such as `yearly`, `28d` or `per 3 months`.
fn parse(text: &str) -> Option<String> {
    let text = text.trim().to_lowercase();
    let text = ["per ", "every ", "/"].iter().find_map(|start| text.strip_prefix(start)).unwrap_or(&text);
    let (count, unit) = text.split_at(text.find(|ch: char| !ch.is_ascii_digit())?);
    let count = if count.is_empty() { 1.0 } else { count.parse().ok()? };
    name_of(count * unit_days(&unit.replace([' ', '-'], ""))?)
}

/// The first period that a title or a name mentions.
fn parse_within(text: &str) -> Option<String> {
    let words = split_words(text);
    (0..words.len()).filter(|index| words[*index].len() > 2).find_map(|index| {
        let counted = index.checked_sub(1).and_then(|previous| parse(&words[previous..=index].concat()));
        counted.or_else(|| parse(&words[index]))
    })
}

fn unit_days(word: &str) -> Option<f64> {
    let fits = |known: &str| word == known || known.chars().count() > 5 && word.starts_with(known);
    UNITS.iter().find(|(_, words)| words.split(' ').any(fits)).map(|(days, _)| *days)
}

/// As a playbook writes it.
fn name_of(days: f64) -> Option<String> {
    Some(match days.round() as i64 {
        1 => "day".to_owned(),
        7 => "week".to_owned(),
        30 | 31 => MONTH.to_owned(),
        360 | 365 | 366 => "year".to_owned(),
        days @ 2..=3_660 => format!("{days}d"),
        _ => return None,
    })
}
