//! Whether an experiment is open to a customer, given control groups and its segment, end date, contact limit and budget.
//!
//! For arm assignment, see [`playbook::arms`].

use crate::customer::contact_history::Unit;
use crate::decision::context::DecisionInputs;
use crate::decision::experiment_holdouts::is_excluded;
use crate::decision::totals::{TakenUnit, UnitsLeft};
use learning::active::Active;
use playbook::arms::{AssignedArm, dealt};
use playbook::base::value::Name;
use playbook::experiments::Experiment;
use playbook::phases::report_id;

/// The name prefix of a stopped experiment, which is passed and logged with the totals. Their names contain `@`, so none
/// collides.
const STOPPED: &str = "stopped experiment ";
/// The name prefix of an experiment's budget.
const BUDGET: &str = "budget of experiment ";
/// The name prefix of an experiment whose id was used before. Its `units` are the phase whose totals apply.
const REUSED: &str = "reused experiment ";

/// The state of experiments outside the playbook, as decision inputs.
pub fn experiment_states(active: &Active) -> impl Iterator<Item = UnitsLeft> {
    active.playbook.experiments.iter().filter_map(|experiment| {
        if active.experiment_stop(&experiment.id).is_some() {
            return Some(stopped(experiment));
        }
        let units = active.phases.of(&experiment.id).last()?.budget_phase;
        (units > 1).then(|| UnitsLeft { name: format!("{REUSED}{}", experiment.id).into(), units })
    })
}

/// The decision input that closes an experiment.
pub fn stopped(experiment: &Experiment) -> UnitsLeft {
    UnitsLeft { name: format!("{STOPPED}{}", experiment.id).into(), units: 0 }
}

/// The customer's experiment and arm.
pub fn assign<'a>(facts: &DecisionInputs<'a>, left: &[UnitsLeft]) -> Option<AssignedArm<'a>> {
    dealt(&facts.playbook.experiments, facts.customer.id(), |experiment| is_open(experiment, facts, left))
}

/// The phase whose totals the experiment spends.
pub fn budget_phase(experiment: &Experiment, left: &[UnitsLeft]) -> u32 {
    left.iter().find(|one| one.name.strip_prefix(REUSED) == Some(&*experiment.id)).map_or(1, |one| one.units)
}

fn is_open(experiment: &Experiment, facts: &DecisionInputs<'_>, left: &[UnitsLeft]) -> bool {
    let phase = budget_phase(experiment, left);
    let is_spent = |total: Option<(Name, u32)>| {
        let name = total.map(|(cap, _)| Unit { cap, from: None, to: None }.name());
        name.is_some_and(|name| left.iter().any(|told| told.units == 0 && told.name == name))
    };
    let is_stopped = left.iter().any(|told| told.name.strip_prefix(STOPPED) == Some(&*experiment.id));
    !is_stopped
        && !is_excluded(experiment, facts.customer.id(), facts.playbook, facts.now)
        && experiment.until.is_none_or(|until| facts.now < until)
        && experiment.segment.as_ref().is_none_or(|segment| segment.holds(facts) == Some(true))
        && !is_spent(contacts(experiment, phase))
        && !is_spent(money(experiment, phase))
}

/// What a contact takes of an experiment that may make so many, or spend so much.
pub fn taken_by_contact(experiment: &Experiment, phase: u32, channel: &Name) -> Vec<TakenUnit> {
    let taken = |(cap, limit): (Name, u32)| TakenUnit { unit: Unit { cap, from: None, to: None }, limit };
    let costs = experiment.budget.iter().flat_map(|budget| &budget.of_contact);
    let parts = costs.filter(|(name, _)| name == channel).map(|(_, parts)| *parts).sum::<u32>();
    let money = money(experiment, phase).into_iter().flat_map(|total| vec![taken(total); parts as usize]);
    contacts(experiment, phase).map(taken).into_iter().chain(money).collect()
}

/// Whether the unit is of an experiment's budget.
pub fn is_budget(unit: &Unit) -> bool {
    unit.cap.starts_with(BUDGET)
}

/// The total of an experiment's contacts, and how many there may be.
fn contacts(experiment: &Experiment, phase: u32) -> Option<(Name, u32)> {
    let limit = experiment.contacts_max?;
    Some((format!("experiment {}", report_id(&experiment.id, phase)).into(), limit))
}

/// The total of an experiment's money, and its parts.
fn money(experiment: &Experiment, phase: u32) -> Option<(Name, u32)> {
    let parts = experiment.budget.as_ref()?.parts;
    Some((format!("{BUDGET}{}", report_id(&experiment.id, phase)).into(), parts))
}
