//! Whether an experiment is open to a customer: its segment, its end, and the contacts and the money that it may take.
//!
//! Leaves out who is dealt to it ([`playbook::arms`]).

use crate::customer::contact_history::Unit;
use crate::decision::context::CaseFacts;
use crate::decision::totals::{TakenUnit, UnitsLeft};
use playbook::base::hold::Holds;
use playbook::base::value::Name;
use playbook::experiments::Experiment;

/// Begins the name of what a decision is told of an experiment that was stopped: among totals, so that it is logged with them. No total
/// is called so: theirs hold an `@`.
const STOPPED: &str = "stopped experiment ";

/// What decisions are told of experiments that were stopped.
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

/// The total of an experiment's contacts, and how many there may be.
fn contacts(experiment: &Experiment) -> Option<(Name, u32)> {
    Some((format!("experiment {}", experiment.id).into(), experiment.contacts_max?))
}

/// The total of an experiment's money, and its parts.
fn money(experiment: &Experiment) -> Option<(Name, u32)> {
    Some((format!("budget of experiment {}", experiment.id).into(), experiment.budget.as_ref()?.parts))
}
