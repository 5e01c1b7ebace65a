//! The report as tables of text, which the terminal and the page both show.

use crate::report::{
    Budget, Comparison, ConditionShare, Details, Estimate, Figures, Measure, Programme, Rehearsal, Unreached,
};
use node_api::code_labels;
use node_console::standalone::{format_count, format_decimal, percent};

/// The total shows them even when they are zero.
pub(crate) const MAIN_MEASURES: [Measure; 4] =
    [Measure::Entries, Measure::Texts, Measure::Rewards, Measure::Cost];
const TOTAL_TITLE: &str = "All programmes";
/// More days of stages are thinned out to this many.
const STAGE_ROWS_MAX: usize = 14;

/// The first column has labels, and the others have numbers or dates.
pub struct Table {
    pub title: String,
    pub header: Vec<String>,
    pub rows: Vec<Row>,
}

pub struct Row {
    /// It breaks down an earlier row.
    pub is_part: bool,
    pub cells: Vec<String>,
}

impl Rehearsal {
    pub fn describe_sample(&self) -> String {
        let customers = format_count(self.sample.customers);
        let period = format!("{} to {}", self.from, self.until);
        if self.is_exact() {
            return format!("{period}, for all {customers} customers.");
        }
        let base = format_count(self.sample.base);
        format!(
            "{period}, for a sample of {customers} of about {base} customers. Figures are scaled to all of them."
        )
    }

    /// The total, and then each programme.
    pub fn figure_tables(&self) -> Vec<Table> {
        let programmes = self.programmes.iter().map(|programme| (programme.title(), &programme.figures));
        let all = [(TOTAL_TITLE.to_owned(), &self.total)].into_iter().chain(programmes);
        all.map(|(title, figures)| self.figure_table(title, figures)).collect()
    }

    /// This playbook's and then the other's, each with the end of its titles.
    pub fn all_details(&self) -> impl Iterator<Item = (&Details, &'static str)> {
        let other = self.against.iter().map(|details| (details, ", under the other playbook"));
        [(&self.details, "")].into_iter().chain(other)
    }

    pub fn caveats(&self) -> impl Iterator<Item = (&'static str, &[String])> {
        let all = [("Warnings", &self.warnings), ("Assumed", &self.assumed), ("Left out", &self.left_out)];
        all.into_iter().filter(|(_, lines)| !lines.is_empty()).map(|(title, lines)| (title, &lines[..]))
    }

    pub(crate) fn is_exact(&self) -> bool {
        self.sample.share >= 1.0
    }

    pub(crate) fn label(&self, measure: Measure) -> String {
        if measure.is_money() {
            format!("{} ({})", measure.label(), self.currency)
        } else {
            measure.label().to_owned()
        }
    }

    /// Only an exact amount of money has decimals.
    pub(crate) fn format(&self, measure: Measure, amount: f64) -> String {
        format_decimal(amount, if measure.is_money() && self.is_exact() { 2 } else { 0 })
    }

