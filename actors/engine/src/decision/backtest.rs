//! Backtests a candidate playbook on logged decisions.
//!
//! Each decision is replayed under the baseline and the candidate, with the same customer state and model, so that only the edit
//! differs. Exploration allows off-policy evaluation ([`playbook::statistics::off_policy`]). Repeated, pinned and control-group
//! decisions involved no choice, so they are compared but not evaluated.

use crate::decision::log::LoggedDecision;
use crate::decision::{Arm, Decision, Item};
use learning::active::Active;
use learning::{EvidenceTable, InteractionTable};
use playbook::arms::{explore_share, shown_probability};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Delivery;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use playbook::statistics::off_policy::{PolicyValue, WeightedRow, judge_against};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Replays logged decisions under a candidate playbook.
pub struct Backtest {
    /// The baseline and the candidate.
    playbooks: [Active; 2],
    outcome: BacktestResult,
    acceptances: Vec<[WeightedRow; 2]>,
    values: Vec<[WeightedRow; 2]>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct BacktestResult {
    /// Decisions taken again.
    pub decisions: u64,
    /// Of those, with another top recommendation.
    pub changed: u64,
    /// Decisions that were skipped.
    pub inputs_expired: u64,
    /// How often each offer led: under the baseline, and under the candidate. The name is empty where nothing was offered.
    pub offers: BTreeMap<Name, [u64; 2]>,
    /// How often one offer led instead of another.
    pub moves: BTreeMap<(Name, Name), u64>,
    /// How many would be accepted; `None`: no decision could be judged.
    pub acceptance: Option<PolicyValue>,
    /// What that is worth in the candidate's KPI; `None` also when the baseline has another KPI.
    pub value: Option<PolicyValue>,
}

impl Backtest {
    pub fn new(baseline: Active, candidate: Active) -> Self {
        let (acceptances, values) = (Vec::new(), Vec::new());
        let playbooks = [baseline, candidate];
        let mut backtest = Backtest { playbooks, outcome: BacktestResult::default(), acceptances, values };
        backtest.use_model(None, None);
        backtest
    }

    /// Has both playbooks decide with this model from now on. It must be older than the decisions that follow.
    pub fn use_model(
        &mut self,
        evidence: Option<&Arc<EvidenceTable>>,
        table: Option<&Arc<InteractionTable>>,
    ) {
        for active in &mut self.playbooks {
            let learns = active.playbook.learning.strength().is_some();
            let written = Active::new(Arc::clone(&active.playbook), active.learning_since);
            let learned = evidence.filter(|_| learns).cloned().into_iter().fold(written, Active::learned);
            *active = table.filter(|_| learns).cloned().into_iter().fold(learned, Active::taught);
        }
    }

    /// Takes a decision again. `accepted`: whether the customer accepted its top recommendation.
    ///
    /// # Errors
    /// [`Unreadable`] when the remembered customer can't be read.
    pub fn add(
        &mut self,
        customer: &CustomerId,
        logged: &LoggedDecision,
        accepted: bool,
    ) -> Result<(), Unreadable> {
        if logged.inputs_expired {
            self.outcome.inputs_expired += 1;
            return Ok(());
        }
        let [baseline, candidate] = &self.playbooks;
        let taken = [logged.retake(customer, baseline)?, logged.retake(customer, candidate)?];
        let first = |decision: &Decision| {
            decision.items.first().map_or_else(Name::default, |item| Name::clone(&item.offer))
        };
        let (before, after) = (first(&taken[0]), first(&taken[1]));
        self.outcome.decisions += 1;
        self.outcome.offers.entry(Name::clone(&before)).or_default()[0] += 1;
        self.outcome.offers.entry(Name::clone(&after)).or_default()[1] += 1;
        if before != after {
            self.outcome.changed += 1;
            *self.outcome.moves.entry((before, after)).or_default() += 1;
        }
        if let Some(shown) = logged.decision.items.first().filter(|_| was_choice(logged)) {
            let [before, after] =
                [0, 1].map(|side| weigh(&self.playbooks[side], shown, &taken[side], accepted));
            self.acceptances.push([before.0, after.0]);
            self.values.push([before.1, after.1]);
        }
        Ok(())
    }

    pub fn result(self) -> BacktestResult {
        let [baseline, candidate] = &self.playbooks;
        let value = judge_against(&self.values).filter(|_| baseline.playbook.kpi == candidate.playbook.kpi);
        BacktestResult { acceptance: judge_against(&self.acceptances), value, ..self.outcome }
    }
}

/// A logged choice under one playbook: as an acceptance, and as a value in that playbook's KPI.
fn weigh(active: &Active, shown: &Item, taken: &Decision, accepted: bool) -> (WeightedRow, WeightedRow) {
    let probabilities = probabilities(active, taken);
    let again = taken.items.iter().position(|item| item.offer == shown.offer);
    let weight =
        again.map_or(0.0, |place| probabilities[place]) / shown.shown_probability.max(f64::MIN_POSITIVE);
    let same = again.map_or(shown, |place| &taken.items[place]);
    let row = |value: fn(&Item) -> f64| {
        let expected = |item: &Item| item.propensity * value(item);
        let policy_guess =
            probabilities.iter().zip(&taken.items).map(|(chance, item)| chance * expected(item)).sum();
        let reward = if accepted { value(same) } else { 0.0 };
        WeightedRow { weight, reward, guess: expected(same), policy_guess }
    };
    (row(|_| 1.0), row(|item| item.value))
}

/// Each item's probability of ranking first, including exploration.
fn probabilities(active: &Active, taken: &Decision) -> Vec<f64> {
    let pool = taken.items.len();
    let best = (0..pool).max_by(|a, b| {
        let priority = |place: usize| taken.items[place].priority;
        priority(*a).total_cmp(&priority(*b)).then(b.cmp(a))
    });
    let leads_always = taken.lineage.is_some()
        || taken.pinned.is_some()
        || taken.arm == Arm::Control
        || (taken.arm == Arm::Optimised && best != Some(0));
    if leads_always {
        return (0..pool).map(|place| f64::from(u8::from(place == 0))).collect();
    }
    let playbook = &active.playbook;
    let of_arm = taken.experiment.as_ref().and_then(|treatment| {
        let experiment = playbook.experiments.iter().find(|one| one.id == treatment.experiment)?;
        experiment.arms.iter().find(|arm| arm.id == treatment.arm)?.explore
    });
    let share = of_arm.unwrap_or_else(|| explore_share(playbook.explore, active.learning_since, taken.at));
    let chance = |place: usize| match Some(place) == best {
        true => shown_probability(0, 0, share, pool),
        false => share / pool as f64,
    };
    (0..pool).map(chance).collect()
}

/// Whether the top recommendation was chosen in this decision, and shown.
fn was_choice(logged: &LoggedDecision) -> bool {
    let decision = &logged.decision;
    decision.lineage.is_none()
        && decision.pinned.is_none()
        && decision.arm != Arm::Control
        && logged.request.delivery != Delivery::Later
}
