//! Reports the moves between stages: as facts, and as the outcomes that have `on_stage`.
//!
//! A move counts at its own time, which depends on neither the customer's turns nor the moment at which a scan reaches it.

use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::measurement::MeasurementMut;
use crate::measurement::results::{days, is_in_phase};
use crate::state::measurement::results::ReportMembership;
use crate::state::profile::lifecycle::StageChange;
use crate::state::{FactFields, ReportOutcome};
use playbook::outcomes::{OutcomeDefinition, OutcomeSource};
use playbook::{Name, Timestamp};

impl MeasurementMut<'_> {
    pub(crate) fn attribute_move(&mut self, change: &StageChange, turn: Turn<'_>, effects: &mut Effects) {
        effects.emit(facts::from_stage_change(change, &turn.active.playbook));

        for rule in outcomes_of(change, turn) {
            let metric = format!("outcome:{}", rule.id).into();
            let outcome = ReportOutcome::new(&metric);
            let mut counts = self.assign_universal_holdouts(turn);
            let mut credit = |membership: &mut ReportMembership| counts.push(membership.credit(outcome));
            self.experiments_mut().results.credit_each(None, &observes(rule, change.at, turn), &mut credit);
            counts.extend(self.credit_programme(change.at, outcome, turn));
            effects.emit(facts::from_stage_outcome(rule, change.at).with_counts(counts));
        }
    }

    /// Undoes [`Self::attribute_move`].
    pub(crate) fn retract_move(&mut self, change: &StageChange, turn: Turn<'_>, effects: &mut Effects) {
        let playbook = &*turn.active.playbook;
        effects.emit(facts::from_stage_change(change, playbook).retracted());

        for rule in outcomes_of(change, turn) {
            let metric = format!("outcome:{}", rule.id).into();
            let outcome = ReportOutcome::new(&metric);
            let results = &mut self.experiments_mut().results;
            let mut counts: Vec<FactFields> = Vec::new();
            let mut uncredit =
                |membership: &mut ReportMembership| counts.extend(membership.correct(outcome, true));
            results.credit_each(None, &observes(rule, change.at, turn), &mut uncredit);

            let holdouts = turn.active.phases.holdouts.programme_ids(playbook, change.at);
            results.credit_programme(&holdouts, days(change.at, turn), &mut uncredit);
            let mut fact = facts::from_stage_outcome(rule, change.at);
            fact.body = fact.body.with("correction", "withdrawn");
            effects.emit(fact.with_counts(counts));
        }
    }

    /// Assigns the customer to the universal holdouts that lack it. A silent customer would otherwise join them only by lapsing.
    pub(crate) fn enrol_for_stages(&mut self, turn: Turn<'_>) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        let mut universal = playbook.holdouts.iter().filter(|holdout| holdout.matches.is_none());
        let is_missing = playbook.results.counts_stages()
            && universal.any(|holdout| {
                !self.experiments.results.is_assigned(turn.active.phases.holdouts.report_id(holdout))
            });
        if is_missing { self.assign_universal_holdouts(turn) } else { Vec::new() }
    }
}

fn outcomes_of<'a>(
    change: &StageChange,
    turn: Turn<'a>,
) -> impl Iterator<Item = &'a OutcomeDefinition> + use<'a> {
    turn.active.playbook.results.with_source(OutcomeSource::Stage(Name::clone(&change.to)))
}

fn observes(rule: &OutcomeDefinition, at: Timestamp, turn: Turn<'_>) -> impl Fn(&ReportMembership) -> bool {
    move |membership| membership.is_in_window(at, rule.within_ms) && is_in_phase(membership, at, turn)
}