    fn figure_table(&self, title: String, figures: &Figures) -> Table {
        let is_total = title == TOTAL_TITLE;
        let is_sampled = !self.is_exact();
        let is_compared = self.against.is_some();
        let columns = [
            ("Figure", true),
            (if is_compared { "This playbook" } else { "All customers" }, true),
            ("95 % interval", is_sampled),
            ("In the sample", is_sampled),
            ("The other", is_compared),
            ("Difference", is_compared),
            ("95 % interval", is_compared && is_sampled),
        ];
        let row = |label: String, is_part, measure, comparison: &Comparison| {
            let value = |estimate: Estimate| self.format(measure, estimate.value);
            let interval = |Estimate { low, high, .. }| {
                if low == high {
                    String::new()
                } else {
                    [low, high].map(|end| self.format(measure, end)).join(" to ")
                }
            };
            let signed = |estimate: Estimate| {
                format!("{}{}", if estimate.value > 0.0 { "+" } else { "" }, value(estimate))
            };
            let cells = [
                label,
                value(comparison.estimate),
                interval(comparison.estimate),
                self.format(measure, comparison.estimate.in_sample),
                comparison.against.map(value).unwrap_or_default(),
                comparison.difference.map(signed).unwrap_or_default(),
                comparison.difference.map(interval).unwrap_or_default(),
            ];
            let shown = cells.into_iter().zip(columns).filter(|(_, (_, is_shown))| *is_shown);
            Row { is_part, cells: shown.map(|(cell, _)| cell).collect() }
        };

        let mut rows = Vec::new();
        for (&measure, figure) in figures {
            if is_total && MAIN_MEASURES.contains(&measure) || !figure.whole.is_zero() {
                rows.push(row(self.label(measure), false, measure, &figure.whole));
                rows.extend(
                    figure.by.iter().map(|(by, part)| row(part_label(measure, by), true, measure, part)),
                );
            }
        }
        let header = columns.into_iter().filter(|(_, is_shown)| *is_shown).map(|(name, _)| name.to_owned());
        Table { title, header: header.collect(), rows }
    }
}

impl Programme {
    fn title(&self) -> String {
        match self.id.split_once(':') {
            Some(("journey", id)) => format!("Journey {id}"),
            Some(("order", id)) => format!("Texts about the order {id}"),
            _ => self.id.to_string(),
        }
    }
}

impl Details {
    pub fn budget_table(&self, title_end: &str) -> Option<Table> {
        let row = |budget: &Budget| {
            let ends_on = budget.ends_on.clone().unwrap_or_else(|| "not used up".to_owned());
            let [limit, used] = [budget.limit, budget.used].map(|amount| format_decimal(amount, 0));
            let cells =
                vec![budget.id.to_string(), budget.from.clone().unwrap_or_default(), limit, used, ends_on];
            Row { is_part: false, cells }
        };
        let header = ["Budget", "Period from", "Limit", "Used", "Ends on"].map(str::to_owned).into();
        let rows = Vec::from_iter(self.budgets.iter().map(row));
        (!rows.is_empty()).then(|| Table {
            title: format!("Budgets and total caps{title_end}"),
            header,
            rows,
        })
    }

    /// It ends with the last day.
    pub fn stage_table(&self, title_end: &str) -> Option<Table> {
        let names = self.stages.first()?.customers.keys().map(ToString::to_string);
        let days = self.stages.iter().rev().step_by(self.stages.len().div_ceil(STAGE_ROWS_MAX)).rev();
        let rows = days.map(|day| {
            let counts = day.customers.values().map(|count| format_decimal(*count, 0));
            Row { is_part: false, cells: [day.day.clone()].into_iter().chain(counts).collect() }
        });
        let header = ["Day".to_owned()].into_iter().chain(names).collect();
        Some(Table {
            title: format!("Stages at the end of the day{title_end}"),
            header,
            rows: rows.collect(),
        })
    }
}

impl Unreached {
    /// How often each condition held, if there are several.
    pub fn describe_conditions(&self) -> impl Iterator<Item = String> {
        let several = self.conditions.iter().filter(|_| self.conditions.len() > 1);
        several.map(|ConditionShare { condition, met }| {
            if *met == 0.0 {
                format!("`{condition}` never held")
            } else {
                format!("`{condition}` held in {} of the checks", percent(*met))
            }
        })
    }
}

pub(crate) fn reason_label(measure: Measure, code: &str) -> String {
    if measure == Measure::MissedEntries {
        code_labels::missed_entry(code)
    } else {
        code_labels::not_sent(code)
    }
}

fn part_label(measure: Measure, by: &str) -> String {
    match measure {
        Measure::Rewards | Measure::ReversedRewards => by.to_owned(),
        _ => format!("{by}: {}", reason_label(measure, by)),
    }
}
