//! Revenue: the amounts of the outcomes that are sums of money received.

use super::counted::treated_groups;
use crate::page_context::PageContext;
use node_api::report::{GroupAnswer, KpiAnswer, ResultsAnswer, unit_label};
use playbook::outcomes::OutcomeDefinition;
use playbook::{Formula, Playbook};
use std::collections::BTreeMap;

/// The outcomes whose amount is revenue. An amount has no declared unit, so it must be named like money, or be the outcome's worth.
pub(super) fn outcomes(context: &PageContext) -> Vec<&OutcomeDefinition> {
    let is_money = |playbook: &Playbook, outcome: &OutcomeDefinition| {
        let currency = &*playbook.tenant.currency;
        outcome.amount.as_ref().map(Formula::text).is_some_and(|amount| {
            unit_label(amount, Some(currency)).eq_ignore_ascii_case(currency)
                || outcome.worth.as_ref().map(Formula::text) == Some(amount)
        })
    };
    let Some(playbook) = context.formatter.playbook() else { return Vec::new() };
    playbook.results.gains().filter(|outcome| is_money(playbook, outcome)).collect()
}

/// The revenue of all customers.
pub(super) fn total(outcomes: &[&OutcomeDefinition], activity: &KpiAnswer) -> f64 {
    sum(&parts(outcomes, activity))
}

/// The outcomes that make up the revenue of all customers, with their amounts.
pub(super) fn parts<'a>(outcomes: &[&'a OutcomeDefinition], activity: &KpiAnswer) -> Vec<(&'a str, f64)> {
    largest_by_source(outcomes, |id| Some(activity.outcomes.get(id)?.amount))
}

/// The revenue of a report's customers outside its control groups. `None` if no outcome is revenue.
pub(super) fn of_report(context: &PageContext, report: &ResultsAnswer) -> Option<f64> {
    let outcomes = outcomes(context);
    let of_group =
        |group: &GroupAnswer| sum(&largest_by_source(&outcomes, |id| group.outcomes.get(id)?.amount));
    (!outcomes.is_empty()).then(|| treated_groups(report).map(of_group).sum())
}

/// Outcomes of one source may count the same sales, so only the largest of them is added.
fn largest_by_source<'a>(
    outcomes: &[&'a OutcomeDefinition],
    amount_of: impl Fn(&str) -> Option<f64>,
) -> Vec<(&'a str, f64)> {
    let mut by_source = BTreeMap::new();
    for outcome in outcomes {
        let Some(amount) = amount_of(&outcome.id) else { continue };
        let largest = by_source.entry(&outcome.source).or_insert((&*outcome.id, amount));
        if amount > largest.1 {
            *largest = (&*outcome.id, amount);
        }
    }
    by_source.into_values().collect()
}

fn sum(parts: &[(&str, f64)]) -> f64 {
    parts.iter().fold(0.0, |sum, (_, amount)| sum + amount)
}
