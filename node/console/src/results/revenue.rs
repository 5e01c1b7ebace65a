//! Revenue: the amounts of the outcomes that are sums of money received.

use crate::page_context::PageContext;
use node_api::report::{KpiAnswer, unit_label};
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

/// The revenue of all customers. Outcomes of one source may count the same sales, so only the largest of them is added.
pub(super) fn total(outcomes: &[&OutcomeDefinition], activity: &KpiAnswer) -> f64 {
    let mut by_source = BTreeMap::new();
    for outcome in outcomes {
        let Some(counted) = activity.outcomes.get(&*outcome.id) else { continue };
        let largest = by_source.entry(&outcome.source).or_insert(counted.amount);
        *largest = largest.max(counted.amount);
    }
    by_source.values().fold(0.0, |sum, amount| sum + amount)
}
