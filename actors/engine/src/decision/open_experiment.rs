//! Whether an experiment is open to a customer, given its segment, end date, contact limit and budget.
//!
//! For arm assignment, see [`playbook::arms`].

use crate::customer::contact_history::Unit;
use crate::decision::context::CaseFacts;
use crate::decision::totals::{TakenUnit, UnitsLeft};
use playbook::base::hold::Holds;
use playbook::base::value::Name;
use playbook::experiments::Experiment;

/// The name prefix of a stopped experiment, which is passed and logged with the totals. Their names contain `@`, so none
/// collides.
const STOPPED: &str = "stopped experiment ";
/// The name prefix of an experiment's budget.
const BUDGET: &str = "budget of experiment ";

/// Stopped experiments, as decision inputs.
pub fn stopped(holds: &Holds) -> impl Iterator<Item = UnitsLeft> {
    holds.experiments().map(|id| UnitsLeft { name: format!("{STOPPED}{id}").into(), units: 0 })
}

/// Whether the customer may take part now.
pub fn is_open(experiment: &Experiment, facts: &CaseFacts<'_>, left: &[UnitsLeft]) -> bool {
    let is_spent = |total: Option<(Name, u32)>| {
        let name = total.map(|(cap, _)| Unit { cap, from: None, to: None }.name());
        name.is_some_and(|name| left.iter().any(|told| told.units == 0 && told.name == name))
    };
    let is_stopped = left.iter().any(|told| told.name.strip_prefix(STOPPED) == Some(&*experiment.id));
    !is_stopped
        && experiment.until.is_none_or(|until| facts.now < until)
        && experiment.segment.as_ref().is_none_or(|segment| segment.holds(facts) == Some(true))
        && !is_spent(contacts(experiment))
        && !is_spent(money(experiment))
}

/// What a contact takes of an experiment that may make so many, or spend so much.
pub fn taken_by_contact(experiment: &Experiment, channel: &Name) -> Vec<TakenUnit> {
    let taken = |(cap, limit): (Name, u32)| TakenUnit { unit: Unit { cap, from: None, to: None }, limit };
    let costs = experiment.budget.iter().flat_map(|budget| &budget.of_contact);
    let parts = costs.filter(|(name, _)| name == channel).map(|(_, parts)| *parts).sum::<u32>();
    let money = money(experiment).into_iter().flat_map(|total| vec![taken(total); parts as usize]);
    contacts(experiment).map(taken).into_iter().chain(money).collect()
}

/// Whether the unit is of an experiment's budget.
pub fn is_budget(unit: &Unit) -> bool {
    unit.cap.starts_with(BUDGET)
}

/// The total of an experiment's contacts, and how many there may be.
fn contacts(experiment: &Experiment) -> Option<(Name, u32)> {
    Some((format!("experiment {}", experiment.id).into(), experiment.contacts_max?))
}

/// The total of an experiment's money, and its parts.
fn money(experiment: &Experiment) -> Option<(Name, u32)> {
    Some((format!("{BUDGET}{}", experiment.id).into(), experiment.budget.as_ref()?.parts))
}
