//! Whether an experiment is open to a customer, given control groups and its segment, end date, contact limit and budget.
//!
//! For arm assignment, see [`playbook::arms`].

use crate::decision::experiments::experiment_holdouts::is_excluded;
use crate::effects::TakenUnit;
use crate::inputs::UnitsLeft;
use crate::profile::context::DecisionInputs;
use crate::state::Unit;
use learning::active::PlaybookState;
use playbook::Name;
use playbook::arms::{AssignedArm, assign_arm};
use playbook::experiments::Experiment;
use playbook::phases::report_id;

/// The name prefix of a stopped experiment, which is passed and logged with the quotas. Their names contain `@`, so none
/// collides.
const STOPPED_PREFIX: &str = "stopped experiment ";
/// The name prefix of an experiment's budget.
const BUDGET_PREFIX: &str = "budget of experiment ";
/// The name prefix of an experiment whose id was used before. Its `units` are the phase whose quotas apply.
const REUSED_PREFIX: &str = "reused experiment ";

/// The state of experiments outside the playbook, as decision inputs.
pub fn experiment_states(active: &PlaybookState) -> impl Iterator<Item = UnitsLeft> {
    active.playbook.experiments.iter().filter_map(|experiment| {
        if active.experiment_stop(&experiment.id).is_some() {
            return Some(stopped_marker(experiment));
        }
        let units = active.phases.for_experiment(&experiment.id).last()?.budget_phase;
        (units > 1).then(|| UnitsLeft { name: format!("{REUSED_PREFIX}{}", experiment.id).into(), units })
    })
}

/// The decision input that closes an experiment.
pub fn stopped_marker(experiment: &Experiment) -> UnitsLeft {
    UnitsLeft { name: format!("{STOPPED_PREFIX}{}", experiment.id).into(), units: 0 }
}

/// The customer's exclusive experiment and arm.
pub fn assign<'a>(inputs: &DecisionInputs<'a>, units_left: &[UnitsLeft]) -> Option<AssignedArm<'a>> {
    assign_arm(&inputs.playbook.experiments, inputs.customer.id(), |experiment| {
        !experiment.overlaps && is_open(experiment, inputs, units_left)
    })
}

/// The customer's arms in the tests that overlap.
pub fn assign_overlapping<'a>(inputs: &DecisionInputs<'a>, units_left: &[UnitsLeft]) -> Vec<AssignedArm<'a>> {
    let tests = inputs.playbook.experiments.iter().filter(|experiment| experiment.overlaps);
    let assign = |test| {
        assign_arm(std::slice::from_ref(test), inputs.customer.id(), |test| is_open(test, inputs, units_left))
    };
    tests.filter_map(assign).collect()
}

/// The phase whose budget and contact limit the experiment uses.
pub fn budget_phase(experiment: &Experiment, units_left: &[UnitsLeft]) -> u32 {
    units_left
        .iter()
        .find(|input| input.name.strip_prefix(REUSED_PREFIX) == Some(&*experiment.id))
        .map_or(1, |input| input.units)
}

fn is_open(experiment: &Experiment, inputs: &DecisionInputs<'_>, units_left: &[UnitsLeft]) -> bool {
    let phase = budget_phase(experiment, units_left);
    let is_spent = |total: Option<(Name, u32)>| {
        let name = total.map(|(cap, _)| Unit { cap, from: None, to: None }.name());
        name.is_some_and(|name| units_left.iter().any(|input| input.units == 0 && input.name == name))
    };
    let is_stopped =
        units_left.iter().any(|input| input.name.strip_prefix(STOPPED_PREFIX) == Some(&*experiment.id));
    !is_stopped
        && !is_excluded(experiment, inputs.customer.id(), inputs.playbook, inputs.now)
        && experiment.until.is_none_or(|until| inputs.now < until)
        && experiment.segment.as_ref().is_none_or(|segment| segment.holds(inputs) == Some(true))
        && !is_spent(contact_counter(experiment, phase))
        && !is_spent(budget_counter(experiment, phase))
}

/// The units that a contact consumes of an experiment's contact limit and budget.
pub fn taken_by_contact(experiment: &Experiment, phase: u32, channel: &Name) -> Vec<TakenUnit> {
    let to_taken = |(cap, limit): (Name, u32)| TakenUnit { unit: Unit { cap, from: None, to: None }, limit };
    let costs = experiment.budget.iter().flat_map(|budget| &budget.units_per_contact);
    let units = costs.filter(|(name, _)| name == channel).map(|(_, units)| *units).sum::<u32>();
    let budget_units =
        budget_counter(experiment, phase).into_iter().flat_map(|total| vec![to_taken(total); units as usize]);
    contact_counter(experiment, phase).map(to_taken).into_iter().chain(budget_units).collect()
}

/// Whether the unit belongs to an experiment's budget.
pub fn is_budget(unit: &Unit) -> bool {
    unit.cap.starts_with(BUDGET_PREFIX)
}

/// The name and limit of an experiment's contact counter.
fn contact_counter(experiment: &Experiment, phase: u32) -> Option<(Name, u32)> {
    let limit = experiment.contacts_max?;
    Some((format!("experiment {}", report_id(&experiment.id, phase)).into(), limit))
}

/// The name of an experiment's budget counter, and the number of units that the budget is divided into.
fn budget_counter(experiment: &Experiment, phase: u32) -> Option<(Name, u32)> {
    let units = experiment.budget.as_ref()?.units;
    Some((format!("{BUDGET_PREFIX}{}", report_id(&experiment.id, phase)).into(), units))
}
